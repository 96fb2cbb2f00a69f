package shard

import (
	"bytes"
	"container/heap"
	"context"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
)

// topMost is how many rows a scan wants at most to look for the first ones alone.
var topMost = threshold.Of[int64]("shard.topMost", 10_000, 2, 32)

// topRows are the keys, without their units, of the first rows that a scan has found so far.
// Each unit is in the order of keys: what comes behind the last of them there is not wanted.
type topRows struct {
	wanted  int
	reverse bool
	keys    [][]byte // a heap, the last one on top
}

// newTopRows gives nil where all rows have to be read.
func newTopRows(ctx context.Context, env *exec.Env, a *plan.Access) (*topRows, error) {
	v, err := exec.EvalConst(ctx, a.First, env)
	if err != nil || v.IsNull() || v.AsInt() < 0 || v.AsInt() > topMost {
		return nil, err
	}
	return &topRows{wanted: int(v.AsInt()), reverse: a.Backward}, nil
}

// past tells whether neither a key nor what follows in its unit is among the first.
func (t *topRows) past(key []byte) bool {
	return len(t.keys) == t.wanted && (t.wanted == 0 || !t.before(key, t.keys[0]))
}

// take adds the key of a row that is not past; the last one makes room for it.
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

// Pop is never called: the heap only grows.
func (t *topRows) Pop() any { panic("shard: a heap of first rows gives nothing back") }
