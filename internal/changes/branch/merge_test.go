package branch_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/alone"
)

// side is the parent or the branch, with a model of its table.
type side struct {
	t       *testing.T
	conn    *pgx.Conn
	rows    map[int]int
	written map[int]int // the step of each row's last write since the branch point
}

func connect(t *testing.T, url string) *side {
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	return &side{t, conn, map[int]int{}, map[int]int{}}
}

func (s *side) exec(text string) {
	s.t.Helper()
	if _, err := s.conn.Exec(s.t.Context(), text); err != nil {
		s.t.Fatalf("%s: %v", text, err)
	}
}

// write deletes a row that both sides began with, or gives a row a value that no other write has.
func (s *side) write(random *rand.Rand, step int, base map[int]int) {
	id := random.IntN(12)
	_, inherited := base[id]
	if _, exists := s.rows[id]; exists && inherited && random.IntN(3) == 0 {
		s.exec(fmt.Sprint("DELETE FROM t WHERE id = ", id))
		delete(s.rows, id)
	} else {
		s.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET v = excluded.v", id, step))
		s.rows[id] = step
	}
	s.written[id] = step
}

func (s *side) expect(when string) {
	s.t.Helper()
	var want []string
	for _, id := range slices.Sorted(maps.Keys(s.rows)) {
		want = append(want, fmt.Sprintf("(%d,%d)", id, s.rows[id]))
	}
	var got string
	err := s.conn.QueryRow(s.t.Context(), "SELECT coalesce(string_agg(t::text, '' ORDER BY id), '') FROM t").Scan(&got)
	if err != nil || got != strings.Join(want, "") {
		s.t.Fatalf("%s: got %s, want %v: %v", when, got, want, err)
	}
}

// merged is the model of a merge. ok is false if it must fail.
func merged(parent, branch *side, strategy string) (rows map[int]int, ok bool) {
	rows = maps.Clone(parent.rows)
	for id, step := range branch.written {
		v, exists := branch.rows[id]
		_, existsInParent := parent.rows[id]
		conflicts := parent.written[id] > 0 && (exists || existsInParent)
		switch {
		case conflicts && strategy == "fail":
			return nil, false
		case conflicts && (strategy == "parent_wins" || strategy == "last_write_wins" && parent.written[id] > step):
		case exists:
			rows[id] = v
		default:
			delete(rows, id)
		}
	}
	return rows, true
}

// TestMergesAgainstModel writes on both sides, and merges by drawn strategies, again and again.
func TestMergesAgainstModel(t *testing.T) {
	url, stop := alone.Start()
	defer stop()
	parent := connect(t, url)
	defer parent.conn.Close(t.Context())
	parent.exec("CREATE TABLE t (id int PRIMARY KEY, v int)")
	parent.exec("CALL helios.create_branch('dev')")
	branch := connect(t, strings.Replace(url, "/heliosdb", "/dev", 1))
	defer branch.conn.Close(t.Context())
	random, step, base := rand.New(rand.NewPCG(1, 2)), 0, map[int]int{}
	for round := range 24 {
		for range random.IntN(10) {
			step++
			[]*side{parent, branch}[random.IntN(2)].write(random, step, base)
		}
		strategy := []string{"fail", "branch_wins", "parent_wins", "last_write_wins"}[random.IntN(4)]
		_, err := parent.conn.Exec(t.Context(), "CALL helios.merge_branch('dev', '"+strategy+"')")
		rows, ok := merged(parent, branch, strategy)
		if ok && err != nil || !ok && !pgclient.HasCode(err, "23000") {
			t.Fatalf("round %d, %s: got %v; the model merges: %v", round, strategy, err, ok)
		}
		if ok {
			base, parent.rows, branch.rows = rows, maps.Clone(rows), maps.Clone(rows)
			clear(parent.written)
			clear(branch.written)
		}
		parent.expect(fmt.Sprintf("the parent after round %d, %s", round, strategy))
		branch.expect(fmt.Sprintf("the branch after round %d, %s", round, strategy))
	}
}
