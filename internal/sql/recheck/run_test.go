package recheck

import (
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

// version is a state of a key in the model. Row 0 is none.
type version struct {
	at                hlc.Timestamp
	row               int
	matches           bool
	arrived, departed bool
}

const modelKeys = 3

// model is a table beside a statement that changes its matching rows. choose decides what other clients do, and when.
type model struct {
	choose func(n int) int
	writes int // that others may still make

	now      hlc.Timestamp
	keys     [modelKeys][]version
	locked   [modelKeys]bool
	rows     int
	required map[int]bool // the rows that have matched throughout
	moved    bool         // a row has moved, or a run has failed
	log      []string
}

func (m *model) at(key int, ts hlc.Timestamp) (v version) {
	for _, next := range m.keys[key] {
		if next.at <= ts {
			v = next
		}
	}
	return v
}

func (m *model) after(key int, ts hlc.Timestamp, is func(version) bool) bool {
	return slices.ContainsFunc(m.keys[key], func(v version) bool { return v.at > ts && is(v) })
}

// othersWrite lets other clients commit any sequence of writes to the keys that the statement has not locked.
func (m *model) othersWrite() {
	for m.writes > 0 && m.choose(2) == 1 {
		m.writes--
		if key := m.choose(modelKeys); !m.locked[key] {
			m.now++
			m.write(key)
		}
	}
}

func (m *model) write(key int) {
	v := m.at(key, m.now)
	put := func(key int, v version) {
		v.at = m.now
		m.keys[key] = append(m.keys[key], v)
		m.log = append(m.log, fmt.Sprintf("key %d: %+v", key, v))
	}
	if v.row == 0 {
		m.rows++
		put(key, version{row: m.rows, matches: true})
		return
	}
	free := slices.IndexFunc([]int{0, 1, 2}, func(k int) bool { return m.at(k, m.now).row == 0 && !m.locked[k] })
	switch op := m.choose(4); {
	case op == 0:
		put(key, version{row: v.row, matches: v.matches})
	case op == 1:
		delete(m.required, v.row)
		put(key, version{row: v.row, matches: !v.matches})
	case op == 2 || free < 0:
		delete(m.required, v.row)
		put(key, version{})
	default:
		m.moved = true
		put(key, version{departed: true})
		put(free, version{row: v.row, matches: v.matches, arrived: true})
	}
}

// lock locks a key for a run, and describes its row as a shard does.
func (m *model) lock(r *Run, key int) Row {
	newest := m.at(key, m.now)
	m.locked[key] = newest.row != 0
	row := Row{Digest: Digest([]byte{byte(key)}), Age: Stable}
	if newest.at > r.Since {
		if row.Age = New; m.at(key, r.Since).row != 0 {
			row.Age = Revised
		}
	}
	if newest.at > r.At {
		row.Changed, row.Gone = newest.at, newest.row == 0
		row.Arrived = m.after(key, r.Since, func(v version) bool { return v.arrived })
		row.Departed = m.after(key, r.At, func(v version) bool { return v.departed })
	}
	return row
}

// statement returns the rows that the statement changes, and its number of runs. As under a router, two shards lock the
// rows, and a third Run ends on their reports. An outdated run may fail before its next row.
func (m *model) statement(shape Shape) (taken []version, runs int) {
	for held := (Held{}); ; {
		m.othersWrite()
		whole := Run{At: m.now, Rule: held.Rule(m.now, shape.Passing), Earlier: held}
		shards := [2]Run{{At: whole.At, Rule: whole.Rule}, {At: whole.At, Rule: whole.Rule}}
		m.log = append(m.log, fmt.Sprintf("run at %d: %+v", whole.At, whole.Rule))
		taken, runs = nil, runs+1
		var err error
		for key := range modelKeys {
			if !m.at(key, whole.At).matches {
				continue
			}
			shard := &shards[key%2]
			if shard.Outdated() && m.choose(2) == 1 {
				err, m.moved = types.Errorf("22012", "division by zero"), true
				break
			}
			m.othersWrite()
			if shard.Lock(m.lock(shard, key)) == Take {
				taken = append(taken, m.at(key, m.now))
			}
		}
		whole.Report = shards[0].Report
		whole.Report.Add(shards[1].Report)
		if !whole.End(err) {
			return taken, runs
		}
		held = whole.Next(shape)
	}
}

// everyChoice calls history once for each sequence of answers that choose can give it.
func everyChoice(history func(choose func(n int) int)) (count int) {
	type choice struct{ taken, of int }
	for path := []choice{}; ; path[len(path)-1].taken++ {
		depth := 0
		history(func(n int) int {
			if depth++; depth > len(path) {
				path = append(path, choice{0, n})
			}
			return path[depth-1].taken
		})
		for count++; len(path) > 0 && path[len(path)-1].taken == path[len(path)-1].of-1; {
			path = path[:len(path)-1]
		}
		if len(path) == 0 {
			return count
		}
	}
}

// TestRunsMissNoRow tries all histories of three keys and up to four concurrent writes.
func TestRunsMissNoRow(t *testing.T) {
	const writes = 4
	for _, shape := range []Shape{{Passing: PassAll}, {Passing: PassNew}, {Passing: PassNew, FiltersByValues: true}, {Passing: PassNone}} {
		passed := 0
		histories := everyChoice(func(choose func(int) int) {
			m := &model{choose: choose, writes: writes, now: 1, rows: 2, required: map[int]bool{1: true, 2: true}}
			m.keys[0], m.keys[1] = []version{{at: 1, row: 1, matches: true}}, []version{{at: 1, row: 2, matches: true}}
			taken, runs := m.statement(shape)
			matching := 0
			for key := range modelKeys {
				if m.at(key, m.now).matches {
					matching++
				}
			}
			if len(taken) < matching {
				passed++
			}
			for _, v := range taken {
				if delete(m.required, v.row); !v.matches {
					t.Fatalf("%+v: a row is changed that no longer matches: %q", shape, m.log)
				}
			}
			most := writes + 1
			if shape.Passing == PassAll && !m.moved {
				most = 2
			}
			if len(m.required) > 0 || runs > most {
				t.Fatalf("%+v: %d runs have missed the rows %v: %q", shape, runs, m.required, m.log)
			}
		})
		if histories < 100_000 || passed == 0 {
			t.Errorf("%+v: %d histories, of which %d leave a row out", shape, histories, passed)
		}
	}
}
