package difftest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/sample"
)

var rewrite = flag.Bool("rewrite", false, "write the answers into the record: those of the PostgreSQL that HELIOS_POSTGRES names, if it does, and where Helios differs its own")

// TestCorpus compares the answers to every script with PostgreSQL's.
func TestCorpus(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	paths, err := filepath.Glob("testdata/*.sql")
	if err != nil || len(paths) == 0 {
		t.Fatal("no scripts", err)
	}
	helios := []*side{{name: "shard", url: startShard(t)}, {name: "cluster", url: startCluster(t)}}
	var oracle *side
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" {
		oracle = &side{name: "PostgreSQL", url: url}
	}
	total, count := map[string]int{}, 0
	for i, path := range paths {
		oracle := oracle
		if !*rewrite && !sample.Has(t, i, 4) {
			oracle = nil // Helios is still compared with the record
		}
		t.Run(strings.TrimSuffix(filepath.Base(path), ".sql"), func(t *testing.T) {
			steps, err := readScript(path)
			if err != nil {
				t.Fatal(err)
			}
			for name, n := range compareScript(t, path, steps, helios, oracle) {
				total[name] += n
			}
			count += len(steps)
		})
	}
	for _, s := range helios {
		fmt.Printf("corpus: statements=%d side=%s answered=%d share=%.4f\n", count, s.name, total[s.name], float64(total[s.name])/float64(max(1, count)))
	}
}

// schemaOf names the schema in which a script runs.
func schemaOf(path string) string {
	return "diff_" + regexp.MustCompile(`\W`).ReplaceAllString(strings.TrimSuffix(filepath.Base(path), ".sql"), "_")
}

// compareScript runs a script on all sides and gives how many statements each side of
// Helios answered as PostgreSQL does.
func compareScript(t *testing.T, path string, steps []*step, helios []*side, oracle *side) map[string]int {
	schema := schemaOf(path)
	recordPath := strings.TrimSuffix(path, ".sql") + ".out"
	extension := steps[0].extension
	if oracle != nil && !oracle.open(t, schema, extension) {
		oracle = nil
	}
	all := helios
	if oracle != nil {
		all = append([]*side{oracle}, helios...)
	}
	for _, s := range all {
		if s != oracle && !s.open(t, schema, extension) {
			t.Fatalf("%s does not have the extension %s", s.name, extension)
		}
		defer s.close(t, schema)
	}
	rec, err := readRecord(recordPath, steps)
	if *rewrite && oracle != nil {
		rec = &record{entries: make([]entry, len(steps))}
	} else if err != nil {
		t.Fatalf("%v: record it with -rewrite and HELIOS_POSTGRES", err)
	}
	answered := map[string]int{}
	for i, st := range steps {
		if oracle != nil {
			now := oracle.run(t, st)
			if *rewrite {
				rec.entries[i].answer = now
			} else if want, have := rec.entries[i].text(st.sorted()), now.text(st.sorted()); want != have {
				t.Errorf("%s:%d: %s\nPostgreSQL answers otherwise than its record:\n%s\nrecord:\n%s", path, st.line, st.name(), have, want)
			}
		}
		want := &rec.entries[i]
		said := ""
		for _, s := range helios {
			got := s.run(t, st)
			if *rewrite {
				want.differ(s.name, st, got)
			}
			fault := judge(s.name, st, want, got)
			if fault == "" && st.differs[s.name] == "" && got.code() != unsupported || want.code() == unsupported {
				answered[s.name]++
			}
			if fault != "" && fault != said {
				t.Errorf("%s:%d: %s\n%s answers otherwise:\n%s", path, st.line, st.name(), s.name, fault)
			}
			said = fault
		}
	}
	if *rewrite {
		rec.answered = answered
		if err := rec.write(recordPath, steps); err != nil {
			t.Fatal(err)
		}
	}
	for name, n := range rec.answered {
		if answered[name] < n {
			t.Errorf("%s: the %s answers %d statements of %d; it was %d", path, name, answered[name], len(steps), n)
		}
	}
	return answered
}

// unsupported is the SQLSTATE of what Helios does not have.
const unsupported = "0A000"

// judge compares one answer and says what is wrong with it.
func judge(side string, st *step, want *entry, got *answer) (fault string) {
	same, why := want.text(st.sorted()) == got.text(st.sorted()), st.differs[side]
	switch {
	case same && why != "":
		return "it is marked as different (" + why + ") and is not: take the mark away"
	case same, why == "" && side == "cluster" && got.code() == unsupported:
		return ""
	case why == "":
		return strings.Join(got.lines, "\n") + "\nPostgreSQL:\n" + strings.Join(want.lines, "\n")
	}
	own := want.own[side]
	if own == nil {
		return "its own answer is not in the record: write it with -rewrite"
	} else if own.text(st.sorted()) != got.text(st.sorted()) {
		return strings.Join(got.lines, "\n") + "\nrecord of its own answer:\n" + strings.Join(own.lines, "\n")
	}
	return ""
}

// record is what was answered to a script, and how much of it Helios answered as PostgreSQL did.
type record struct {
	answered map[string]int
	entries  []entry
}

// entry is PostgreSQL's answer to a statement, and those of the sides that are marked to differ.
type entry struct {
	*answer
	own map[string]*answer
}

// differ notes what a side answers if it is marked.
func (e *entry) differ(side string, st *step, got *answer) {
	if e.own == nil {
		e.own = map[string]*answer{}
	}
	delete(e.own, side)
	if st.differs[side] != "" {
		e.own[side] = got
	}
}

var (
	answeredLine = regexp.MustCompile(`^answered: shard (\d+), cluster (\d+) of \d+$`)
	sideLine     = regexp.MustCompile(`^(shard|cluster|shard, cluster):$`) // ahead of own answers
)

func (r *record) write(path string, steps []*step) error {
	var out strings.Builder
	fmt.Fprintf(&out, "answered: shard %d, cluster %d of %d\n", r.answered["shard"], r.answered["cluster"], len(steps))
	for i, st := range steps {
		e := r.entries[i]
		fmt.Fprintf(&out, "\n%s\n%s", st.name(), e.written())
		shard, cluster := e.own["shard"].written(), e.own["cluster"].written()
		switch {
		case shard != "" && shard == cluster:
			out.WriteString("shard, cluster:\n" + shard)
		default:
			if shard != "" {
				out.WriteString("shard:\n" + shard)
			}
			if cluster != "" {
				out.WriteString("cluster:\n" + cluster)
			}
		}
	}
	return os.WriteFile(path, []byte(out.String()), 0o644)
}

// written is the answer as the record has it, "" for none.
func (a *answer) written() string {
	if a == nil || len(a.lines) == 0 {
		return ""
	}
	return strings.Join(a.lines, "\n") + "\n"
}

// readEntry reads the answers to one statement.
func readEntry(lines []string) entry {
	e := entry{answer: &answer{}, own: map[string]*answer{}}
	into := []*answer{e.answer}
	for _, line := range lines {
		if m := sideLine.FindStringSubmatch(line); m != nil {
			into = into[:0]
			for side := range strings.SplitSeq(m[1], ", ") {
				e.own[side] = &answer{}
				into = append(into, e.own[side])
			}
			continue
		}
		for _, a := range into {
			a.lines = append(a.lines, line)
		}
	}
	return e
}

// readRecord reads the record of a script and sees that it is one of these steps.
func readRecord(path string, steps []*step) (*record, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	blocks := strings.Split(strings.TrimSuffix(string(b), "\n"), "\n\n")
	m := answeredLine.FindStringSubmatch(blocks[0])
	if m == nil || len(blocks)-1 != len(steps) {
		return nil, fmt.Errorf("%s: %d answers for %d statements", path, len(blocks)-1, len(steps))
	}
	shard, _ := strconv.Atoi(m[1])
	cluster, _ := strconv.Atoi(m[2])
	r := &record{answered: map[string]int{"shard": shard, "cluster": cluster}}
	for i, block := range blocks[1:] {
		lines := strings.Split(block, "\n")
		if lines[0] != steps[i].name() {
			return nil, fmt.Errorf("%s: the answer to %q stands where that to %q (line %d) should", path, lines[0], steps[i].name(), steps[i].line)
		}
		r.entries = append(r.entries, readEntry(lines[1:]))
	}
	return r, nil
}
