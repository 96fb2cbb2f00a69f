package ha

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/wal"
)

// ErrUnknown means that a record is in the log, but whether it will be committed is not known yet: this node
// lost its role, or the caller stopped waiting. It never means that the record was aborted.
var ErrUnknown = errors.New("ha: outcome unknown")

// Gate blocks callers until their records are committed.
type Gate struct {
	mu struct {
		syncutil.Mutex
		commit wal.LSN
		safe   wal.LSN
		term   uint32 // the term in which this node is primary; 0: it is not
		past   struct {
			term   uint32 // the previous term in which this node was primary
			commit wal.LSN
		}
		moved chan struct{}
	}
}

func newGate(commit wal.LSN) *Gate {
	g := &Gate{}
	g.mu.commit, g.mu.moved = commit, make(chan struct{})
	return g
}

// Wait returns nil once the record that this node appended in term, and that ends at end, is committed. Every
// error is ErrUnknown: a cancellation, a timeout or the loss of the role proves neither a commit nor an
// abort.
func (g *Gate) Wait(ctx context.Context, term uint32, end wal.LSN) error {
	for {
		g.mu.Lock()
		commit, now, past, moved := g.mu.commit, g.mu.term, g.mu.past, g.mu.moved
		g.mu.Unlock()
		switch {
		case now == term && commit >= end, past.term == term && past.commit >= end:
			return nil
		case now != term:
			return ErrUnknown
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return errors.Join(ErrUnknown, ctx.Err())
		}
	}
}

// Commit returns the LSN below which everything is committed, as far as this
// node knows.
func (g *Gate) Commit() wal.LSN {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.commit
}

func (g *Gate) commits() (commit, safe wal.LSN) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mu.commit, g.mu.safe
}

// advance sets the commit LSN and wakes the waiters. After a truncation the LSN may decrease.
func (g *Gate) advance(commit, safe wal.LSN) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.commit, g.mu.safe = commit, safe
	g.wake()
}

// setTerm sets the term whose records may wait. With 0, all waiters for uncommitted records fail.
func (g *Gate) setTerm(term uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.term != 0 && g.mu.term != term {
		g.mu.past.term, g.mu.past.commit = g.mu.term, g.mu.commit
	}
	g.mu.term = term
	g.wake()
}

func (g *Gate) wake() {
	close(g.mu.moved)
	g.mu.moved = make(chan struct{})
}
