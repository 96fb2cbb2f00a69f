package vecindex

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// slowDisk delays the first read of each row and list in a search, in fake time. The duration of a search is thus its
// number of rounds.
type slowDisk struct {
	ListStore
	rows  [][]float32
	delay time.Duration

	mu   sync.Mutex
	read map[string]bool
}

func (d *slowDisk) await(key string) {
	d.mu.Lock()
	cached := d.read[key]
	d.read[key] = true
	if d.mu.Unlock(); !cached {
		time.Sleep(d.delay)
	}
}

func (d *slowDisk) Scan(prefix []byte, f func(key, value []byte) error) error {
	d.await(string(prefix))
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ListStore.Scan(prefix, f)
}

// readCosts has the means of some searches, and the rounds within which 95 % of them ended.
type readCosts struct {
	recall, reads, lists, prefetches float64
	rounds                           int
}

// measure runs a search for each query. find completes the query, and returns the true neighbours too.
func (d *slowDisk) measure(tb testing.TB, queries [][]float32, find func(int, Query) (Found, []int, error)) (c readCosts) {
	var rounds []int
	each := 1 / float64(len(queries))
	for i, vector := range queries {
		d.read = map[string]bool{}
		began := time.Now()
		f, want, err := find(i, Query{
			Vector: vector, K: 10, At: Never - 1, Recall: UsualTarget,
			Rows: &testRows{
				load: func(key string) ([]float32, error) { d.await(key); return d.rows[rowOf(key)], nil },
				prefetch: func(h Hit) {
					d.await(h.Key)
					d.mu.Lock()
					defer d.mu.Unlock()
					c.prefetches += each
				},
			},
		})
		if err != nil {
			tb.Fatal(err)
		}
		for _, h := range f.Hits {
			if slices.Contains(want, rowOf(h.Key)) {
				c.recall += each / float64(len(want))
			}
		}
		c.reads, c.lists = c.reads+each*float64(len(d.read)), c.lists+each*float64(f.Lists)
		rounds = append(rounds, int(time.Since(began)/cmp.Or(d.delay, 1)))
	}
	slices.Sort(rounds)
	c.rounds = rounds[len(rounds)*95/100]
	return c
}

func embeddingSet(dims, rows, queries int) (set vectordata.Set) {
	data := vectordata.NewEmbeddings(dims, 1)
	for i := range rows + queries {
		v, _ := data.At(i)
		set.Rows = append(set.Rows, v)
	}
	set.Rows, set.Queries = set.Rows[:rows], set.Rows[rows:]
	return set
}

// restartBehind restarts a node with a cache of so many bytes for each row, warms it, and puts its store behind a disk.
func restartBehind(n *node, rows [][]float32, bytesPerRow int) *slowDisk {
	n.cache = int64(bytesPerRow * len(rows))
	n.restart()
	for w, more := new(Warming), true; more; {
		var err error
		more, err = w.Step(n.x, nil) // reading a row would panic
		n.check(err)
	}
	d := &slowDisk{ListStore: n, rows: rows, read: map[string]bool{}}
	n.x.View().disk.ListStore = d
	return d
}

// TestReadsBeyondMemory counts the reads and rounds of searches whose cache holds at most the one-bit codes.
func TestReadsBeyondMemory(t *testing.T) {
	const queries, tenantRows = 200, 3000
	set := embeddingSet(768, 20_000, queries)
	n := storedIndex(t, distance.Cosine, set.Rows, 1<<30)
	var want, wantOfTenant [][]int
	for _, q := range set.Queries {
		want = append(want, truth(distance.Cosine, set.Rows, q, 10))
		wantOfTenant = append(wantOfTenant, truth(distance.Cosine, set.Rows[:tenantRows], q, 10))
	}
	inLists := func(i int, q Query) (Found, []int, error) {
		q.Effort, q.Slack = n.x.View().Plan(q.Recall, q.K)
		f, err := n.x.View().Search(q)
		return f, want[i], err
	}
	synctest.Test(t, func(t *testing.T) {
		d := restartBehind(n, set.Rows, 220)
		if v := n.x.View(); v.rowsFit(0) || v.evicted < v.Lists() || v.x.cache.budget.codes.Load() > 150*int64(len(set.Rows)) {
			t.Errorf("the lists take %d bytes, and %d are compact", v.x.cache.budget.codes.Load(), v.evicted)
		}
		fast := d.measure(t, set.Queries, inLists)
		d.delay = time.Millisecond
		slow := d.measure(t, set.Queries, inLists)
		if t.Logf("%+v %+v", fast, slow); min(fast.recall, slow.recall) < UsualTarget || slow.reads > 30 || slow.rounds > 3 || fast.prefetches > 0 {
			t.Errorf("with fast reads %+v, with slow ones %+v", fast, slow)
		}
		own := d.measure(t, set.Rows[:queries], func(i int, q Query) (Found, []int, error) {
			q.Recall = 0.5
			f, _, err := inLists(i, q)
			return f, []int{i}, err
		})
		if own.recall < 0.9999 {
			t.Errorf("%.3f of the stored vectors find themselves", own.recall)
		}

		d = restartBehind(n, set.Rows, 110)
		d.delay = time.Millisecond
		if half := d.measure(t, set.Queries, inLists); half.recall < UsualTarget || half.reads > 30 || half.rounds > 4 {
			t.Errorf("with half of the codes: %+v", half)
		}

		o := n.x.View().NewOrdered(new(memorySpill))
		for i, vector := range set.Rows {
			o.Add(tenantMember(i/tenantRows, i, 1, vector))
		}
		n.check(o.Tidy(0))
		chunks := 0
		tenant := d.measure(t, set.Queries, func(i int, q Query) (Found, []int, error) {
			q.Slack = n.x.View().OrderedSlack(q.Recall)
			f, _, err := n.x.View().SearchOrdered(q, o.Select([]KeyRange{tenantRange(0)}))
			chunks = max(chunks, f.Read)
			return f, wantOfTenant[i], err
		})
		if t.Logf("tenant %+v", tenant); tenant.recall < UsualTarget || tenant.reads > 25 || tenant.rounds > 2 || chunks > tenantRows/chunkRows+1 {
			t.Errorf("a tenant: %+v, and up to %d reads of codes", tenant, chunks)
		}
	})
}

// TestReadsOfTightTenant searches tenants whose rows have one topic, without their fine codes in memory. A centre for each
// chunk keeps their reads near those of any other, also after a checkpoint and further packing.
func TestReadsOfTightTenant(t *testing.T) {
	const rows, queries = 2000, 50
	data, others := vectordata.NewEmbeddings(768, 1), embeddingSet(768, 1500, 0).Rows
	var topic [][]float32
	for i := 0; len(topic) <= rows+queries; i++ {
		if v, main := data.At(i); main == 0 {
			topic = append(topic, v)
		}
	}
	for _, m := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		n := storedIndex(t, m, others, 1<<30)
		d := restartBehind(n, others, 600)
		clear(n.x.mu.rows) // which are not the tenant's
		for spread, most := range map[float32]float64{1: 30, 0.4: 45, 0: rows + 20} {
			if m == distance.InnerProduct { // its errors grow with the query's length, which no centre shortens
				most *= 1.5
			}
			d.rows = nil
			for _, v := range topic[1:] {
				v = slices.Clone(v)
				for i, x := range topic[0] {
					v[i] = x + spread*(v[i]-x)
				}
				d.rows = append(d.rows, v)
			}
			spill, v := new(memorySpill), n.x.View()
			first, o := v.NewOrdered(spill), NewOrderedFor(n.shape, false, n.x.cache.budget, spill)
			for i := 0; i < rows; i += 2 {
				first.Add(tenantMember(0, i, 1, d.rows[i]))
			}
			var saved bytes.Buffer
			n.check(cmp.Or(first.Tidy(0), first.Save(&saved), o.Load(&saved)))
			first.Close()
			for i := 1; i < rows; i += 2 {
				o.Add(tenantMember(0, i, 1, d.rows[i]))
			}
			n.check(o.Tidy(0))
			chunks := 0.0
			search := func(q Query) Found {
				q.Slack, q.Presume = v.OrderedSlack(q.Recall), true
				f, _, err := v.SearchOrdered(q, o.Select([]KeyRange{tenantRange(0)}))
				n.check(err)
				return f
			}
			got := d.measure(t, d.rows[rows:], func(_ int, q Query) (Found, []int, error) {
				f := search(q)
				chunks += float64(f.Read) / queries
				return f, truth(m, d.rows[:rows], q.Vector, 10), nil
			})
			if t.Logf("%v %v: %+v %.1f", m, spread, got, chunks); got.recall < UsualTarget || got.reads+chunks > most {
				t.Errorf("%v, spread %v: %+v, and %.1f reads of codes", m, spread, got, chunks)
			}
			own := d.measure(t, d.rows[:queries], func(i int, q Query) (Found, []int, error) { return search(q), []int{i}, nil })
			if o.Close(); own.recall < 0.9999 && m != distance.InnerProduct {
				t.Errorf("%v, spread %v: %.3f of the stored vectors find themselves", m, spread, own.recall)
			}
		}
	}
}

// TestOutliersStayCached holds that a full cache keeps the vectors of the plain list, which every search compares.
func TestOutliersStayCached(t *testing.T) {
	const rows, outliers = 6000, 8
	set := embeddingSet(384, rows, 40)
	n := storedIndex(t, distance.L2, set.Rows, 1<<30)
	for i := range outliers {
		far := slices.Clone(set.Rows[i])
		far[i] += 50
		set.Rows = append(set.Rows, far)
		n.commit(Op{Key: rowKey(rows + i), Value: n.x.Entry(far)})
	}
	restartBehind(n, set.Rows, 80)
	v, reads := n.x.View(), 0
	for _, q := range set.Queries {
		n.x.cache.budget.evictFor(n.x.cache.budget.limit / 4)
		_, err := n.x.View().Search(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(UsualTarget, 10), Rows: &testRows{load: func(key string) ([]float32, error) {
			if rowOf(key) >= rows {
				reads++
			}
			return set.Rows[rowOf(key)], nil
		}}})
		n.check(err)
	}
	if m := n.x.cache.budget; v.Unlisted() != outliers || reads > outliers || m.Used() > m.limit {
		t.Errorf("searches read the %d outliers %d times, and the cache has %d of %d bytes", v.Unlisted(), reads, m.Used(), m.limit)
	}
}
