// Package spillmap is an ordered map of rows whose owner can move it from memory to temporary files. It holds what
// lives as long as a session, and so cannot wait for memory: temporary tables and prepared statements.
//
// Recent changes are in a B-tree that is copied on write. [Map.Spill] merges it with the smallest runs into a new run,
// which is an immutable sorted file. Each run is more than twice as large as the next newer one, so a map has few
// files, and an entry is rewritten a logarithmic number of times. A clone shares the tree and the runs.
package spillmap

import (
	"slices"
	"strings"

	"github.com/RaduBerinde/btreemap"

	"github.com/heliosdb/helios/types"
)

// Map is an ordered map. Any number of goroutines may read one that nobody changes.
type Map struct {
	recent *btreemap.BTreeMap[string, Entry]
	bytes  int64  // of recent
	runs   []*run // the oldest first; replaced, never changed
	weigh  func(types.Row) int64
}

// Entry is the value of a key.
type Entry struct {
	Row   types.Row // never nil in an entry that callers see; nil hides the key of an older run
	Stamp uint64    // the caller's, to tell versions apart
}

const (
	treeDegree = 32
	// nodeBytes is what the tree spends on an entry beside its key and row.
	nodeBytes = 56
)

// New returns an empty map. weigh returns the memory of a row.
func New(weigh func(types.Row) int64) *Map {
	return &Map{recent: newTree(), weigh: weigh}
}

func newTree() *btreemap.BTreeMap[string, Entry] {
	return btreemap.New[string, Entry](treeDegree, strings.Compare)
}

// Clone returns a map with the same entries, in constant time. Changes of one do not show in the other.
func (m *Map) Clone() *Map {
	for _, r := range m.runs {
		r.shared = true
	}
	return &Map{recent: m.recent.Clone(), bytes: m.bytes, runs: m.runs, weigh: m.weigh}
}

// Bytes returns the memory that Spill would free.
func (m *Map) Bytes() int64 { return m.bytes }

// Get returns the entry of a key.
func (m *Map) Get(key string) (e Entry, found bool, err error) {
	_, e, found = m.recent.Get(key)
	for i := len(m.runs) - 1; i >= 0 && !found && err == nil; i-- {
		e, found, err = m.runs[i].get(key)
	}
	return e, e.Row != nil, err
}

// Put sets the entry of a key. Nobody may change its row afterwards.
func (m *Map) Put(key string, e Entry) {
	if _, old, replaced := m.recent.ReplaceOrInsert(key, e); replaced {
		m.bytes -= m.size(key, old)
	}
	m.bytes += m.size(key, e)
}

// Delete removes a key, if the map has it.
func (m *Map) Delete(key string) {
	if len(m.runs) > 0 {
		m.Put(key, Entry{})
	} else if _, old, found := m.recent.Delete(key); found {
		m.bytes -= m.size(key, old)
	}
}

func (m *Map) size(key string, e Entry) int64 { return nodeBytes + int64(len(key)) + m.weigh(e.Row) }

// Ascend calls f with the entries from the key lo to before hi, in order, until it returns false. An empty hi is no
// bound. f must not change the map.
func (m *Map) Ascend(lo, hi string, f func(key string, e Entry) bool) error {
	return m.merge(m.runs, lo, hi, func(key string, e Entry) bool { return e.Row == nil || f(key, e) })
}

// merge is Ascend over the tree and some of the newest runs, with the entries that hide keys.
func (m *Map) merge(runs []*run, lo, hi string, f func(key string, e Entry) bool) error {
	stored, more := openMerger(runs, lo, hi), true
	end := btreemap.Max[string]()
	if hi != "" {
		end = btreemap.LT(hi)
	}
	m.recent.AscendFunc(btreemap.GE(lo), end, func(key string, e Entry) bool {
		for more && stored.least != nil && string(stored.least.key) < key {
			more = stored.yield(f)
		}
		if stored.least != nil && string(stored.least.key) == key {
			stored.advance()
		}
		more = more && stored.err == nil && f(key, e)
		return more
	})
	for more && stored.least != nil {
		more = stored.yield(f)
	}
	return stored.err
}

// Spill moves all entries that are in memory to a file. After an error the map is unchanged.
func (m *Map) Spill(files *Files) error {
	if m.bytes == 0 {
		return nil
	}
	kept := len(m.runs)
	for size := m.bytes; kept > 0 && m.runs[kept-1].weight <= 2*size; kept-- {
		size += m.runs[kept-1].weight
	}
	w, err := newRunWriter(files)
	if err != nil {
		return err
	}
	err = m.merge(m.runs[kept:], "", "", func(key string, e Entry) bool {
		return e.Row == nil && kept == 0 || w.add(key, e, m.size(key, e))
	})
	made, err := w.finish(err)
	if err != nil {
		return err
	}
	for _, r := range m.runs[kept:] {
		if !r.shared {
			files.open.close(r.file)
		}
	}
	m.recent, m.bytes, m.runs = newTree(), 0, slices.Clone(m.runs[:kept])
	if made != nil {
		m.runs = append(m.runs, made)
	}
	return nil
}

// merger reads several runs as one. Of equal keys it gives that of the newest run.
type merger struct {
	cursors []cursor // the oldest first
	least   *cursor  // nil at the end, and after an error
	hi      string
	err     error
}

func openMerger(runs []*run, lo, hi string) merger {
	m := merger{hi: hi}
	for _, r := range runs {
		if lo > r.last || hi != "" && hi <= r.blocks[0].first {
			continue
		}
		c := cursor{run: r}
		if m.err = c.seek(lo); m.err != nil {
			return m
		}
		m.cursors = append(m.cursors, c)
	}
	m.choose()
	return m
}

func (m *merger) choose() {
	m.least = nil
	for i := range m.cursors {
		if c := &m.cursors[i]; c.valid && (m.least == nil || string(c.key) <= string(m.least.key)) {
			m.least = c
		}
	}
	if m.err != nil || m.least != nil && m.hi != "" && string(m.least.key) >= m.hi {
		m.least = nil
	}
}

// advance leaves the least key in all runs.
func (m *merger) advance() {
	key := m.least.key
	for i := range m.cursors {
		if c := &m.cursors[i]; m.err == nil && c.valid && string(c.key) == string(key) {
			m.err = c.next()
		}
	}
	m.choose()
}

// yield gives the least entry to f, and reports whether to continue.
func (m *merger) yield(f func(key string, e Entry) bool) bool {
	var e Entry
	if e, m.err = m.least.entry(); m.err != nil || !f(string(m.least.key), e) {
		return false
	}
	m.advance()
	return true
}
