package helios_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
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

// TestNamedTestsExist holds the pages that name the tests of their promises to the truth.
func TestNamedTestsExist(t *testing.T) {
	there := inTests(t, `(?m)^func (Test\w+)\(`)
	named := regexp.MustCompile("`((?:[a-z0-9/]+\\.)?Test\\w+)`")
	for _, page := range []string{"docs/promises.md", "docs/invariants.md"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		names := named.FindAllSubmatch(text, -1)
		if len(names) == 0 {
			t.Errorf("%s names no test", page)
		}
		for _, m := range names {
			if !there[string(m[1])] {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

// TestPromisesAreHeld holds that each promise names a test.
func TestPromisesAreHeld(t *testing.T) {
	text, err := os.ReadFile("docs/promises.md")
	if err != nil {
		t.Fatal(err)
	}
	promises := regexp.MustCompile("(?m)^(?:- |\\| `).*$").FindAllString(string(text), -1)
	if len(promises) < 20 {
		t.Errorf("found %d promises, want all", len(promises))
	}
	for _, p := range promises {
		if !strings.Contains(p, ".Test") {
			t.Errorf("no test holds: %s", p)
		}
	}
}

// TestTutorialBuilds: each way through the tutorial runs the binary that it has built.
func TestTutorialBuilds(t *testing.T) {
	text, err := os.ReadFile("docs/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, way := range []string{`make static\n(?s:.*)\nalias ha='docker compose.* helios=bin/helios-static\n`, "`make build` and (?s:.*)\nalias ha=scripts/ha-cluster helios=bin/helios\n"} {
		if !regexp.MustCompile(way).Match(text) {
			t.Errorf("docs/tutorial.md has nothing like %s", way)
		}
	}
	if n := strings.Count(string(text), "bin/"); n != 2 {
		t.Errorf("docs/tutorial.md names a file of bin/ %d times, want 2: once for each way", n)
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

// TestLinks requires that each relative link of the Markdown pages leads to a file.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([\w./-]+)(#[\w-]*)?\)`)
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		pages, _ := filepath.Glob(pattern)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range link.FindAllStringSubmatch(string(text), -1) {
				if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
					t.Errorf("%s: %v", page, err)
				}
			}
		}
	}
}
