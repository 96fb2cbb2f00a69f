package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var drawnPackages = []string{".", "./a", "./b", "./c", "./unmeasured"}

func drawTests(t *rapid.T) []test {
	one := rapid.Custom(func(t *rapid.T) test {
		return test{
			pkg:   rapid.SampledFrom([]string{"./a", "./b", "./c", "./deleted", scenarioPackage}).Draw(t, "package"),
			name:  rapid.SampledFrom([]string{buildName, "TestCorpus", "TestA", "TestB", "TestC", "TestD", "TestE"}).Draw(t, "name"),
			cpu:   float64(rapid.IntRange(0, 20).Draw(t, "cpu")),
			wall:  float64(rapid.IntRange(0, 20).Draw(t, "wall")),
			trait: rapid.SampledFrom([]trait{plain, plain, seeded}).Draw(t, "trait"),
		}
	})
	return rapid.SliceOfDistinct(one, func(t test) string { return t.pkg + t.name }).Draw(t, "tests")
}

// TestEachTestRunsOnce follows the Makefile: a test runs in the gate unless its name is left out, and in each part
// that has its name.
func TestEachTestRunsOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tests := drawTests(t)
		p := newPlan(drawnPackages, tests, budgets{quick: 15, slow: 12, scenarios: 8, part: 10, raced: 5})
		if got := slices.Sorted(slices.Values(slices.Concat(p.quick, p.slow))); !slices.Equal(got, drawnPackages) {
			t.Fatalf("quick %v and slow %v", p.quick, p.slow)
		}
		if !slices.Contains(p.quick, "./unmeasured") {
			t.Errorf("a new package is not quick")
		}
		var inParts []string
		for _, name := range p.partNames() {
			inParts = append(inParts, p.part(name)...)
		}
		left := slices.Concat(p.left(longSuite), p.left(scenarioSuite))
		if slices.Sort(inParts); !slices.Equal(inParts, slices.Sorted(slices.Values(left))) {
			t.Errorf("the gate leaves out %v, and the parts have %v", left, inParts)
		}
		if slices.Contains(p.left(longSuite), "TestCorpus") || slices.Contains(left, buildName) {
			t.Errorf("the gate leaves out %v", left)
		}
		raced := slices.Concat(p.raced...)
		for _, slow := range testsOf(tests, p.slow...) {
			if slow.name != buildName && !slices.Contains(raced, slow.name) {
				t.Errorf("no sample runs %s with the race detector", slow.name)
			}
		}
	})
}

func TestGateTakesTheCheapest(t *testing.T) {
	tests := []test{
		{name: "TestCorpus", cpu: 12},
		{name: "TestBusy", cpu: 6},
		{name: "TestWaiting", wall: 6},
		{name: "TestTwice", cpu: 4, pkg: "./a"},
		{name: "TestTwice", cpu: 4, pkg: "./b"},
		{name: "TestFailover", wall: 0.5, trait: shortLease},
	}
	if got, want := fmt.Sprint(leftOut(tests, 11, shortLease)), "map[TestFailover:0.5 TestTwice:4]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPartsAreEven(t *testing.T) {
	c := costs{"a": 4, "b": 4, "c": 1, "d": 7, "e": 0, "f": 8, "g": 0}
	if got, want := fmt.Sprint(c.divide(10)), "[[a b] [c d] [e f g]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestCommittedDurations requires that the gate has what it promises, and that this fits its budgets.
func TestCommittedDurations(t *testing.T) {
	t.Chdir("../../..")
	tests, err := readDurations(durationsFile)
	if err != nil {
		t.Fatal(err)
	}
	packages, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	p := newPlan(packages, tests, twoCores)
	left := slices.Concat(p.left(longSuite), p.left(scenarioSuite))
	total, found := 0.0, map[string]bool{}
	for _, test := range tests {
		if test.cost() > twoCores.part/2 {
			t.Errorf("%s %s is too long for a part", test.pkg, test.name)
		}
		if !required.MatchString(test.name) {
			continue
		}
		total += test.cost()
		found[required.FindString(test.name)] = true
		if slices.Contains(left, test.name) {
			t.Errorf("%s must be in the gate, but has the trait %s", test.name, test.trait)
		}
	}
	if want := strings.Count(required.String(), "|") + 1; len(found) != want {
		t.Errorf("only %v match of %s", found, required)
	}
	if budget := twoCores.slow + twoCores.scenarios; total > budget {
		t.Errorf("the required tests cost %.0f s, and the gate has %.0f s", total, budget)
	}
}
