package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var outerSavepoint, innerSavepoint = savepointID{"a", 0}, savepointID{"b", 1}

// recorder is a resource, an engine transaction and a Locker that lists its calls.
type recorder struct {
	Tx
	calls []string
	fails string // the call that returns an error
}

func (r *recorder) note(format string, args ...any) error {
	call := fmt.Sprintf(format, args...)
	if r.calls = append(r.calls, call); call == r.fails {
		return types.Errorf("40001", "%s fails", call)
	}
	return nil
}

// want checks the calls since the last check.
func (r *recorder) want(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(r.calls, ", "); got != want {
		t.Errorf("calls: %s\nwant:  %s", got, want)
	}
	r.calls = nil
}

func (r *recorder) preCommit(context.Context) error { return r.note("preCommit") }
func (r *recorder) prePrepare() error               { return r.note("prePrepare") }
func (r *recorder) savepoint(sp savepointID)        { r.note("savepoint %d", sp.level) }
func (r *recorder) release(sp savepointID)          { r.note("release %d", sp.level) }

func (r *recorder) rollbackTo(_ context.Context, sp savepointID) error {
	return r.note("rollbackTo %d", sp.level)
}

func (r *recorder) end(_ context.Context, how ending) {
	r.note("%s", []string{committed: "committed", rolledBack: "rolledBack", aborted: "aborted"}[how])
}

func (r *recorder) Commit(context.Context) error             { return r.note("COMMIT") }
func (r *recorder) Rollback(context.Context) error           { return r.note("ROLLBACK") }
func (r *recorder) Prepare(context.Context, string) error    { return r.note("PREPARE") }
func (r *recorder) Savepoint(context.Context, string) error  { return r.note("SAVEPOINT") }
func (r *recorder) Release(context.Context, string) error    { return r.note("RELEASE") }
func (r *recorder) RollbackTo(context.Context, string) error { return r.note("ROLLBACK TO") }

func (r *recorder) AdvisoryCheck(context.Context, *Info) error { return r.note("check") }

func (r *recorder) AdvisoryLock(_ context.Context, _ *Info, key AdvisoryKey, exclusive, _ bool) (bool, error) {
	return true, r.note("lock %d %v", key.Object, exclusive)
}

func (r *recorder) AdvisoryUnlock(_ context.Context, _ *Info, key AdvisoryKey, keepShared bool) error {
	return r.note("unlock %d %v", key.Object, keepShared)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantRefusedPrepare(t *testing.T, r resource) {
	t.Helper()
	if err := r.prePrepare(); err == nil || types.CodeOf(err) != "0A000" {
		t.Errorf("PREPARE TRANSACTION: %v, want 0A000", err)
	}
}

// TestResourcePhases checks when a session calls its resources, relative to the engine's transaction
// (in capitals) and to the end of an open query.
func TestResourcePhases(t *testing.T) {
	for _, c := range []struct{ statements, fails, want string }{
		{"COMMIT", "", "preCommit, close, COMMIT, committed"},
		{"COMMIT", "preCommit", "preCommit, close, ROLLBACK, rolledBack"},
		{"COMMIT", "COMMIT", "preCommit, close, COMMIT, rolledBack"},
		{"PREPARE TRANSACTION 'x'", "", "prePrepare, close, PREPARE, committed"},
		{"PREPARE TRANSACTION 'x'", "PREPARE", "prePrepare, close, PREPARE, rolledBack"},
		{"PREPARE TRANSACTION 'x'; COMMIT", "prePrepare", "prePrepare, close, ROLLBACK, aborted, rolledBack"},
		{
			"SAVEPOINT a; SAVEPOINT b; RELEASE b; ROLLBACK TO a; ROLLBACK", "RELEASE",
			"SAVEPOINT, savepoint 0, SAVEPOINT, savepoint 1, RELEASE, spool, ROLLBACK TO, rollbackTo 0, close, ROLLBACK, rolledBack",
		},
		{"SAVEPOINT a; SAVEPOINT a; RELEASE a", "", "SAVEPOINT, savepoint 0, SAVEPOINT, savepoint 1, RELEASE, release 1"},
	} {
		r := &recorder{fails: c.fails}
		s := &Session{info: &Info{}, counts: &databaseCounts{}, values: newValues(), resources: resources{r}}
		s.portals = portalSet{
			byName:   map[string]*portal{"p": {rows: &rowReader{}}},
			finish:   func(po *portal, _ error) error { po.rows = nil; return r.note("close") },
			complete: func(context.Context, *portal) error { return r.note("spool") },
		}
		s.startBlock(inBlock)
		s.tx.tx = r
		parsed, err := sql.Parse(c.statements)
		noError(t, err)
		for _, p := range parsed {
			if _, err := s.control(t.Context(), p.Statement.(*sql.Transaction)); err != nil {
				s.abort(t.Context())
			}
		}
		r.want(t, c.want)
	}
}

func TestDeferredQueue(t *testing.T) {
	r := &recorder{}
	q := &deferredQueue{verify: func(_ context.Context, w keyWork) error { return r.note("key %d: %d", w.key.OID, len(w.changes)) }}
	queue := func(oid types.OID) {
		key := &ir.ForeignKey{Constraint: &catalog.Constraint{OID: oid, Deferrable: true, InitiallyDeferred: true}}
		q.keys = append(q.keys, keyWork{key, ir.ChildSide, make([]exec.KeyChange, 1)})
	}
	queue(1)
	queue(2)
	q.savepoint(outerSavepoint)
	q.modes = constraintModes{each: map[types.OID]string{1: "immediate"}}
	noError(t, q.run(t.Context(), false))
	r.want(t, "key 1: 1")
	q.savepoint(innerSavepoint)
	queue(3)
	noError(t, q.rollbackTo(t.Context(), outerSavepoint))
	queue(1)
	noError(t, q.run(t.Context(), false))
	r.want(t, "")
	noError(t, q.preCommit(t.Context()))
	r.want(t, "key 1: 2, key 2: 1")
	queue(4)
	q.end(t.Context(), rolledBack)
	noError(t, q.preCommit(t.Context()))
	r.want(t, "")
}

func TestPortalSet(t *testing.T) {
	p := &portalSet{
		writers:  &exec.Writers{},
		byName:   map[string]*portal{},
		finish:   func(po *portal, err error) error { po.rows = nil; return err },
		complete: func(context.Context, *portal) error { return errors.New("no memory") },
	}
	declare := func(name string, level int, hold bool) *portal {
		c := &cursor{hold: hold, created: true, memory: func() exec.Memory { return exec.Memory{} }}
		p.byName[name] = &portal{level: level, cursor: c, rows: &rowReader{batch: []types.Row{{types.Int(1)}, {types.Int(2)}}}}
		return p.byName[name]
	}
	want := func(names string) {
		t.Helper()
		if got := strings.Join(slices.Sorted(maps.Keys(p.byName)), " "); got != names {
			t.Errorf("portals: %s, want %s", got, names)
		}
	}
	held := declare("held", 1, true)
	declare("plain", 0, false)
	wantRefusedPrepare(t, p)
	noError(t, p.preCommit(t.Context()))
	p.closeResults()
	p.end(t.Context(), committed)
	want("held")
	noError(t, p.prePrepare())

	p.savepoint(outerSavepoint)
	released := declare("released", 1, true)
	p.release(outerSavepoint)
	declare("newer", 1, false)
	p.detach(t.Context(), outerSavepoint)
	noError(t, p.rollbackTo(t.Context(), outerSavepoint))
	p.end(t.Context(), aborted)
	want("held released")
	if _, err := released.forward(t.Context(), 1, nil); err == nil || types.CodeOf(err) != "55000" {
		t.Errorf("a cursor whose rows could not be spooled: %v", err)
	}
	p.end(t.Context(), rolledBack)
	want("held")
	if n, err := held.forward(t.Context(), 5, nil); n != 2 || err != nil {
		t.Errorf("the held cursor has %d rows, %v", n, err)
	}
}

func TestTempSchema(t *testing.T) {
	base, _, err := catalog.Bootstrap("db", "admin", "")
	noError(t, err)
	info, v := &Info{Login: "admin", DatabaseOID: catalog.DatabaseOID}, newValues()
	v.start["session_authorization"] = "admin"
	info.setValues(v)
	changes := 0
	s := &tempSchema{info: info, maxBytes: 1 << 20, catalog: func() *catalog.Catalog { return info.Catalog(base) }, changed: func() { changes++ }}
	s.share.Gate, s.functions = defaultGate(), func() []*builtin.Func { return nil }
	s.bindEnv = func([]types.OID) binder.Env { return binder.Env{Catalog: s.catalog(), SearchPath: info.SearchPath()} }
	create := func(text string) {
		t.Helper()
		parsed, err := sql.Parse("CREATE TEMP TABLE " + text)
		noError(t, errors.Join(err, s.open()))
		_, err = s.apply(t.Context(), parsed[0].Statement, info.Notice)
		noError(t, err)
	}
	want := func(names ...string) {
		t.Helper()
		got := slices.DeleteFunc([]string{"kept", "dropped", "undone"}, func(name string) bool { return !s.has(sql.Name{name}) })
		if !slices.Equal(got, names) || changes == 0 {
			t.Errorf("tables %v, want %v; plans were invalidated %d times", got, names, changes)
		}
		changes = 0
	}
	create("kept (n int)")
	create("dropped (n int) ON COMMIT DROP")
	s.savepoint(outerSavepoint)
	create("undone (n int)")
	want("kept", "dropped", "undone")
	noError(t, s.rollbackTo(t.Context(), outerSavepoint))
	want("kept", "dropped")
	wantRefusedPrepare(t, s)
	noError(t, s.preCommit(t.Context()))
	s.end(t.Context(), committed)
	want("kept")
	noError(t, s.prePrepare())
	create("undone (n int)")
	s.end(t.Context(), rolledBack)
	want("kept")
}

func TestAdvisoryLocks(t *testing.T) {
	r := &recorder{}
	a := &advisoryLocks{engine: r, info: &Info{}}
	call := func(function string, key int64) {
		t.Helper()
		_, err := a.call(t.Context(), function, []types.Value{types.Int(key)})
		noError(t, err)
	}
	call("pg_advisory_lock_shared", 1)
	noError(t, a.prePrepare())
	call("pg_advisory_xact_lock", 2)
	a.savepoint(outerSavepoint)
	call("pg_advisory_xact_lock", 2)
	a.savepoint(innerSavepoint)
	call("pg_advisory_xact_lock", 1)
	a.release(innerSavepoint)
	r.want(t, "lock 1 false, lock 2 true, lock 1 true")
	noError(t, a.rollbackTo(t.Context(), outerSavepoint))
	r.want(t, "unlock 1 true")
	wantRefusedPrepare(t, a)
	a.end(t.Context(), aborted)
	r.want(t, "unlock 2 false")

	r.fails = "check" // a failover has lost the locks
	if err := a.preCommit(t.Context()); err == nil {
		t.Error("a transaction commits without its session's locks")
	}
	noError(t, errors.Join(a.preCommit(t.Context()), a.unlockAll(t.Context())))
	r.want(t, "check")
}
