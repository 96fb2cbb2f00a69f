package shard

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/readahead"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/search"
	"github.com/heliosdb/helios/types"
)

var _ exec.LeadingSource = (*source)(nil)

// source is the executor's access to the shard's tables for one statement: it scans, writes and locks rows.
type source struct {
	e *Engine
	t *Tx
	r *readSnapshot
	m statementContext // from the router; empty for direct clients
	// before marks the start of the statement, so that its reads do not see its own writes. It is nil in DDL.
	before *txn.Before

	backfill bool // ir.Update.Backfill of the statement

	changesPartition bool // exec.Env.ChangesPartition of the last insertion or deletion

	events  *eventWriter // of the batch that a statement is writing
	update  summaryUpdate
	holding *holdingRun // nil if the statement ends at a changed row
	// lastUnit is the position, among several units, at which the last point read found its row. The next
	// starts there, because a router sends keys in the order of their cells.
	lastUnit int
}

func (s *source) view() txn.View {
	return txn.View{Snapshot: s.r.snap, Tx: s.t.tx, Before: s.before, Reads: s.m.reads}
}

// Gather always fails: only a router's plans gather rows from shards.
func (s *source) Gather(context.Context, *exec.Env, *ir.Gather) (exec.Rows, error) {
	return nil, types.Errorf("XX000", "a shard was asked to gather")
}

// Scan opens a scan of a stored or virtual table.
func (s *source) Scan(ctx context.Context, env *exec.Env, n *ir.Scan) (exec.Rows, error) {
	cond := n.Filter
	if n.Exact() { // the index has answered it
		cond = nil
	}
	filter, err := exec.CompileFilter(ctx, cond, env)
	if err != nil {
		return nil, err
	}
	if env.Actuals != nil && cond != nil {
		test := filter
		filter = func(row types.Row) (bool, error) {
			pass, err := test(row)
			if !pass {
				env.Removed(n, 1)
			}
			return pass, err
		}
	}
	if n.Rel.Virtual {
		return s.e.virtual(ctx, s.t, n, env.Params, filter)
	}
	if len(n.Union) == 0 {
		return s.scan(ctx, env, n, filter)
	}
	return s.union(ctx, env, n, filter)
}

// union scans a stored table through several access paths, whose results together are the rows wanted.
func (s *source) union(ctx context.Context, env *exec.Env, n *ir.Scan, filter func(types.Row) (bool, error)) (exec.Rows, error) {
	sc, err := s.prepare(ctx, n, filter)
	if err != nil {
		return nil, err
	}
	if rows, err := sc.nearest(ctx, env); rows != nil || err != nil {
		return rows, err
	}
	// Each access path returns its rows, except those that an earlier path has returned.
	var all []exec.Rows
	var before []func(types.Row) (bool, error)
	for _, a := range n.Union {
		one, earlier := *n, before
		one.Access, one.Union, one.Nearest, one.Reach = a, nil, nil, nil
		found, err := exec.CompileFilter(ctx, a.Found(), env)
		if err != nil {
			return nil, err
		}
		rows, err := s.scan(ctx, env, &one, func(row types.Row) (bool, error) {
			pass, err := filter(row) // evaluate the filter first: it guards the conditions of the paths
			for i := 0; pass && err == nil && i < len(earlier); i++ {
				pass, err = earlier[i](row)
				pass = !pass
			}
			if pass && err == nil {
				pass, err = found(row)
			}
			return pass, err
		})
		if err != nil {
			return nil, err
		}
		all, before = append(all, rows), append(before[:len(before):len(before)], found)
	}
	return exec.Chain(all...), nil
}

// ScanLeading is Scan for only the first width columns of n.Attrs; the others must be needed only by the scan's
// filter. It returns false unless an index or row summaries (rows without their out-of-line vectors) can answer
// that filter.
func (s *source) ScanLeading(ctx context.Context, env *exec.Env, n *ir.Scan, width int) (exec.Rows, bool, error) {
	if n.Rel.Virtual {
		return nil, false, nil
	}
	if !n.Exact() {
		return s.scanPrefiltered(ctx, env, n, width)
	}
	if sampled() { // the scan below has no filter to show its key
		if t, err := s.e.table(ctx, s.t.Catalog(), n.Rel); err == nil {
			t.accesses.addScan(ctx, env, t, n)
		}
	}
	short := *n
	short.Attrs, short.Filter = n.Attrs[:width], nil
	rows, err := s.Scan(ctx, env, &short)
	return rows, true, err
}

// scan opens a scan of a stored table: through a vector index, through one access path, or sequentially.
func (s *source) scan(ctx context.Context, env *exec.Env, n *ir.Scan, filter func(types.Row) (bool, error)) (exec.Rows, error) {
	sc, err := s.prepare(ctx, n, filter)
	if err != nil {
		return nil, err
	}
	if sampled() {
		sc.t.accesses.addScan(ctx, env, sc.t, n)
	}
	if rows, err := sc.nearest(ctx, env); rows != nil || err != nil {
		return rows, err
	}
	if sc.summaries = s.update.selectsBy(n) && s.beginSummaries(sc.t); !sc.summaries {
		sc.prefilter = newPrefilter(sc.t, n)
	}
	sc.rejects = sc.watchRejected(ctx, env)
	return sc, sc.open(ctx, env)
}

// prepare returns an unopened scan of a stored table, with the units that it will read.
func (s *source) prepare(ctx context.Context, n *ir.Scan, filter func(types.Row) (bool, error)) (*scan, error) {
	t, err := s.e.table(ctx, s.t.Catalog(), n.Rel)
	if err != nil {
		return nil, err
	}
	units, err := s.units(ctx, t)
	if err != nil {
		return nil, err
	}
	return &scan{s: s, t: t, n: n, filter: filter, units: units}, nil
}

// units returns the units of a table that the statement reads here: those that the shard owns, restricted to
// the cells that the router named, if any. If a unit's reads are off, it waits for the move's cutover.
func (s *source) units(ctx context.Context, t *table) (set *ownedSet, err error) {
	if !t.Placer.Spread() {
		return referenceUnits, nil
	}
	space := uint32(0)
	if t.Placer.Own() {
		space = t.Rel.Space()
	}
	only, restricted := s.m.Cells[t.Rel.OID]
	if err := t.checkBorderCells(only); err != nil {
		return nil, err
	}
	if restricted && sampled() {
		for _, n := range only {
			t.accesses.add(t, placement.Unit{Space: space, N: n}, nil)
		}
	}
	if t.Rel.Placement.Strategy == catalog.Single && sampled() {
		u, _ := t.Placer.Key(nil)
		t.accesses.add(t, u, nil)
	}
	err = s.e.pipeline.Wait(ctx, func() (bool, error) {
		if s.e.pipeline.LeadingLocked() || s.m.Balanced { // a move may have ended since the statement began, especially during this wait
			if err := s.e.checkMapVersion(s.m.Ownership); err != nil {
				return false, err
			}
		}
		if err := s.m.confined.checkReads(s.e); err != nil {
			return false, err
		}
		set = visibleUnits(t, s.e.mu.units.of(space), only, restricted)
		if len(set.readsOff) > 0 && s.e.pipeline.LeadingLocked() {
			return false, nil
		}
		if restricted && len(set.list) < len(only) {
			return false, staleMap(placement.Unit{Space: space}, 0, "this shard does not own all cells that were asked for")
		}
		return true, nil
	})
	if s.m.reads != nil && err == nil {
		s.t.serial.noteUnits(t.Rel, set)
	}
	return set, err
}

// referenceUnits is the unit set of a table that has all its rows on every shard: the single unit 0.
var referenceUnits = &ownedSet{list: []uint32{0}}

type unitSet map[placement.Unit]struct{}

// scan is a table scan in progress: it iterates over a list of key ranges in turn.
type scan struct {
	s      *source
	t      *table
	n      *ir.Scan
	filter func(types.Row) (bool, error)
	units  *ownedSet

	ranges    []keyRange
	iter      *txn.Iterator // over ranges[0]; nil until opened
	batchSize int           // the size of the next batch
	steps     uint          // keys visited
	count     *scanCount
	read      int64 // rows not yet added to count
	rows      *rowDecoder
	current   txn.Row // see hold
	out       []types.Row
	part      readahead.Part

	wholeKeys bool        // each range is one row's key
	byKey     *txn.Reader // reads them instead of iter; nil before the first

	repeats bool // it runs once for each outer row, and parks its iterator in between
	iterKey iteratorKey

	prefilter *rowDecoder   // nil unless the filter is applied to summaries
	summaries bool          // its consumer takes row summaries, although it asks for all columns
	watch     *search.Watch // nil unless it is a search that an order might serve
	rejects   *rejectedRows // nil unless the router wants to know of rejected rows

	byTerms *invertedScan // the scan through inverted indexes, used instead of ranges
	byIndex *tablecodec.Index
	lookup  indexLookup // fetches the rows of byIndex's entries
	top     *topRows    // nil: all rows are wanted
	first   int         // rows still wanted of the primary key's entries; 0: all
}

type keyRange struct {
	lo, hi []byte
	wanted func(key []byte) bool // nil accepts every row; otherwise it skips rows of units not owned
}

// A scan returns a small batch first, since a LIMIT may want no more, and then larger ones. A batch also ends
// once its stored rows exceed batchBytes, or its part of the memory for reading ahead.
var (
	firstBatch = threshold.Of("shard.firstBatch", 16, 1, 4)
	batchRows  = threshold.Of("shard.batchRows", 256, 4, 64)
	batchBytes = threshold.Of("shard.batchBytes", 1<<20, 1<<10, 32<<10)
)

func (c *scan) open(ctx context.Context, env *exec.Env) error {
	var err error
	c.count = c.s.e.scanCounter(c.t.Rel.OID)
	a := c.n.Access
	if a.Inverted() {
		if c.byTerms, err = openInverted(ctx, env, c); err != nil {
			return err
		}
		if a = nil; c.byTerms != nil {
			c.count = c.s.e.scanCounter(c.n.Access.Index.OID)
		}
	}
	if a != nil {
		if narrows, err := exec.Narrows(ctx, env, a); err != nil {
			return err
		} else if !narrows {
			a = nil
		}
	}
	if a != nil {
		c.count, c.repeats = c.s.e.scanCounter(a.Index.OID), env.InFrame()
		if err := c.openAccess(ctx, env, a); err != nil {
			return err
		}
	} else if c.byTerms == nil {
		c.ranges = c.unitRanges()
	}
	if c.byIndex != nil || c.byTerms != nil {
		if err := requireEntries(c.s, c.t, c.n.Access.Index, c.units); err != nil {
			return err
		}
	}
	c.openDecoders()
	c.count.scans.Add(1)
	return nil
}

// unitRangesMax is the number of units above which a scan reads the table as one range.
var unitRangesMax = threshold.Of("shard.unitRangesMax", 64, 1, 8)

// unitRanges returns key ranges that cover the scan's units, with adjacent units merged. For many units it
// returns one range with a predicate.
func (c *scan) unitRanges() []keyRange {
	lo := tablecodec.TablePrefix(c.t.Rel.StorageID())
	all := c.units.list
	if len(all) > unitRangesMax {
		return []keyRange{{lo: lo, hi: tablecodec.PrefixEnd(lo), wanted: func(key []byte) bool { return c.units.has(tablecodec.UnitOfRowKey(key)) }}}
	}
	var out []keyRange
	for i := 0; i < len(all); {
		j := i
		for j+1 < len(all) && all[j+1] == all[j]+1 {
			j++
		}
		first, last := tablecodec.UnitPrefix(c.t.Rel.StorageID(), all[i]), tablecodec.UnitPrefix(c.t.Rel.StorageID(), all[j])
		out = append(out, keyRange{lo: first, hi: tablecodec.PrefixEnd(last)})
		i = j + 1
	}
	return out
}

// Next returns the next batch of rows that pass the filter, or io.EOF.
func (c *scan) Next(ctx context.Context) ([]types.Row, error) {
	c.growBatch()
	next := c.nextRows
	if c.needsOnlyEntries() {
		next = c.nextByEntries
	} else if c.byIndex != nil {
		next = c.nextByLookup
	}
	if c.first > 0 && (c.n.Filter == nil || c.n.Exact()) {
		c.batchSize = min(c.first, batchRows)
	}
	err := next(ctx)
	c.count.rows.Add(c.read)
	if c.read = 0; err != nil {
		return nil, sqlError(err)
	}
	if err := cmp.Or(c.s.r.checkRestart(), c.s.checkUnitsOwned(c.units)); err != nil {
		return nil, err
	}
	if len(c.out) == 0 {
		if c.rejects != nil {
			c.s.t.reportRejected(shardproto.RefusedAt(c.rejects.nearest))
		}
		return nil, io.EOF
	}
	if c.first > 0 {
		if c.first -= len(c.out); c.first <= 0 {
			c.ranges, c.lookup.at = nil, len(c.lookup.entries.Ends)
		}
	}
	clear(c.out[len(c.out):cap(c.out)]) // keeps no row of a longer batch alive
	return c.out, nil
}

// growBatch sets the size of the next batch. If the plan expects few rows to be read, it starts with those.
func (c *scan) growBatch() {
	if expected := c.n.Expected; expected > 0 {
		c.batchSize = min(max(expected, 2*c.batchSize), batchRows)
	} else {
		c.batchSize = min(max(firstBatch, 8*c.batchSize), batchRows)
	}
}

// nextRows fills c.out with the next stored rows that pass the filter.
func (c *scan) nextRows(ctx context.Context) error {
	c.out = c.out[:0]
	for size := 0; len(c.out) < c.batchSize && !c.part.IsFull(size, batchBytes, 1); {
		row, err := c.nextStored(ctx)
		if err != nil || row == nil {
			return err
		}
		if c.prefilter != nil {
			if row, err = c.prefiltered(row); err != nil {
				return err
			} else if row == nil {
				continue
			}
		}
		if _, err := c.rows.decode(*row); err != nil {
			return err
		}
		out, err := c.filterRow(row.Key)
		if err != nil {
			return err
		}
		if out != nil {
			c.out = append(c.out, out)
			size += len(row.Value)
		}
	}
	return nil
}

// filterRow returns the output columns of the row that was decoded last, or nil if the filter or SKIP LOCKED
// excludes it.
func (c *scan) filterRow(key []byte) (types.Row, error) {
	c.read++
	row := c.rows.project(tablecodec.UnitOfRowKey(key))
	if c.prefilter == nil {
		if pass, err := c.filter(row); err != nil || !pass {
			c.rejects.add(row)
			return nil, err
		}
	}
	if m := &c.s.m; m.SkipLocked == c.t.Rel.OID && c.s.t.heldByOther(c.s.r, key, m.Mode == shardproto.Pinned) {
		return nil, nil
	}
	c.rows.keep()
	if c.byTerms != nil {
		c.byTerms.candidates.Accept()
	}
	if c.top != nil {
		c.top.take(c.iter.Row().Key[tablecodec.UnitPrefixBytes:])
	}
	return row, nil
}

// checkUnitsOwned returns a stale-map error if one of the units has left the shard since the set was taken,
// because its rows may have been dropped before they were read.
func (s *source) checkUnitsOwned(units *ownedSet) error {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	own := s.e.mu.units
	if units == referenceUnits || units.isCurrent(own.of(units.space)) {
		return nil
	}
	for _, n := range units.list {
		u := placement.Unit{Space: units.space, N: n}
		if x, ok := own.state[u]; ok && x.State == record.UnitGone {
			return staleMap(u, x.Epoch, "it moved to another shard while it was read")
		}
	}
	return nil
}

// nextStored returns the next stored row or index entry in the scan's ranges, or nil at the end. The next call
// overwrites it.
func (c *scan) nextStored(ctx context.Context) (*txn.Row, error) {
	if c.byTerms != nil {
		return c.hold(c.byTerms.next(ctx))
	}
	if c.wholeKeys {
		return c.hold(c.nextByKey(ctx))
	}
	for len(c.ranges) > 0 {
		c.steps++
		if err := checkScan(ctx, c.steps); err != nil {
			return nil, err
		}
		wanted := c.ranges[0].wanted
		for walk := c.iterator(ctx); walk.Next(); {
			row := walk.Current()
			if c.top != nil && c.top.past(row.Key[tablecodec.UnitPrefixBytes:]) {
				break
			}
			if wanted == nil || wanted(row.Key) {
				prefetchNext(row.Value)
				return row, nil
			}
		}
		if err := c.nextRange(); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// hold keeps a row that does not come from the scan's iterator, and returns it unless ok is false.
func (c *scan) hold(row txn.Row, ok bool, err error) (*txn.Row, error) {
	if !ok || err != nil {
		return nil, err
	}
	c.current = row
	return &c.current, nil
}

// iterator returns the iterator over the current range, opening it or reusing a parked one if needed. The
// iterator stops when ctx ends.
func (c *scan) iterator(ctx context.Context) *txn.Iterator {
	if c.iter == nil {
		r, backward := c.ranges[0], c.n.Access != nil && c.n.Access.Backward
		if c.repeats {
			c.iterKey = iteratorKey{[tablecodec.IndexPrefixBytes]byte(r.lo), c.units, backward}
			c.iter = c.s.r.parked.take(c.iterKey)
		}
		if c.iter == nil {
			c.iter = c.view().Scan(r.lo, r.hi, backward)
		} else {
			c.view().Resume(c.iter, r.lo, r.hi)
		}
	}
	c.iter.Heed(ctx)
	return c.iter
}

// releaseIterator closes the scan's iterator, or parks it if the scan will be repeated.
func (c *scan) releaseIterator() error {
	walk := c.iter
	if c.iter = nil; c.repeats {
		return c.s.r.parked.park(c.iterKey, walk)
	}
	return walk.Close()
}

// nextRange moves the iterator on to the next range, or releases it after the last.
func (c *scan) nextRange() error {
	if c.ranges = c.ranges[1:]; len(c.ranges) > 0 && c.iter.Err() == nil {
		return c.iter.Reach(c.s.view(), c.ranges[0].lo, c.ranges[0].hi)
	}
	return c.releaseIterator()
}

// Close releases the scan's iterators, readers and buffers.
func (c *scan) Close() error {
	c.part.End()
	c.watch.Report()
	c.ranges, c.watch = nil, nil
	err := cmp.Or(c.releaseDecoders(), c.byTerms.close())
	c.byTerms = nil
	if c.byKey != nil {
		err = cmp.Or(c.byKey.Close(), err)
	}
	if c.iter != nil {
		err = cmp.Or(c.releaseIterator(), err)
	}
	return err
}

// inUnit translates a range bound in unit 0 of the table into the same bound in another unit.
func (t *table) inUnit(key []byte, unit uint32) []byte {
	if len(key) < tablecodec.UnitPrefixBytes || tablecodec.UnitOfRowKey(key) != 0 {
		return tablecodec.PrefixEnd(tablecodec.UnitPrefix(t.Rel.StorageID(), unit))
	}
	key = slices.Clone(key)
	tablecodec.PutUnitPrefix(key, t.Rel.StorageID(), unit)
	return key
}

// unitsOf returns those of units that can hold rows whose primary key starts with values: at most one if the
// values determine the shard key, and otherwise all.
func (t *table) unitsOf(values []types.Value, units *ownedSet) []uint32 {
	all := units.list
	if t.Rel.Placement.Strategy == catalog.Single || t.Rel.Placement.OneSlot {
		u, _ := t.Placer.Key(nil)
		if i, owned := slices.BinarySearch(all, u.N); owned {
			return all[i : i+1]
		}
		return nil
	}
	if t.Placer.Own() && t.Rel.Placement.Strategy != catalog.Range || !t.Placer.Spread() || len(t.Rel.Placement.KeyColumns) == 0 {
		return all
	}
	var buf [4]types.Value
	key := append(buf[:0], make([]types.Value, len(t.Rel.Placement.KeyColumns))...)
	for i, num := range t.Rel.Placement.KeyColumns {
		at := slices.IndexFunc(t.Rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return k.Column == num })
		if at < 0 || at >= len(values) {
			return all
		}
		key[i] = values[at]
	}
	u, ok := t.Placer.Key(key)
	if !ok {
		return all
	}
	if u.Space != units.space || !units.has(u.N) {
		return nil
	}
	if sampled() {
		t.accesses.add(t, u, key)
	}
	i, _ := slices.BinarySearch(all, u.N)
	return all[i : i+1]
}
