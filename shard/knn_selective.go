package shard

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// filterIsSelective reports whether other indexes show that the filter matches so few rows that comparing
// them all is faster than searching lists.
func (n *vectorSearch) filterIsSelective(ctx context.Context) (bool, error) {
	if len(filterPaths(n.n)) == 0 {
		return false, nil
	}
	most := n.view.ComparedMost(n.k)
	if n.minMatches >= most || n.name != "" && n.view.HasMatches(n.name, most) {
		return false, nil
	}
	return n.matchesFewer(ctx, most)
}

// matchesFewer reports whether the scan's own access paths find fewer rows than a limit. It sets n.minMatches to
// those that it has counted.
func (n *vectorSearch) matchesFewer(ctx context.Context, limit int) (bool, error) {
	m := matchCounter{left: limit}
	err := m.addAll(ctx, n.env, n.scan, filterPaths(n.n))
	n.minMatches = m.found
	return err == nil && m.left > 0, err
}

// filterPaths returns access paths that together find all rows which pass a scan's filter, if it has any.
func filterPaths(n *ir.Scan) []*ir.Access {
	if n.Access != nil {
		return []*ir.Access{n.Access}
	}
	return n.Union
}

// matchPaths returns the scan's filterPaths. If there are none, it returns the path ir.KNN.Matches, if any, which
// finds the filter's matches but which the planner found too costly for reading their rows.
func (n *vectorSearch) matchPaths() []*ir.Access {
	paths := filterPaths(n.n)
	if len(paths) == 0 && n.by.Matches != nil {
		return []*ir.Access{n.by.Matches}
	}
	return paths
}

// memo returns the index's cache of this filter's results, or nil, and stores in it the number of matches
// that filterIsSelective has counted.
func (n *vectorSearch) memo() *vecindex.Memo {
	memo := n.view.Memo(n.name)
	if n.minMatches > 0 {
		n.view.NoteMatches(memo, n.minMatches)
	}
	return memo
}

// matchCounter counts the rows that access paths find, up to a limit.
type matchCounter struct {
	left  int // rows left until the limit; also 0 if a path is unusable
	found int
	visit func(key []byte) // gets the key of each row, without the table's prefix; may be nil
	key   []byte           // buffer
}

// matchesMax bounds the matches whose keys a search collects.
var matchesMax = threshold.Of("shard.matchesMax", 1<<16, 8, 256)

// addAll counts the rows of each path. It sets m.left to 0 if they are too many, or if a path cannot be used.
func (m *matchCounter) addAll(ctx context.Context, env *exec.Env, c *scan, paths []*ir.Access) error {
	for _, a := range paths {
		if requireEntries(c.s, c.t, a.Index, c.units) != nil {
			m.left = 0
		}
		if m.left == 0 {
			break
		}
		if err := m.add(ctx, env, c, a); err != nil {
			return sqlError(err)
		}
	}
	return nil
}

func (m *matchCounter) add(ctx context.Context, env *exec.Env, c *scan, a *ir.Access) error {
	if a.Inverted() {
		found, err := countCandidates(ctx, env, c, a, m.left, m.visit)
		m.left, m.found = m.left-found, m.found+found
		return err
	}
	if narrows, err := exec.Narrows(ctx, env, a); err != nil || !narrows {
		m.left = 0
		return err
	}
	ranges, by, err := c.accessRanges(ctx, env, a)
	for ; err == nil && len(ranges) > 0 && m.left > 0; ranges = ranges[1:] {
		it := c.s.view().Summaries(storage.AnyLayout).Scan(ranges[0].lo, ranges[0].hi, false)
		for err == nil && m.left > 0 && it.Next() {
			if m.left, m.found = m.left-1, m.found+1; m.left%1024 == 0 {
				err = context.Cause(ctx)
			}
			err = cmp.Or(err, m.collect(c.t, by, it.Row().Key))
		}
		err = cmp.Or(err, it.Close())
	}
	return err
}

// collect records the row key of an entry of the index by. If by is nil, key is a row key already.
func (m *matchCounter) collect(t *table, by *tablecodec.Index, key []byte) (err error) {
	if m.visit == nil {
		return nil
	}
	if by != nil {
		if m.key, _, err = by.AppendRowKeyOf(m.key[:0], t.Rel.StorageID(), key); err != nil {
			return err
		}
		key = m.key
	}
	m.visit(key[tablecodec.IndexPrefixBytes:])
	return nil
}

// recordReads adds all rows that the search chooses from to a serializable transaction's read set. A search
// in memory would otherwise record no reads.
func (n *vectorSearch) recordReads() {
	reads := n.s.m.reads
	if reads == nil {
		return
	}
	for _, r := range n.unitRanges() {
		reads.Range(r.lo, r.hi)
	}
}
