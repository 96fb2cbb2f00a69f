package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	testFunction   = regexp.MustCompile(`(?m)^func ((?:Test|Example|Fuzz)\w*)\((?:\w+ \*testing\.[TF])?\)`)
	leaseAttribute = regexp.MustCompile(`=== ATTR +\S+ lease `)
	seedSigns      = regexp.MustCompile(`=== ATTR +\S+ sample |\[rapid\] `)
)

// measure updates the durations of the packages' tests: it measures those that have none or that match again, and
// forgets those that are gone. It saves the file after each package, and goes on after a test has failed.
func measure(path string, packages []string, again *regexp.Regexp) error {
	known, err := readDurations(path)
	if err != nil {
		return err
	}
	known = testsOf(known, packages...)
	dir, err := os.MkdirTemp("", "durations")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var failures []error
	for _, pkg := range packages {
		p := program{pkg: pkg, path: filepath.Join(dir, "package.test")}
		names, err := p.list()
		if err != nil {
			return err
		}
		known = slices.DeleteFunc(known, func(t test) bool {
			gone := t.name != buildName && !slices.Contains(names, t.name)
			return t.pkg == pkg && (gone || again.MatchString(t.name))
		})
		measured := costsByName(testsOf(known, pkg))
		missing := slices.DeleteFunc(names, func(name string) bool {
			_, has := measured[name]
			return has
		})
		if len(missing) > 0 {
			build, err := p.build()
			if err != nil {
				return err
			}
			tests, err := p.measureAll(missing)
			failures = append(failures, err)
			known = slices.DeleteFunc(known, func(t test) bool { return t.pkg == pkg && t.name == buildName })
			known = append(append(known, build), tests...)
			fmt.Printf("%s: measured %d tests\n", pkg, len(tests))
		}
		if err := writeDurations(path, known); err != nil {
			return err
		}
	}
	return errors.Join(failures...)
}

// A program is the tests of a package.
type program struct {
	pkg, path string
	imports   []string
	start     test // what a process costs that runs no test
}

// list returns the names of the tests, and notes the packages that they import.
func (p *program) list() ([]string, error) {
	var listed struct{ TestGoFiles, XTestGoFiles, TestImports, XTestImports []string }
	out, err := exec.Command("go", "list", "-tags", "e2e", "-json=TestGoFiles,XTestGoFiles,TestImports,XTestImports", p.pkg).Output()
	if err == nil {
		err = json.Unmarshal(out, &listed)
	}
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", p.pkg, err)
	}
	p.imports = slices.Concat(listed.TestImports, listed.XTestImports)
	var names []string
	for _, file := range slices.Concat(listed.TestGoFiles, listed.XTestGoFiles) {
		source, err := os.ReadFile(filepath.Join(p.pkg, file))
		if err != nil {
			return nil, err
		}
		for _, match := range testFunction.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names, nil
}

// build compiles and links the program, and returns what that costs once its imports are in Go's cache. A flag that
// changes no code keeps the cache from having the tests themselves.
func (p *program) build() (test, error) {
	if _, out, err := p.run("go", append([]string{"list", "-export", "."}, p.imports...)...); err != nil {
		return test{}, fmt.Errorf("compiling the imports of %s: %w\n%s", p.pkg, err, out)
	}
	uncached := "-gcflags=-D=" + p.path
	build, out, err := p.run("go", "test", "-c", "-vet", "off", "-tags", "e2e", uncached, "-ldflags", "-s -w", "-o", p.path)
	if err != nil {
		return test{}, fmt.Errorf("compiling %s: %w\n%s", p.pkg, err, out)
	}
	build.name = buildName
	build.wall = build.cpu // it waits for nothing
	p.start, out, err = p.run(p.path, "-test.run", "^$")
	if err != nil {
		return test{}, fmt.Errorf("starting %s: %w\n%s", p.pkg, err, out)
	}
	return build, nil
}

func (p *program) measureAll(names []string) ([]test, error) {
	tests := make([]test, len(names))
	failures := make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(concurrency)
	for i, name := range names {
		group.Go(func() error {
			tests[i], failures[i] = p.measure(name)
			return nil
		})
	}
	return tests, errors.Join(group.Wait(), errors.Join(failures...))
}

func (p *program) measure(name string) (test, error) {
	t, out, err := p.run(p.path, "-test.v", "-test.timeout", "20m", "-test.run", "^"+name+"$")
	t.name = name
	t.cpu = max(0, t.cpu-p.start.cpu)
	t.wall = max(0, t.wall-p.start.wall)
	switch {
	case leaseAttribute.MatchString(out):
		t.trait = shortLease
	case seedSigns.MatchString(out):
		t.trait = seeded
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, strings.TrimSpace(out))
		return t, fmt.Errorf("%s %s: %w", p.pkg, name, err)
	}
	return t, nil
}

// run runs a command in the package's directory, as "go test" does. The processor time includes that of the
// children that it has waited for.
func (p *program) run(command string, args ...string) (test, string, error) {
	cmd := exec.Command(command, args...)
	cmd.Dir = p.pkg
	began := time.Now()
	out, err := cmd.CombinedOutput()
	t := test{pkg: p.pkg, wall: time.Since(began).Seconds(), trait: plain}
	if state := cmd.ProcessState; state != nil {
		t.cpu = (state.UserTime() + state.SystemTime()).Seconds()
	}
	return t, string(out), err
}
