package router

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/sql/exec"
)

// errLostDraw is the cause of the error 40001 that drawLog.validate returns.
var errLostDraw = errors.New("a sequence value may be issued again")

// drawLog lists the primaries that issued the sequence values of a session's current transaction. After a
// lossy failover their successors may issue those values again, and the repair advances a sequence only past
// committed rows. The router therefore validates the log before each write and before the commit.
type drawLog struct {
	mu      syncutil.Mutex
	issuers []blockIssuer // distinct, in the order of first use
}

func (d *drawLog) add(from blockIssuer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Contains(d.issuers, from) {
		d.issuers = append(d.issuers, from)
	}
}

// mark returns the current position, for rewind.
func (d *drawLog) mark() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.issuers)
}

// rewind forgets the draws since a mark. The caller has discarded their values.
func (d *drawLog) rewind(mark int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.issuers = d.issuers[:min(mark, len(d.issuers))]
}

// validate returns 40001 if an issuer's shard may have lost commits since its term. It asks the control store
// only about a shard whose term has changed.
func (d *drawLog) validate(ctx context.Context, o *Options) error {
	d.mu.Lock()
	issuers := append(make([]blockIssuer, 0, 4), d.issuers...) // a copy on the stack: the lock must not cover a read of the store
	d.mu.Unlock()
	for _, from := range issuers {
		if o.Repairs.LostSince(ctx, o.Map(), from.shard, from.term) {
			return serialization(errLostDraw, "a failover may have lost the transaction's sequence values")
		}
	}
	return nil
}

// drawDiscarder is the exec.Attempts of a session, which normally gives the sequence values of a failed
// attempt to the next one.
type drawDiscarder interface{ DiscardDraws() }

// redraw discards the values since a mark, so that a statement's next attempt draws new ones. It returns
// 40001 if an earlier value is lost too.
func (d *drawLog) redraw(ctx context.Context, o *Options, env *exec.Env, mark int) error {
	if attempts, ok := env.Attempts.(drawDiscarder); ok {
		attempts.DiscardDraws()
		d.rewind(mark)
	}
	return d.validate(ctx, o)
}

// validateDraws validates the session's drawLog if a part of the statement writes.
func (s *statement) validateDraws(ctx context.Context, p part) error {
	if p == readsOnly {
		return nil
	}
	return s.t.s.draws.validate(ctx, &s.r.o)
}
