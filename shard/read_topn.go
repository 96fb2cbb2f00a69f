package shard

import (
	"bytes"
	"container/heap"
	"context"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// topMost is the largest LIMIT for which a scan in primary key order tracks the first rows, to stop early in
// each unit.
var topMost = threshold.Of[int64]("shard.topMost", 10_000, 2, 32)

// topRows holds the primary keys, without units, of the first rows in key order that a scan has found so far.
// Each unit is sorted by key, so the scan can leave a unit once it passes the last of them.
type topRows struct {
	wanted  int
	reverse bool
	keys    [][]byte // a heap with the last key in scan order on top
}

// newTopRows returns the tracker for an access path's limit, or nil if the limit is NULL, negative or too
// large.
func newTopRows(ctx context.Context, env *exec.Env, a *ir.Access) (*topRows, error) {
	v, err := exec.EvalConst(ctx, a.First, env)
	if err != nil || v.IsNull() || v.AsInt() < 0 || v.AsInt() > topMost {
		return nil, err
	}
	return &topRows{wanted: int(v.AsInt()), reverse: a.Backward}, nil
}

// past reports whether key, and so the rest of its unit, sorts after all the rows wanted.
func (t *topRows) past(key []byte) bool {
	return len(t.keys) == t.wanted && (t.wanted == 0 || !t.before(key, t.keys[0]))
}

// take adds the key of a row that is not past, evicting the last key if the heap is full.
func (t *topRows) take(key []byte) {
	if len(t.keys) < t.wanted {
		heap.Push(t, bytes.Clone(key))
		return
	}
	t.keys[0] = append(t.keys[0][:0], key...)
	heap.Fix(t, 0)
}

func (t *topRows) before(x, y []byte) bool { return (bytes.Compare(x, y) < 0) != t.reverse }

func (t *topRows) Len() int           { return len(t.keys) }
func (t *topRows) Less(i, j int) bool { return t.before(t.keys[j], t.keys[i]) }
func (t *topRows) Swap(i, j int)      { t.keys[i], t.keys[j] = t.keys[j], t.keys[i] }
func (t *topRows) Push(x any)         { t.keys = append(t.keys, x.([]byte)) }

// Pop completes heap.Interface. It is never called, because the heap only grows.
func (t *topRows) Pop() any { panic("shard: a heap of first rows gives nothing back") }
