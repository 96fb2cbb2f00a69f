package storage

import (
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// pointDeleteKeys is the most keys in a range that are deleted one by one.
var pointDeleteKeys = threshold.Of("storage.pointDeleteKeys", 8, 1, 4)

// tombstonesPerFlush is the number of range deletions between two flushes that get a range tombstone
// unconditionally.
var tombstonesPerFlush = threshold.Of("storage.tombstonesPerFlush", 1024, 1, 16)

// tombstoneBudget counts the range deletions since the last flush.
type tombstoneBudget struct {
	flush *flushProgress
	used  int
}

// take counts one more range tombstone, and reports whether it is within the budget since the last flush.
func (b *tombstoneBudget) take(last *flushProgress) bool {
	if b.flush != last {
		*b = tombstoneBudget{flush: last}
	}
	b.used++
	return b.used <= tombstonesPerFlush
}

// rangeDeleter adds the range deletions of one record to a Pebble batch. Pebble fragments all range
// tombstones of a memtable again for the first read after each new one, so thousands of them make
// every read slow. Beyond a budget, a range of a few keys, such as the versions of one index entry, is
// therefore read and deleted by point deletions. The store's apply lock must be held.
type rangeDeleter struct {
	store *Store
	b     *pebble.Batch

	it      *cursor  // over the store without b; nil before the first range
	pending [][]byte // sorted keys that b had written when the cursor was opened
	count   uint32   // b.Count() after the last range; if that changes, pending is incomplete
	mixed   bool     // the record writes between its ranges, so all further ranges get range tombstones

	// Of the current call of deleteRows.
	ranged bool // it has added a range tombstone
	bytes  int  // that its point deletions free
}

// deleteRows deletes a range of user keys with their out-of-line values, and counts it as garbage. The size of point
// deletions is known, so the ledger need neither store nor measure their ranges.
func (d *rangeDeleter) deleteRows(lo, hi []byte) error {
	d.ranged, d.bytes = false, 0
	err := d.delete(prefixOf(spaceData, lo), endOf(spaceData, hi))
	if err == nil && d.store.outOfLine.overlaps(lo, hi) {
		err = d.delete(prefixOf(spaceValues, lo), endOf(spaceValues, hi))
	}
	if d.ranged {
		d.store.garbage.noteRange(lo, hi)
	} else if d.bytes > 0 {
		d.store.garbage.noteBytes(lo, hi, d.bytes)
	}
	return err
}

func (d *rangeDeleter) addTombstone(lo, hi []byte) error {
	d.ranged = true
	return d.b.DeleteRange(lo, hi, nil)
}

func (d *rangeDeleter) delete(lo, hi []byte) (err error) {
	if d.it == nil {
		if d.store.apply.tombstones.take(d.store.flushes.progress.Load()) {
			return d.addTombstone(lo, hi)
		}
		if err := d.open(); err != nil {
			return err
		}
	}
	d.mixed = d.mixed || d.count != d.b.Count()
	defer func() { d.count = d.b.Count() }()
	if i, _ := slices.BinarySearchFunc(d.pending, lo, compare); d.mixed || compare(lo, hi) >= 0 || i < len(d.pending) && compare(d.pending[i], hi) < 0 {
		return d.addTombstone(lo, hi)
	}
	var keys [][]byte
	d.it.SetBounds(lo, hi)
	for ok := d.it.First(); ok; ok = d.it.Next() {
		if len(keys) == pointDeleteKeys {
			return d.addTombstone(lo, hi)
		}
		value := d.it.LazyValue()
		keys, d.bytes = append(keys, slices.Clone(d.it.Key())), d.bytes+entryBytes+value.Len()
	}
	if err := d.it.Error(); err != nil {
		return cmp.Or(ignoreDamage(err), d.addTombstone(lo, hi))
	}
	for _, key := range keys {
		if err := d.b.Delete(key, nil); err != nil {
			return err
		}
	}
	return nil
}

func (d *rangeDeleter) open() (err error) {
	for r := d.b.Reader(); ; {
		_, key, _, ok, err := r.Next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		d.pending = append(d.pending, slices.Clone(key))
	}
	slices.SortFunc(d.pending, compare)
	d.count = d.b.Count()
	d.it, err = d.store.newIter(nil)
	return err
}

func (d *rangeDeleter) close() error {
	if d.it == nil {
		return nil
	}
	return ignoreDamage(d.store.closeIter(d.it))
}
