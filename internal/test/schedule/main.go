// Schedule divides the tests between "make quick", the gate and the parts of .ci/explore, by the durations in
// .ci/durations. It runs in the module's root, and prints packages or patterns for the Makefile:
//
//	schedule quick | slow            the packages that "make quick" runs, and the others
//	schedule left long|scenarios     the slow packages' or the end-to-end tests that the gate leaves out
//	schedule parts                   the names of the parts that run those
//	schedule part NAME               the tests of one such part
//	schedule seeded                  the gate's tests whose inputs depend on the sample
//	schedule seeded-packages         their packages
//	schedule raced SAMPLE            the slow packages' tests that a sample runs with the race detector
//	schedule measure [PATTERN]       measures the tests without a duration, and those that match
//
// The cheapest packages are quick, and the cheapest of the other tests are in the gate, each as far as a budget
// goes. The gate skips tests by name and the parts run the same names, so every test runs somewhere: one without a
// duration in the gate. A name stands for its tests in all slow packages, because "go test" takes one pattern.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

const (
	durationsFile = ".ci/durations"
	module        = "github.com/heliosdb/helios"
)

var errUsage = errors.New(`unknown command: see "go doc ./internal/test/schedule"`)

func main() {
	log.SetFlags(0)
	log.SetPrefix("schedule: ")
	args := append(os.Args[1:], "", "")
	if err := run(args[0], args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(command, argument string) error {
	packages, err := listPackages()
	if err != nil {
		return err
	}
	if command == "measure" {
		again, err := regexp.Compile("^(" + argument + ")$")
		if err != nil {
			return err
		}
		return measure(durationsFile, append(packages, scenarioPackage), again)
	}
	tests, err := readDurations(durationsFile)
	if err != nil {
		return err
	}
	answer, err := query(newPlan(packages, tests, twoCores), command, argument)
	if err != nil {
		return err
	}
	fmt.Println(answer)
	return nil
}

// query returns words that spaces separate, or the names of tests as the alternatives of a pattern.
func query(p plan, command, argument string) (string, error) {
	switch command {
	case "quick":
		return strings.Join(p.quick, " "), nil
	case "slow":
		return strings.Join(p.slow, " "), nil
	case "left":
		return pattern(p.left(suite(argument)))
	case "parts":
		return strings.Join(p.partNames(), " "), nil
	case "part":
		return pattern(p.part(argument))
	case "seeded":
		return pattern(p.seeded)
	case "seeded-packages":
		return strings.Join(p.seededPackages, " "), nil
	case "raced":
		sample, err := strconv.Atoi(argument)
		if err != nil || sample < 0 {
			return "", fmt.Errorf("%q is not the number of a sample", argument)
		}
		return pattern(p.racedIn(sample))
	}
	return "", errUsage
}

// pattern refuses an empty list, with which a run would pass and test nothing.
func pattern(names []string) (string, error) {
	if len(names) == 0 {
		return "", errors.New("no tests have been selected")
	}
	return strings.Join(names, "|"), nil
}

// listPackages returns the packages that have tests without a build tag, as relative paths.
func listPackages() ([]string, error) {
	list := exec.Command("go", "list", "-find", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}", "./...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return strings.Fields(strings.ReplaceAll(string(out), module, ".")), nil
}
