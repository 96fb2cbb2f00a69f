package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	documentedName    = regexp.MustCompile("`([a-z]+)\\.([A-Z]\\w*)`")
	documentedExample = regexp.MustCompile(`\]\(\.\./(\w+/\w+_test\.go)\)`)

	// Two examples take their shards from their package's tests, where a program brings its own. The compiler
	// checks all else in them.
	harnessErrors = regexp.MustCompile(`(?m)^(# outside/\w+|go: downloading .*|(ha|router)/example.go:\S+ undefined: (member|saved|newTestShard|newWorld))\n`)
)

// TestGoAPI compiles each name of docs/go-api.md, and each example that it links, in a module of their own. That
// cannot import internal packages. The command imports nearly all of those packages, so Go's cache has them by now.
func TestGoAPI(t *testing.T) {
	const module = "github.com/heliosdb/helios/"
	t.Chdir(moduleRoot)
	page := readText(t, "docs/go-api.md")
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	goLine := regexp.MustCompile(`(?m)^go .*\n`).FindString(readText(t, "go.mod"))
	files := map[string]string{
		"go.mod":         "module outside\n" + goLine,
		"go.work":        goLine + fmt.Sprintf("use .\nuse %q\n", root), // unlike a replacement, it shares the build cache
		"alone/alone.go": readText(t, "internal/test/alone/alone.go"),
	}
	for _, name := range documentedName.FindAllStringSubmatch(page, -1) {
		use := "var _ = %s.%s"
		if declaresType(t, name[1], name[2]) {
			use = "var _ %s.%s"
		}
		files["names/"+name[1]+"_"+name[2]+"_name.go"] = fmt.Sprintf("package names\n\nimport %q\n\n"+use+"\n", module+name[1], name[1], name[2])
	}
	for _, link := range documentedExample.FindAllStringSubmatch(page, -1) {
		files[strings.TrimSuffix(link[1], "_test.go")+".go"] = strings.ReplaceAll(readText(t, link[1]), module+"internal/test/alone", "outside/alone")
	}
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	build := exec.Command("go", "build", "-gcflags=-e", "./...")
	build.Dir = dir
	out, err := build.CombinedOutput()
	if rest := harnessErrors.ReplaceAll(out, nil); err != nil && (len(out) == 0 || len(rest) > 0) {
		t.Errorf("%v\n%s", err, rest)
	}
}

// declaresType reports whether a top-level package has a type of that name.
func declaresType(t *testing.T, pkg, name string) bool {
	files, _ := filepath.Glob(filepath.Join(pkg, "*.go")) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool { return strings.Contains(readText(t, file), "\ntype "+name+" ") })
}
