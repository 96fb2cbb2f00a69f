package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/cluster"
)

// cells returns n cells of shard 1 whose numbers are a stride apart.
func cells(n, stride int, epoch uint32) cluster.CellSet {
	set := cluster.CellSet{Generation: uint64(epoch)}
	for i := range n {
		set.Cells = append(set.Cells, cluster.CellOwner{Cell: uint32(i * stride), Owner: cluster.Owner{Shard: 1, Epoch: epoch}})
	}
	return set
}

func foundMap(t *testing.T, store Store) Map {
	t.Helper()
	first, err := cluster.New("test", []cluster.Shard{{ID: 1}, {ID: 2}}, []cluster.ShardID{1, 2})
	if err != nil {
		t.Fatal(err)
	}
	m := ClusterMap(store)
	if _, err := m.Found(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	return m
}

func putCells(t *testing.T, m Map, table uint32, set cluster.CellSet) (*cluster.Map, error) {
	return m.Edit(t.Context(), func(now *cluster.Map) (*cluster.Map, error) { return now.WithCells(table, set) })
}

func sameMap(a, b *cluster.Map) bool {
	return a != nil && b != nil && a.Version == b.Version && a.Ownership == b.Ownership && maps.EqualFunc(a.CellSets, b.CellSets, cluster.CellSet.Equal)
}

// TestLargeMap fills a real etcd. The map holds many times as much as one document could.
func TestLargeMap(t *testing.T) {
	store, err := OpenEmbedded(t.Context(), Options{Name: "o1", Cluster: "test", Dir: t.TempDir(), Listen: "127.0.0.1:0", ListenPeers: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	readAsReleased := func() error {
		item, err := store.Get(t.Context(), mapKey)
		return errors.Join(err, json.Unmarshal(item.Value, new(cluster.Map)))
	}
	m := foundMap(t, store)
	var want *cluster.Map
	for table := range uint32(7) {
		if want, err = putCells(t, m, 2+table, cells(60_000, 1, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := putCells(t, m, 99, cells(400_000, 1, 1)); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("a change beyond one transaction: %v, want ErrTooLarge", err)
	}
	if got, _, err := ClusterMap(store).Load(t.Context()); err != nil || !sameMap(got, want) {
		t.Fatalf("the map that is read differs from the one written: %v", err)
	}
	if err := readAsReleased(); err == nil || !strings.Contains(err.Error(), "needs a newer version of Helios") {
		t.Errorf("b9ead5c reads the head of a paged map: %v", err)
	}
}

// flakyStore fails some swaps, before or after they take effect, and counts the bytes it moves.
type flakyStore struct {
	Store
	rand  *rand.Rand // nil: nothing fails
	bytes int
}

var errFlaky = errors.New("the connection broke")

func (s *flakyStore) Swap(ctx context.Context, writes ...Write) (int64, error) {
	if len(writes) > 128 {
		return 0, errors.New("too many operations")
	}
	for _, w := range writes {
		s.bytes += len(w.value)
	}
	if s.rand == nil || s.rand.IntN(4) > 0 {
		return s.Store.Swap(ctx, writes...)
	}
	if s.rand.IntN(2) == 0 {
		_, _ = s.Store.Swap(ctx, writes...) // the answer is lost
	}
	return 0, errFlaky
}

func (s *flakyStore) List(ctx context.Context, prefix string) ([]Item, error) {
	items, err := s.Store.List(ctx, prefix)
	for _, item := range items {
		s.bytes += len(item.Value)
	}
	return items, err
}

// randomEdit replaces, drops or moves the cells of up to 300 tables, in up to 150 pages each.
func randomEdit(r *rand.Rand, now *cluster.Map) (*cluster.Map, error) {
	return now.Edit(func(next *cluster.Map) error {
		if next.CellSets == nil {
			next.CellSets = map[uint32]cluster.CellSet{}
		}
		for range []int{1, 1, 5, 300}[r.IntN(4)] {
			table := r.Uint32N(200)
			switch old := next.CellSets[table].Cells; {
			case r.IntN(3) == 0:
				delete(next.CellSets, table)
			case r.IntN(2) == 0 && len(old) > 0:
				old[0].State, old[0].To = cluster.Moving, 2
			case table < 3:
				next.CellSets[table] = cells(r.IntN(150), cluster.FirstBorder/100, uint32(next.Version))
			default:
				next.CellSets[table] = cells(r.IntN(4), 1+r.IntN(200), uint32(next.Version))
			}
		}
		return nil
	})
}

// storeWholeMap stores a map with cells as one document, as release 0.1.0 does.
func storeWholeMap(t *testing.T, store Store) *cluster.Map {
	m, err := cluster.New("test", []cluster.Shard{{ID: 1}, {ID: 2}}, []cluster.ShardID{1, 2})
	for table := uint32(3); table < 200 && err == nil; table++ {
		m, err = m.WithCells(table, cells(2, 1, 1))
	}
	value, failure := marshal(m, documentFormat)
	if err != nil || failure != nil {
		t.Fatal(err, failure)
	}
	mustSwap(t, store, Put(mapKey, value, 0))
	return m
}

// TestPagedMapIsAtomic lets two writers fail at any step, across the conversion to pages too.
// Readers and watchers must see whole versions alone.
func TestPagedMapIsAtomic(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			r, store := rand.New(rand.NewPCG(seed, 0)), NewFake().Client("a")
			want := storeWholeMap(t, store)
			writers := []Map{ClusterMap(&flakyStore{Store: store, rand: r}), ClusterMap(&flakyStore{Store: store, rand: r})}
			ctx, stop := context.WithCancel(t.Context())
			var watching sync.WaitGroup
			defer watching.Wait()
			defer stop()
			watched := make(chan *cluster.Map, 2)
			watching.Go(func() { _ = ClusterMap(store).Watch(ctx, func(m *cluster.Map) { watched <- m }) }) // ends with ctx
			<-watched
			for step := range 30 {
				var tried *cluster.Map
				_, failure := writers[r.IntN(2)].Edit(ctx, func(now *cluster.Map) (_ *cluster.Map, err error) {
					tried, err = randomEdit(r, now)
					return tried, err
				})
				got, _, err := ClusterMap(store).Load(ctx)
				if err != nil || failure != nil && !errors.Is(failure, errFlaky) {
					t.Fatalf("seed %d step %d: %v, %v", seed, step, failure, err)
				}
				if failure == nil || got.Version != want.Version {
					if want = tried; !sameMap(<-watched, want) {
						t.Fatalf("seed %d step %d: the watcher has another map", seed, step)
					}
				}
				if synctest.Wait(); !sameMap(got, want) || len(watched) > 0 {
					t.Fatalf("seed %d step %d: the map is neither the old nor the new one", seed, step)
				}
			}
		})
	}
}

// TestMapEditCost: adding a table moves the same bytes however many tables the map has.
func TestMapEditCost(t *testing.T) {
	store := &flakyStore{Store: NewFake().Client("a")}
	m := foundMap(t, store)
	var cost []int
	for table := range uint32(500) {
		store.bytes = 0
		if _, err := putCells(t, m, table, cells(16, 1, 1)); err != nil {
			t.Fatal(err)
		}
		cost = append(cost, store.bytes)
	}
	if tenth, last := cost[9], cost[len(cost)-1]; last > tenth+8 { // versions have more digits
		t.Errorf("the 10th table moves %d bytes, the last %d", tenth, last)
	}
}

func TestDamagedPagesAreRefused(t *testing.T) {
	for key, value := range map[string]string{
		"map/7/0": "\x02\x00", "map/7/1": "\x01", "map/8/0": "\x01\x00\x05\x01", "map/9/0": "\x01\x00\x05\xff\xff\x7f\x01\x00", "map/x": "\x01\x00",
	} {
		store := NewFake().Client("a")
		foundMap(t, store)
		mustSwap(t, store, Put(key, []byte(value), 0))
		_, _, loadErr := ClusterMap(store).Load(t.Context())
		for _, err := range []error{loadErr, ClusterMap(store).Watch(t.Context(), func(*cluster.Map) { t.Fatal("a map was delivered") })} {
			if err == nil || !strings.Contains(err.Error(), "is damaged, or needs a newer version") {
				t.Errorf("%s = %q: %v", key, value, err)
			}
		}
	}
}
