package shard

import (
	"context"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// The writers of an exclusion constraint lock a span of positions under a hash, by multiple granularity
// locking on a binary tree over all positions. A span locks the nodes that it covers exclusively, and
// their ancestors shared, so two spans conflict exactly if they overlap. The root is the row of the hash
// in catalog.ExclusionLocks. The locks are ordinary ones: prepared transactions keep them, and
// deadlock detection sees them.

// spanLocksMax is how many locks a transaction may hold before it locks, instead of each further span, all
// positions under the span's hash.
var spanLocksMax = threshold.Of("shard.spanLocksMax", 1<<15, 1<<12, 1<<13)

// isSpanLock reports whether inserting row into rel is really a request to lock a span for an exclusion
// constraint.
func isSpanLock(rel *catalog.Relation, row types.Row) bool {
	return rel.Hidden && rel.Name == catalog.ExclusionLocks && len(row) == 3 && !row[1].IsNull()
}

func (s *source) lockSpan(ctx context.Context, t *table, row types.Row) error {
	unit, err := s.place(ctx, t, row)
	if err != nil {
		return err
	}
	root, low, high := tablecodec.RowKey(t.Rel, unit, row), uint64(row[1].AsInt()), uint64(row[2].AsInt())
	if s.t.tx.LockMark() > spanLocksMax {
		low, high = 0, math.MaxUint64
	}
	for node, mode := range spanNodes(low, high) {
		key := root
		if node.depth > 0 {
			key = binary.BigEndian.AppendUint64(append(slices.Clip(root), node.depth), node.first)
		}
		if err := s.t.tx.Lock(ctx, key, mode, txn.Block, 0); err != nil {
			return err
		}
	}
	return nil
}

// spanNode is a node of the binary tree over positions: it covers those that share their depth highest bits
// with first.
type spanNode struct {
	depth byte
	first uint64
}

// spanNodes yields the locks of a span in preorder, so that two spans cannot deadlock.
func spanNodes(low, high uint64) iter.Seq2[spanNode, txn.Mode] {
	return func(yield func(spanNode, txn.Mode) bool) {
		var visit func(n spanNode) bool
		visit = func(n spanNode) bool {
			switch last := n.first | math.MaxUint64>>n.depth; {
			case last < low || n.first > high:
				return true
			case low <= n.first && last <= high:
				return yield(n, txn.Update)
			}
			return yield(n, txn.Share) && visit(spanNode{n.depth + 1, n.first}) && visit(spanNode{n.depth + 1, n.first | 1<<63>>n.depth})
		}
		visit(spanNode{})
	}
}
