package router

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// sessionState is what the router keeps for a session.
type sessionState struct {
	info         *session.Info
	acknowledged *atomic.Uint64 // points to Router.acknowledged

	advisory advisoryLink // used by the session's goroutine alone
	reads    readHistory  // likewise

	catalogChecked time.Time // when the last statement with a catalogCheck began; likewise

	names    lockNames
	draws    drawLog
	turns    sessionTurns
	settings atomic.Pointer[cachedSettings]
	reusable atomic.Pointer[reusableContext]
	writes   atomic.Pointer[statement]  // the running statement that changes rows, or nil
	paused   atomic.Pointer[pausedWait] // of its DDL statement
	alone    atomic.Uint64              // backend(shard, pid), while a write that commits by itself is running

	mu struct {
		syncutil.Mutex
		current map[types.OID]int64 // values of sequences drawn in this session
		last    types.OID
		commit  hlc.Timestamp // of the session's last commit, or the token it was given
		seen    hlc.Timestamp // the newest that a read may have shown; kept by a proxy, and for balanced reads
	}
}

// session returns the router's state for a session, and creates it at first use.
func (r *Router) session(info *session.Info) *sessionState {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.sessions[info]
	if s == nil {
		s = &sessionState{info: info, acknowledged: &r.acknowledged}
		s.mu.current = map[types.OID]int64{}
		r.mu.sessions[info] = s
	}
	return s
}

// Forget discards a session's sequence values or, with ForgetAll, all its state, including its advisory
// locks.
func (r *Router) Forget(_ context.Context, info *session.Info, what session.Forget) {
	switch what {
	case session.ForgetAll:
		if l := &r.session(info).advisory; l.link != nil {
			l.link.discard = true // closing it releases its locks
			l.held = nil
			l.releaseIfIdle()
		}
		r.session(info).reusable.Swap(nil).end()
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

// reusableContext is a cancellable context that a session's short statements share one after another, so that
// its memory accounting (see weighed) and its watch for cancellation are set up only once.
type reusableContext struct {
	of, ctx context.Context
	cancel  context.CancelCauseFunc
	unwatch func() bool
}

// takeContext returns the session's reusableContext if it derives from ctx and is still live, and otherwise a
// new one. The caller owns it until it calls keepContext.
func (s *sessionState) takeContext(ctx context.Context) *reusableContext {
	l := s.reusable.Swap(nil)
	if l != nil && l.of == ctx && l.ctx.Err() == nil {
		return l
	}
	l.end()
	l = &reusableContext{of: ctx}
	ctx, l.cancel = context.WithCancelCause(s.weighed(ctx))
	l.ctx, l.unwatch = remote.Watched(ctx)
	return l
}

// keepContext stores a context from takeContext for the session's next statement. If the context's parent has a
// deadline, it cancels the context instead, because that deadline belonged to a single statement.
func (s *sessionState) keepContext(l *reusableContext) {
	if _, limited := l.of.Deadline(); !limited {
		l = s.reusable.Swap(l)
	}
	l.end()
}

func (l *reusableContext) end() {
	if l != nil {
		l.unwatch()
		l.cancel(nil)
	}
}

// committed records a commit timestamp of the session, and reports it to the client as helios.last_commit_ts.
// It is called before the commit is acknowledged.
func (s *sessionState) committed(ts hlc.Timestamp) {
	raise(s.acknowledged, ts)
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

// Setting handles SET of the session's read-your-writes token, and returns false for any other setting. It
// refuses a token from the future, so that a client cannot advance the cluster's clock.
func (r *Router) Setting(ctx context.Context, info *session.Info, name, value string) (bool, error) {
	if !session.IsToken(name) {
		return false, nil
	}
	n, err := strconv.ParseUint(value, 10, 63)
	if err != nil {
		return true, types.Errorf("22023", "invalid value for parameter %q: %q", name, value)
	}
	if hlc.Timestamp(n) > r.Heard() {
		if err := (clusterHistory{r}).hearClocks(ctx); err != nil {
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
