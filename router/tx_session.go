package router

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// sessionState is what the router keeps for a session.
type sessionState struct {
	info     *session.Info
	answered *atomic.Uint64 // the router's

	advisory advisoryLink // used by the session's goroutine alone
	reads    readHistory  // likewise
	names    lockNames
	passed   atomic.Pointer[passedSettings]
	under    atomic.Pointer[lasting]
	writes   atomic.Pointer[statement]  // the one under way that changes rows; nil for none
	paused   atomic.Pointer[pausedWait] // of its definition
	alone    atomic.Uint64              // shard << 32 | process there, while a write that commits by itself is under way

	mu struct {
		syncutil.Mutex
		current map[types.OID]int64 // values of sequences drawn in this session
		last    types.OID
		commit  hlc.Timestamp // of the session's last commit, or the token it was given
		seen    hlc.Timestamp // the newest that a read may have shown; kept by a proxy, and for balanced reads
	}
}

// session gives the state kept for a session, made at its first use.
func (r *Router) session(info *session.Info) *sessionState {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.sessions[info]
	if s == nil {
		s = &sessionState{info: info, answered: &r.answered}
		s.mu.current = map[types.OID]int64{}
		r.mu.sessions[info] = s
	}
	return s
}

// Forget frees what is kept for a session.
func (r *Router) Forget(_ context.Context, info *session.Info, what session.Forget) {
	switch what {
	case session.ForgetAll:
		if l := &r.session(info).advisory; l.link != nil {
			l.link.discard = true // what is locked over it goes with it
			l.held = nil
			l.drop()
		}
		r.session(info).under.Swap(nil).end()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.mu.sessions, info)
	case session.ForgetSequences:
		s := r.session(info)
		s.mu.Lock()
		defer s.mu.Unlock()
		clear(s.mu.current)
		s.mu.last = 0
	}
}

// lasting is a context under which a session's brief statements run one after another: weighed,
// watched and ready to be cancelled, once for all.
type lasting struct {
	of, ctx context.Context
	cancel  context.CancelCauseFunc
	unwatch func() bool
}

// lasting gives the context of a session's calls in a form that costs a flight nothing. It is
// the caller's alone until it is kept again.
func (s *sessionState) lasting(ctx context.Context) *lasting {
	l := s.under.Swap(nil)
	if l != nil && l.of == ctx && l.ctx.Err() == nil {
		return l
	}
	l.end()
	l = &lasting{of: ctx}
	ctx, l.cancel = context.WithCancelCause(s.weighed(ctx))
	l.ctx, l.unwatch = remote.Watched(ctx)
	return l
}

// keep has a context serve the next statement, too. One with a deadline was a statement's own.
func (s *sessionState) keep(l *lasting) {
	if _, limited := l.of.Deadline(); !limited {
		l = s.under.Swap(l)
	}
	l.end()
}

func (l *lasting) end() {
	if l != nil {
		l.unwatch()
		l.cancel(nil)
	}
}

// committed notes the timestamp of a commit of the session, ahead of the answer.
func (s *sessionState) committed(ts hlc.Timestamp) {
	raise(s.answered, ts)
	s.mu.Lock()
	s.mu.commit = max(s.mu.commit, ts)
	now := s.mu.commit
	s.mu.Unlock()
	if s.info != nil {
		s.info.SetToken(uint64(now))
		s.info.ParameterStatus("helios.last_commit_ts", strconv.FormatUint(uint64(now), 10))
	}
}

func (s *sessionState) lastCommit() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.commit
}

// Setting takes the session's token. One from the future is refused: a client cannot push the
// cluster's clock.
func (r *Router) Setting(ctx context.Context, info *session.Info, name, value string) (bool, error) {
	if !session.IsToken(name) {
		return false, nil
	}
	n, err := strconv.ParseUint(value, 10, 63)
	if err != nil {
		return true, types.Errorf("22023", "invalid value for parameter %q: %q", name, value)
	}
	if hlc.Timestamp(n) > r.Heard() {
		if _, _, err := r.snapshot(ctx); err != nil {
			return true, err
		}
	}
	if hlc.Timestamp(n) > r.Heard() {
		return true, types.Errorf("22023", "timestamp %d is ahead of every clock in the cluster", n)
	}
	s := r.session(info)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.commit = max(s.mu.commit, hlc.Timestamp(n))
	info.GiveToken(n)
	return true, nil
}
