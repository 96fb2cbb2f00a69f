package shard

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
)

// unitRows is how many rows a unit has, and the bytes of their keys and values.
type unitRows struct{ rows, bytes int64 }

// unitCounter holds the row counts of the units that tables have for themselves. It does not change
// once it is filled.
type unitCounter struct {
	units   map[placement.Unit]*unitRows
	storage map[uint32]catalog.StorageID // of the table that has each space
}

// newUnitCounter knows the units that this shard owns now.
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

// fill counts the units that last, which may be nil, does not have. With recount it also counts those
// that have changed since the last recount. The others keep their counts.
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

// countRows counts the committed rows from lo to before hi.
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

// covers tells whether a count has all units of another one.
func (c *unitCounter) covers(other *unitCounter) bool {
	for u := range other.units {
		if c == nil || c.units[u] == nil || c.storage[u.Space] != other.storage[u.Space] {
			return false
		}
	}
	return true
}

// countWait is how long somebody who asks for units that have not been counted waits for that.
const countWait = 500 * time.Millisecond

// UnitRows gives the last count, which is half a minute old unless counting is slow (recountRest): a
// line for each unit with its space, number, rows and bytes. Units that came later are counted at
// once; where that takes long, for the next who asks.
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
