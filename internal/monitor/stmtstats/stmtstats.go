// Package stmtstats accumulates the statistics behind pg_stat_statements in bounded memory.
package stmtstats

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/types"
)

// MaxEntries is the number of statements that a Store keeps, as pg_stat_statements.max.
const MaxEntries = 5000

// Store holds the statistics of one process. It is safe for concurrent use.
type Store struct {
	mu struct {
		sync.Mutex
		entries   map[Key]*Entry
		evictions int64
		reset     time.Time
	}
}

// Key identifies an entry. As an argument of Reset, a zero field matches any value.
type Key struct {
	User, Database types.OID
	Query          int64
}

// Entry is the accumulated executions of one statement. Times are in milliseconds.
type Entry struct {
	Key               Key
	Text              string
	Calls, Rows       int64
	Total, Min, Max   float64
	Squares           float64 // sum of the squared times, which merges by addition
	Shards, MaxShards int64

	usage float64 // calls, decayed at each eviction
}

// Execution is one successful run of a statement.
type Execution struct {
	Elapsed time.Duration
	Rows    int64
	Shards  int

	// Earlier is the time that a suspended portal has run before. If it is not zero, the
	// execution continues a call that is counted already.
	Earlier time.Duration
}

// Snapshot is a copy of a Store, or the sum of several.
type Snapshot struct {
	Entries   []Entry
	Evictions int64
	Reset     time.Time
}

// New returns an empty Store.
func New() *Store {
	s := &Store{}
	s.mu.entries, s.mu.reset = map[Key]*Entry{}, time.Now()
	return s
}

// Record adds an execution. It allocates only for a new key, whose text it retains.
func (s *Store) Record(key Key, text string, x Execution) {
	earlier, whole := milliseconds(x.Earlier), milliseconds(x.Earlier+x.Elapsed)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.mu.entries[key]
	if e == nil {
		if x.Earlier > 0 {
			return // the call was reset or evicted
		}
		if len(s.mu.entries) >= MaxEntries {
			s.evict()
		}
		e = &Entry{Key: key, Text: text, Min: whole}
		s.mu.entries[key] = e
	}
	if x.Earlier == 0 {
		e.Calls++
		e.usage++
		e.Min = min(e.Min, whole)
		e.Shards += int64(x.Shards)
	}
	e.Rows += x.Rows
	e.Total += whole - earlier
	e.Squares += whole*whole - earlier*earlier
	e.Max, e.MaxShards = max(e.Max, whole), max(e.MaxShards, int64(x.Shards))
}

// evict drops the least used twentieth of the entries, the cheapest first among equals. Usage
// decays so that statements which have stopped running give way. The caller holds the lock.
func (s *Store) evict() {
	entries := slices.SortedFunc(maps.Values(s.mu.entries), func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.usage, b.usage), cmp.Compare(a.Total, b.Total))
	})
	for i, e := range entries {
		if e.usage *= 0.99; i < MaxEntries/20 {
			delete(s.mu.entries, e.Key)
		}
	}
	s.mu.evictions++
}

// Reset drops the entries that match a key.
func (s *Store) Reset(match Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.entries, func(k Key, _ *Entry) bool {
		return k == Key{cmp.Or(match.User, k.User), cmp.Or(match.Database, k.Database), cmp.Or(match.Query, k.Query)}
	})
	if match == (Key{}) {
		s.mu.evictions, s.mu.reset = 0, time.Now()
	}
}

// Snapshot copies the statistics.
func (s *Store) Snapshot() Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Snapshot{Entries: make([]Entry, 0, len(s.mu.entries)), Evictions: s.mu.evictions, Reset: s.mu.reset}
	for _, e := range s.mu.entries {
		out.Entries = append(out.Entries, *e)
	}
	return out
}

// Add merges the statistics of another process into s.
func (s *Snapshot) Add(other Snapshot) {
	index := make(map[Key]int, len(s.Entries))
	for i, e := range s.Entries {
		index[e.Key] = i
	}
	for _, x := range other.Entries {
		i, ok := index[x.Key]
		if !ok {
			s.Entries = append(s.Entries, x)
			continue
		}
		e := &s.Entries[i]
		e.Calls, e.Rows, e.Shards = e.Calls+x.Calls, e.Rows+x.Rows, e.Shards+x.Shards
		e.Total, e.Squares = e.Total+x.Total, e.Squares+x.Squares
		e.Min, e.Max, e.MaxShards = min(e.Min, x.Min), max(e.Max, x.Max), max(e.MaxShards, x.MaxShards)
	}
	s.Evictions += other.Evictions
	if other.Reset.Before(s.Reset) {
		s.Reset = other.Reset
	}
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
