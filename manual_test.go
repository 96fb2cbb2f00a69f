package helios_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The bounds of the user pages. A word is what wc counts.
const (
	maxPages          = 36
	maxManualWords    = 60_000
	maxPageWords      = 2_500
	maxReferenceWords = 12_000
	maxStartWords     = 5_000
	maxParagraphWords = 80
	maxCellWords      = 40
)

func countWords(text string) int { return len(strings.Fields(text)) }

// indexed returns the user pages that the rows of a part of the index link to.
func indexed(index string) []string {
	var paths []string
	for _, m := range regexp.MustCompile(`(?m)^\| \[[^]]+\]\(([\w-]+\.md)\)`).FindAllStringSubmatch(index, -1) {
		paths = append(paths, filepath.Join("docs", m[1]))
	}
	return paths
}

// TestManualIsShort bounds the number and the length of the user pages, and requires the index to list each once.
func TestManualIsShort(t *testing.T) {
	all := pages(t, "docs/*.md")
	if len(all) > maxPages {
		t.Errorf("the manual has %d pages, want at most %d", len(all), maxPages)
	}
	rows := map[string]int{"docs/README.md": 1}
	for _, page := range indexed(readPage(t, "docs/README.md")) {
		rows[page]++
	}
	total := 0
	for _, page := range all {
		if rows[page] != 1 {
			t.Errorf("the index has %d rows for %s, want 1", rows[page], page)
		}
		limit := maxPageWords
		if page == "docs/reference.md" {
			limit = maxReferenceWords
		}
		words := countWords(readPage(t, page))
		if words > limit {
			t.Errorf("%s has %d words, want at most %d", page, words, limit)
		}
		total += words
	}
	if total > maxManualWords {
		t.Errorf("the manual has %d words, want at most %d", total, maxManualWords)
	}
}

// TestFirstStepsAreShort bounds the pages that the index asks a newcomer to read.
func TestFirstStepsAreShort(t *testing.T) {
	_, group, _ := strings.Cut(readPage(t, "docs/README.md"), "## Get started\n")
	group, _, _ = strings.Cut(group, "\n## ")
	total := 0
	for _, page := range indexed(group) {
		total += countWords(readPage(t, page))
	}
	if total == 0 || total > maxStartWords {
		t.Errorf("\"Get started\" has %d words, want 1 to %d", total, maxStartWords)
	}
}

// TestManualIsEasyToScan bounds each paragraph, list item and table cell of the user pages.
func TestManualIsEasyToScan(t *testing.T) {
	for _, page := range pages(t, "README.md", "docs/*.md") {
		for line := range strings.Lines(prose(t, page)) {
			parts, limit := []string{line}, maxParagraphWords
			if strings.HasPrefix(line, "|") {
				parts, limit = strings.Split(line, " | "), maxCellWords
			}
			for _, part := range parts {
				if words := countWords(strings.Trim(part, "|- \n")); words > limit {
					t.Errorf("%s: %d words, want at most %d, in %.60q", page, words, limit, part)
				}
			}
		}
	}
}
