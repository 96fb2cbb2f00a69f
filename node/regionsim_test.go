package node

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/sample"
)

// regionSimulation drives real regions through a seeded order of writes, protocol steps, partitions,
// restarts and changes of trunk. Each write stores a token of its own in the column v.
type regionSimulation struct {
	*testRegions
	random *rand.Rand
	tokens int
	unseen map[string]bool // acknowledged tokens that no later write has knowingly replaced
	added  int
}

const simulatedTokens = "SELECT string_agg(v, ' ') FROM (SELECT v FROM parent UNION ALL SELECT v FROM child UNION ALL SELECT v FROM leaf) x"

func simulateRegions(t *testing.T, options string, seed uint64) {
	s := &regionSimulation{testRegions: newRegions(t, true), random: rand.New(rand.NewPCG(seed, 1)), unseen: map[string]bool{}}
	a := s.start("a", 0, 0)
	s.start("b", 0, 10*time.Second)
	s.start("c", 0, -10*time.Second)
	s.settle()
	mustExec(t, a.conn, fmt.Sprintf(`CREATE TABLE parent (id int PRIMARY KEY, u int UNIQUE, v text) WITH (%[1]s);
		CREATE TABLE child (id int PRIMARY KEY, u int REFERENCES parent ON DELETE CASCADE, v text) WITH (%[1]s);
		CREATE TABLE leaf (id int PRIMARY KEY, u int UNIQUE REFERENCES child ON DELETE %s, v text) WITH (%[1]s);
		CREATE TABLE counter (id int PRIMARY KEY, n int) WITH (helios.counters = 'n'); INSERT INTO counter VALUES (1, 0)`,
		options, []string{"RESTRICT", "SET NULL"}[s.random.IntN(2)]))
	s.settle()
	for round := 0; round < 3 && !t.Failed(); round++ {
		for range 150 {
			s.act(s.all[s.random.IntN(len(s.all))])
		}
		s.settle()
		s.check()
	}
}

func (s *regionSimulation) act(r *testRegion) {
	var err error
	switch n := s.random.IntN(100); {
	case n < 55:
		s.write(r)
	case n < 62:
		mustExec(s.t, r.conn, "UPDATE counter SET n = n + 1")
		s.added++
	case n < 86:
		r.step()
	case n < 91:
		err = r.changes.region.Upkeep(s.t.Context())
	case n < 93:
		s.isolate(r)
	case n < 96:
		s.isolate()
	case n < 97:
		r.stop()
		r.open()
	default: // cut off, so that it does not wait for the trunk
		s.isolate(s.all...)
		err = r.changes.region.Promote(s.t.Context())
		s.isolate()
	}
	if err != nil {
		s.t.Fatalf("%s: %v", r.name, err)
	}
}

func (s *regionSimulation) write(r *testRegion) {
	s.tokens++
	table, id := []string{"parent", "child", "leaf"}[s.random.IntN(3)], s.random.IntN(5)
	statement := fmt.Sprintf("INSERT INTO %s VALUES (%d, %d, 'w%d') ON CONFLICT (id) DO UPDATE SET u = excluded.u, v = excluded.v", table, id, s.random.IntN(6), s.tokens)
	if s.random.IntN(4) == 0 {
		statement = fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id)
	}
	before := strings.Fields(textOf(s.t, r.conn, simulatedTokens))
	if _, err := r.conn.Exec(s.t.Context(), statement); err != nil && !strings.HasPrefix(codeOf(err), "23") {
		s.t.Fatalf("%s: %v", statement, err)
	}
	after := strings.Fields(textOf(s.t, r.conn, simulatedTokens))
	for _, token := range slices.Concat(before, after) {
		if !slices.Contains(after, token) {
			delete(s.unseen, token)
		} else if !slices.Contains(before, token) {
			s.unseen[token] = true
		}
	}
}

func (s *regionSimulation) check() {
	conn := s.all[0].conn
	s.wantEqual("parent", "child", "leaf")
	s.want(trunkQuery, textOf(s.t, conn, trunkQuery))
	s.want("SELECT n FROM counter", fmt.Sprint(s.added))
	s.want("SELECT count(*) FROM child WHERE u NOT IN (SELECT id FROM parent)", "0")
	s.want("SELECT count(u) FROM leaf WHERE u NOT IN (SELECT id FROM child)", "0")
	known := strings.Fields(textOf(s.t, conn, simulatedTokens) + " " + textOf(s.t, conn, "SELECT string_agg(loser_row ->> 'v', ' ') FROM helios.conflicts"))
	for token := range s.unseen {
		if !slices.Contains(known, token) {
			s.t.Errorf("the acknowledged write %s has vanished", token)
		}
	}
}

// TestS20RegionsConverge requires for each strategy that regions end equal and satisfy all constraints,
// that counters are exact, and that every write stands, was knowingly replaced, or is a recorded conflict.
func TestS20RegionsConverge(t *testing.T) {
	t.Parallel()
	seeds := uint64(4)
	if sample.Long() {
		seeds = 120
	}
	for i := range seeds {
		seed := 4*sample.Number(t) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulateRegions(t, "helios."+regionStrategies[seed%4], seed) })
	}
}

// rules are the cases in which two regions diverge if a rule is left out; see package broken.
var rules = map[string]string{
	"the trunk answers an unchanged key":       "INSERT INTO t VALUES (2, 2, 1)",
	"a row that blocks the trunk's is evicted": "INSERT INTO t VALUES (2, 3, NULL)",
}

func TestRules(t *testing.T) {
	t.Parallel()
	if rule := os.Getenv("HELIOS_BUG"); historyRules[rule].follower != "" {
		t.Run(rule, func(t *testing.T) { findByHistories(t, historyRules[rule]) })
	} else if _, ok := restoreRules[rule]; ok {
		t.Run(rule, TestRestoredShardEqualsItsTwin)
	} else if load, ok := ownershipRules[rule]; ok {
		t.Run(rule, func(t *testing.T) { writeOwnedRows(t, load, 100_000) })
	}
	for rule, write := range rules {
		t.Run(rule, func(t *testing.T) {
			g := newRegions(t, true)
			a, b := g.start("a", 0, 0), g.start("b", 0, 0)
			g.settle()
			mustExec(t, a.conn, "CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, parent int REFERENCES t); INSERT INTO t VALUES (1, 1)")
			g.settle()
			mustExec(t, a.conn, "DELETE FROM t; INSERT INTO t VALUES (3, 3)")
			mustExec(t, b.conn, write)
			g.settle()
			g.want(allRows("t"), "(3,3,)")
		})
	}
}
