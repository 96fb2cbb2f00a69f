package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
)

// Each release has a folder below released, named after its commit, with what it offered. The
// tests of this file fail when any of that is removed or changed; additions pass. To record a
// release:
//
//	go test ./cmd/helios -run TestReleased -release COMMIT
const released = "testdata/released"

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
