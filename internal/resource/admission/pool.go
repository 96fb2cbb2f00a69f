package admission

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/types"
)

// Pool is memory that running statements take piece by piece, so none knows its need in advance. When it is full, one
// claim at a time may overdraw until it alone has the whole limit, and the others wait for that. A statement that fits
// alone therefore ends, and all together take at most twice the limit. In a strained process it is full
// earlier, but only for claims that wait behind progress. It is safe for concurrent use.
type Pool struct {
	Limit int64 // 0 for none

	held       atomic.Int64
	overdrawer atomic.Pointer[Claim]
	steps      atomic.Int64 // of overdrawers; waiters tell progress by it
	stepped    atomic.Int64 // the time of the last step, in Unix nanoseconds
}

// Claim is what one session has of a Pool, over all its nested statements and cursors.
type Claim struct {
	// Context returns the context of the session's running statement, which ends a wait.
	Context func() context.Context
	// WaitsForLock reports whether the session waits for another's lock. Other sessions call it. If it is nil, they
	// assume that it does.
	WaitsForLock func(context.Context) bool

	held    atomic.Int64
	ticket  *Ticket // of the same connection, or nil
	evicted atomic.Bool
}

// Join makes a claim and a ticket those of one connection, before either is used. The pool then knows when the claim's
// client is silent, and can end the connection.
func (c *Claim) Join(t *Ticket) { c.ticket, t.claim = t, c }

func (c *Claim) holdsAny() bool { return c != nil && c.held.Load() > 0 }

// ErrFull is returned by Pool.Charge for memory that cannot be had.
var ErrFull = errors.New("the pool is full")

const (
	// A claim never waits for its first smallClaim bytes, or Limit/smallPart if that is less.
	smallClaim, smallPart = 256 << 10, 256
	pollEvery             = 5 * time.Millisecond
	// hangAfter is how long a claim waits for an overdrawer without progress, which may wait for something unlisted.
	hangAfter = 10 * time.Minute
)

// Held returns the bytes that are charged.
func (p *Pool) Held() int64 { return p.held.Load() }

// Charge takes bytes, or returns them if negative. After an error it has taken nothing. That is ErrFull if the claim
// alone would exceed the limit, or if it is nil and the pool is full. It is 40P01 if the overdrawer has long waited for a
// lock, which may be the caller's. Otherwise it is the cause that ended the claim's context.
func (p *Pool) Charge(c *Claim, bytes int64) error {
	switch {
	case bytes <= 0:
		p.giveBack(c, -bytes)
	case c == nil && p.try(nil, bytes, p.Limit), c != nil && p.try(c, bytes, p.level()):
	case c == nil || c.held.Load()+bytes > p.Limit:
		return ErrFull
	default:
		return p.await(c, bytes)
	}
	return nil
}

// Force is Charge without a limit, for memory that is in use whatever the answer.
func (p *Pool) Force(c *Claim, bytes int64) {
	if bytes <= 0 {
		p.giveBack(c, -bytes)
		return
	}
	if p.held.Add(bytes); c != nil {
		c.held.Add(bytes)
	}
}

func (p *Pool) small() int64 { return min(smallClaim, p.Limit/smallPart) }

func (p *Pool) giveBack(c *Claim, bytes int64) {
	all := p.held.Add(-bytes)
	if c != nil {
		c.held.Add(-bytes)
	}
	if o := p.overdrawer.Load(); o != nil && (all <= UnderStrain(p.Limit) || o.held.Load() <= p.small()) {
		p.overdrawer.CompareAndSwap(o, nil)
	}
}

// level returns the bytes above which claims must overdraw or wait. Strain lowers it only while the overdrawer makes
// progress, and so causes no deadlock.
func (p *Pool) level() int64 {
	low := UnderStrain(p.Limit)
	if low < p.Limit && p.overdrawer.Load() != nil && time.Since(time.Unix(0, p.stepped.Load())) >= strainedPart*stallAfter {
		return p.Limit
	}
	return low
}

// try takes bytes if that needs no wait. The pool counts as full above a level.
func (p *Pool) try(c *Claim, bytes, full int64) bool {
	all := p.held.Add(bytes)
	fits := all <= full || p.Limit == 0
	if c == nil {
		if !fits {
			p.held.Add(-bytes)
		}
		return fits
	}
	own := c.held.Add(bytes)
	if fits || own <= p.small() {
		return true
	}
	// An overdrawer within the limit is one only by strain. Once it stands still, the first claim beyond the limit replaces it.
	o, replaces := p.overdrawer.Load(), full == p.Limit && all-bytes <= p.Limit
	if own <= p.Limit && (o == c || (o == nil || replaces) && p.overdrawer.CompareAndSwap(o, c)) {
		p.steps.Add(1)
		p.stepped.Store(time.Now().UnixNano())
		return true
	}
	p.held.Add(-bytes)
	c.held.Add(-bytes)
	return false
}

func (p *Pool) await(c *Claim, bytes int64) error {
	defer c.ticket.noteWait(ForMemory)()
	ctx, tick := c.Context(), time.NewTicker(pollEvery)
	defer tick.Stop()
	steps, since := p.steps.Load(), time.Now()
	for reviewed := since; !p.try(c, bytes, p.level()); {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
		if latest, now := p.steps.Load(), time.Now(); latest != steps {
			steps, since, reviewed = latest, now, now
		} else if now.Sub(reviewed) >= deadlockAfter {
			if reviewed = now; p.overdrawer.Load().isStuck(ctx, now) || now.Sub(since) >= hangAfter {
				return errDeadlock()
			}
		}
	}
	return nil
}

// isStuck reports whether an overdrawer without progress may be waiting for the caller. If it waits for its client
// instead, isStuck ends its connection. c may be nil.
func (c *Claim) isStuck(ctx context.Context, now time.Time) bool {
	switch {
	case c == nil:
		return false
	case c.ticket != nil && c.ticket.silentFor(now) >= evictAfter:
		if !c.evicted.Swap(true) {
			c.ticket.evict()
		}
		return false
	}
	return c.WaitsForLock == nil || c.WaitsForLock(ctx)
}

func errDeadlock() error {
	return types.Errorf("40P01", "deadlock detected").
		WithDetail("The statement waits for memory, and the statements that hold it may be waiting for this transaction.").
		WithHint("Retry the transaction, send smaller statements, or raise --memory.")
}
