package router

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// Advisory locks of a router's sessions lie on the shard with the lowest number, where they
// stay whatever slots move: a session keeps a connection to it as long as it holds one. The
// connection is not that of a transaction, since locks outlive those. It is counted apart from
// others: who waits for a lock leaves enough of them for who holds it. For the search for deadlocks
// the session has a name as transactions have, and is one with its transaction.

// advisoryLink is a session's connection for advisory locks.
type advisoryLink struct {
	link *link // nil while no lock is held
	name string
	held map[session.AdvisoryKey]bool
}

// AdvisoryLock takes a lock for a session. A session that holds none yet has nothing to lose with
// the connection: it looks for the new primary, as long as a statement may wait for one.
func (r *Router) AdvisoryLock(ctx context.Context, info *session.Info, key session.AdvisoryKey, exclusive, wait bool) (ok bool, err error) {
	s := r.session(info)
	var limit time.Time // since when there was no primary, and some more
	for backoff := statementBackoff(); ; {
		m, _ := r.clusterMap()
		began := time.Now()
		ok, err = r.advisoryLock(ctx, info, s, key, exclusive, wait)
		if limit.IsZero() || time.Since(began) > r.o.Limits.Hold { // it has waited for the lock
			limit = time.Now().Add(r.o.Limits.Hold)
		}
		if err == nil || len(s.advisory.held) > 0 || m == nil || !passing(err) || remote.Held(err) || time.Now().After(limit) {
			return ok, public(err)
		}
		if err := r.refresh(ctx, m); err != nil {
			return false, err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return false, err
		}
	}
}

// advisoryLock is one try.
func (r *Router) advisoryLock(ctx context.Context, info *session.Info, s *sessionState, key session.AdvisoryKey, exclusive, wait bool) (bool, error) {
	l, err := r.advisoryLink(ctx, info, s)
	if err != nil {
		return false, err
	}
	timeout, _ := info.Raw("lock_timeout")
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	name := s.lockName()
	r.watched.add(name, cancel)
	defer r.watched.remove(name)
	rows, err := askOn(ctx, l.link.conn, remote.Statement{
		SQL: shardproto.AdvisoryLock,
		Params: []remote.Param{
			textParam(l.name), textParam(key.String()), boolParam(exclusive), boolParam(wait),
			{Type: types.Int8OID, Format: remote.Text, Value: []byte(orZero(timeout))},
		},
	})
	l.link.hear()
	if err = l.link.failed(err); err != nil {
		if types.CodeOf(err) == "57014" { // perhaps just when the lock was granted
			l.unlock(context.WithoutCancel(ctx), key, l.held[key])
		}
		l.drop()
		return false, deadlocked(ctx, err)
	}
	ok := string(rows[len(rows)-1][0]) == "t"
	if ok {
		if l.held == nil {
			l.held = map[session.AdvisoryKey]bool{}
		}
		l.held[key] = true
	}
	l.drop()
	return ok, nil
}

func orZero(s string) string {
	if s == "" {
		return "0"
	}
	return s
}

func boolParam(b bool) remote.Param {
	text := "f"
	if b {
		text = "t"
	}
	return remote.Param{Type: types.BoolOID, Format: remote.Text, Value: []byte(text)}
}

// advisoryLink gives the session's connection for advisory locks.
func (r *Router) advisoryLink(ctx context.Context, info *session.Info, s *sessionState) (*advisoryLink, error) {
	l := &s.advisory
	if l.link != nil {
		return l, l.lost()
	}
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	ids := serving(m)
	if len(ids) == 0 {
		return nil, types.Errorf("57P03", "the cluster has no active shard")
	}
	if l.name == "" {
		l.name = twophase.GID{Incarnation: r.o.Incarnation, Seq: r.seq.Add(1)}.Transaction()
		s.named(l.name, true)
	}
	conn, err := r.shardsIn(info.DatabaseOID).GetKept(ctx, ids[0], remote.Primary)
	if err != nil {
		return nil, err
	}
	l.link = &link{r: r, shard: ids[0], conn: conn}
	return l, nil
}

// lost tells that the connection broke, and with it went the locks.
func (l *advisoryLink) lost() error {
	if l.link.dead || l.link.conn.Broken() {
		return types.Errorf("40001", "advisory locks were lost: the connection to their shard broke").
			WithHint("Take them again, and run the transaction again.")
	}
	return nil
}

// drop gives the connection back when no lock is left.
func (l *advisoryLink) drop() {
	if len(l.held) == 0 && l.link != nil {
		l.link.release()
		l.link = nil
	}
}

// AdvisoryUnlock gives a lock back, or makes it a shared one.
func (r *Router) AdvisoryUnlock(ctx context.Context, info *session.Info, key session.AdvisoryKey, keepShared bool) error {
	s := r.session(info)
	l := &s.advisory
	if l.link == nil {
		return nil
	}
	err := l.unlock(ctx, key, keepShared)
	if !keepShared {
		delete(l.held, key)
	}
	l.drop()
	return public(err)
}

// unlock has the shard give a lock back, or make it a shared one.
func (l *advisoryLink) unlock(ctx context.Context, key session.AdvisoryKey, keepShared bool) error {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	_, err := askOn(ctx, l.link.conn, remote.Statement{
		SQL: shardproto.AdvisoryUnlock, Params: []remote.Param{textParam(key.String()), boolParam(keepShared)},
	})
	if err = l.link.failed(err); err != nil {
		l.link.discard = true // its locks go with it
	}
	return err
}

// AdvisoryCheck tells whether the session's locks are still there.
func (r *Router) AdvisoryCheck(ctx context.Context, info *session.Info) error {
	s := r.session(info)
	l := &s.advisory
	if l.link == nil {
		return nil
	}
	err := l.lost()
	if err == nil {
		_, err = askOn(ctx, l.link.conn, remote.Statement{SQL: shardproto.AdvisoryCheck})
		if err = l.link.failed(err); types.CodeOf(err) != "40001" {
			err = l.lost()
		}
	}
	if err != nil {
		l.link.discard = true
		l.held = nil
		l.drop()
	}
	return err
}

// lockNames are what a session is called in the lock tables of shards.
type lockNames struct {
	syncutil.Mutex
	session     string   // for advisory locks, "" for none
	transaction string   // the running one, "" for none
	backends    []uint64 // that work for it outside its transactions
}

// serves notes that a shard's session works for this one, until done is called.
func (n *lockNames) serves(backend uint64) (done func()) {
	n.Lock()
	defer n.Unlock()
	n.backends = append(n.backends, backend)
	return func() {
		n.Lock()
		defer n.Unlock()
		n.backends = slices.DeleteFunc(n.backends, func(b uint64) bool { return b == backend })
	}
}

// named notes what the session, or its transaction, is called from now on.
func (s *sessionState) named(name string, session bool) {
	s.names.Lock()
	defer s.names.Unlock()
	if session {
		s.names.session = name
	} else {
		s.names.transaction = name
	}
}

// lockName is the name under which the session waits: its transaction's, if it has one.
func (s *sessionState) lockName() string {
	s.names.Lock()
	defer s.names.Unlock()
	if s.names.transaction != "" {
		return s.names.transaction
	}
	return s.names.session
}

// sameWaits gives the waits with the sessions of this router under the names of their
// transactions: what the one holds and what the other waits for is one session's.
func (r *Router) sameWaits(waits map[wait]bool) map[wait]bool {
	names := map[string]string{}
	r.eachSession(func(_ *session.Info, s *sessionState) {
		s.names.Lock()
		defer s.names.Unlock()
		if s.names.session != "" && s.names.transaction != "" {
			names[s.names.session] = s.names.transaction
		}
	})
	if len(names) == 0 {
		return waits
	}
	out := make(map[wait]bool, len(waits))
	for w := range waits {
		if n, ok := names[w.waiter]; ok {
			w.waiter = n
		}
		if n, ok := names[w.holder]; ok {
			w.holder = n
		}
		out[w] = true
	}
	return out
}

func (r *Router) eachSession(f func(*session.Info, *sessionState)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for info, s := range r.mu.sessions {
		f(info, s)
	}
}

// backend names a session of a shard: sessionState.alone.
func backend(id cluster.ShardID, pid uint32) uint64 { return uint64(id)<<32 | uint64(pid) }

// Locks are the locks on each shard, with the processes of all routers' sessions. With an error
// come those of the shards that have answered.
func (r *Router) Locks(ctx context.Context) ([][]session.Lock, error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	shards := serving(m)
	texts, errs := make([]string, len(shards)), make([]error, len(shards))
	asking, cancel := context.WithTimeout(ctx, 5*time.Second) // operators need the view most while a shard is down
	defer cancel()
	var asked sync.WaitGroup
	for i, id := range shards {
		asked.Go(func() { texts[i], errs[i] = r.ask(asking, primaryOf(id), shardproto.Locks) })
	}
	owners := clusterLockOwners(ctx, r)
	asked.Wait()
	var out [][]session.Lock
	for i, id := range shards {
		if errs[i] != nil {
			continue
		}
		var locks []session.Lock
		for line := range strings.Lines(texts[i]) {
			name, l, err := session.ParseLock(line)
			if err != nil {
				return nil, err
			}
			pid, ok := owners.Names[name]
			if !ok {
				pid = owners.Backends[backend(id, l.PID)]
			}
			l.PID = pid
			locks = append(locks, l)
		}
		out = append(out, locks)
	}
	out, err = withPausedWaits(out, owners.Paused)
	return out, public(cmp.Or(err, cmp.Or(errs...)))
}
