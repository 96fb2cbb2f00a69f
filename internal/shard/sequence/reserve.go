package sequence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/wal"
)

// reserve holds the values between a sequence's mark in memory and its logged mark. Next hands them
// out without a record each, as PostgreSQL's nextval does. A crash or failover skips the rest.
type reserve struct {
	of    *catalog.Sequence // the definition under which the values were drawn
	size  int64             // including the first value, which is handed out at once
	left  int64
	since time.Time
	drawn chan struct{} // not nil while the record is in flight, and closed after it
}

// A reserve doubles, up to MaxReserve values, if the one before lasted less than reserveSoon.
const (
	minReserve  = 32 // as in PostgreSQL
	MaxReserve  = 1024
	reserveSoon = time.Second
)

// Next hands out one value. The sequence may exist only in the caller's transaction.
func (a *Allocator) Next(ctx context.Context, rel *catalog.Relation) (int64, error) {
	for {
		a.mu.Lock()
		r := a.reserves[rel.OID]
		switch {
		case r != nil && r.drawn != nil: // another session is refilling it
			drawn := r.drawn
			a.mu.Unlock()
			select {
			case <-drawn:
				continue
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			}
		case r != nil && r.left > 0 && a.pipeline.LeadingLocked() && r.of.CountsAs(rel.Sequence):
			r.left--
			m := Mark{Value: a.marks[rel.OID].Value + rel.Sequence.Increment, Called: true}
			a.marks[rel.OID] = m
			a.mu.Unlock()
			return m.Value, a.pipeline.Serving()
		}
		next := &reserve{of: rel.Sequence, size: max(minReserve, rel.Sequence.Cache), since: time.Now(), drawn: make(chan struct{})}
		if r != nil && time.Since(r.since) < reserveSoon {
			next.size = max(next.size, min(2*r.size, MaxReserve))
		}
		a.reserves[rel.OID] = next
		a.mu.Unlock()
		return a.refill(ctx, rel, next)
	}
}

// refill logs the end of a new reserve and returns its first value.
func (a *Allocator) refill(ctx context.Context, rel *catalog.Relation, r *reserve) (first int64, err error) {
	var count int64
	_, err = a.pipeline.Log(ctx, wal.TypeSeqMark, func(hlc.Timestamp) (_ []byte, err error) {
		var last Mark
		if first, count, last, err = a.nextBlockLocked(rel, r.size); err != nil {
			return nil, err
		}
		if a.reserves[rel.OID] != r { // only the newest record says how far a reserve reaches
			delete(a.reserves, rel.OID)
		}
		a.marks[rel.OID] = Mark{Value: first, Called: true}
		return appendEntry(nil, entry{rel.OID, last}), nil
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	close(r.drawn)
	switch {
	case a.reserves[rel.OID] != r:
	case err != nil:
		delete(a.reserves, rel.OID)
	default:
		r.left, r.drawn = count-1, nil
	}
	return first, commit.Definite(ctx, err)
}

var errNoReserve = errors.New("nothing is left of the reserve")

// ReturnReserves logs the exact position of each sequence, so that the next primary skips no value.
// It does not wait for the records. An error means only that values may be skipped.
func (a *Allocator) ReturnReserves() (failed error) {
	a.mu.Lock()
	seqs := slices.Collect(maps.Keys(a.reserves))
	a.mu.Unlock()
	for _, seq := range seqs {
		_, _, err := a.pipeline.Append(commit.Header{Type: wal.TypeSeqMark}, func(hlc.Timestamp) ([]byte, error) {
			if r := a.reserves[seq]; r == nil || r.left == 0 {
				return nil, errNoReserve
			}
			return a.putLocked(nil, seq, a.marks[seq]), nil
		}, nil)
		if err != nil && !errors.Is(err, errNoReserve) {
			failed = errors.Join(failed, fmt.Errorf("sequence %d: %w", seq, err))
		}
	}
	return failed
}
