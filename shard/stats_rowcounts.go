package shard

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// unitRows holds a unit's number of rows, and the total bytes of their keys and values.
type unitRows struct{ rows, bytes int64 }

// unitCounter holds the row counts of the units that belong to a single table, that is, all except hash
// slots. It is immutable once filled.
type unitCounter struct {
	units   map[placement.Unit]*unitRows
	storage map[uint32]catalog.StorageID // the storage id of the table that owns each space
}

// newUnitCounter returns a counter, not yet filled, for the units that this shard owns now.
func (s *Shard) newUnitCounter() *unitCounter {
	c := &unitCounter{units: map[placement.Unit]*unitRows{}, storage: map[uint32]catalog.StorageID{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	for u, x := range s.mu.units.state {
		if u.Space != 0 && x.State != record.UnitGone {
			c.units[u], c.storage[u.Space] = &unitRows{}, catalog.StorageID(u.Space)
		}
	}
	if cat := s.catalogs.NewestLocked(); cat != nil {
		for space := range c.storage {
			if rel, ok := cat.BySpace(space); ok {
				c.storage[space] = rel.StorageID()
			}
		}
	}
	return c
}

// fill computes the counts. It reuses those of last, which may be nil, and scans the units that last lacks.
// With recount, it also scans the units that have changed since the previous recount.
func (c *unitCounter) fill(ctx context.Context, store *storage.Store, last *unitCounter, recount bool) error {
	var changes storage.Changes
	if recount {
		changes = store.TakeChanges()
	}
	for u, n := range c.units {
		lo, hi := tablecodec.UnitRange(c.storage[u.Space], u)
		stale, err := last == nil || last.units[u] == nil || last.storage[u.Space] != c.storage[u.Space], error(nil)
		if !stale && recount {
			stale, err = store.Touched(changes, lo, hi)
		}
		switch {
		case err != nil:
			return err
		case !stale:
			*n = *last.units[u]
		default:
			if *n, err = countRows(ctx, store, lo, hi); err != nil {
				return err
			}
		}
	}
	return nil
}

// countRows counts the committed rows, and their bytes, with keys in [lo, hi).
func countRows(ctx context.Context, store *storage.Store, lo, hi []byte) (n unitRows, err error) {
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan(lo, hi, false)
	it.Heed(ctx)
	it.Summaries(storage.AnyLayout)
	for it.Next() {
		v := it.Version()
		n.rows, n.bytes = n.rows+1, n.bytes+int64(len(v.Key)+it.WholeLen())
	}
	return n, it.Close()
}

// covers reports whether c, which may be nil, has a count for every unit of other under the same storage ID.
// A count of a table's former storage is outdated.
func (c *unitCounter) covers(other *unitCounter) bool {
	for u := range other.units {
		if c == nil || c.units[u] == nil || c.storage[u.Space] != other.storage[u.Space] {
			return false
		}
	}
	return true
}

// countWait is how long UnitRows waits for new units to be counted.
const countWait = 500 * time.Millisecond

// UnitRows returns the latest row counts, one line for each unit: space, number, rows and bytes. They are up
// to half a minute old, or older if counting is slow. New units are counted at once; if
// that takes too long, they appear in a later call.
func (s *Shard) UnitRows(ctx context.Context) string {
	owned := s.newUnitCounter()
	if !s.counted.Load().covers(owned) {
		select {
		case s.collector.wake <- struct{}{}:
		default:
		}
		ctx, cancel := context.WithTimeout(ctx, countWait)
		defer cancel()
		s.pipeline.Wait(ctx, func() (bool, error) { return s.counted.Load().covers(owned), nil }) //nolint:errcheck // the last count serves
	}
	c := s.counted.Load()
	if c == nil {
		return ""
	}
	var b []byte
	for u, n := range c.units {
		b = shardproto.UnitCount{Space: u.Space, Unit: u.N, Rows: n.rows, Bytes: n.bytes}.Append(b)
	}
	return string(b)
}
