package storage

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// Changes summarizes what was written to a store during a period, by a lower bound on the commit times and a key
// range around all range deletions, so that background work can skip unchanged data. The zero value means that
// anything may have changed, as for the time before the store was opened.
type Changes struct {
	above hlc.Timestamp // every version written has a greater commit time; hlc.Max: there is none

	deleted bool   // ranges were deleted, all of them from lo to before hi
	lo, hi  []byte // an empty hi means no end
}

var noChanges = Changes{above: hlc.Max}

// wrote records that a version was committed at ts. Commit times do not ascend in log order: resolved
// transactions and rows copied from another shard have older ones.
func (c *Changes) wrote(ts hlc.Timestamp) { c.above = min(c.above, max(ts, 1)-1) }

// note records an op that is applied at commit time ts.
func (c *Changes) note(op Op, ts hlc.Timestamp) {
	switch op.Kind {
	case OpPutMeta, OpDeleteMeta, OpLock:
	case OpVersion:
		c.wrote(op.Time)
	case OpDeleteRange:
		c.merge(Changes{above: hlc.Max, deleted: true, lo: op.Key, hi: op.Value})
	default:
		c.wrote(ts)
	}
}

// merge widens c to cover other. It keeps none of other's bytes.
func (c *Changes) merge(other Changes) {
	if c.above = min(c.above, other.above); !other.deleted {
		return
	}
	if !c.deleted || bytes.Compare(other.lo, c.lo) < 0 {
		c.lo = bytes.Clone(other.lo)
	}
	if !c.deleted || len(c.hi) > 0 && (len(other.hi) == 0 || bytes.Compare(other.hi, c.hi) > 0) {
		c.hi = bytes.Clone(other.hi)
	}
	c.deleted = true
}

// TakeChanges returns a summary of what was written since the previous call, and starts a new summary. A store must
// therefore have only one consumer that calls it.
func (s *Store) TakeChanges() Changes {
	s.apply.Lock()
	defer s.apply.Unlock()
	c := s.apply.changes
	s.apply.changes = noChanges
	return c
}

// Touched reports whether the writes that c summarizes may have changed a key from lo to before hi. hi must not be
// empty. It reads only blocks that have versions within c's range of commit times.
func (s *Store) Touched(c Changes, lo, hi []byte) (touched bool, err error) {
	switch {
	case c.above == 0, c.deleted && bytes.Compare(c.lo, hi) < 0 && (len(c.hi) == 0 || bytes.Compare(lo, c.hi) < 0):
		return true, nil
	case c.above == hlc.Max:
		return false, nil
	}
	it, err := s.newIter(&pebble.IterOptions{
		LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi), PointKeyFilters: committedAbove(c.above),
	})
	if err != nil {
		return false, err
	}
	for ok := it.First(); ok && !touched; ok = it.Next() {
		ts, isVersion := suffixTime(it.Key()[split(it.Key()):])
		touched = isVersion && ts > c.above
	}
	return touched, errors.Join(it.Error(), s.closeIter(it))
}

// noteChange records an op for TakeChanges, Collect and Written; the apply lock is held.
func (s *Store) noteChange(op Op, ts hlc.Timestamp) {
	s.apply.changes.note(op, ts)
	if op.Kind == OpVersion {
		s.apply.backdated.note(op.Key, op.Time)
	} else {
		s.apply.uncollected.note(op, ts)
	}
	if s.apply.journal.tags != "" {
		s.apply.journal.note(op, ts)
	}
}
