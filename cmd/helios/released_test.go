package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/admin"
	"github.com/heliosdb/helios/sql/pgcatalog"
)

// Each release has a folder below released, named after its commit, with what it offered. The
// tests of this file fail when any of that is removed or changed; additions pass. To record a
// release:
//
//	go test ./cmd/helios -run TestReleased -release COMMIT
const released = "testdata/released"

// lastRelease is the folder of the newest release.
const lastRelease = "41c09e70"

var newRelease = flag.String("release", "", "commit under which the TestReleased tests record the present interface")

// baselines returns the file of that name of every release. With -release it first calls record
// for the new one.
func baselines(t *testing.T, name string, record func(path string)) []string {
	t.Helper()
	dir, err := filepath.Abs(released)
	if err != nil {
		t.Fatal(err)
	}
	if *newRelease != "" {
		path := filepath.Join(dir, *newRelease, name)
		if _, err := os.Stat(path); err == nil {
			t.Fatalf("%s exists: a release is recorded once", path)
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		record(path)
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*", name)) // the pattern is valid
	if len(paths) == 0 {
		t.Fatalf("no release has %s", name)
	}
	return paths
}

// stillOffered fails for each line of a release's file that is not among the present lines.
func stillOffered(t *testing.T, name string, present []string) {
	t.Helper()
	record := func(path string) {
		if err := os.WriteFile(path, []byte(strings.Join(present, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range baselines(t, name, record) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSuffix(line, "\n"); !slices.Contains(present, line) {
				t.Errorf("removed or changed since %s: %s", filepath.Base(filepath.Dir(path)), line)
			}
		}
	}
}

// outputOf returns the output of a command that must succeed.
func outputOf(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	var diagnostics strings.Builder
	cmd.Dir, cmd.Stderr = dir, &diagnostics
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &diagnostics)
	}
	return string(out)
}

// recordAPI writes the API of the module in dir to path.
func recordAPI(t *testing.T, dir, module, path string) {
	t.Helper()
	apidiff := strings.TrimSpace(outputOf(t, "../../tools", "go", "tool", "-n", "apidiff"))
	outputOf(t, dir, apidiff, "-m", "-w", path, module)
}

// compareAPI reports what the module in dir has removed from a recorded API or changed in it, and lists what it has added.
func compareAPI(t *testing.T, path, dir string) (broken string, added []string) {
	t.Helper()
	dir, err := filepath.Abs(dir)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(outputOf(t, "../../tools", "go", "run", "./apicheck", path, dir)) {
		if name, ok := strings.CutPrefix(line, "+ "); ok {
			added = append(added, strings.TrimSpace(name))
		} else {
			broken += line
		}
	}
	return withoutMoves(broken), added
}

// exportedWithReason lists the names that packages without a public purpose export since the last release, because
// another package of Helios needs them and they cannot move to internal/. Recording a release empties it.
const exportedWithReason = "testdata/exported.txt"

// unwantedNames returns those of the added names that belong to a package which the manual does not offer, unless excused.
func unwantedNames(added []string, manual, excused string) (unwanted []string) {
	for _, name := range added {
		path, _, _ := strings.Cut(strings.TrimPrefix(name, "./"), ".")
		offered := strings.Contains(manual, "`"+path+".") || strings.Contains(manual, "| `"+path+"` |")
		if !offered && !slices.Contains(strings.Split(excused, "\n"), name) {
			unwanted = append(unwanted, name)
		}
	}
	return unwanted
}

func TestNewNamesNeedAnOfferedPackage(t *testing.T) {
	added := []string{"./wal.New", "./ha.(*Node).M", "./sql/ddl.F", "./sql/ddl.G", "package m/extra"}
	got := unwantedNames(added, "| `wal` | the log |\n`ha.Options`", "# reason\n./sql/ddl.G\n")
	if want := []string{"./sql/ddl.F", "package m/extra"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestReleasedGoAPI compares the exported names of all packages outside internal/, and the fields and
// methods of the internal types that their aliases stand for. It also refuses names that no release had, outside the
// packages of docs/go-api.md, because each would have to stay for good.
func TestReleasedGoAPI(t *testing.T) {
	record := func(path string) { recordAPI(t, "../..", "github.com/heliosdb/helios", path) }
	var unreleased []string
	for _, path := range baselines(t, "api.zip", record) {
		changes, added := compareAPI(t, path, "../..")
		if changes != "" {
			t.Errorf("incompatible with %s:\n%s", filepath.Base(filepath.Dir(path)), changes)
		}
		if filepath.Base(filepath.Dir(path)) == lastRelease {
			unreleased = added
		}
	}
	manual, err := os.ReadFile("../../docs/go-api.md")
	if err != nil {
		t.Fatal(err)
	}
	excused, err := os.ReadFile(exportedWithReason)
	if err != nil {
		t.Fatal(err)
	}
	if unwanted := unwantedNames(unreleased, string(manual), string(excused)); len(unwanted) > 0 {
		t.Errorf("move these to internal/, or give their reason in %s:\n%s", exportedWithReason, strings.Join(unwanted, "\n"))
	}
}

// TestAliasesAreFollowed lets a type move behind an alias, and still holds its fields and methods to a
// release from before the move and to one from after it.
func TestAliasesAreFollowed(t *testing.T) {
	const (
		whole  = "type T struct{ A, B int }\nfunc (*T) M(*T) {}\n"
		broken = "type T struct{ A string }\n"
		alias  = "import \"m/internal/p\"\ntype T = p.T\n"
	)
	module := func(public, internal string) string {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{
			"go.mod":          {Data: []byte("module m\ngo 1.24\n")},
			"a/a.go":          {Data: []byte("package a\n" + public)},
			"b/b.go":          {Data: []byte("package b\nimport \"m/a\"\nfunc F(*a.T) {}\n")},
			"internal/p/p.go": {Data: []byte("package p\n" + internal)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	moved, changed := module(alias, whole), module(alias, broken)
	for name, release := range map[string]string{"declared": module(whole, ""), "aliased": moved} {
		path := filepath.Join(t.TempDir(), "api.zip")
		recordAPI(t, release, "m", path)
		if got, _ := compareAPI(t, path, moved); got != "" {
			t.Errorf("%s: the move is refused:\n%s", name, got)
		}
		got, _ := compareAPI(t, path, changed)
		for _, want := range []string{"T.A: changed from int to string", "T.B: removed", "T).M: removed"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: no %q in:\n%s", name, want, got)
			}
		}
	}
}

// internalFolders matches the folders between internal/ and the package of a type.
var internalFolders = regexp.MustCompile(`/internal/(\w+/)*`)

// withoutMoves drops the lines of apidiff's report in which only the folder of an internal package
// differs. No program outside the module can name that.
func withoutMoves(report string) (rest string) {
	for line := range strings.Lines(report) {
		_, change, _ := strings.Cut(internalFolders.ReplaceAllString(line, "/internal/"), ": changed from ")
		from, to, ok := strings.Cut(strings.TrimSpace(change), " to ")
		if !ok || from != to || !strings.Contains(from, "/internal/") {
			rest += line
		}
	}
	return rest
}

func TestOnlyMovesAreExcused(t *testing.T) {
	const moved = "- ./a.F: changed from func(m/internal/p.T) to func(m/internal/x/p.T)\n"
	const broken = "- ./a.G: changed from m/internal/p.T to m/internal/x/p.U\n" +
		"- ./a.H: changed from func(m/internal/p.T) to func(m/internal/x/p.T, int)\n" +
		"- ./a.I: changed from m/p.T to m/internal/p.T\n" +
		"- ./a.J: removed\n"
	if got := withoutMoves(moved + broken); got != broken {
		t.Errorf("got:\n%swant:\n%s", got, broken)
	}
}

// TestReleasedFlags compares commands and their flags, with type, default and environment variable.
func TestReleasedFlags(t *testing.T) {
	t.Setenv("HELIOS_URL", "") // would be shown as a default
	var lines []string
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		lines = append(lines, cmd.CommandPath())
		note := func(f *pflag.Flag) {
			name := cmd.CommandPath() + " --" + f.Name
			lines = append(lines, fmt.Sprintf("%s %s, default %q", name, f.Value.Type(), f.DefValue))
			if f.Shorthand != "" {
				lines = append(lines, name+" is -"+f.Shorthand)
			}
			if strings.Contains(f.Usage, "(env "+variableOf(f.Name)+")") {
				lines = append(lines, name+" is $"+variableOf(f.Name))
			}
		}
		cmd.LocalFlags().VisitAll(note)
		cmd.InheritedFlags().VisitAll(note)
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(command())
	stillOffered(t, "flags.txt", lines)
}

// TestReleasedViews compares the columns of all views and of the operators' functions. Helios' own
// also keep their positions; those of pg_catalog and information_schema follow PostgreSQL's order.
func TestReleasedViews(t *testing.T) {
	var lines []string
	for _, rel := range admin.Relations() {
		for i, c := range rel.Columns {
			lines = append(lines, fmt.Sprintf("%s.%s column %d: %s %s", rel.Schema, rel.Name, i+1, c.Name, c.Type))
		}
	}
	for _, fn := range append(new(admin.Procedures).Functions(), new(admin.ClusterViews).CentroidsFunction()) {
		for i, c := range fn.Columns {
			lines = append(lines, fmt.Sprintf("%s() column %d: %s %s", fn.Name, i+1, c.Name, c.Type))
		}
	}
	for _, rel := range pgcatalog.Relations() {
		for _, c := range rel.Columns {
			lines = append(lines, fmt.Sprintf("%s.%s: %s %s", rel.Schema, rel.Name, c.Name, c.Type))
		}
	}
	stillOffered(t, "views.txt", lines)
}
