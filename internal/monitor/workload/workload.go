// Package workload keeps one example of each statement that a process runs, with all that is needed to plan it
// again, and counts its recent calls. The placement advisor plans these statements under other placements.
//
// Unlike pg_stat_statements it has the statements inside routines and triggers, and its texts keep their
// constants, which decide types and routes. So no view shows them.
package workload

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/types"
)

// Key identifies the executions that have the same plan, apart from their constants.
type Key struct {
	Database types.OID
	Role     types.OID // whose policies applied
	Path     string    // the search path, with zero bytes between the schemas
	Query    int64     // as in pg_stat_statements
	// Caller is the Query of the client's statement whose routine or trigger ran this one; 0 for the
	// client's own.
	Caller int64 `json:",omitzero"`
	// InBlock says that the statement was not all of its transaction, and so did not commit.
	InBlock bool `json:",omitzero"`
	// Table and Column alone are set for the changes of a column's value, which are reported as a Statement
	// without a text. Its Calls are batches of updates.
	Table  types.OID `json:",omitzero"`
	Column int16     `json:",omitzero"`
}

// Statement is an example of the executions of a Key.
type Statement struct {
	Key
	Text      string
	Params    []types.OID `json:",omitzero"`
	Variables *Variables  `json:",omitzero"` // of its routine
	// Calls counts the executions, each of which loses half its weight in HalfLife.
	Calls float64
	Rows  float64 `json:",omitzero"` // in which a Column has changed, discounted likewise
}

// HalfLife is long enough for the work of the day and that of the night to count together.
const HalfLife = 24 * time.Hour

// These bound a Store. Longer texts are those of bulk loads, which say nothing about placement.
const (
	TextMax    = 64 << 10
	entriesMax = 2000
	bytesMax   = 8 << 20
	// forgotten is the weight below which a statement is dropped: that of one call after a week.
	forgotten = 1.0 / 128
	// renewal is how many calls pass before an example is replaced. Its constants would otherwise select
	// partitions that are long gone.
	renewal = 1024
)

// Entry counts the calls of one statement. Plans keep it, so that counting takes no lock.
type Entry struct {
	statement Statement // all but its Key belongs to the store's lock
	fresh     atomic.Int64
	dropped   atomic.Bool
}

// Count adds a call, and reports whether it did. It does not if e is nil, is no longer in its store, or
// belongs to another caller or kind of transaction, or if its example is due to be replaced.
func (e *Entry) Count(caller int64, inBlock bool) bool {
	if e == nil || e.statement.Caller != caller || e.statement.InBlock != inBlock || e.dropped.Load() || (e.fresh.Load()+1)%renewal == 0 {
		return false
	}
	e.fresh.Add(1)
	return true
}

// Store holds the statements of one process. The zero value is empty, and it is safe for concurrent use.
type Store struct {
	mu      sync.Mutex
	entries map[Key]*Entry
	bytes   int
	aged    time.Time
	changes changes
}

// Record adds a call. It asks for an example only if the key is new, or its example old.
func (s *Store) Record(key Key, example func() Statement) *Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[key]
	if e == nil {
		if s.entries == nil {
			s.entries, s.aged = map[Key]*Entry{}, time.Now()
		}
		if len(s.entries) >= entriesMax || s.bytes >= bytesMax {
			s.evict()
		}
		e = &Entry{statement: example()}
		e.statement.Key = key
		s.entries[key], s.bytes = e, s.bytes+len(e.statement.Text)
	}
	if e.fresh.Add(1)%renewal == 0 {
		next, st := example(), &e.statement
		s.bytes += len(next.Text) - len(st.Text)
		st.Text, st.Params, st.Variables = next.Text, next.Params, next.Variables
	}
	return e
}

// age discounts the calls that it has seen before, and adds those since then.
func (s *Store) age() {
	now := time.Now()
	factor := math.Exp2(-float64(now.Sub(s.aged)) / float64(HalfLife))
	s.aged = now
	for _, e := range s.entries {
		if e.statement.Calls = e.statement.Calls*factor + float64(e.fresh.Swap(0)); e.statement.Calls < forgotten {
			s.drop(e)
		}
	}
}

// evict drops the quarter of the statements that have the fewest calls.
func (s *Store) evict() {
	s.age()
	all := slices.SortedFunc(maps.Values(s.entries), func(a, b *Entry) int { return cmp.Compare(a.statement.Calls, b.statement.Calls) })
	for _, e := range all[:len(all)/4] {
		s.drop(e)
	}
}

func (s *Store) drop(e *Entry) {
	e.dropped.Store(true)
	s.bytes -= len(e.statement.Text)
	delete(s.entries, e.statement.Key)
}

// Reset drops the statements of a role, a database and a query ID. Zero matches any.
func (s *Store) Reset(role, database types.OID, query int64) {
	if role == 0 && database == 0 && query == 0 {
		s.changes.reset()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, e := range s.entries {
		if cmp.Or(role, k.Role) == k.Role && cmp.Or(database, k.Database) == k.Database && cmp.Or(query, k.Query) == k.Query {
			s.drop(e)
		}
	}
}

// Statements returns those of a database, in no order, and the changes of all columns.
func (s *Store) Statements(database types.OID) (list []Statement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.age()
	for k, e := range s.entries {
		if k.Database == database {
			list = append(list, e.statement)
		}
	}
	return append(list, s.changes.list()...)
}

// Merge adds up the statements of several processes, and returns them with the most frequent first.
func Merge(all []Statement) (merged []Statement) {
	at := map[Key]int{}
	for _, s := range all {
		if i, ok := at[s.Key]; ok {
			merged[i].Calls += s.Calls
			merged[i].Rows += s.Rows
		} else {
			at[s.Key], merged = len(merged), append(merged, s)
		}
	}
	slices.SortFunc(merged, func(a, b Statement) int { return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Text, b.Text)) })
	return merged
}
