package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// intersectFrom is the number of matches of an inverted index below which their rows are simply read.
var intersectFrom = threshold.Of("shard.intersectFrom", 64, 1, 4)

// entriesPerRow is about how many entries of a B-tree cost as much as fetching one row.
const entriesPerRow = 16

// intersectedKeys returns the sorted keys of the rows that a B-tree finds beside the scan's inverted indexes, such
// as a tenant's. It returns nil if there is no such B-tree, or if the inverted indexes alone are cheaper. No
// statistics say how common a term is, so it reads both sides up to a growing limit, until one of them ends.
func intersectedKeys(ctx context.Context, env *exec.Env, c *scan) ([][]byte, error) {
	within := c.n.Access.Within
	if within == nil {
		return nil, nil
	}
	terms, most := &ir.Access{Index: c.n.Access.Index, Terms: c.n.Access.Terms}, matchesMax
	if c.n.Access.Ranking != nil { // it reads few rows of a large tenant anyway
		most /= 4
	}
	for limit := intersectFrom; ; limit *= 4 {
		if matches, err := countCandidates(ctx, env, c, terms, limit, nil); matches < limit || err != nil {
			return nil, err
		}
		keys, entries := [][]byte{}, min(limit*entriesPerRow, most)
		m := matchCounter{left: entries, visit: func(key []byte) { keys = append(keys, bytes.Clone(key)) }}
		if err := m.addAll(ctx, env, c, []*ir.Access{within}); err != nil {
			return nil, err
		}
		if m.left > 0 {
			slices.SortFunc(keys, bytes.Compare)
			return keys, nil
		}
		if entries == most {
			return nil, nil
		}
	}
}
