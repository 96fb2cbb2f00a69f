package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
)

// A test is a top-level test, example or fuzz target, as measured in a process of its own.
type test struct {
	pkg, name string
	cpu, wall float64 // seconds
	trait     trait
}

// buildName stands for compiling and linking the tests of a package. In most packages that costs more than they do.
const buildName = "(build)"

// A trait is what a test's output has shown about it.
type trait string

const (
	plain      trait = "-"
	seeded     trait = "seeded" // another sample gives it other inputs
	shortLease trait = "lease"  // a busy machine can fail it
)

const (
	cores       = 2 // of the machine for which the budgets hold
	concurrency = 3 // tests that run at once
)

// cost estimates the seconds that a test adds to a run. Tests share the cores and overlap their waits, but one with
// a short lease runs alone.
func (t test) cost() float64 {
	if t.trait == shortLease {
		return t.wall
	}
	return max(t.cpu/cores, t.wall/concurrency)
}

const durationsHeader = "# Written by \"make durations\": package, test, seconds of processor time and by the clock, trait.\n"

func readDurations(path string) ([]test, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var tests []test
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var t test
		if _, err := fmt.Sscanln(line, &t.pkg, &t.name, &t.cpu, &t.wall, &t.trait); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", path, line, err)
		}
		tests = append(tests, t)
	}
	return tests, nil
}

func writeDurations(path string, tests []test) error {
	byName := func(a, b test) int { return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.name, b.name)) }
	text := bytes.NewBufferString(durationsHeader)
	for _, t := range slices.SortedFunc(slices.Values(tests), byName) {
		fmt.Fprintf(text, "%s %s %.1f %.1f %s\n", t.pkg, t.name, t.cpu, t.wall, t.trait)
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
