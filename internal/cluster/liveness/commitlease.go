package liveness

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/types"
)

// A request that a router has given up may still sit in the buffers of a frozen node or a middlebox, or wait for
// a lock. So a router's session on a node commits only under a commit lease, which the router renews while it
// keeps the session's connection.
//
// A lease runs for LeaseTerm from a ticket: a reading of the node's clock that precedes the router's decision
// to renew. A login is one. A renewal has two requests on one connection: the first makes the node take a
// ticket, and only after its answer does the router list its sessions for the second. So however long any
// message is delayed, a session that the router has given up at time T logs no commit after T + LeaseTerm.
// Only the node's clock is read.

const (
	// LeaseSetting is the startup parameter by which a router promises to renew a session's lease. Sessions
	// without it need none.
	LeaseSetting = "helios_router.renews"
	// LeaseParameter is the parameter in which a node reports the session's number if it demands renewals.
	LeaseParameter = "helios.lease"
	// RenewSetting renews the leases of the sessions that its value lists, from the connection's previous
	// ticket, and takes a new ticket.
	RenewSetting = "helios.renew"

	// LeaseTerm is how long after a ticket a session may commit. The manual promises this figure.
	LeaseTerm = 10 * time.Second

	renewEvery = 2 * time.Second
	// renewWait bounds one renewal at the router, and a commit's wait for one at the node.
	renewWait = 5 * time.Second
)

// Leases is a node's register of commit leases.
type Leases struct {
	now func() time.Duration

	mu struct {
		sync.Mutex
		bySession map[uint64]*Lease
	}
}

// NewLeases returns a register that reads the clock now.
func NewLeases(now func() time.Duration) *Leases {
	l := &Leases{now: now}
	l.mu.bySession = map[uint64]*Lease{}
	return l
}

// Lease is one session's permission to commit. A nil Lease never expires.
type Lease struct {
	now   func() time.Duration
	until atomic.Int64 // a reading of now
}

// Grant returns the first lease of a session that is logging in.
func (l *Leases) Grant(session uint64) *Lease {
	lease := &Lease{now: l.now}
	lease.until.Store(int64(l.now() + LeaseTerm))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.bySession[session] = lease
	return lease
}

// Forget removes a session that has ended.
func (l *Leases) Forget(session uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.bySession, session)
}

// Ticket is the time of the previous request for a renewal on one connection. The zero value renews nothing.
type Ticket struct{ until time.Duration }

// Renew handles RenewSetting: it extends the leases of the listed sessions from t, and replaces t. It ignores
// sessions that have ended.
func (l *Leases) Renew(t *Ticket, sessions string) error {
	until := int64(t.until)
	t.until = l.now() + LeaseTerm
	l.mu.Lock()
	defer l.mu.Unlock()
	for field := range strings.FieldsSeq(sessions) {
		session, err := strconv.ParseUint(field, 10, 64)
		if err != nil {
			return types.Errorf("22023", "invalid value for parameter %q: %q is not a session", RenewSetting, field)
		}
		if lease := l.mu.bySession[session]; lease != nil && lease.until.Load() < until {
			lease.until.Store(until)
		}
	}
	return nil
}

func (l *Lease) left() time.Duration { return time.Duration(l.until.Load()) - l.now() }

// Await waits a few seconds for a renewal if the lease has expired or is about to, as it has after either
// process was paused. Call it before taking the log latch, and Check under it.
func (l *Lease) Await(ctx context.Context) {
	const margin, poll = time.Second, 10 * time.Millisecond
	for waited := time.Duration(0); l != nil && l.left() < margin && waited < renewWait; waited += poll {
		if retry.Sleep(ctx, poll) != nil {
			return
		}
	}
}

// Check returns 40001 if the lease has expired.
func (l *Lease) Check() error {
	if l == nil || l.left() > 0 {
		return nil
	}
	return types.Errorf("40001", "could not commit: the shard has not heard from the router for %v", LeaseTerm).
		WithHint("Nothing has taken effect. Run the transaction again.")
}

// Renewer is a router's side of commit leases.
type Renewer struct {
	// Sessions returns the values of LeaseParameter on the connections that the router has not given up, by
	// the node's address.
	Sessions func() map[string][]string
	// Connect returns a connection to a node, as a function that runs a statement and one that releases it.
	Connect func(ctx context.Context, addr string) (run func(sql string) error, release func(), err error)
}

// Run renews the leases until ctx ends. A node that does not answer delays no other's renewal.
func (r Renewer) Run(ctx context.Context) {
	var renewals sync.WaitGroup
	defer renewals.Wait()
	for retry.Tick(ctx, renewEvery) == nil {
		for addr := range r.Sessions() {
			renewals.Go(func() { r.renew(ctx, addr) })
		}
	}
}

// renew makes one attempt. It drops errors: the next attempt follows, and a lapse shows as refused commits.
func (r Renewer) renew(ctx context.Context, addr string) {
	ctx, cancel := context.WithTimeout(ctx, renewWait)
	defer cancel()
	run, release, err := r.Connect(ctx, addr)
	if err != nil {
		return
	}
	defer release()
	const set = "SET " + RenewSetting + " = "
	if run(set+"''") == nil { // the list must be made after the ticket
		_ = run(set + "'" + strings.Join(r.Sessions()[addr], " ") + "'")
	}
}
