package storage

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/heliosdb/helios/hlc"
)

// commitTimes has tables and their blocks say between which times their versions were committed,
// so that who looks for recent ones passes over the others unread. A version that was removed counts
// as one that is there: both are met, or neither.
type commitTimes struct{}

// commitTimesName stands in every table.
const commitTimesName = "helios.times.1"

func newCommitTimes() pebble.BlockPropertyCollector {
	return sstable.NewBlockIntervalCollector(commitTimesName, commitTimes{}, nil)
}

// committedAbove leaves out blocks without a version above ts. There is room for a filter of
// Pebble's own.
func committedAbove(ts hlc.Timestamp) []pebble.BlockPropertyFilter {
	f := sstable.NewBlockIntervalFilter(commitTimesName, uint64(ts)+1, uint64(hlc.Max)+1, nil)
	return append(make([]pebble.BlockPropertyFilter, 0, 2), f)
}

// MapPointKey implements sstable.IntervalMapper. What is no version counts nowhere.
func (commitTimes) MapPointKey(key pebble.InternalKey, _ []byte) (sstable.BlockInterval, error) {
	k := key.UserKey
	n := split(k)
	if len(k)-n != suffixBytes || k[0] != spaceData {
		return sstable.BlockInterval{}, nil
	}
	ts, isVersion := suffixTime(k[n:])
	if !isVersion {
		return sstable.BlockInterval{}, nil
	}
	return sstable.BlockInterval{Lower: uint64(ts), Upper: uint64(ts) + 1}, nil
}

// MapRangeKeys implements sstable.IntervalMapper: there are none.
func (commitTimes) MapRangeKeys(sstable.Span) (sstable.BlockInterval, error) {
	return sstable.BlockInterval{}, nil
}
