package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/search"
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
	terms := matchCursor{c: c, env: env, paths: []*ir.Access{{Index: c.n.Access.Index, Terms: c.n.Access.Terms}}}
	defer terms.Close()
	tree := matchCursor{c: c, env: env, paths: []*ir.Access{within}}
	defer tree.Close()
	most := search.MatchesMax
	if c.n.Access.Ranking != nil { // it reads few rows of a large tenant anyway
		most /= 4
	}
	keys, matches := [][]byte{}, 0
	collect := func(key []byte) { keys = append(keys, bytes.Clone(key)) }
	for limit := intersectFrom; ; limit *= 4 {
		more, err := terms.Advance(ctx, limit-matches, nil)
		if matches += more; matches < limit || err != nil {
			return nil, err
		}
		entries := min(limit*entriesPerRow, most)
		wanted := entries - len(keys)
		if found, err := tree.Advance(ctx, wanted, collect); err != nil {
			return nil, err
		} else if found < wanted {
			slices.SortFunc(keys, bytes.Compare)
			return keys, nil
		}
		if entries == most {
			return nil, nil
		}
	}
}
