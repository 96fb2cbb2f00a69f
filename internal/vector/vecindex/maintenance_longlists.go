package vecindex

import (
	"errors"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// A load can put all its rows into one list, whose keys then exceed the memory. Maintenance streams such a list from the
// ListStore. It may thus meet rows that are newer than its view, which is harmless: each op names the version that it
// replaces.

// streamedBytesMin is the least memory of a list's rows for which maintenance streams them, however small the cache.
var streamedBytesMin = threshold.Of[int64]("vecindex.streamedBytesMin", 8<<20, 256<<10, 1<<20)

// streamedBatch is the number of streamed rows whose vectors are fetched together.
const streamedBatch = 512

// errEnough ends the stream of a list's rows early.
var errEnough = errors.New("no more rows are needed")

// heldRowsMax returns the number of rows of an evicted list that maintenance may hold.
func (v *View) heldRowsMax() int {
	return max(TrainRows, int(max(v.x.cache.budget.limit/8, streamedBytesMin))/v.x.rowSize())
}

// isTooLong reports whether a list is in the store alone, and has more rows than that.
func (v *View) isTooLong(l *list) bool {
	return l.evicted && l.compact == nil && l.size() > v.heldRowsMax()
}

// eachBatch calls f with all rows of a list, and says how many it expects. It stops without an error at errEnough.
func (v *View) eachBatch(l *list, f func(rows []*row, all int) error) (err error) {
	if v.isTooLong(l) {
		err = v.streamBatches(l, f)
	} else if l, _, err = v.resident(l); err == nil {
		err = f(l.rows, len(l.rows))
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

func (v *View) streamBatches(l *list, f func(rows []*row, all int) error) error {
	if l.written > v.disk.stored.Load() {
		v.disk.Wait()
	}
	var batch []*row
	err := v.eachStoredBeside(l.number, l.packed, func(stored storedRow) error {
		r := member{created: stored.created(), list: l.number}.fill(newRow(stored.key))
		r.transient = true
		if batch = append(batch, r); len(batch) < streamedBatch {
			return nil
		}
		full := batch
		batch = nil
		return f(full, l.size())
	})
	if err != nil {
		return err
	}
	return f(batch, l.size())
}
