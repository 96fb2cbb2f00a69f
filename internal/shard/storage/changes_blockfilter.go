package storage

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/heliosdb/helios/hlc"
)

// commitTimes is a Pebble block property: the range of commit times in each table and block. A search for
// recent versions skips the others without reading them. The deletion of a version counts like the version
// itself, so that a filtered iterator sees both or neither.
type commitTimes struct{}

// commitTimesName names the property in every table, so it is part of the format.
const commitTimesName = "helios.times.1"

func newCommitTimes() pebble.BlockPropertyCollector {
	return sstable.NewBlockIntervalCollector(commitTimesName, commitTimes{}, nil)
}

// committedAbove returns a filter that skips blocks without a version above ts. The slice has spare capacity
// for a filter that Pebble appends.
func committedAbove(ts hlc.Timestamp) []pebble.BlockPropertyFilter {
	f := sstable.NewBlockIntervalFilter(commitTimesName, uint64(ts)+1, uint64(hlc.Max)+1, nil)
	return append(make([]pebble.BlockPropertyFilter, 0, 2), f)
}

// MapPointKey implements sstable.IntervalMapper. It maps a version to its commit time, and other keys to the
// empty interval.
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

// MapRangeKeys implements sstable.IntervalMapper. The store has no range keys.
func (commitTimes) MapRangeKeys(sstable.Span) (sstable.BlockInterval, error) {
	return sstable.BlockInterval{}, nil
}
