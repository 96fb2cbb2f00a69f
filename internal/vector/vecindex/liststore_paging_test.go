package vecindex

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// node is an index with its store, which gets records and list changes only at flush.
type node struct {
	testing.TB
	x        *Index
	shape    Shape
	cache    int64
	now      uint64
	versions map[string][]Op              // of entries, centres and the state
	lists    map[string]map[string][]byte // by the prefix that Scan is called with
	complete bool
	blocks   bool // packs are blocks
	late     []func()

	meanwhile      func() // runs before and after a list is read
	scans, scanned int
	lookups, packs int
}

func newNode(tb testing.TB, shape Shape, cache int64) *node {
	n := &node{TB: tb, shape: shape, cache: cache, versions: map[string][]Op{}}
	n.restart()
	return n
}

func splitListKey(key []byte) (prefix, rest string) {
	if key[0] == tagMember || key[0] == tagFine {
		return string(key[:5]), string(key[5:])
	}
	return string(key[:1]), string(key[1:])
}

func (n *node) Set(key, value []byte) {
	prefix, rest := splitListKey(key)
	value = slices.Clone(value)
	n.late = append(n.late, func() {
		if n.lists[prefix] == nil {
			n.lists[prefix] = map[string][]byte{}
		}
		n.lists[prefix][rest] = value
	})
}

func (n *node) Delete(key []byte) {
	prefix, rest := splitListKey(key)
	n.late = append(n.late, func() { delete(n.lists[prefix], rest) })
}

func (n *node) DeleteRange(from, before []byte) {
	lo, hi := string(from), string(before)
	n.late = append(n.late, func() {
		maps.DeleteFunc(n.lists, func(prefix string, _ map[string][]byte) bool { return lo <= prefix && prefix < hi })
	})
}

func (n *node) Entry(key []byte, at uint64) (newest Op, ok bool, _ error) {
	n.lookups++
	for _, op := range n.versions[string(key)] {
		if op.Time <= at && op.Time >= newest.Time {
			newest, ok = op, true
		}
	}
	return newest, ok, nil
}

func (n *node) At(key string, time uint64) ([]byte, bool, error) {
	op, ok, _ := n.Entry([]byte(key), time)
	return op.Value, ok && op.Time == time && !op.Delete, nil
}

func (n *node) Close() error { return nil }

func (n *node) Scan(prefix []byte, f func(key, value []byte) error) error {
	n.interleave()
	defer n.interleave()
	n.scans++
	pairs := n.lists[string(prefix)]
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		n.scanned++
		if err := f([]byte(key), pairs[key]); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) interleave() {
	if f := n.meanwhile; f != nil {
		n.meanwhile = nil
		f()
		n.meanwhile = f
	}
}

func (n *node) Wait() {
	for _, f := range n.late {
		f()
	}
	n.late = nil
	n.x.Stored()
}

func (n *node) check(err error) {
	if n.Helper(); err != nil {
		n.Fatal(err)
	}
}

// commit applies a record. Like the shard's applier, it lets only new versions wait for the store together.
func (n *node) commit(ops ...Op) {
	n.now++
	for i, op := range ops {
		if op.Time != 0 || op.Erase {
			n.Wait()
		}
		if op.Time == 0 {
			ops[i].Time = n.now
		}
	}
	n.check(n.x.Apply(ops))
	n.late = append(n.late, func() {
		for _, op := range ops {
			if n.versions[string(op.Key)] = append(n.versions[string(op.Key)], op); op.Erase {
				delete(n.versions, string(op.Key))
			}
		}
	})
}

// convert runs one step of the conversion.
func (n *node) convert() {
	if !n.complete {
		n.Wait()
		var err error
		n.complete, err = n.x.StoreLists(n)
		n.check(err)
		n.Wait()
	}
}

// pack runs one step of packing, and reports whether there was one.
func (n *node) pack(load Load) bool {
	if !n.complete {
		return false
	}
	p, err := n.x.nextPacking(load, n.blocks, nil) // other operations may come between
	if n.check(err); p == nil {
		return false
	}
	meanwhile := n.meanwhile
	n.meanwhile = nil
	n.Wait()
	n.check(p.Store())
	n.Wait()
	n.meanwhile, n.packs = meanwhile, n.packs+1
	return true
}

// restart opens the index again, by its directory if the conversion was complete.
func (n *node) restart() {
	if n.x != nil {
		n.Wait()
	}
	n.x = New(n.shape, NewRoom(n.cache), func() (Entries, error) { return n, nil })
	meanwhile := n.meanwhile
	defer func() { n.meanwhile = meanwhile }()
	if n.meanwhile = nil; n.complete {
		n.check(n.x.OpenLists(n))
	} else {
		n.lists = map[string]map[string][]byte{}
	}
	n.x.Since(n.now)
	var meta, entries []Op
	for _, key := range slices.Sorted(maps.Keys(n.versions)) {
		switch op, _, _ := n.Entry([]byte(key), Never); {
		case op.Delete:
		case IsMeta(op.Key):
			meta = append(meta, op)
		case !n.complete:
			op.Loaded = true
			entries = append(entries, op)
		}
	}
	n.check(n.x.Apply(append(meta, entries...)))
}

// history drives a node with random operations, beside a model of its rows.
type history struct {
	*node
	random *rand.Rand
	rows   map[int][]version
	stale  []Op // a maintenance step that was computed some operations ago
}

const historyRows = 2500

func (h *history) vector() []float32 {
	drift := float32(h.now) / 20 // so that lists split and merge
	return []float32{float32(h.random.IntN(20)) + drift, float32(h.random.IntN(30) + 1), float32(h.random.IntN(17))}
}

func (h *history) seen(row int, at uint64) []float32 { return (&model{rows: h.rows}).seen(row, at) }

// write inserts, updates or deletes some rows in one record.
func (h *history) write(count int, deletes bool) {
	var ops []Op
	first := h.random.IntN(historyRows)
	for i := range count {
		row, v := (first+i)%historyRows, h.vector()
		if deletes {
			v = nil
		}
		h.rows[row] = append(h.rows[row], version{h.now + 1, v})
		if ops = append(ops, Op{Key: rowKey(row), Delete: deletes}); !deletes {
			ops[i].Value = h.x.Entry(v)
		}
	}
	h.commit(ops...)
}

// renew updates some rows in one record, but not their vectors. A step of maintenance may precede its commit.
func (h *history) renew() {
	h.Wait()
	var ops []Op
	for row := h.random.IntN(4); row < historyRows; row += 1 + h.random.IntN(1+row/4) { // mostly the first rows
		if stored, ok, _ := h.Entry(rowKey(row), Never); ok && !stored.Delete {
			ops = append(ops, Op{Key: stored.Key, Value: stored.Value, Moved: true})
		}
	}
	if h.random.IntN(4) == 0 {
		h.maintain()
	}
	for _, op := range ops {
		row := rowOf(string(op.Key))
		h.rows[row] = append(h.rows[row], version{h.now + 1, h.seen(row, h.now)})
	}
	h.commit(ops...)
}

// checkVersion holds that a hit names the version that a snapshot sees, or none.
func (h *history) checkVersion(hit Hit, at uint64) {
	var seen uint64
	for _, v := range h.rows[rowOf(hit.Key)] {
		if v.at <= at {
			seen = v.at
		}
	}
	if hit.Created != 0 && hit.Created != seen {
		h.Fatalf("at %d row %d has the version %d, want %d", at, rowOf(hit.Key), hit.Created, seen)
	}
}

func (h *history) load(key string, since uint64) ([]float32, bool, error) {
	v := h.seen(rowOf(key), since)
	return v, v != nil, nil
}

// maintain logs the step that it computed the last time, and computes the next.
func (h *history) maintain() {
	h.commit(h.stale...)
	w, _, err := h.x.Work(h.load)
	h.check(err)
	h.stale = w.Ops
}

// move has a row leave with its unit, and perhaps come back with its history, newest first.
func (h *history) move() {
	h.commit(h.stale...)
	row := h.random.IntN(historyRows)
	h.stale = nil
	if h.commit(Op{Key: rowKey(row), Erase: true}); h.random.IntN(2) == 0 {
		delete(h.rows, row)
	}
	var ops []Op
	for _, v := range slices.Backward(h.rows[row]) {
		ops = append(ops, Op{Key: rowKey(row), Time: v.at, Delete: v.vector == nil, Value: h.x.Entry(v.vector)})
	}
	h.commit(ops...)
}

func (h *history) evict() {
	var numbers []uint32
	for _, l := range h.x.View().lists.from(0) {
		if h.random.IntN(2) == 0 {
			numbers = append(numbers, l.number)
		}
	}
	if h.random.IntN(2) == 0 {
		h.x.evictLists(numbers)
		return
	}
	h.x.compactLists(slices.DeleteFunc(numbers, func(n uint32) bool { return n < FirstList || h.x.View().list(n).changes == nil }))
	h.x.cache.budget.evictFor(0)
}

// step does something that may also happen while a list is read.
func (h *history) step() {
	switch h.random.IntN(12) {
	case 0, 1:
		h.write(1+h.random.IntN(40), false)
	case 2:
		h.write(1+h.random.IntN(40), true)
	case 3, 4:
		h.maintain()
	case 5:
		h.evict()
	case 6:
		h.Wait()
	case 7:
		h.pack(h.load)
	case 8, 9, 10:
		h.renew()
	}
}

// search compares an exact search of a view with brute force.
func (h *history) search(v *View, at uint64) {
	if at < v.floor {
		return
	}
	q, k := h.vector(), []int{1, 10, historyRows}[h.random.IntN(3)]
	effort := Exact
	if k == historyRows && h.random.IntN(2) == 0 { // it wants all rows, and takes the backlog's way
		effort = 1e30
	}
	got, err := v.Search(Query{
		Vector: q, K: k, At: at, Effort: effort,
		Rows: &testRows{load: func(key string) ([]float32, error) { return h.seen(rowOf(key), at), nil }},
	})
	h.check(err)
	for _, hit := range got.Hits {
		h.checkVersion(hit, at)
	}
	times := []uint64{at}
	if got.Newer == 0 && v.newest > at {
		times = append(times, v.newest)
	}
	for _, at := range times {
		want := (&model{x: h.x, rows: h.rows}).want(q, k, at)
		if !slices.EqualFunc(got.Hits, want, func(a, b Hit) bool { return a.Key == b.Key && a.Distance == b.Distance }) {
			h.Fatalf("%d nearest to %v at %d of %d: got %d rows, want %d", k, q, at, h.now, len(got.Hits), len(want))
		}
	}
}

// audit compares the index's counts with the model and with its cache.
func (h *history) audit() {
	live := 0
	for row := range h.rows {
		if h.seen(row, h.now) != nil {
			live++
		}
	}
	for prefix, pairs := range h.lists {
		if (prefix[0] == tagMember || prefix[0] == tagFine) && len(pairs) > 0 && h.lists[string(tagDirectory)][prefix[1:]] == nil {
			h.Fatalf("list %x is empty, and has left %d pairs", prefix[1:], len(pairs))
		}
	}
	h.auditFineCodes()
	codes, vectors := (&model{x: h.x}).taken()
	if room := h.x.cache.budget; live != h.x.View().Rows() || codes != room.codes.Load() || vectors != room.vectors.Load() {
		h.Fatalf("%d rows count as %d, %d bytes of lists as %d, %d bytes of vectors as %d",
			live, h.x.View().Rows(), codes, room.codes.Load(), vectors, room.vectors.Load())
	}
}

// auditFineCodes holds that some packed fine codes in memory are those of the rows at their places.
func (h *history) auditFineCodes() {
	v := h.x.View()
	for at, l := range v.lists.from(0) {
		for i := len(l.rows) - 1; i >= 0 && l.fine != nil; i -= 40 {
			if got := l.packedFine(i, v.c); got != nil {
				rotated := v.begin(Query{Vector: h.seen(rowOf(l.rows[i].key), l.rows[i].created)}, nil).rotated
				if !slices.Equal(got, v.c.encodeFine(rotated, v.centre(at))) {
					h.Fatalf("row %d of list %d has the fine code of another", i, l.number)
				}
			}
		}
	}
}

// TestStoredListsAgainstBruteForce holds that exact searches equal brute force at every snapshot and in
// old views, over writes, renewals, maintenance, moves, conversion, packing, eviction and restarts, also when
// those happen while a list is read.
func TestStoredListsAgainstBruteForce(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			metric := []distance.Metric{distance.L2, distance.InnerProduct, distance.Cosine}[seed%3]
			n := newNode(t, Shape{Metric: metric, Dims: 3}, []int64{0, 1 << 17, 1 << 18, 1 << 24}[seed%4])
			h := &history{node: n, random: rand.New(rand.NewPCG(seed, 1)), rows: map[int][]version{}}
			h.write(1500, false)
			old, oldAt := h.x.View(), h.now
			for step := range 100 {
				n.blocks = step >= 25*int(seed%3) // an upgrade converts the packs
				switch h.step(); h.random.IntN(16) {
				case 0:
					h.restart()
					old, oldAt, h.stale = h.x.View(), h.now, nil
				case 1:
					h.move()
					old, oldAt = h.x.View(), h.now
				case 2:
					h.x.Forget(h.now - min(h.now, 10))
				case 3, 4:
					h.convert()
				case 5:
					h.write(500, h.random.IntN(3) == 0)
				case 6:
					h.search(old, oldAt)
					old, oldAt = h.x.View(), h.now
				}
				h.meanwhile = h.step
				h.search(h.x.View(), h.now-min(h.now, uint64(h.random.IntN(2)*h.random.IntN(9))))
				if h.random.IntN(8) == 0 {
					h.pack(h.load)
				}
				h.meanwhile = nil
				h.audit()
			}
			if h.scanned == 0 || h.packs == 0 && h.cache < 1<<20 {
				t.Errorf("%d pairs were read, after %d steps of packing", h.scanned, h.packs)
			}
		})
	}
}

// storedIndex builds an index of rows with stored lists.
func storedIndex(tb testing.TB, m distance.Metric, rows [][]float32, cache int64) *node {
	n := newNode(tb, Shape{Metric: m, Dims: len(rows[0])}, cache)
	n.convert()
	built(tb, m, rows, func(ops []Op) { n.commit(slices.Clone(ops)...) })
	return n
}

// TestStoredListsAreReadOnDemand counts what a restart and a search read, and what stays in memory.
func TestStoredListsAreReadOnDemand(t *testing.T) {
	set := vectordata.Images(6000, 50)
	n := storedIndex(t, distance.L2, set.Rows, 1<<30)
	search := func(q []float32) Found {
		v := n.x.View()
		f, err := v.Search(Query{Vector: q, K: 10, At: n.now, Effort: v.Effort(0.95, 10), Rows: rowsOf(set.Rows)})
		n.check(err)
		return f
	}
	want := search(set.Queries[0])
	n.scanned = 0
	n.restart()
	if v := n.x.View(); n.scanned > v.Lists()+3 || v.Rows() != len(set.Rows) || len(n.x.mu.rows) != 0 {
		t.Errorf("opening %d lists read %d pairs, and has %d rows, %d of them in memory", v.Lists(), n.scanned, v.Rows(), len(n.x.mu.rows))
	}
	if w, ok, err := n.x.Work(nil); ok || err != nil {
		t.Errorf("after a restart there is something to do: %s %v", w.What, err)
	}
	n.scans, n.lookups = 0, 0
	got := search(set.Queries[0])
	if show(got.Hits) != show(want.Hits) || got.Read != got.Lists || n.scans != got.Lists || n.lookups != 0 || 2*got.Lists > n.x.View().Lists() {
		t.Errorf("a search of %d lists read %d, with %d scans and %d lookups, and found\n%s instead of\n%s", got.Lists, got.Read, n.scans, n.lookups, show(got.Hits), show(want.Hits))
	}
	if again := search(set.Queries[0]); again.Read != 0 {
		t.Errorf("%d lists were read again", again.Read)
	}
	n.cache = 1 << 18
	n.restart()
	for _, q := range set.Queries {
		if search(q); n.x.cache.budget.Used() > n.cache || int64(len(n.x.mu.rows))*rowBytes > n.cache {
			t.Fatalf("%d rows and %d bytes are kept in a cache of %d", len(n.x.mu.rows), n.x.cache.budget.Used(), n.cache)
		}
	}
}

// TestResidentBytesPerRow holds that an index without a cache takes little more than its centres.
func TestResidentBytesPerRow(t *testing.T) {
	n := storedIndex(t, distance.L2, normal(20_000, 64), 0)
	n.Wait()
	n.versions, n.lists = nil, nil
	with := used()
	n.x = nil
	if perRow := (with - used()) / 20_000; perRow > 8 {
		t.Errorf("a row takes %d bytes", perRow)
	}
}

// TestClosedIndexReadsNoLists holds that a search does not trust lists that may have been deleted.
func TestClosedIndexReadsNoLists(t *testing.T) {
	rows := normal(1200, 4)
	n := storedIndex(t, distance.L2, rows, 0)
	n.x.Close()
	if _, err := n.x.View().Search(Query{Vector: rows[0], K: 1, At: n.now, Effort: Exact, Rows: rowsOf(rows)}); !errors.Is(err, ErrMany) {
		t.Errorf("got %v, want ErrMany", err)
	}
}

// TestDeletedRowsAreBounded holds that a horizon that stands still does not keep all deleted rows in
// memory, and that a late change of list does not bring a forgotten one back.
func TestDeletedRowsAreBounded(t *testing.T) {
	const rows, most = 20_000, 16 << 20 / rowBytes
	n := newNode(t, Shape{Metric: distance.L2, Dims: 2}, 1<<25)
	n.convert()
	entry := n.x.Entry([]float32{1, 2})
	n.commit(Op{Key: rowKey(rows), Value: entry})
	n.commit(Op{Key: rowKey(rows), Delete: true})
	for range most/rows + 2 {
		ops := make([]Op, rows)
		for i := range ops {
			ops[i] = Op{Key: rowKey(i), Value: entry}
		}
		n.commit(ops...)
		n.x.Forget(0)
	}
	n.commit(Op{Key: rowKey(rows), Value: entry, Time: 1})
	if v := n.x.View(); len(n.x.mu.deletedRows) > most || v.floor <= 2 || v.floor > n.now || v.Rows() != rows {
		t.Errorf("%d deleted rows are kept beside %d live ones, for snapshots from %d of %d", len(n.x.mu.deletedRows), v.Rows(), v.floor, n.now)
	}
}
