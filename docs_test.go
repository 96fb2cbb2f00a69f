package helios_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// inTests gives what the first group of a pattern finds in the files of tests, also behind the
// name of the package and a dot.
func inTests(t *testing.T, pattern string) map[string]bool {
	t.Helper()
	found, what := map[string]bool{}, regexp.MustCompile(pattern)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range what.FindAllSubmatch(text, -1) {
			found[string(m[1])], found[filepath.ToSlash(filepath.Dir(path))+"."+string(m[1])] = true, true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// TestNumbers holds that each feature and each fault of internal/test/features.md has a test that
// carries its number.
func TestNumbers(t *testing.T) {
	text, err := os.ReadFile("internal/test/features.md")
	if err != nil {
		t.Fatal(err)
	}
	proven := inTests(t, `\b([SF][1-9]\d?)\b`)
	listed := regexp.MustCompile(`(?m)^\| ([SF]\d+) \|`).FindAllSubmatch(text, -1)
	if len(listed) == 0 {
		t.Error("no features are listed")
	}
	for _, m := range listed {
		if number := string(m[1]); !proven[number] {
			t.Errorf("no test carries %s", number)
		}
	}
}

// readPage returns the text of a Markdown file.
func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// pages returns the Markdown files that match the patterns.
func pages(t *testing.T, patterns ...string) []string {
	t.Helper()
	var all []string
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		all = append(all, found...)
	}
	return all
}

var codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```$")

// prose returns a page without its code blocks.
func prose(t *testing.T, path string) string {
	t.Helper()
	return codeBlock.ReplaceAllString(readPage(t, path), "")
}

// TestNamedTestsExist requires every test that the guarantees and invariants cite to exist.
func TestNamedTestsExist(t *testing.T) {
	there := inTests(t, `(?m)^func (Test\w+)\(`)
	named := regexp.MustCompile(`(?:[a-z0-9/]+\.)?\bTest[A-Z]\w*`)
	for _, page := range []string{"docs/guarantees.md", "docs/internals/transactions.md", "docs/internals/replication.md"} {
		names := named.FindAllString(readPage(t, page), -1)
		if len(names) == 0 {
			t.Errorf("%s names no test", page)
		}
		for _, name := range names {
			if !there[name] {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
}

// TestPromisesAreHeld requires each guarantee, a list item or a sync mode's row, to name a test.
func TestPromisesAreHeld(t *testing.T) {
	promises := regexp.MustCompile("(?m)^(?:- |\\| `).*$").FindAllString(prose(t, "docs/guarantees.md"), -1)
	if len(promises) < 20 {
		t.Errorf("found %d promises, want all", len(promises))
	}
	for _, p := range promises {
		if !strings.Contains(p, ".Test") {
			t.Errorf("no test holds: %s", p)
		}
	}
}

// TestManualNeedsNoCheckout keeps scripts/ and bin/ out of the operator's pages, because a
// package installs neither.
func TestManualNeedsNoCheckout(t *testing.T) {
	checkout := regexp.MustCompile(`scripts/|bin/helios|\bcluster (up|down) \.`)
	for _, page := range pages(t, "README.md", "docs/*.md") {
		if page == "docs/install.md" || page == "docs/performance.md" { // building and benchmarking
			continue
		}
		if found := checkout.FindString(readPage(t, page)); found != "" {
			t.Errorf("%s uses %q, which needs a checkout", page, found)
		}
	}
}

// TestParagraphsAreShort limits each paragraph, list item and table row of the manual to 700
// characters.
func TestParagraphsAreShort(t *testing.T) {
	for _, page := range pages(t, "*.md", "docs/*.md", "docs/internals/*.md") {
		for line := range strings.Lines(prose(t, page)) {
			if n := utf8.RuneCountInString(line); n > 700 {
				t.Errorf("%s: %d characters in %.60q", page, n, line)
			}
		}
	}
}

// TestDependenciesAreListed requires a row in the manual for each direct dependency.
func TestDependenciesAreListed(t *testing.T) {
	modules, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("docs/internals/dependencies.md")
	if err != nil {
		t.Fatal(err)
	}
	direct := regexp.MustCompile(`(?m)^\t(go\.etcd\.io/etcd|\S+)\S* v\S+$`).FindAllStringSubmatch(string(modules), -1)
	if len(direct) == 0 {
		t.Error("go.mod has no direct dependency")
	}
	for _, m := range direct {
		if !strings.Contains(string(page), "`"+m[1]+"`") {
			t.Errorf("%s has no row in docs/internals/dependencies.md", m[1])
		}
	}
}

// TestLinks requires each relative link to lead to a file, and its fragment to a heading there.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]*))?\)`)
	for _, page := range pages(t, "*.md", "docs/*.md", "docs/*/*.md", "internal/test/*.md") {
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if m[2] != "" && !slices.Contains(anchors(prose(t, target)), m[2]) {
				t.Errorf("%s: %s has no heading #%s", page, target, m[2])
			}
		}
	}
}

var (
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// anchors returns the link fragments of a page's headings, formed as GitHub forms them.
func anchors(text string) []string {
	var all []string
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}

// TestOverviewsNameFiles requires every file that a package's overview lists to exist.
func TestOverviewsNameFiles(t *testing.T) {
	for _, overview := range pages(t, "*/doc.go", "internal/sql/doc.go", "internal/sql/*/doc.go", "internal/shard/*/doc.go", "internal/vector/*/doc.go") {
		for _, name := range regexp.MustCompile(`[ (\t](\w+\.go)\b`).FindAllStringSubmatch(readPage(t, overview), -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(overview), name[1])); err != nil {
				t.Errorf("%s names %s: %v", overview, name[1], err)
			}
		}
	}
}
