package difftest

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/sample"
)

var (
	firstSchema = flag.Int("first-schema", 1, "the seed of TestWrites' first schema")
	schemas     = flag.Int("schemas", 4, "how many schemas TestWrites draws; with HELIOS_LONG=1 at least 200")
	shrinkTime  = flag.Duration("shrink-time", 30*time.Second, "how long TestWrites may shrink a failure")
)

const (
	writeSchema    = "drawn"
	writeRoot      = "writer_root" // a superuser with one name on all sides
	stepsPerSchema = 100
)

// postgresFaults lists the seeds for which PostgreSQL 15 gives a wrong answer.
var postgresFaults = map[int]string{
	458: "ignores the condition of a security barrier view whose base view has an INSTEAD OF trigger",
	633: "keeps a stale generated column when a row moves to a partition whose BEFORE INSERT trigger changes its input",
}

// TestWrites draws schemas and writes, and runs them on a cluster and on PostgreSQL, or without
// HELIOS_POSTGRES on a shard in its place. Every fourth schema runs on all three. After each step it
// compares the answer, all tables and what the triggers have logged. A failure is shrunk and printed.
func TestWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	sides := []*side{{name: "shard", url: startShard(t)}, {name: "cluster", url: startCluster(t)}}
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" {
		sides = []*side{{name: "PostgreSQL", url: url}, sides[1], sides[0]}
	}
	for _, s := range sides {
		db := databaseAt(t, s.url)
		db.query(t, "CREATE EXTENSION IF NOT EXISTS btree_gist SCHEMA public")
		t.Cleanup(func() { db.query(t, "DROP EXTENSION btree_gist") })
		for _, role := range append(writeRoles, writeRoot) {
			db.query(t, "DO $$ BEGIN CREATE ROLE "+role+"; EXCEPTION WHEN duplicate_object THEN END $$")
			t.Cleanup(func() { db.query(t, "DROP ROLE "+role) })
		}
		db.query(t, "ALTER ROLE "+writeRoot+" SUPERUSER")
	}
	count, total := *schemas, writeCounts{}
	if sample.Long() {
		count = max(count, 200)
	}
	for seed := *firstSchema; seed < *firstSchema+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := &writeRun{t: t, sides: sides, counts: &total}
			if fault, wrong := postgresFaults[seed]; wrong && len(sides) == 3 {
				t.Log("compared with a shard, because PostgreSQL ", fault)
				r.sides = sides[1:]
			} else if seed%4 != 0 {
				r.sides = sides[:2]
			}
			steps := drawWrites(uint64(seed), stepsPerSchema)
			if f := r.run(steps); f != nil {
				r.counts = &writeCounts{}
				t.Error(r.shrink(steps[:f.step+1], f))
			}
		})
	}
	t.Logf("%+v", total)
}

// writeCounts counts the steps after the schemas' definitions.
type writeCounts struct {
	steps, failed int
	unordered     int // their outcome depended on the order of rows, which ends the schema's run
}

// writeRun runs steps on several sides. The first is the one that is right.
type writeRun struct {
	t      *testing.T
	sides  []*side
	counts *writeCounts
}

// writeFault is the first difference between two sides.
type writeFault struct {
	step   int
	kind   string // a smaller run must differ in the same way
	report string
}

var forCluster = regexp.MustCompile(`/\*\+(.*?)\+\*/`)

func (r *writeRun) send(s *side, st writeStep) *answer {
	text, session := st.text, "a"
	if s.name == "cluster" {
		text = forCluster.ReplaceAllString(text, "$1")
	}
	if st.role != "" {
		session = st.role
	}
	a := s.run(r.t, &step{text: text, session: session, params: st.params, copyData: st.copyData})
	if s.sessions[session].conn.TxStatus() != 'I' {
		s.run(r.t, &step{text: "ROLLBACK", session: session})
	}
	return a
}

func (r *writeRun) must(s *side, st writeStep) *answer {
	a := r.send(s, st)
	if a.code() != "" {
		r.t.Fatalf("%s: %s\n%s", s.name, st.text, a.written())
	}
	return a
}

// run runs steps in a new schema, and returns nil if all sides agree.
func (r *writeRun) run(steps []writeStep) *writeFault {
	for _, s := range r.sides {
		s.open(r.t, writeSchema, "")
		defer s.close(r.t, writeSchema)
		r.must(s, writeStep{text: "SET ROLE " + writeRoot})
		r.must(s, writeStep{text: strings.Join(writePrelude, ";\n") + "; GRANT ALL ON SCHEMA " + writeSchema + " TO PUBLIC; GRANT ALL ON log_n_seq TO PUBLIC"})
		for _, role := range writeRoles {
			r.must(s, writeStep{role: role, text: "SET ROLE " + role})
		}
	}
	state, before := "", ""
	for i, st := range steps {
		answers := r.ask(st)
		if state != "" || !st.defines {
			if r.counts.steps++; answers[0].code() != "" {
				r.counts.failed++
			}
		}
		if unordered(st, answers) {
			r.counts.unordered++
			return nil
		}
		f := r.compare("answer", answers, func(a *answer) string { return outcome(st, a) })
		if f == nil && st.defines && (state != "" || i+1 == len(steps) || !steps[i+1].defines) {
			state, f = r.compareObjects()
		}
		if f == nil && state != "" {
			answers = r.ask(writeStep{text: state})
			if f = r.compare("rows", answers, stateText); f == nil {
				before = stateText(answers[0])
			}
		}
		if f != nil {
			f.step, f.report = i, f.report+"\nbefore:\n"+before
			return f
		}
	}
	return nil
}

func (r *writeRun) ask(st writeStep) (answers []*answer) {
	for _, s := range r.sides {
		answers = append(answers, r.send(s, st))
	}
	return answers
}

// compare reports the lines that only the first side has, and those that only another has.
func (r *writeRun) compare(what string, answers []*answer, text func(*answer) string) *writeFault {
	want := text(answers[0])
	for i, a := range answers {
		got := text(a)
		if got == want {
			continue
		}
		report := what + " differ"
		for _, one := range []struct {
			side        int
			own, others string
		}{{0, want, got}, {i, got, want}} {
			others := strings.Split(one.others, "\n")
			lines := slices.DeleteFunc(strings.Split(one.own, "\n"), func(line string) bool { return slices.Contains(others, line) })
			if a := answers[one.side]; a.code() != "" {
				lines = append(lines, a.lines[len(a.lines)-1])
			}
			report += "\n" + r.sides[one.side].name + ":\n" + strings.Join(lines, "\n")
		}
		return &writeFault{kind: what + r.sides[i].name + answers[0].code() + a.code(), report: report}
	}
	return nil
}

// rowErrors are the errors that depend on a row's values.
var rowErrors = []string{"0A000", "21000", "23502", "23503", "23505", "23514", "23P01", "27000", "42501", "44000", "P0001"}

// outcome is the text of a step's answer, without which of its rows has failed first.
func outcome(st writeStep, a *answer) string {
	text := a.text(false)
	if st.several && slices.Contains(rowErrors, a.code()) {
		return strings.TrimSuffix(text, a.code()) + "a row fails"
	}
	if code := a.code(); code == "44000" || code == "23505" || code == "23P01" { // Helios tests CHECK OPTION before keys, PostgreSQL after
		return strings.TrimSuffix(text, code) + "44000 or a key"
	}
	return text
}

// unordered reports whether the rows of a step have collided on some sides only, as their order allows.
func unordered(st writeStep, answers []*answer) bool {
	collides := func(a *answer) bool { return a.code() == "23505" || a.code() == "23P01" }
	return st.frees && slices.ContainsFunc(answers, collides) &&
		slices.ContainsFunc(answers, func(a *answer) bool { return outcome(st, a) != outcome(st, answers[0]) })
}

// objectsQuery lists what DROP … CASCADE may take along. Partitions have no copies of foreign keys.
const objectsQuery = `WITH c AS (SELECT oid, relname, relkind, relispartition FROM pg_class WHERE relnamespace = '` + writeSchema + `'::regnamespace)
SELECT CASE WHEN relkind IN ('r', 'p') AND NOT relispartition THEN 'table ' ELSE 'relation ' END || relname FROM c WHERE relkind NOT IN ('i', 'I')
UNION ALL SELECT 'column ' || relname || '.' || attname FROM c JOIN pg_attribute ON attrelid = c.oid WHERE attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'p')
UNION ALL SELECT 'trigger ' || relname || '.' || tgname FROM c JOIN pg_trigger ON tgrelid = c.oid WHERE tgname !~ '^(RI|PK|Unique)_'
UNION ALL SELECT 'policy ' || relname || '.' || polname FROM c JOIN pg_policy ON polrelid = c.oid
UNION ALL SELECT 'indexes ' || relname || ' ' || count(*) FROM c JOIN pg_index ON indrelid = c.oid GROUP BY relname`

// compareObjects compares the catalogs, and returns the query that reads all tables and empties the log.
func (r *writeRun) compareObjects() (state string, f *writeFault) {
	answers := r.ask(writeStep{text: objectsQuery})
	var reads []string
	for _, line := range answers[0].lines {
		if table, ok := strings.CutPrefix(line, "| table "); ok && table != "log" {
			reads = append(reads, "SELECT tableoid::regclass::text, to_jsonb(r)::text FROM "+table+" r")
		}
	}
	state = strings.Join(reads, " UNION ALL ") + "; WITH gone AS (DELETE FROM log RETURNING *) " +
		"SELECT subject, string_agg(entry, '; ' ORDER BY n) FROM gone GROUP BY subject"
	return state, r.compare("objects", answers, stateText)
}

// stateText has the log's entries in their order only for each row and statement.
func stateText(a *answer) string { return a.text(false) }

// shrink leaves out ever smaller runs of steps while the last one still differs in the same way, and
// returns the rest as a script.
func (r *writeRun) shrink(steps []writeStep, f *writeFault) string {
	deadline := time.Now().Add(*shrinkTime)
	for size := len(steps) / 2; size > 0; size /= 2 {
		for end := len(steps) - 1; end > 0 && time.Now().Before(deadline); end -= size {
			fewer := slices.Delete(slices.Clone(steps), max(0, end-size), end)
			if again := r.run(fewer); again != nil && again.kind == f.kind {
				steps, f = fewer[:again.step+1], again
				end = min(end, len(steps)-1+size)
			}
		}
	}
	var script strings.Builder
	for _, st := range steps {
		script.WriteString(st.text + ";")
		if st.role != "" {
			script.WriteString(" -- as " + st.role)
		}
		for i, p := range st.params {
			if p != nil {
				fmt.Fprintf(&script, " -- $%d = %s", i+1, *p)
			}
		}
		script.WriteString("\n" + st.copyData)
	}
	return "after writePrelude:\n" + script.String() + f.report
}
