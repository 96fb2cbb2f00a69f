package node

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// routed is what sessions on a shard's node talk to: transparent write routing. On the
// primary it is the shard itself. On a standby it is a router over this one shard with a
// local replica: single reading statements run here, behind everything that the session has
// written or seen through this node; everything else goes to the primary. Each session has its own.
type routed struct {
	*shard.Engine
	m *member

	locker session.Locker // where the advisory locks lie
	locked map[session.AdvisoryKey]bool

	seen hlc.Timestamp // the newest that the session may have seen at the primary
}

var _ session.Engine = (*routed)(nil)

// standbyWait is how long a read on a standby waits for what its session has written or seen
// before it goes to the primary.
const standbyWait = time.Second

// Begin starts a transaction here, or one that may be forwarded: also when the primary's role went
// to another node while the transaction waited to begin. Routers and other nodes know whom they
// connect to: nothing of theirs is forwarded.
func (r *routed) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	if _, leading := r.m.shard.Leading(); leading || o.Info.Login == shard.RouterRole {
		tx, err := r.Engine.Begin(ctx, o)
		if _, leading = r.m.shard.Leading(); leading || err != nil || o.Info.Login == shard.RouterRole {
			return tx, err
		}
		if err := tx.Rollback(ctx); err != nil {
			return nil, err
		}
	}
	return &routedTx{r: r, o: o, stays: !r.m.forwards(o.Info)}, nil
}

// least is what the session's next read must show: all that it has committed or seen.
func (r *routed) least(info *session.Info) hlc.Timestamp {
	if info == nil { // it begins
		return 0
	}
	return max(r.seen, hlc.Timestamp(info.Token()))
}

// saw notes that the session may have seen all that the primary has told of.
func (r *routed) saw() {
	if f := r.m.forwarding.Load(); f != nil {
		r.seen = max(r.seen, f.Heard())
	}
}

// errLate refuses a read that would show older data than its session knows.
func errLate() *types.Error {
	return types.Errorf("57P03", "this standby has not yet applied changes that the session has seen").
		WithHint("Run the statement again, or on the primary.")
}

// Lookup finds sequences at the primary when this node is not it, and can promote it then.
func (r *routed) Lookup(cat *catalog.Catalog, info *session.Info) builtin.Catalog {
	local := r.Engine.Lookup(cat, info)
	if info.Login == shard.RouterRole {
		return local
	}
	return &atStandby{Catalog: local, m: r.m, cat: cat, info: info}
}

// atStandby promotes this node, and draws values of sequences at the primary, which is looked
// for whenever one is wanted: a session keeps this while its node's role changes.
type atStandby struct {
	builtin.Catalog
	m    *member
	cat  *catalog.Catalog
	info *session.Info
}

func (q *atStandby) primary() (builtin.Catalog, error) {
	if _, leading := q.m.shard.Leading(); leading {
		return q.Catalog, nil
	}
	f, err := q.m.forwardEngine(q.info.Context(), q.info)
	if err != nil {
		return nil, err
	}
	return f.Lookup(q.cat, q.info), nil
}

// Engine is what functions of the shard find, if it is the primary's.
func (q *atStandby) Engine() builtin.Catalog {
	if _, leading := q.m.shard.Leading(); leading {
		return q.Catalog
	}
	return q
}

// Nextval draws a value.
func (q *atStandby) Nextval(seq types.OID) (int64, error) {
	c, err := q.primary()
	if err != nil {
		return 0, err
	}
	return c.Nextval(seq)
}

// Currval is the value drawn last in the session.
func (q *atStandby) Currval(seq types.OID) (int64, error) {
	c, err := q.primary()
	if err != nil {
		return 0, err
	}
	return c.Currval(seq)
}

// Lastval is the value that Nextval gave last, of any sequence.
func (q *atStandby) Lastval() (int64, error) {
	c, err := q.primary()
	if err != nil {
		return 0, err
	}
	return c.Lastval()
}

// Setval sets the value to go on from.
func (q *atStandby) Setval(seq types.OID, value int64, called bool) error {
	c, err := q.primary()
	if err != nil {
		return err
	}
	return c.Setval(seq, value, called)
}

// AdvisoryLock takes a lock at the primary. All that a session has lie in one place, and are
// lost when the primary changes.
func (r *routed) AdvisoryLock(ctx context.Context, info *session.Info, key session.AdvisoryKey, exclusive, wait bool) (bool, error) {
	if len(r.locked) == 0 {
		err := r.ended(ctx, info, func(e session.Engine) error { r.locker = e; return nil })
		if err != nil {
			return false, err
		}
		r.locked = map[session.AdvisoryKey]bool{}
	}
	ok, err := r.locker.AdvisoryLock(ctx, info, key, exclusive, wait)
	if ok {
		r.locked[key] = true
	}
	return ok, err
}

// AdvisoryUnlock gives a lock back where it lies.
func (r *routed) AdvisoryUnlock(ctx context.Context, info *session.Info, key session.AdvisoryKey, keepShared bool) error {
	if !keepShared {
		delete(r.locked, key)
	}
	return r.locker.AdvisoryUnlock(ctx, info, key, keepShared)
}

// AdvisoryCheck asks where the locks lie.
func (r *routed) AdvisoryCheck(ctx context.Context, info *session.Info) error {
	if len(r.locked) == 0 {
		return nil
	}
	err := r.locker.AdvisoryCheck(ctx, info)
	if err != nil {
		clear(r.locked)
	}
	return err
}

// Forget frees what is kept here and for what was forwarded.
func (r *routed) Forget(ctx context.Context, info *session.Info, what session.Forget) {
	r.Engine.Forget(ctx, info, what)
	if f := r.m.forwarding.Load(); f != nil {
		f.Forget(ctx, info, what)
	}
	if what == session.ForgetAll {
		clear(r.locked)
	}
}

// CommitPrepared and RollbackPrepared are forwarded.
func (r *routed) CommitPrepared(ctx context.Context, info *session.Info, name string) error {
	return r.finish(ctx, info, func(e session.Engine) error { return e.CommitPrepared(ctx, info, name) })
}

// RollbackPrepared is forwarded.
func (r *routed) RollbackPrepared(ctx context.Context, info *session.Info, name string) error {
	return r.finish(ctx, info, func(e session.Engine) error { return e.RollbackPrepared(ctx, info, name) })
}

// finish ends what is prepared. On one shard of several the shard refuses that itself: the node's own
// router does not know the others.
func (r *routed) finish(ctx context.Context, info *session.Info, f func(session.Engine) error) error {
	if r.several() {
		return f(r.Engine)
	}
	defer r.saw()
	_, leading := r.m.shard.Leading()
	err := r.ended(ctx, info, f)
	if leading && types.CodeOf(err) == "57P03" && info.Login != shard.RouterRole && r.m.forwards(info) {
		// The lease has lapsed and nothing took effect: this node renews it, or another takes over.
		return r.forwarded(ctx, info, f)
	}
	return err
}

// several tells whether this node's shard is one of several.
func (r *routed) several() bool {
	m := r.m.current.Load()
	return m != nil && len(m.Shards) > 1
}

func errSeveral(what string) *types.Error {
	return types.Errorf("0A000", "%s is not possible on one shard of several", what).WithHint("Connect to a router.")
}

// FillIndex is the primary's work.
func (r *routed) FillIndex(ctx context.Context, info *session.Info, index types.OID) error {
	return r.ended(ctx, info, func(e session.Engine) error { return e.FillIndex(ctx, info, index) })
}

func (r *routed) ended(ctx context.Context, info *session.Info, f func(session.Engine) error) error {
	if _, leading := r.m.shard.Leading(); leading || info.Login == shard.RouterRole {
		return f(r.Engine)
	}
	return r.forwarded(ctx, info, f)
}

// forwarded calls f with the node's router, which finds the primary and waits for one.
func (r *routed) forwarded(ctx context.Context, info *session.Info, f func(session.Engine) error) error {
	fwd, err := r.m.forwardEngine(ctx, info)
	if err != nil {
		return err
	}
	return f(fwd)
}

// routedTx is a transaction on a standby. It is local or forwarded from its first
// statement on.
type routedTx struct {
	r       *routed
	o       session.TxOptions
	local   session.Tx
	forward session.Tx
	stays   bool // nothing of it is forwarded: it reads here, and writes nothing
}

// Catalog is the replica's, or the primary's once the transaction is there.
func (t *routedTx) Catalog() *catalog.Catalog {
	if t.forward != nil {
		return t.forward.Catalog()
	}
	return t.r.Engine.Catalog()
}

// SetModes implements session.ModeSetter.
func (t *routedTx) SetModes(o session.TxOptions) {
	t.o = o
	for _, tx := range t.open() {
		tx.(session.ModeSetter).SetModes(o)
	}
}

// Repeats tells whether all statements read one snapshot.
func (t *routedTx) Repeats() bool { return t.o.Isolation == session.RepeatableRead }

// here tells whether a statement may run on the replica: one that writes nothing but temporary
// tables, which are the session's own. A transaction that only reads stays where it began, whatever
// it calls: there are its snapshot and its savepoints. One of several statements that may write
// begins here only if each has a snapshot of its own.
func (t *routedTx) here(q *plan.Query) bool {
	if t.forward != nil || !q.ReadOnly && !session.WritesOnlyTemp(q) {
		return false
	}
	if t.stays || t.local != nil && t.o.ReadOnly {
		return true
	}
	several := t.o.Implicit && !t.o.Alone && t.o.Isolation == session.RepeatableRead
	return (!q.Volatile || q.OfServer) && (t.o.Implicit && !several || t.o.ReadOnly || t.local != nil)
}

// Query runs a statement here or at the primary.
func (t *routedTx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	if t.here(q) {
		tx, err := t.reader(ctx)
		if err != nil {
			return nil, err
		}
		return tx.Query(ctx, q, env)
	}
	if !q.ReadOnly && !session.WritesOnlyTemp(q) {
		if err := t.mayWrite(); err != nil {
			return nil, err
		}
	}
	tx, err := t.primary(ctx)
	if err != nil {
		return nil, err
	}
	return tx.Query(ctx, q, env)
}

// mayWrite refuses what changes anything in a transaction that must not. A read goes to
// the primary all the same, when the replica is behind or the read is not the same twice.
func (t *routedTx) mayWrite() error {
	if t.o.ReadOnly {
		return types.Errorf("25006", "cannot execute a writing statement in a read-only transaction")
	}
	return nil
}

var errBehind = errors.New("the standby has not yet applied changes that the session has written or seen")

// replica begins the local transaction, behind what its session has written or seen.
func (t *routedTx) replica(ctx context.Context) (session.Tx, error) {
	if t.local != nil {
		return t.local, nil
	}
	if !t.stays {
		t.r.catchUp(ctx)
	}
	if least := t.r.least(t.o.Info); least > t.r.m.shard.Visible() {
		late := errBehind
		if t.stays {
			late = errLate()
		}
		wait, cancel := context.WithTimeoutCause(ctx, standbyWait, late)
		defer cancel()
		if err := t.r.m.shard.WaitVisible(wait, least); err != nil {
			return nil, err
		}
	}
	var err error
	t.local, err = t.r.Engine.Begin(ctx, t.o)
	return t.local, err
}

// reader begins a transaction that only reads: here, or at the primary if this node is behind.
func (t *routedTx) reader(ctx context.Context) (session.Tx, error) {
	tx, err := t.replica(ctx)
	if errors.Is(err, errBehind) {
		return t.primary(ctx)
	}
	return tx, err
}

// catchUp waits a while for what other sessions have written through this node: a client that has
// connected anew looks for what it wrote before. It does not while the primary is silent.
func (r *routed) catchUp(ctx context.Context) {
	f := r.m.forwarding.Load()
	if f == nil || f.Heard() <= r.m.shard.Visible() {
		return
	}
	if p, follows := r.m.ha.Primary(); !follows || p.State != "streaming" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, standbyWait)
	defer cancel()
	_ = r.m.shard.WaitVisible(ctx, f.Heard()) // what the session must see is waited for by itself
}

// primary begins the forwarded transaction.
func (t *routedTx) primary(ctx context.Context) (session.Tx, error) {
	if t.forward != nil {
		return t.forward, nil
	}
	if t.stays {
		return nil, t.r.m.errAsync()
	}
	f, err := t.r.m.forwardEngine(ctx, t.o.Info)
	if err != nil {
		return nil, err
	}
	if f.Catalog().Version() < t.r.Engine.Catalog().Version() {
		if _, err := f.Renew(ctx, t.o.Info); err != nil { // else its next statement would not find a new table
			return nil, err
		}
	}
	t.forward, err = f.Begin(ctx, t.o)
	return t.forward, err
}

// open lists the transactions that were begun.
func (t *routedTx) open() []session.Tx {
	var out []session.Tx
	if t.local != nil {
		out = append(out, t.local)
	}
	if t.forward != nil {
		out = append(out, t.forward)
	}
	return out
}

func (t *routedTx) each(f func(session.Tx) error) error {
	var errs []error
	for _, tx := range t.open() {
		errs = append(errs, f(tx))
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// EndStatement ends the statement wherever it ran.
func (t *routedTx) EndStatement(err error) {
	for _, tx := range t.open() {
		tx.EndStatement(err)
	}
	t.told()
}

// told notes what the session may have seen at the primary.
func (t *routedTx) told() {
	if t.forward != nil {
		t.r.saw()
	}
}

// DDL is forwarded.
func (t *routedTx) DDL(ctx context.Context, stmt sql.Statement, env *exec.Env) (string, error) {
	if t.r.several() {
		return "", errSeveral("changing the schema")
	}
	if err := t.mayWrite(); err != nil {
		return "", err
	}
	tx, err := t.primary(ctx)
	if err != nil {
		return "", err
	}
	return tx.DDL(ctx, stmt, env)
}

// CopyIn is forwarded.
func (t *routedTx) CopyIn(ctx context.Context, rel *catalog.Relation, cols []int16, where sql.Expr, env *exec.Env) (session.RowSink, error) {
	if err := t.mayWrite(); err != nil {
		return nil, err
	}
	tx, err := t.primary(ctx)
	if err != nil {
		return nil, err
	}
	return tx.CopyIn(ctx, rel, cols, where, env)
}

// Lock is forwarded.
func (t *routedTx) Lock(ctx context.Context, rel *catalog.Relation, mode string, noWait bool) error {
	if mode == "access share" && t.forward == nil && (t.stays || t.o.ReadOnly) {
		_, err := t.reader(ctx) // what this lock keeps out reaches a standby by the log, whatever it does
		if err != nil || t.forward == nil {
			return err
		}
	}
	if mode != "access share" {
		if err := t.mayWrite(); err != nil {
			return err
		}
	}
	tx, err := t.primary(ctx)
	if err != nil {
		return err
	}
	return tx.Lock(ctx, rel, mode, noWait)
}

// Savepoint makes a transaction block the primary's, unless it only reads.
func (t *routedTx) Savepoint(ctx context.Context, name string) error {
	if len(t.open()) == 0 {
		begin := t.primary
		if t.stays || t.o.ReadOnly {
			begin = t.reader
		}
		if _, err := begin(ctx); err != nil {
			return err
		}
	}
	return t.each(func(tx session.Tx) error { return tx.Savepoint(ctx, name) })
}

// RollbackTo goes back to a savepoint.
func (t *routedTx) RollbackTo(ctx context.Context, name string) error {
	return t.each(func(tx session.Tx) error { return tx.RollbackTo(ctx, name) })
}

// Release forgets a savepoint.
func (t *routedTx) Release(ctx context.Context, name string) error {
	return t.each(func(tx session.Tx) error { return tx.Release(ctx, name) })
}

// Commit ends the transaction.
func (t *routedTx) Commit(ctx context.Context) error {
	defer t.told()
	return t.each(func(tx session.Tx) error { return tx.Commit(ctx) })
}

// Rollback undoes the transaction.
func (t *routedTx) Rollback(ctx context.Context) error {
	defer t.told()
	return t.each(func(tx session.Tx) error { return tx.Rollback(ctx) })
}

// Prepare is forwarded.
func (t *routedTx) Prepare(ctx context.Context, name string) error {
	defer t.told()
	if t.r.several() {
		if err := t.Rollback(ctx); err != nil {
			return err
		}
		return errSeveral("PREPARE TRANSACTION")
	}
	tx, err := t.primary(ctx)
	if err != nil {
		return err
	}
	if t.local != nil {
		if err := t.local.Rollback(ctx); err != nil {
			return err
		}
	}
	return tx.Prepare(ctx, name)
}

// Explain explains the plan of where the statement would run.
func (t *routedTx) Explain(ctx context.Context, q *plan.Query, env *exec.Env, out *explain.Explanation) error {
	begin := t.primary
	if t.here(q) {
		begin = t.reader
	}
	tx, err := begin(ctx)
	if err != nil {
		return err
	}
	return tx.Explain(ctx, q, env, out)
}
