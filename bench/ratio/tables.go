package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// unsteadyMark follows a figure whose rounds disagree, and each ratio that is computed from it.
const unsteadyMark = " †"

func (r result) isSearch() bool { return r.contenders[0].recall > 0 }

// baseline returns the contender that ratios refer to: the fastest on PostgreSQL with a standby.
func (r result) baseline() *contender {
	peers := slices.DeleteFunc(slices.Clone(r.contenders), func(c *contender) bool { return !c.server.pgvector() || c.name == aloneName })
	return slices.MaxFunc(peers, func(a, b *contender) int { return cmp.Compare(r.ratio(a, b), 1) })
}

// ratio is above 1 if c is faster than other.
func (r result) ratio(c, other *contender) float64 {
	l := line{lower: r.lower}
	return l.ratio(median(c.figures), median(other.figures))
}

func (r result) named(name string) *contender {
	if i := slices.IndexFunc(r.contenders, func(c *contender) bool { return c.name == name }); i >= 0 {
		return r.contenders[i]
	}
	return nil
}

// figureCell formats a contender's median, or nothing for nil.
func figureCell(c *contender) string {
	switch {
	case c == nil:
		return ""
	case !c.steady():
		return significant(median(c.figures), 3) + unsteadyMark
	}
	return significant(median(c.figures), 3)
}

// ratioCell formats the ratio of one of Helios' contenders to the baseline.
func (r result) ratioCell(c *contender) string {
	if c.server.pgvector() || c.name == citusName {
		return ""
	}
	return r.peerCell(c, r.baseline())
}

// peerCell formats the ratio of c to a peer, or nothing if the peer is nil.
func (r result) peerCell(c, peer *contender) string {
	if peer == nil {
		return ""
	}
	cell := "**" + significant(r.ratio(c, peer), 2) + "**"
	if !c.steady() || !peer.steady() {
		cell += unsteadyMark
	}
	return cell
}

func tableRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// details returns all that was measured of a workload, for the terminal.
func (r result) details() string {
	text := r.name + ", " + r.unit + "\n"
	for _, c := range r.contenders {
		text += fmt.Sprintf("  %-32s %10s %-10s", c.name, figureCell(c), r.ratioCell(c))
		if c.operations > 0 && c.name != citusName { // the processes of its standbys are unknown
			text += " " + significant(c.cpuMillis(), 3) + " processor ms each;"
		}
		if r.isSearch() {
			text += fmt.Sprintf(" recall %.3f %s;", c.recall, c.setting)
		}
		text += fmt.Sprintf(" rounds %.4g\n", c.figures)
	}
	return text
}

// searchTable has a row for each contender of each search.
func searchTable(results []result) string {
	table := tableRow("workload", "server", "setting", "recall", "processor ms", "per second", "ratio") + "|---|---|---|--:|--:|--:|--:|\n"
	for _, r := range results {
		name := r.name
		for _, c := range r.contenders {
			setting := c.setting[strings.IndexByte(c.setting, '.')+1:] // without the prefix of its name
			table += tableRow(name, c.name, setting, fmt.Sprintf("%.3f", c.recall), significant(c.cpuMillis(), 2), figureCell(c), r.ratioCell(c))
			name = ""
		}
	}
	return table
}

// statementTable has a row for each workload.
func statementTable(results []result) string {
	table := tableRow("workload", aloneName, replicatedName, oneShardName, "ratio", threeShardsName, "ratio") + "|---|--:|--:|--:|--:|--:|--:|\n"
	for _, r := range results {
		one, three := r.named(oneShardName), r.named(threeShardsName)
		table += tableRow(r.name+", "+r.unit, figureCell(r.named(aloneName)), figureCell(r.baseline()),
			figureCell(one), r.ratioCell(one), figureCell(three), r.ratioCell(three))
	}
	return table
}

// peerTable compares one shard with PostgreSQL, and three shards with Citus if that has taken part.
func peerTable(results []result) string {
	heads := []string{"per second", oneShardName, "PostgreSQL", "ratio", "three shards"}
	if hasCitus(results) {
		heads = append(heads, citusName, "ratio")
	}
	table := tableRow(heads...) + "|---|" + strings.Repeat("--:|", len(heads)-1) + "\n"
	for _, r := range results {
		one, three, citus := r.named(oneShardName), r.named(threeShardsName), r.named(citusName)
		cells := []string{
			r.name, figureCell(one), figureCell(r.baseline()), r.ratioCell(one), figureCell(three), figureCell(citus), r.peerCell(three, citus),
		}
		table += tableRow(cells[:len(heads)]...)
	}
	return table
}

func hasCitus(results []result) bool {
	return slices.ContainsFunc(results, func(r result) bool { return r.named(citusName) != nil })
}

// provenance names the build and the machine of a table, and explains unsteadyMark if the table has it.
func provenance(o options, results []result, citus string) string {
	version := func(program string, args ...string) string {
		out, err := exec.Command(program, args...).Output()
		if err != nil {
			return "unknown"
		}
		return strings.TrimSpace(string(out))
	}
	postgres := strings.Fields(version(filepath.Join(o.postgres, "postgres"), "--version"))
	text := fmt.Sprintf("Commit `%s` and PostgreSQL %s on %d cores; medians of at least %d interleaved rounds.",
		version("git", "rev-parse", "--short=8", "HEAD"), postgres[min(2, len(postgres)-1)], runtime.NumCPU(), o.rounds)
	if hasCitus(results) {
		text += " Citus is " + citus + "."
	}
	if checkSteady(results) != nil {
		text += fmt.Sprintf("%s marks a figure whose earlier and later rounds differ by more than %.0f %%.", unsteadyMark, 100*(disagreement-1))
	}
	return text
}

// section is a group of workloads with a table of its own, which can be measured without the others.
type section uint8

const (
	statements section = iota
	searches
	transactions
)

func (s section) String() string { return [...]string{"statements", "searches", "transactions"}[s] }

// table returns a page's table of the section's results, or "" if the page has none.
func (s section) table(page string, results []result) string {
	isReadme := filepath.Base(page) == "README.md"
	switch {
	case s == transactions, s == searches && isReadme:
		return peerTable(results)
	case isReadme:
		return ""
	case s == searches:
		return searchTable(results)
	}
	return statementTable(results)
}

// write replaces the section's table in each page that has one, and puts a caption below it.
func (s section) write(pages []string, results []result, caption string) error {
	for _, page := range pages {
		table := s.table(page, results)
		if table == "" {
			continue
		}
		if err := replaceTable(page, s, table+"\n"+caption); err != nil {
			return err
		}
	}
	return nil
}

// tableBegin returns the comment that precedes the section's table in a page.
func (s section) tableBegin() string { return "<!-- make performance: " + s.String() + " -->\n" }

// tableEnd is the comment that follows each table.
const tableEnd = "<!-- end of make performance -->\n"

// replaceTable replaces what stands between the two comments of a section.
func replaceTable(page string, s section, table string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(text), s.tableBegin())
	_, after, found := strings.Cut(rest, tableEnd)
	if !found {
		return fmt.Errorf("%s lacks the comments %q and %q", page, s.tableBegin(), tableEnd)
	}
	return os.WriteFile(page, []byte(before+s.tableBegin()+table+"\n"+tableEnd+after), 0o644)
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
