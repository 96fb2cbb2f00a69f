package catalog

import (
	"cmp"
	"iter"
	"sync"

	"github.com/RaduBerinde/btreemap"

	"github.com/heliosdb/helios/types"
)

// tree is an ordered map whose clones share nodes until one of them writes (a copy-on-write
// B-tree), so a new version of the catalog costs O(log n) for each object that changed. Any number
// of goroutines may read and clone a tree that nobody writes.
type tree[K, V any] struct {
	cloning sync.Mutex // Clone of btreemap writes to its receiver, though nothing that readers use
	items   *btreemap.BTreeMap[K, V]
}

const treeDegree = 8

func newTree[K, V any](compare func(a, b K) int) *tree[K, V] {
	return &tree[K, V]{items: btreemap.NewWithFreeList(treeDegree, compare, btreemap.NewFreeList[K, V](0))}
}

func newOIDTree[V any]() *tree[types.OID, V] { return newTree[types.OID, V](cmp.Compare[types.OID]) }

func (t *tree[K, V]) clone() *tree[K, V] {
	t.cloning.Lock()
	defer t.cloning.Unlock()
	return &tree[K, V]{items: t.items.Clone()}
}

func (t *tree[K, V]) get(key K) (V, bool) {
	_, v, ok := t.items.Get(key)
	return v, ok
}

func (t *tree[K, V]) has(key K) bool { return t.items.Has(key) }
func (t *tree[K, V]) put(key K, v V) { t.items.ReplaceOrInsert(key, v) }
func (t *tree[K, V]) delete(key K)   { t.items.Delete(key) }

// all returns the items in ascending order. The tree must not be written meanwhile.
func (t *tree[K, V]) all() iter.Seq2[K, V] {
	return t.items.Ascend(btreemap.Min[K](), btreemap.Max[K]())
}

// from is all, starting at the first key that is not below first.
func (t *tree[K, V]) from(first K) iter.Seq2[K, V] {
	return t.items.Ascend(btreemap.GE(first), btreemap.Max[K]())
}

// before returns the items below a key in descending order.
func (t *tree[K, V]) before(end K) iter.Seq2[K, V] {
	return t.items.Descend(btreemap.LT(end), btreemap.Min[K]())
}
