package sequence

import (
	"context"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

// leases let setval reach the blocks that routers have reserved. A router uses its block only under a lease, and drops the
// block if a renewal returns another epoch. setval begins an epoch, and returns once the earlier leases have expired.
//
// Leases are not logged. A router also drops its block when the sequence gets another primary.
type leases struct {
	mu struct {
		syncutil.Mutex
		epochs map[types.OID]*epoch
	}
}

// epoch is the time between two calls of setval.
type epoch struct {
	id     int64
	expiry map[uint32]time.Time // by holder, also of earlier epochs
}

// grant gives a holder a lease in place of its last one, and returns the epoch.
func (l *leases) grant(seq types.OID, holder uint32, term time.Duration) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.epochs == nil {
		l.mu.epochs = map[types.OID]*epoch{}
	}
	e := l.mu.epochs[seq]
	if e == nil {
		e = &epoch{id: rand.Int64(), expiry: map[uint32]time.Time{}}
		l.mu.epochs[seq] = e
	}
	now := time.Now()
	maps.DeleteFunc(e.expiry, func(_ uint32, at time.Time) bool { return at.Before(now) })
	e.expiry[holder] = now.Add(term)
	return e.id
}

// revoke begins a new epoch of a sequence, and returns how long the leases of earlier ones last.
func (l *leases) revoke(seq types.OID) (left time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.mu.epochs[seq]
	if e == nil {
		return 0
	}
	e.id = rand.Int64()
	for _, at := range e.expiry {
		left = max(left, time.Until(at))
	}
	return left
}

// adopt begins an epoch for a sequence that has moved here, and may have been set elsewhere since it was last here. It
// stands in for the leases of the former owner, under the holder 0, which no router is.
func (l *leases) adopt(seq types.OID) {
	l.revoke(seq)
	l.grant(seq, 0, shardproto.SequenceLeaseTerm)
}

// Lease lets a router use its block of a sequence for a term, if that was reserved in the epoch that is returned. A term
// of 0 ends the router's lease.
func (a *Allocator) Lease(seq types.OID, holder uint32, term time.Duration, slots int) (epoch int64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.owns(seq, slots); err != nil {
		return 0, err
	}
	return a.leases.grant(seq, holder, term), nil
}

// Set moves a sequence to a mark, and returns once no router hands out values from before that.
func (a *Allocator) Set(ctx context.Context, seq types.OID, m Mark, slots int) error {
	err := a.change(ctx, seq, slots, func() (Mark, error) { return m, nil })
	left := a.leases.revoke(seq) // the record may take effect in spite of an error
	if err != nil || left == 0 {
		return err
	}
	return retry.Sleep(ctx, left)
}
