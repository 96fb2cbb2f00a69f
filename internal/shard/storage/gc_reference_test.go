package storage

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// sweepAll is the reference for Collect, and visits every key.
// It removes the versions of the keys from lo to before hi that no snapshot at or above horizon sees, and returns
// their number. It keeps the versions above the horizon, the newest at or below the horizon unless that is a
// tombstone, and whatever an overlay or a patch needs. As soon as it starts, reads below horizon fail with ErrTooOld in the
// whole store. It needs no log record, because no node with that horizon can read what it removes.
//
// If live is not nil, it calls it in order with each key whose newest committed version is not a tombstone,
// and the size of that key and its value. The key is valid until live returns.
func (s *Store) sweepAll(ctx context.Context, lo, hi []byte, horizon hlc.Timestamp, live func(key []byte, bytes int)) (removed int, err error) {
	if err := s.raiseHorizon(horizon); err != nil {
		return 0, err
	}
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	if err != nil {
		return 0, err
	}
	b := s.db.NewBatch()
	defer func() { err = errors.Join(err, b.Close(), s.closeIter(it)) }()
	sweep := sweep{store: s, b: b, live: live, overlays: s.overlays.Load()}
	for ok := it.First(); ok; ok = it.Next() {
		garbage, err := sweep.next(it, horizon)
		if err != nil {
			return removed, err
		}
		for _, key := range garbage {
			if err := b.Delete(key, nil); err != nil {
				return removed, err
			}
			removed++
		}
		if b.Len() < gcBatchBytes {
			continue
		}
		if err := s.commitGC(ctx, b); err != nil {
			return removed, err
		}
		b.Reset()
	}
	if err := it.Error(); err != nil {
		return removed, err
	}
	if key := sweep.finish(); key != nil {
		if err := b.Delete(key, nil); err != nil {
			return removed, err
		}
		removed++
	}
	if err := s.commitGC(ctx, b); err != nil {
		return removed, err
	}
	return removed, s.leaveRemnants(sweep.overwritten)
}
