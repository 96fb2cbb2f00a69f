package router

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A router takes its sessions' advisory locks on the lowest-numbered shard, where they stay when slots move.
// A session keeps a connection to that shard while it holds any. This is not a transaction's connection,
// since the locks outlive transactions. The pool counts these connections separately, so that waiters cannot
// use up those that lock holders need. For deadlock detection the session has a name like a transaction's,
// and counts as one node with its transaction.

// advisoryLink is a session's connection for advisory locks.
type advisoryLink struct {
	link *link // nil while no lock is held
	name string
	held map[session.AdvisoryKey]bool

	holds atomic.Bool // held is not empty; any goroutine may read it
}

// AdvisoryLock takes an advisory lock for a session. Without wait, ok is false if another session holds it. A
// session that holds no lock yet loses nothing with its connection, so it retries across a failover, for up
// to Limits.Hold.
func (r *Router) AdvisoryLock(ctx context.Context, info *session.Info, key session.AdvisoryKey, exclusive, wait bool) (ok bool, err error) {
	s := r.session(info)
	var limit time.Time // until when to wait for a primary
	for backoff := statementBackoff(); ; {
		m, _ := r.clusterMap()
		began := time.Now()
		ok, err = r.advisoryLock(ctx, info, s, key, exclusive, wait)
		if limit.IsZero() || time.Since(began) > r.o.Limits.Hold { // the time was spent waiting for the lock
			limit = time.Now().Add(r.o.Limits.Hold)
		}
		if err == nil || len(s.advisory.held) > 0 || m == nil || !isTransient(err) || remote.Held(err) || time.Now().After(limit) {
			return ok, clientError(err)
		}
		if err := r.refreshMap(ctx, m); err != nil {
			return false, err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return false, err
		}
	}
}

// advisoryLock makes one attempt of AdvisoryLock, under the deadlock detector.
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
	rows, err := queryOn(ctx, l.link.conn, remote.Statement{
		SQL: shardproto.AdvisoryLock,
		Params: []remote.Param{
			textParam(l.name), textParam(key.String()), boolParam(exclusive), boolParam(wait),
			{Type: types.Int8OID, Format: remote.Text, Value: []byte(orZero(timeout))},
		},
	})
	l.link.observe()
	if err = l.link.noteError(err); err != nil {
		if types.CodeOf(err) == "57014" { // perhaps just when the lock was granted
			l.unlock(context.WithoutCancel(ctx), key, l.held[key])
		}
		l.releaseIfIdle()
		return false, deadlocked(ctx, err)
	}
	ok := string(rows[len(rows)-1][0]) == "t"
	if ok {
		if l.held == nil {
			l.held = map[session.AdvisoryKey]bool{}
		}
		l.held[key] = true
	}
	l.releaseIfIdle()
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

// advisoryLink returns the session's connection for advisory locks, and opens it if there is none.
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
		s.setLockName(l.name, true)
	}
	conn, err := r.shardsIn(info.DatabaseOID).GetKept(ctx, ids[0], remote.Primary)
	if err != nil {
		return nil, err
	}
	l.link = &link{r: r, shard: ids[0], conn: conn}
	return l, nil
}

// lost returns 40001 if the connection has broken, which has released the session's locks.
func (l *advisoryLink) lost() error {
	if l.link.dead || l.link.conn.Broken() {
		return types.Errorf("40001", "advisory locks were lost: the connection to their shard broke").
			WithHint("Take them again, and run the transaction again.")
	}
	return nil
}

// releaseIfIdle returns the connection to its pool if the session holds no advisory lock.
func (l *advisoryLink) releaseIfIdle() {
	l.holds.Store(len(l.held) > 0)
	if len(l.held) == 0 && l.link != nil {
		l.link.release()
		l.link = nil
	}
}

// AdvisoryUnlock releases a session's advisory lock or, with keepShared, downgrades it to a shared one.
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
	l.releaseIfIdle()
	return clientError(err)
}

// unlock asks the shard to release or downgrade a lock. After an error the connection is marked for
// discarding.
func (l *advisoryLink) unlock(ctx context.Context, key session.AdvisoryKey, keepShared bool) error {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	_, err := queryOn(ctx, l.link.conn, remote.Statement{
		SQL: shardproto.AdvisoryUnlock, Params: []remote.Param{textParam(key.String()), boolParam(keepShared)},
	})
	if err = l.link.noteError(err); err != nil {
		l.link.discard = true // closing it releases its locks
	}
	return err
}

// AdvisoryCheck returns an error if the session has lost its advisory locks, as after a failover of their
// shard.
func (r *Router) AdvisoryCheck(ctx context.Context, info *session.Info) error {
	s := r.session(info)
	l := &s.advisory
	if l.link == nil {
		return nil
	}
	err := l.lost()
	if err == nil {
		_, err = queryOn(ctx, l.link.conn, remote.Statement{SQL: shardproto.AdvisoryCheck})
		if err = l.link.noteError(err); types.CodeOf(err) != "40001" {
			err = l.lost()
		}
	}
	if err != nil {
		l.link.discard = true
		l.held = nil
		l.releaseIfIdle()
	}
	return err
}

// lockNames are the identities under which a session appears in the shards' lock tables.
type lockNames struct {
	syncutil.Mutex
	session     string   // for advisory locks, "" for none
	transaction string   // the running one, "" for none
	backends    []uint64 // shard sessions that work for it outside its transactions
}

// addBackend records that a shard session works on behalf of this session, until done is called.
func (n *lockNames) addBackend(backend uint64) (done func()) {
	n.Lock()
	defer n.Unlock()
	n.backends = append(n.backends, backend)
	return func() {
		n.Lock()
		defer n.Unlock()
		n.backends = slices.DeleteFunc(n.backends, func(b uint64) bool { return b == backend })
	}
}

// setLockName sets the name of the session in the shards' lock tables or, if session is false, that of its
// transaction.
func (s *sessionState) setLockName(name string, session bool) {
	s.names.Lock()
	defer s.names.Unlock()
	if session {
		s.names.session = name
	} else {
		s.names.transaction = name
	}
}

// lockName returns the name under which the session waits for locks on shards: its transaction's if it has
// one, and otherwise its own.
func (s *sessionState) lockName() string {
	s.names.Lock()
	defer s.names.Unlock()
	if s.names.transaction != "" {
		return s.names.transaction
	}
	return s.names.session
}

// mergeSessionWaits returns the wait-for edges with each of this router's sessions renamed to its running
// transaction. A session's advisory locks and its transaction's locks then belong to one node of the graph.
func (r *Router) mergeSessionWaits(waits map[wait]bool) map[wait]bool {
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

// backend packs a shard and the process ID of a session there into one identifier.
func backend(id cluster.ShardID, pid uint32) uint64 { return uint64(id)<<32 | uint64(pid) }

// Locks returns each shard's locks for pg_locks, labelled with the process IDs of the routers' sessions. With
// an error it still returns the locks of the shards that have answered.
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
		asked.Go(func() { texts[i], errs[i] = r.queryValue(asking, primaryOf(id), shardproto.Locks) })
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
	return out, clientError(cmp.Or(err, cmp.Or(errs...)))
}
