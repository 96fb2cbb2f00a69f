// Package catalogcache keeps the recent versions of a shard's catalog in memory, so that each
// statement is planned with the catalog of its snapshot. Versions share the relations that did not
// change between them.
//
// The cache shares the shard's mutex (see package commit), so that a new catalog appears together
// with the acknowledgement of its record. A method whose name ends in Locked needs that mutex.
package catalogcache

import (
	"errors"
	"iter"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// MarkKey is the row that every DDL statement writes. Its timestamp is the catalog's version, and its
// lock is held by every definition: shared, or exclusively by one that must be alone.
var MarkKey = []byte{'C'}

// Kept bounds the recent versions, and separately those that were read again for old snapshots.
const Kept = 32

// DefinitionsPerFlush is the number of DDL commits after which the store is to be flushed. Each sets
// and deletes an intent on the same two keys, the mark and the OID counter. A memtable keeps all these
// entries and every read of the keys steps over them; a flush drops them.
const DefinitionsPerFlush = 128

// Cache holds the catalogs of one node. It has no goroutines.
type Cache struct {
	Pending Pending

	mu          *syncutil.Mutex
	store       func() *storage.Store
	withVirtual func(*catalog.Catalog) *catalog.Catalog

	// Guarded by mu.
	recent []*catalog.Catalog // ascending by version, without gaps
	older  []*catalog.Catalog // read again for old snapshots
	read   lastRead
}

// New returns an empty cache. store returns the store in use, and withVirtual adds the relations that
// code provides to a stored catalog.
func New(mu *syncutil.Mutex, store func() *storage.Store, withVirtual func(*catalog.Catalog) *catalog.Catalog) *Cache {
	return &Cache{mu: mu, store: store, withVirtual: withVirtual}
}

// ResetLocked forgets the recent catalogs, after a base backup has replaced the store.
func (c *Cache) ResetLocked() { c.recent, c.read = nil, lastRead{} }

// Change describes a new version of the catalog.
type Change struct {
	Old, New *catalog.Catalog // Old is nil for the first
	Reloaded bool             // New was read in full, and versions between the two may have been skipped
	Vectors  bool             // a table with a vector index may have changed
	Flush    bool             // see DefinitionsPerFlush
}

// LoadLocked reads the catalog as of ts, after a write to its rows; an empty store has none. It calls
// prepare before statements can see a new version, but not if only statistics have changed.
func (c *Cache) LoadLocked(ts hlc.Timestamp, written Write, prepare func(Change) error) error {
	defer c.Pending.EndApply()
	sn := c.snapshot(ts)
	defer sn.Close()
	mark, ok, err := sn.Get(MarkKey)
	if err != nil || !ok {
		return err
	}
	var next *catalog.Catalog
	old, known := c.NewestLocked(), hlc.Timestamp(0)
	if old != nil {
		known, next = hlc.Timestamp(old.Version()), c.apply(written, old, sn, mark.Time)
	}
	if mark.Time == known {
		if next == nil {
			next, err = withStatistics(old, sn)
		}
		if err == nil {
			c.recent = append(slices.Clone(c.recent[:len(c.recent)-1]), next)
		}
		if err == nil && written.Empty() {
			err = c.fillGaps()
		}
		return err
	}
	if next == nil {
		written = Write{}
		if next, err = c.readAll(sn, mark.Time); err != nil {
			return err
		}
		between, err := c.readBetween(known, mark.Time)
		if err != nil {
			return err
		}
		c.recent = append(c.recent, between...)
	}
	c.read.applied++
	err = prepare(Change{
		Old: old, New: next, Reloaded: written.Empty(),
		Vectors: written.touchesVectorIndex(old, next), Flush: c.read.applied%DefinitionsPerFlush == 0,
	})
	if err != nil {
		return err
	}
	if c.recent = append(c.recent, next); len(c.recent) > Kept {
		c.recent = slices.Clone(c.recent[len(c.recent)-Kept:])
	}
	return nil
}

// snapshot skips intents: a prepared DDL statement counts from its RESOLVE record on.
func (c *Cache) snapshot(ts hlc.Timestamp) *storage.Snapshot {
	return c.store().Snapshot(ts, func(storage.Intent) (hlc.Timestamp, error) { return 0, nil })
}

// readBetween reads the catalogs between two versions that a snapshot can still see. There are some
// at a start, and after another shard has sent its catalog.
func (c *Cache) readBetween(known, next hlc.Timestamp) ([]*catalog.Catalog, error) {
	var found []*catalog.Catalog
	for len(found) < Kept {
		cat, err := c.readBelow(next, known)
		if err != nil && !errors.Is(err, storage.ErrTooOld) {
			return nil, err
		}
		if cat == nil {
			break
		}
		found, next = append(found, cat), hlc.Timestamp(cat.Version())
	}
	slices.Reverse(found)
	return found, nil
}

// fillGaps adds the catalogs whose marks have arrived after a newer one. A copy from another shard sends
// them from the newest to the oldest, in any number of records.
func (c *Cache) fillGaps() error {
	for i := len(c.recent) - 1; i > 0; i-- {
		between, err := c.readBetween(hlc.Timestamp(c.recent[i-1].Version()), hlc.Timestamp(c.recent[i].Version()))
		if err != nil {
			return err
		}
		c.recent = slices.Concat(c.recent[:i], between, c.recent[i:])
	}
	c.recent = c.recent[max(0, len(c.recent)-Kept):]
	return nil
}

// readBelow reads the newest catalog below a version, or returns nil if that is known.
func (c *Cache) readBelow(next, known hlc.Timestamp) (*catalog.Catalog, error) {
	sn := c.snapshot(next - 1)
	defer sn.Close()
	mark, ok, err := sn.Get(MarkKey)
	if err != nil || !ok || mark.Time <= known {
		return nil, err
	}
	return c.readOlder(sn, mark.Time)
}

// withStatistics returns a catalog with the statistics of a snapshot.
func withStatistics(cat *catalog.Catalog, sn *storage.Snapshot) (*catalog.Catalog, error) {
	lo := []byte{tablecodec.CatalogTag, catalog.StatisticsKey}
	var rows [][2][]byte
	it := sn.Scan(lo, tablecodec.PrefixEnd(lo), false)
	for it.Next() {
		v := it.Version()
		rows = append(rows, [2][]byte{slices.Clone(v.Key[1:]), slices.Clone(v.Value)})
	}
	if err := it.Close(); err != nil {
		return nil, err
	}
	return cat.WithStatistics(pairs(rows))
}

func pairs(rows [][2][]byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		for _, r := range rows {
			if !yield(r[0], r[1]) {
				return
			}
		}
	}
}

// Newest returns the newest applied catalog, or nil before the shard is set up.
func (c *Cache) Newest() *catalog.Catalog {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.NewestLocked()
}

// NewestLocked is Newest.
func (c *Cache) NewestLocked() *catalog.Catalog {
	if len(c.recent) == 0 {
		return nil
	}
	return c.recent[len(c.recent)-1]
}

// RecentAt returns the catalog that a snapshot at ts sees, or nil if it is not among the recent ones.
func (c *Cache) RecentAt(ts hlc.Timestamp) *catalog.Catalog {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cat := range slices.Backward(c.recent) {
		if hlc.Timestamp(cat.Version()) <= ts {
			return cat
		}
	}
	return nil
}

// At is RecentAt, but reads an older catalog from the store. It returns nil if the snapshot is too
// old for that, which the statement then finds out itself.
func (c *Cache) At(ts hlc.Timestamp) *catalog.Catalog {
	if cat := c.RecentAt(ts); cat != nil || c.Newest() == nil {
		return cat
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sn := c.snapshot(ts)
	defer sn.Close()
	mark, ok, err := sn.Get(MarkKey)
	if err != nil || !ok {
		return nil
	}
	if i := slices.IndexFunc(c.older, func(cat *catalog.Catalog) bool { return cat.Version() == uint64(mark.Time) }); i >= 0 {
		return c.older[i]
	}
	cat, err := c.readOlder(sn, mark.Time)
	if err != nil {
		return nil
	}
	c.older = append(c.older[max(0, len(c.older)-Kept+1):], cat)
	return cat
}

// Above lists the recent catalogs that are newer than ts, oldest first.
func (c *Cache) Above(ts hlc.Timestamp) []*catalog.Catalog {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, cat := range c.recent {
		if hlc.Timestamp(cat.Version()) > ts {
			return slices.Clone(c.recent[i:])
		}
	}
	return nil
}
