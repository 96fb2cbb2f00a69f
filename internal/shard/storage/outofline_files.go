package storage

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Pebble writes out-of-line values to value files when it flushes them, and compactions then move only references.
// The depth of a table is the number of value files among which its values alternate, and so the number that a scan
// reads side by side. A compaction that would exceed a limit writes the values again, into files of depth 1.

var (
	// separateBytes is the length from which values of the other key spaces are stored in value files.
	separateBytes = threshold.Of("storage.separateBytes", 32<<10, 1<<10, 8<<10)
	// valueDepth limits the depth of out-of-line values in a store with a small cache; see valueDepthFor.
	valueDepth = threshold.Of("storage.valueDepth", openFilesMin/2, 2, 32)
	// convertBytes is the size from which a compaction moves a table's own out-of-line values to value files. Such
	// a table was ingested, or written by an earlier release. A smaller one is likely to hold only deletions.
	convertBytes = threshold.Of[uint64]("storage.convertBytes", 512<<10, 4<<10, 64<<10)
)

const (
	separateDepth   = 10  // the limit of the other key spaces
	rewriteDepth    = 0   // the limit that makes a compaction write all its values
	separateGarbage = 0.2 // share of garbage in all value files at which Pebble rewrites the emptiest
)

const (
	// depthCacheBytes is the size of a block cache beside which the windows of a scan can serve valueDepth files.
	depthCacheBytes = 42 << 20
	// depthFactorMax bounds the memory of the references from tables to value files, of which each table has its depth.
	depthFactorMax = 3
)

// valueDepthFor returns the limit of the depth of out-of-line values. Each flush adds at most one, and the values are
// written again at the limit. A scan must be able to keep that many files open, each with a window.
func valueDepthFor(cacheBytes int64, openFiles int) int {
	return min(valueDepth*int(min(max(cacheBytes/depthCacheBytes, 1), depthFactorMax)), openFiles/2)
}

// separation chooses Pebble's policy of value separation for each flush and compaction. Pebble asks for the policy
// without naming the job, right after it has announced that job, so the last announcement decides. If two jobs begin
// at once, one may get the other's policy. That changes only where values are stored, until their next compaction.
type separation struct {
	otherBytes int          // separateBytes, but for tests
	valueDepth int          // see valueDepthFor
	outOfLine  *atomic.Bool // the store has such values
	damaged    *atomic.Bool // some file of the store is
	reclaiming atomic.Int32 // manual compactions that are running
	last       atomic.Pointer[pebble.ValueSeparationPolicy]
}

func newSeparation(otherBytes, valueDepth int, outOfLine, damaged *atomic.Bool) *separation {
	p := &separation{otherBytes: otherBytes, valueDepth: valueDepth, outOfLine: outOfLine, damaged: damaged}
	p.set(otherBytes, separateDepth)
	return p
}

// set makes a policy the current one. Value files may be rewritten at any age, because an idle Pebble would not
// look at them again.
func (p *separation) set(bytes, depth int) {
	p.last.Store(&pebble.ValueSeparationPolicy{
		Enabled: true, MinimumSize: bytes, MaxBlobReferenceDepth: depth, TargetGarbageRatio: separateGarbage,
	})
}

// policy returns the current policy. A damaged store rewrites no value files, since it might try the same one forever.
func (p *separation) policy() pebble.ValueSeparationPolicy {
	policy := *p.last.Load()
	if p.damaged.Load() {
		policy.TargetGarbageRatio = 1
	}
	return policy
}

// flushBegins handles Pebble's FlushBegin event. A flush has one least length for all key spaces.
func (p *separation) flushBegins() {
	if p.outOfLine.Load() {
		p.set(min(OutOfLineBytesMin, p.otherBytes), separateDepth)
	} else {
		p.set(p.otherBytes, separateDepth)
	}
}

// compactionBegins handles Pebble's CompactionBegin event.
func (p *separation) compactionBegins(c pebble.CompactionInfo) {
	hasValues, inPlace := false, false
	from, to := prefixOf(spaceValues, nil), endOf(spaceValues, nil)
	for _, level := range c.Input {
		for _, t := range level.Tables {
			if compare(t.Smallest.UserKey, to) < 0 && compare(t.Largest.UserKey, from) > 0 {
				hasValues, inPlace = true, inPlace || t.Size >= convertBytes && len(t.GetBlobReferenceFiles()) == 0
			}
		}
	}
	bytes, depth := p.otherBytes, separateDepth
	if hasValues {
		bytes, depth = min(OutOfLineBytesMin, bytes), p.valueDepth
	}
	// The first compaction of the other key spaces takes back the shorter values that a flush has separated.
	takesBack := !hasValues && p.outOfLine.Load() && len(c.Input) > 0 && c.Input[0].Level == 0
	if inPlace || takesBack || p.reclaiming.Load() > 0 {
		depth = rewriteDepth
	}
	p.set(bytes, depth)
}

// edgeShare is how many times a range must exceed the blocks at its ends for their sizes to be left uncertain.
const edgeShare = 10

// estimateSpace estimates the bytes on disk of a key space from lo to before hi, deleted ones included. Pebble counts
// the blocks at both ends whole, and one block may refer to hundreds of out-of-line values. The estimate has half
// of those blocks, and so may be wrong by doubt in either direction.
func (s *Store) estimateSpace(space byte, lo, hi []byte) (bytes, doubt uint64, err error) {
	from, to := prefixOf(space, lo), endOf(space, hi)
	bytes, err = s.db.EstimateDiskUsage(from, to)
	if err != nil || bytes == 0 {
		return 0, 0, err
	}
	first, firstErr := s.db.EstimateDiskUsage(from, from)
	last, lastErr := s.db.EstimateDiskUsage(to, to)
	doubt = min(bytes, (first+last)/2)
	return bytes - doubt, doubt, errors.Join(firstErr, lastErr)
}

// sizeOfValues is estimateSpace for out-of-line values, but it measures a range of few blocks by the lengths of its
// flushed values. It reads no value file.
func (s *Store) sizeOfValues(lo, hi []byte) (uint64, error) {
	bytes, doubt, err := s.estimateSpace(spaceValues, lo, hi)
	if err != nil || bytes >= edgeShare*doubt {
		return bytes, err
	}
	it, err := s.watch.open(s.db, &pebble.IterOptions{
		LowerBound: prefixOf(spaceValues, lo), UpperBound: endOf(spaceValues, hi), OnlyReadGuaranteedDurable: true,
	})
	if err != nil {
		return bytes, ignoreDamage(err)
	}
	var counted uint64
	for ok := it.First(); ok && counted < bytes+doubt; ok = it.Next() {
		value := it.LazyValue()
		counted += uint64(value.Len())
	}
	return min(max(counted, bytes-min(bytes, doubt)), bytes+doubt), ignoreDamage(it.Close())
}
