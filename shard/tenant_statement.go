package shard

import (
	"context"
	"hash/maphash"
	"math/rand/v2"
	"time"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// tenantStatement follows a client's statement on the shard. It finds the statement's tenant, has it wait for that
// tenant's turn, and records its load. It evaluates the shard key only if the shard is saturated or the statement is sampled.
//
// A statement works in stretches: Tx.Query, and each read of its rows. What its routines, triggers and foreign keys run within
// a stretch is part of it.
type tenantStatement struct {
	t   *Tx
	q   *plan.Query
	env *exec.Env

	locksElsewhere bool          // shardproto.Context.HoldsLocks
	sampleFrom     time.Duration // see drawSampleTime
	identified     bool          // load.TenantKey and tenant are set
	tenant         admission.Tenant
	load           TenantLoad
	written        writtenKeys
}

// tenantSession is what a session keeps for its tenantStatements.
type tenantSession struct {
	working *tenantStatement // whose stretch is under way, or nil
	nested  int              // statements that run within that stretch
	point   tenantStatement  // reused by point statements, which end within Tx.Query
	queued  bool             // as last reported in shardproto.QueuedParameter
}

// runForTenant calls run, which starts a statement. If that is a client's, it runs as a tenantStatement.
func runForTenant(ctx context.Context, t *Tx, m *statementContext, q *plan.Query, env *exec.Env, run func() (*exec.Result, error)) (*exec.Result, error) {
	session := &t.c.tenants
	if session.working != nil {
		session.nested++
		defer func() { session.nested-- }()
		return run()
	}
	internal := m.Background || t.c.info.Background() || t.c.info.Inner() && m.Ownership == 0
	if internal || env.Follows != exec.FollowsNone {
		return run()
	}
	s := &session.point
	if !isPoint(q) {
		s = new(tenantStatement)
	}
	*s = tenantStatement{t: t, q: q, env: env, locksElsewhere: m.HoldsLocks, sampleFrom: drawSampleTime()}
	var res *exec.Result
	err := s.stretch(ctx, func() (err error) {
		res, err = run()
		return err
	})
	switch {
	case err != nil:
		s.end(0)
	case res.Whole() || isPoint(q) || q.Kind != "SELECT":
		s.end(res.Count())
	default:
		res.Rows = &meteredRows{Rows: res.Rows, statement: s}
	}
	return res, err
}

// isPoint reports whether a statement reads or writes one row, by its primary key.
func isPoint(q *plan.Query) bool { return q.Point() != nil || q.PointWrite() != nil }

// stretch does a part of the statement's work, in its tenant's turn. The turn outlasts it.
func (s *tenantStatement) stretch(ctx context.Context, work func() error) error {
	session := &s.t.c.tenants
	if session.working != nil { // a routine reads a cursor
		return work()
	}
	err := s.takeTurn(ctx)
	if err == nil {
		session.working = s
		began := time.Now()
		err = work()
		s.load.Running += time.Since(began)
		session.working = nil
	}
	if s.isSampled() {
		s.identify(ctx)
	}
	return err
}

func (s *tenantStatement) isSampled() bool { return s.load.Running+s.load.Queued >= s.sampleFrom }

// takeTurn waits for the tenant's turn if the shard is saturated. A statement that others may be waiting for does not.
// Nor does one on a single row, which takes less time than a change of turns.
func (s *tenantStatement) takeTurn(ctx context.Context) error {
	turns := s.t.e.o.Turns
	if !turns.Saturated() {
		return nil
	}
	now := time.Now()
	exempt := isPoint(s.q) || s.locksElsewhere || holdsLocks(s.t)
	if exempt && turns.Shared(now) {
		return nil
	}
	if s.identify(ctx); exempt || s.load.Table == 0 || !turns.Shared(now) {
		return nil
	}
	waited, err := s.t.c.info.Ticket().TakeTurn(ctx, turns, s.tenant)
	s.load.Queued += waited
	return err
}

// holdsLocks reports whether a transaction or its session holds a lock on this shard.
func holdsLocks(t *Tx) bool {
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	return t.tx.Dirty() || len(t.c.mu.locks.keys) > 0
}

var tenantSeed = maphash.MakeSeed()

// identify finds the statement's key and tenant. Equal keys of a database's tables are one tenant. So is each group of
// tables, and so are a database's other statements.
func (s *tenantStatement) identify(ctx context.Context) {
	if s.identified {
		return
	}
	s.identified = true
	subject := s.q.Subject()
	if subject.Rel == nil {
		return
	}
	key := TenantKey{Table: subject.Rel.OID}
	key.Key, key.Keyed = s.evaluate(ctx, subject)
	type identity struct {
		database, group types.OID
		key             string
	}
	s.load.TenantKey = key
	s.tenant = admission.Tenant(maphash.Comparable(tenantSeed, identity{s.t.c.info.DatabaseOID, subject.Rel.Home(), key.Key}))
	s.t.e.o.Turns.Note(s.tenant, time.Now())
}

// evaluate returns the text of the key that the plan fixes, if any.
func (s *tenantStatement) evaluate(ctx context.Context, subject *plan.Subject) (string, bool) {
	var buf [64]byte
	text := buf[:0]
	for i, e := range subject.Key {
		v, err := exec.EvalConst(ctx, e, s.env)
		if err != nil { // the statement meets the error too
			return "", false
		}
		text = appendKeyText(text, i, e.Type(), v)
	}
	return keyText(text), subject.Key != nil
}

// end gives up the statement's turn, and records it if it is sampled. rows are those returned or changed.
func (s *tenantStatement) end(rows int64) {
	c := s.t.c
	if c.tenants.working == nil {
		c.info.Ticket().EndTurn()
	}
	reportQueued(c, s.load.Queued > 0)
	if s.isSampled() && s.load.Table != 0 {
		keys := s.written.keys
		if len(keys) == 0 {
			keys = []TenantKey{s.load.TenantKey}
		}
		s.load.Statements, s.load.Rows = 1, float64(rows)
		s.t.e.counters.tenants.record(s.load, keys, time.Now())
	}
	s.q, s.env = nil, nil
}

// noteWrite attributes the statement under way to the key of a row that it writes.
func (s *tenantSession) noteWrite(t *table, row types.Row) {
	if w := s.working; w != nil && s.nested == 0 && !isPoint(w.q) {
		w.written.add(t, row)
	}
}

// writtenKeysMax is among how many keys the load of a statement that writes several rows is divided.
const writtenKeysMax = 16

// writtenKeys is a uniform sample of the keys of the rows that a statement has written.
type writtenKeys struct {
	keys []TenantKey
	rows int
}

func (w *writtenKeys) add(t *table, row types.Row) {
	if len(t.tenantColumns) == 0 {
		return
	}
	w.rows++
	place := len(w.keys)
	if place < writtenKeysMax {
		w.keys = append(w.keys, TenantKey{})
	} else if place = rand.IntN(w.rows); place >= writtenKeysMax {
		return
	}
	var buf [64]byte
	text := buf[:0]
	for i, num := range t.tenantColumns {
		text = appendKeyText(text, i, t.Rel.Columns[num-1].Type, row[num-1])
	}
	w.keys[place] = TenantKey{Table: t.Rel.OID, Keyed: true, Key: keyText(text)}
}

// meteredRows are the rows of a tenantStatement, which ends when they are closed.
type meteredRows struct {
	exec.Rows
	statement *tenantStatement // nil once closed
	count     int64
}

func (r *meteredRows) Next(ctx context.Context) (rows []types.Row, err error) {
	if r.statement == nil {
		return r.Rows.Next(ctx)
	}
	err = r.statement.stretch(ctx, func() (err error) {
		rows, err = r.Rows.Next(ctx)
		return err
	})
	r.count += int64(len(rows))
	return rows, err
}

func (r *meteredRows) Close() error {
	if r.statement != nil {
		r.statement.end(r.count)
		r.statement = nil
	}
	return r.Rows.Close()
}
