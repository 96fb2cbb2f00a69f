package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// standardSetup is the cluster that the headline figures describe. In autoSetup its tables begin in a group.
const (
	standardSetup = "router/shards=3"
	autoSetup     = "router/auto/shards=3"
)

// benchmark is one row of the headline table.
type benchmark struct {
	name, unit string
	lower      bool // a smaller figure is better
	once       bool // too slow to warm up and repeat
	brief      bool // the README shows it too
	data       dataset
	run        func(ctx context.Context, o options, s *server) (float64, error)
}

// figures holds a workload's result of each round on each server.
type figures struct {
	benchmark
	auto, hash, postgres, replicated []float64
}

// headline measures every workload on the standard set-up with either default strategy, and on PostgreSQL with
// and without a synchronous standby, and replaces the table in the given pages.
func headline(ctx context.Context, w *world, pages []string) error {
	var servers [4]*server
	for i, kind := range []string{autoSetup, standardSetup, "postgres", "postgres+standby"} {
		var err error
		if servers[i], err = w.start(ctx, kind); err != nil {
			return err
		}
	}
	list := workloads(w.o)
	if err := execute(ctx, servers[2].url, "CREATE EXTENSION vector"); err != nil || os.Getenv("HELIOS_DATA") == "" {
		if len(pages) > 0 {
			return fmt.Errorf("the vector rows need HELIOS_DATA and a PostgreSQL with pgvector (%v); without -write, the other rows are printed", err)
		}
	} else {
		list = append(vectorWorkloads(filepath.Join(os.Getenv("HELIOS_DATA"), "glove100")), list...)
	}
	var results []figures
	fmt.Println(headlineHeader)
	for _, load := range list {
		if !w.o.run.MatchString(load.name) {
			continue
		}
		f, err := load.measure(ctx, w.o, servers)
		if err != nil {
			return fmt.Errorf("%s: %w", load.name, err)
		}
		fmt.Println(f.row())
		results = append(results, f)
	}
	for _, page := range pages {
		if err := replaceTable(page, tableOf(results, filepath.Base(page) == "README.md")+"\n"+provenance(w.o)); err != nil {
			return err
		}
	}
	return nil
}

// tableOf returns the table of all results, or of the brief ones.
func tableOf(results []figures, brief bool) string {
	table := headlineHeader + "\n"
	for _, f := range results {
		if f.brief || !brief {
			table += f.row() + "\n"
		}
	}
	return table
}

// measure loads the data, warms each server up, and then lets the servers take turns. Before each
// turn, all servers finish their background work, so that none is charged for another's.
func (l benchmark) measure(ctx context.Context, o options, servers [4]*server) (figures, error) {
	f := figures{benchmark: l}
	for _, s := range servers {
		if err := ready(ctx, o, s, l.data); err != nil {
			return f, err
		}
	}
	first, last := 0, o.rounds // round 0 is the warm-up
	if l.once {
		first, last = 1, 1
	}
	for round := first; round <= last; round++ {
		for i, results := range []*[]float64{&f.auto, &f.hash, &f.postgres, &f.replicated} {
			if err := quiesce(ctx, servers[:]); err != nil {
				return f, err
			}
			x, err := l.run(ctx, o, servers[i])
			if err != nil {
				return f, fmt.Errorf("%s: %w", servers[i].name, err)
			}
			if round > 0 {
				*results = append(*results, x)
			}
		}
	}
	return f, nil
}

const headlineHeader = "| workload | Helios, `auto` | Helios, `hash` | PostgreSQL | ratio, `auto` | ratio, `hash` | " +
	"PostgreSQL with a standby | ratio, `auto` | ratio, `hash` |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|"

// row formats the medians. A ratio above 1 means that Helios is faster.
func (f figures) row() string {
	auto, hash := median(f.auto), median(f.hash)
	cells := []string{f.name + ", " + f.unit, significant(auto, 3), significant(hash, 3)}
	for _, peer := range []float64{median(f.postgres), median(f.replicated)} {
		l := line{lower: f.lower}
		cells = append(cells, significant(peer, 3), "**"+significant(l.ratio(auto, peer), 2)+"**", "**"+significant(l.ratio(hash, peer), 2)+"**")
	}
	return "| " + strings.Join(cells, " | ") + " |"
}

// provenance names the build and the machine of a table.
func provenance(o options) string {
	version := func(program string, args ...string) string {
		out, err := exec.Command(program, args...).Output()
		if err != nil {
			return "unknown"
		}
		return strings.TrimSpace(string(out))
	}
	postgres := strings.Fields(version(filepath.Join(o.postgres, "postgres"), "--version"))
	return fmt.Sprintf("Commit `%s` and PostgreSQL %s on %d cores; medians of %d interleaved rounds. "+
		"With `auto` the tables that name no placement are on one of the three shards, and with `hash` they are spread over all.",
		version("git", "rev-parse", "--short=8", "HEAD"), postgres[min(2, len(postgres)-1)], runtime.NumCPU(), o.rounds)
}

// The comments that enclose the table in a page.
const (
	tableBegin = "<!-- make performance -->\n"
	tableEnd   = "<!-- end of make performance -->\n"
)

// replaceTable replaces what stands between the two comments of a page.
func replaceTable(page, table string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(text), tableBegin)
	_, after, found := strings.Cut(rest, tableEnd)
	if !found {
		return fmt.Errorf("%s lacks the comments %q and %q", page, tableBegin, tableEnd)
	}
	return os.WriteFile(page, []byte(before+tableBegin+table+"\n"+tableEnd+after), 0o644)
}

// significant formats x with the given number of significant digits, and separates thousands.
func significant(x float64, digits int) string {
	var rounded float64
	var exponent int
	scientific := fmt.Sprintf("%.*e", digits-1, x)
	_, _ = fmt.Sscanf(scientific, "%g", &rounded)
	_, _ = fmt.Sscanf(scientific[strings.IndexByte(scientific, 'e')+1:], "%d", &exponent)
	text := []byte(fmt.Sprintf("%.*f", max(0, digits-1-exponent), rounded))
	for at := exponent - 2; at > 0; at -= 3 {
		text = slices.Insert(text, at, ',')
	}
	return string(text)
}
