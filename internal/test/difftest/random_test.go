package difftest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestRandom makes random tables, fills them, and compares what random queries and changes
// give on a shard, on a cluster and, where HELIOS_POSTGRES names one, on PostgreSQL. A query
// that they answer differently is made smaller before it is shown. HELIOS_SEED=17 runs one
// seed, HELIOS_LONG=1 goes on for minutes with new ones.
func TestRandom(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	seeds, statements := []uint64{1, 2, 3, 4}, 150
	long := os.Getenv("HELIOS_LONG") != ""
	if long {
		statements = 600
		seeds = nil
		for i := range uint64(25) {
			seeds = append(seeds, uint64(time.Now().UnixNano())%1_000_000+i)
		}
	}
	if text := os.Getenv("HELIOS_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		seeds = []uint64{seed}
	}
	sides := []*side{{name: "shard", url: startShard(t)}, {name: "cluster", url: startCluster(t)}}
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" {
		sides = append([]*side{{name: "PostgreSQL", url: url}}, sides...)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			r := &randomRun{t: t, sides: sides, schema: fmt.Sprintf("random_%d", seed), g: &generator{Rand: rand.New(rand.NewPCG(seed, 1))}}
			for _, s := range sides {
				s.open(t, r.schema, "")
				defer s.close(t, r.schema)
			}
			r.run(statements)
			t.Logf("%d statements compared, %d gave rows, %d failed, %d not answered by the cluster", r.compared, r.gaveRows, r.failed, r.refused)
		})
	}
}

// randomRun is one seed on all sides; the first is the one that is right.
type randomRun struct {
	t      *testing.T
	g      *generator
	sides  []*side
	schema string

	lastFailed                          bool
	compared, gaveRows, failed, refused int
}

func (r *randomRun) run(statements int) {
	r.must("SET TimeZone = 'UTC'")
	tables, rows := r.g.definitions()
	for _, text := range tables {
		r.must(text)
	}
	for _, text := range rows {
		if different, shown := r.differs(text); different {
			r.t.Fatalf("%s\n%s", text, shown)
		}
	}
	for range statements {
		switch n := r.g.IntN(10); {
		case n < 3:
			r.change()
		default:
			q := r.g.query()
			if different, _ := r.differs(q.text()); different {
				r.shrink(q)
			}
		}
		if r.t.Failed() {
			return
		}
	}
}

// must runs what sets the stage; what one side refuses ends the run.
func (r *randomRun) must(text string) {
	r.t.Helper()
	for _, s := range r.sides {
		if a := s.run(r.t, &step{text: text, session: "a"}); a.code() != "" {
			r.t.Fatalf("%s: %s\n%s", s.name, text, strings.Join(a.lines, "\n"))
		}
	}
}

// change changes a table, mostly inside a transaction that is undone, and compares the table.
func (r *randomRun) change() {
	table := r.g.tables[r.g.IntN(len(r.g.tables))]
	undone := r.g.IntN(3) > 0
	if undone {
		r.must("BEGIN")
	}
	text := r.g.change(table)
	different, shown := r.differs(text)
	if !different {
		if undone && r.lastFailed {
			r.must("ROLLBACK")
			return
		}
		text += "; SELECT * FROM " + table.name
		different, shown = r.differs("SELECT * FROM " + table.name)
	}
	if undone {
		r.must("ROLLBACK")
	}
	if different {
		r.t.Errorf("%s\n%s", text, shown)
	}
}

// differs tells whether the sides answer a statement differently, and how.
func (r *randomRun) differs(text string) (different bool, shown string) {
	var first *answer
	r.compared++
	r.lastFailed = false
	for i, s := range r.sides {
		a := s.run(r.t, &step{text: text, session: "a"})
		r.lastFailed = r.lastFailed || a.code() != ""
		shown += s.name + ":\n" + strings.Join(a.lines, "\n") + "\n"
		switch {
		case i == 0:
			first = a
			if a.code() != "" {
				r.failed++
			} else if len(a.lines) > 2 {
				r.gaveRows++
			}
		case a.code() == unsupported && s.name == "cluster":
			r.refused++
		case strings.HasPrefix(a.code(), "22") || strings.HasPrefix(first.code(), "22"):
			// Which rows are looked at, and which of them first, is not fixed.
		case a.text(false) != first.text(false):
			different = true
		}
	}
	return different, shown
}

// shrink makes a query that differs as small as it can while it still does, and shows it.
func (r *randomRun) shrink(q *randomQuery) {
	for tries := 0; tries < 400; {
		smaller := false
		for _, c := range q.smaller() {
			tries++
			if different, _ := r.differs(c.text()); different {
				q, smaller = c, true
				break
			}
		}
		if !smaller {
			break
		}
	}
	_, shown := r.differs(q.text())
	r.t.Errorf("%s\n%s", q.text(), shown)
}
