// Summary prints what a run of the tests has skipped, its slowest tests, and what has failed.
//
// Its arguments are files with the output of "go test -json". It exits with 0 whatever they say.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	module       = "github.com/heliosdb/helios"
	slowestShown = 20
	namesShown   = 4  // of the tests that were skipped for one reason
	linesShown   = 12 // of a failure
	columnsShown = 300
)

// event is a line of "go test -json"; see "go doc test2json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// result is how a test has ended, or a package if the test's name is empty.
type result struct {
	event
	output []string
}

func (r result) name() string {
	dir := "." + strings.TrimPrefix(r.Package, module)
	return strings.TrimSpace(dir + " " + r.Test)
}

func main() {
	var results []result
	for _, path := range os.Args[1:] {
		text, err := os.ReadFile(path)
		if err != nil {
			fmt.Fprintln(os.Stderr, "summary:", err)
		}
		results = append(results, parse(text)...)
	}
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	summarize(out, results)
}

// framing matches the lines that package testing adds to a test's own output.
var framing = regexp.MustCompile(`^(=== [A-Z]+|--- [A-Z]+:) `)

// parse returns the results of one run. It ignores lines that are no events.
func parse(text []byte) (results []result) {
	output := map[[2]string][]string{}
	for line := range bytes.Lines(text) {
		var e event
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		key := [2]string{e.Package, e.Test}
		switch e.Action {
		case "output":
			if s := strings.TrimSpace(e.Output); s != "" && !framing.MatchString(s) {
				output[key] = append(output[key], s)
			}
		case "pass", "fail", "skip":
			results = append(results, result{e, output[key]})
			delete(output, key)
		}
	}
	return results
}

// summarize prints the failures last, where a reader begins.
func summarize(out io.Writer, results []result) {
	printSkipped(out, results)
	printSlowest(out, results)
	ended := map[string]int{}
	for _, r := range results {
		if r.Test != "" {
			ended[r.Action]++
		}
		if r.Action == "fail" {
			fmt.Fprintf(out, "\nFAILED: %s\n", r.name())
			for _, line := range r.output[:min(len(r.output), linesShown)] {
				fmt.Fprintf(out, "  %.*s\n", columnsShown, line)
			}
		}
	}
	fmt.Fprintf(out, "\n%d tests passed, %d failed, %d skipped\n", ended["pass"], ended["fail"], ended["skip"])
}

// position matches the file and line that precede a test's message.
var position = regexp.MustCompile(`^\S+\.go:\d+: ?`)

// printSkipped groups the skipped tests by their reason, which is the last thing that each has printed.
func printSkipped(out io.Writer, results []result) {
	byReason := map[string][]string{}
	for _, r := range results {
		if r.Action != "skip" || r.Test == "" {
			continue
		}
		reason := ""
		if len(r.output) > 0 {
			reason = position.ReplaceAllString(r.output[len(r.output)-1], "")
		}
		reason = cmp.Or(reason, "no reason given")
		byReason[reason] = append(byReason[reason], r.name())
	}
	if len(byReason) > 0 {
		fmt.Fprintln(out, "\nSkipped:")
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		names := slices.Compact(slices.Sorted(slices.Values(byReason[reason])))
		if more := len(names) - namesShown; more > 0 {
			names = append(names[:namesShown], fmt.Sprintf("and %d more", more))
		}
		fmt.Fprintf(out, "  %s\n      %s\n", reason, strings.Join(names, ", "))
	}
}

// printSlowest ranks tests and subtests together, because the time of a test excludes that of its
// parallel subtests. Of each test it shows only the slowest entry.
func printSlowest(out io.Writer, results []result) {
	slowest := map[[2]string]result{}
	for _, r := range results {
		top, _, _ := strings.Cut(r.Test, "/")
		if key := [2]string{r.Package, top}; top != "" && r.Elapsed >= slowest[key].Elapsed {
			slowest[key] = r
		}
	}
	ranked := slices.SortedFunc(maps.Values(slowest), func(a, b result) int {
		return cmp.Or(cmp.Compare(b.Elapsed, a.Elapsed), cmp.Compare(a.name(), b.name()))
	})
	fmt.Fprintln(out, "\nSlowest:")
	for _, r := range ranked[:min(len(ranked), slowestShown)] {
		fmt.Fprintf(out, "  %6.1f s  %s\n", r.Elapsed, r.name())
	}
}
