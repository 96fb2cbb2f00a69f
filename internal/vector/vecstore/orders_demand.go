package vecstore

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// An order by a B-tree is built after a few searches, since a user has created that B-tree for such filters. An order
// by fields is built once it would have spared searches as many rows as its build reads. So a filter that never
// comes again at most doubles its cost.

var (
	// orderDemand is the number of searches that must have wanted an order by a B-tree before it is built.
	orderDemand = threshold.Of("vecstore.orderDemand", 8, 1, 4)
	// wasteSearchesMin is the number of searches that must have wasted rows before an order is built for them.
	wasteSearchesMin = threshold.Of("vecstore.wasteSearchesMin", 4, 1, 2)
	// wasteRowsMin is the size of a table from which wasted rows count.
	wasteRowsMin = threshold.Of("vecstore.wasteRowsMin", 1000, 8, 128)
	// ordersMax limits the orders by B-trees of one vector index or column. That by row keys serves further B-trees.
	ordersMax = threshold.Of("vecstore.ordersMax", 3, 1, 3)
	// inferredPerTable and inferredMax limit the orders by fields or without a vector index, of a table and of the shard.
	inferredPerTable = threshold.Of("vecstore.inferredPerTable", 6, 1, 4)
	inferredMax      = threshold.Of("vecstore.inferredMax", 256, 2, 16)
	// demandsMax bounds each map of evidence. A full map forgets some.
	demandsMax = threshold.Of("vecstore.demandsMax", 256, 4, 16)
)

// fieldsMax is the most fields that an order is sorted by.
const fieldsMax = 3

// demand is the evidence for further orders of some vectors. Orders.mu guards it.
type demand struct {
	tallies map[wish]tally
	broad   map[string]bool // by shape of search: whether its last scan passed many rows
	after   time.Time       // nothing counts before, since an order has failed
}

// wish names an order that does not exist.
type wish struct {
	tree   catalog.StorageID
	fields [fieldsMax]filterterm.Field
	count  int // of fields
}

func wishFor(s Sorting) wish {
	w := wish{tree: s.tree(), count: len(s.Fields)}
	copy(w.fields[:], s.Fields)
	return w
}

type tally struct {
	searches, rows int
	last           time.Time
}

// putBounded is m[key] = value, after deleting another entry if the map is full.
func putBounded[K comparable, V any](m map[K]V, key K, value V) {
	if _, known := m[key]; !known && len(m) >= demandsMax {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
}

func (o *Orders) demandLocked(s subject) *demand {
	d := o.mu.demand[s]
	if d == nil {
		d = &demand{tallies: map[wish]tally{}, broad: map[string]bool{}}
		putBounded(o.mu.demand, s, d)
	}
	return d
}

// count adds a search to the evidence for an order. Evidence expires as an order does.
func (d *demand) count(s Sorting, rows int) tally {
	t := d.tallies[wishFor(s)]
	if time.Since(t.last) > orderIdle {
		t = tally{}
	}
	t = tally{t.searches + 1, t.rows + rows, time.Now()}
	putBounded(d.tallies, wishFor(s), t)
	return t
}

func inferred(s subject, by Sorting) bool { return s.index == 0 || len(by.Fields) > 0 }

// rivals returns the orders of which one must go before another may be built, or nil if it is within the limits.
func (o *Orders) rivals(s subject, by Sorting) []*order {
	trees := slices.DeleteFunc(o.of(s), func(r *order) bool { return r.layout.Tree == nil })
	if by.Tree != nil && len(trees) >= ordersMax {
		return trees
	}
	if !inferred(s, by) {
		return nil
	}
	declared := func(r *order) bool { return !inferred(r.layout.subject, r.layout.Sorting) }
	if own := slices.DeleteFunc(slices.Clone(o.byTable()[s.table]), declared); len(own) >= inferredPerTable {
		return own
	}
	if all := slices.DeleteFunc(slices.Collect(o.byTable().all), declared); len(all) >= inferredMax {
		return all
	}
	return nil
}

func (o *Orders) has(s subject, by Sorting) bool {
	return slices.ContainsFunc(o.of(s), func(r *order) bool { return r.layout.serves(by) })
}

// Permits reports whether the vectors of x have an order by a B-tree, or may get one.
func (o *Orders) Permits(t *tablecodec.Table, x, tree *tablecodec.Index) bool {
	s, by := subjectOf(t, x), Sorting{Tree: tree}
	return o.has(s, by) || o.rivals(s, by) == nil
}

// source returns the view from which an order of x is made, or nil if x is unindexed. ok is false if the index cannot
// have orders now.
func (o *Orders) source(x *tablecodec.Index) (_ *vecindex.View, ok bool) {
	if x.IsUnindexed() {
		return nil, true
	}
	o.v.mu.Lock()
	open := o.v.mu.open[x.StorageID()]
	o.v.mu.Unlock()
	if open == nil || !open.isLoaded() || open.failed() || !open.index.Ready() {
		return nil, false
	}
	return open.index.View(), true
}

// request builds an order that the evidence has justified, unless it exists or there are too many.
func (o *Orders) request(t *tablecodec.Table, x *tablecodec.Index, by Sorting) {
	view, ok := o.source(x)
	if !ok {
		return
	}
	cat := o.v.host.Catalog() // before mu, which the shard takes while it holds the catalog's lock
	layout := newOrderLayout(cat, t, x, by)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.has(layout.subject, by) {
		return
	}
	rivals := o.rivals(layout.subject, by)
	for _, r := range rivals {
		r.unwanted.Store(true)
	}
	if rivals == nil {
		o.startLocked(cat, layout, view)
	}
}

// Want counts a search that an order by a B-tree, or by row keys if tree is nil, would have served better. Enough of
// them start its build.
func (o *Orders) Want(t *tablecodec.Table, x, tree *tablecodec.Index) {
	s, by := subjectOf(t, x), Sorting{Tree: tree}
	if o.has(s, by) {
		return
	}
	o.mu.Lock()
	d := o.demandLocked(s)
	due := !time.Now().Before(d.after) && d.count(by, 0).searches >= orderDemand
	if due {
		delete(d.tallies, wishFor(by))
	}
	o.mu.Unlock()
	if due {
		o.request(t, x, by)
	}
}

// Waste is the rows that one search has read, and that an order would have spared it.
type Waste struct {
	TableRows int                      // the size of the table; 0 if only its orders can tell
	Served    []filterterm.Field       // by which an order or a B-tree has already selected the rows
	Rejected  map[filterterm.Field]int // how many of the rows the term of each further field rejects
	Compared  int                      // the rows that any order would have spared: those that a scan passed to its sort
}

// Report adds a search's waste to the evidence, and starts the build of an order that has enough.
func (o *Orders) Report(t *tablecodec.Table, x *tablecodec.Index, w Waste) {
	s := subjectOf(t, x)
	for _, r := range o.of(s) {
		if !r.built() { // it may end the waste
			return
		}
		rows, _ := r.units.counts()
		w.TableRows = max(w.TableRows, rows)
	}
	if w.TableRows < wasteRowsMin || len(w.Served) >= fieldsMax {
		return
	}
	o.mu.Lock()
	by, due := o.demandLocked(s).weigh(w)
	o.mu.Unlock()
	if due {
		o.request(t, x, by)
	}
}

// weigh counts a search's waste, and returns the order that is due, if any. That is sorted by all fields which reject
// many rows, since one more field makes no order dearer.
func (d *demand) weigh(w Waste) (by Sorting, due bool) {
	if time.Now().Before(d.after) {
		return by, false
	}
	enough := func(t tally) bool { return t.searches >= wasteSearchesMin && t.rows >= w.TableRows }
	with := func(f filterterm.Field) Sorting { return Sorting{Fields: append(slices.Clip(w.Served), f)} }
	spared, most := map[filterterm.Field]int{}, 0
	for f, rows := range w.Rejected {
		t := d.count(with(f), rows)
		spared[f], most, due = t.rows, max(most, t.rows), due || enough(t)
	}
	if !due && (w.Compared == 0 || !enough(d.count(by, w.Compared))) {
		return by, false
	}
	delete(d.tallies, wishFor(by))
	by.Fields = slices.Clone(w.Served)
	for _, f := range slices.SortedFunc(maps.Keys(spared), func(a, b filterterm.Field) int {
		return cmp.Or(cmp.Compare(spared[b], spared[a]), cmp.Compare(a.Column, b.Column), cmp.Compare(a.Describe(""), b.Describe("")))
	}) {
		if delete(d.tallies, wishFor(with(f))); 4*spared[f] >= most && len(by.Fields) < fieldsMax {
			by.Fields = append(by.Fields, f)
		}
	}
	return by, true
}

// NoteBroad records whether the filter of a scan for the nearest rows has passed so many that a search of all codes
// would have been faster. shape describes the search without its values.
func (o *Orders) NoteBroad(t *tablecodec.Table, x *tablecodec.Index, shape string, broad bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	putBounded(o.demandLocked(subjectOf(t, x)).broad, shape, broad)
}

// IsBroad returns what NoteBroad has recorded last, or false.
func (o *Orders) IsBroad(t *tablecodec.Table, x *tablecodec.Index, shape string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	d := o.mu.demand[subjectOf(t, x)]
	return d != nil && d.broad[shape]
}

// Decline says that a search of a table has turned orders off. Those that no other search uses are soon dropped.
func (o *Orders) Decline(t *tablecodec.Table) {
	for _, r := range o.byTable()[t.Rel.StorageID()] {
		r.unwanted.Store(true)
	}
}
