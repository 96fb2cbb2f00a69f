package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
)

// budgets are sums of test.cost. They leave room for compiling, for the linters, and for a slower machine.
type budgets struct {
	quick     float64 // the packages of "make quick"
	slow      float64 // the gate's tests of the other packages
	scenarios float64 // the gate's end-to-end tests
	part      float64 // one part of .ci/explore
	raced     float64 // one sample with the race detector, which makes a test some eight times slower
}

var twoCores = budgets{quick: 130, slow: 400, scenarios: 300, part: 900, raced: 70}

// required matches the tests that are in the gate whatever they cost: the promises to users of earlier releases,
// the corpus, the manual, and one sample of the histories and of the simulation.
var required = regexp.MustCompile(`Fixtures$|^TestReleased|^Test(RollingUpgrade|GoAPI|Corpus|ManualExamples|Histories|Seeds)$`)

const (
	rootPackage     = "." // checks the imports and the manual, which any change can break, so it is always quick
	scenarioPackage = "./internal/test/e2e"
)

// A suite is a set of tests that one "go test" runs. Its parts are named after it, as in "long-2".
type suite string

const (
	longSuite     suite = "long" // of the slow packages
	scenarioSuite suite = "scenarios"
)

// A plan says where each test runs.
type plan struct {
	quick, slow    []string             // packages; the slow ones with the dearest first
	parts          map[suite][][]string // the names of the tests that the gate leaves out
	seeded         []string             // names
	seededPackages []string
	raced          [][]string // the names of the slow packages' tests, by sample
}

// costs has the summed cost of each package, or of each name.
type costs map[string]float64

func newPlan(packages []string, tests []test, b budgets) plan {
	byPackage := costs{}
	for _, pkg := range packages {
		byPackage[pkg] = 0
	}
	for _, t := range tests {
		if _, listed := byPackage[t.pkg]; listed {
			byPackage[t.pkg] += t.cost()
		}
	}
	delete(byPackage, rootPackage)
	var p plan
	p.quick, p.slow = byPackage.takeCheapest(b.quick)
	p.quick = append(p.quick, rootPackage)
	slices.Reverse(p.quick) // the longest begin first
	slices.Reverse(p.slow)

	slow := testsOf(tests, p.slow...)
	scenarios := testsOf(tests, scenarioPackage)
	p.parts = map[suite][][]string{
		longSuite:     leftOut(slow, b.slow, shortLease).divide(b.part),
		scenarioSuite: leftOut(scenarios, b.scenarios, shortLease, seeded).divide(b.part), // only their parts draw new samples
	}
	p.raced = costsByName(slow).divide(b.raced)
	p.addSeeded(testsOf(tests, packages...))
	return p
}

// addSeeded notes the seeded tests of the gate. The others get a new sample in their parts.
func (p *plan) addSeeded(tests []test) {
	left := p.left(longSuite)
	for _, t := range tests {
		inGate := slices.Contains(p.quick, t.pkg) || !slices.Contains(left, t.name)
		if inGate && t.trait == seeded {
			p.seeded = append(p.seeded, t.name)
			p.seededPackages = append(p.seededPackages, t.pkg)
		}
	}
	p.seeded = slices.Compact(slices.Sorted(slices.Values(p.seeded)))
	p.seededPackages = slices.Compact(slices.Sorted(slices.Values(p.seededPackages)))
}

// left returns the names that the gate skips in a suite.
func (p plan) left(s suite) []string { return slices.Concat(p.parts[s]...) }

func (p plan) partNames() []string {
	var names []string
	for _, s := range slices.Sorted(maps.Keys(p.parts)) {
		for i := range p.parts[s] {
			names = append(names, partName(s, i))
		}
	}
	return names
}

// part returns the tests of a part, and nothing for an unknown name.
func (p plan) part(name string) []string {
	for s, parts := range p.parts {
		for i, tests := range parts {
			if partName(s, i) == name {
				return tests
			}
		}
	}
	return nil
}

// racedIn returns the tests that a sample runs with the race detector.
func (p plan) racedIn(sample int) []string {
	if len(p.raced) == 0 {
		return nil
	}
	return p.raced[sample%len(p.raced)]
}

func partName(s suite, i int) string { return fmt.Sprintf("%s-%d", s, i+1) }

func testsOf(tests []test, packages ...string) []test {
	return slices.DeleteFunc(slices.Clone(tests), func(t test) bool { return !slices.Contains(packages, t.pkg) })
}

func costsByName(tests []test) costs {
	byName := costs{}
	for _, t := range tests {
		byName[t.name] += t.cost()
	}
	delete(byName, buildName)
	return byName
}

// leftOut returns the tests for which the gate has no budget, and those with a barred trait.
func leftOut(tests []test, budget float64, barred ...trait) costs {
	optional, left := costsByName(tests), costs{}
	for _, t := range tests {
		cost, undecided := optional[t.name]
		switch {
		case !undecided:
		case slices.Contains(barred, t.trait):
			left[t.name] = cost
			delete(optional, t.name)
		case required.MatchString(t.name):
			budget -= cost
			delete(optional, t.name)
		}
	}
	_, rest := optional.takeCheapest(budget)
	for _, name := range rest {
		left[name] = optional[name]
	}
	return left
}

// takeCheapest returns the keys that fit a budget and the rest, both with the cheapest first.
func (c costs) takeCheapest(budget float64) (taken, rest []string) {
	keys := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(cmp.Compare(c[a], c[b]), cmp.Compare(a, b)) })
	for i, key := range keys {
		budget -= c[key]
		if budget < 0 {
			return keys[:i:i], keys[i:]
		}
	}
	return keys, nil
}

// divide cuts the keys into parts of about equal cost, each of which exceeds the budget by at most one key. It cuts
// in alphabetical order, so that a new measurement moves few keys to another part.
func (c costs) divide(budget float64) [][]string {
	keys := slices.Sorted(maps.Keys(c))
	total := 0.0
	for _, key := range keys {
		total += c[key]
	}
	count := max(1, int(math.Ceil(total/budget)))
	share := max(total, 1) / float64(count)
	parts := make([][]string, count)
	before := 0.0
	for _, key := range keys {
		middle := before + c[key]/2
		i := min(int(middle/share), count-1)
		parts[i] = append(parts[i], key)
		before += c[key]
	}
	return slices.DeleteFunc(parts, func(part []string) bool { return len(part) == 0 })
}
