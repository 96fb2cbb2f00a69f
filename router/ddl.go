package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/ddllock"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// errStaleCatalog means that another transaction has changed the catalog since the router loaded it.
var errStaleCatalog = types.Errorf(shardproto.StaleSchema, "the catalog has changed")

func isStaleCatalog(err error) bool { return types.CodeOf(err) == shardproto.StaleSchema }

// definition is the state of one DDL statement while it runs.
type definition struct {
	s          *statement
	t          *Tx
	env        *exec.Env
	before     *catalog.Catalog
	change     ddl.Change
	text       string
	wait       time.Duration         // timeout for each lock; 0 for none
	locked     uint64                // the catalog's version when the footprint was locked
	version    protocol.Version      // ddl.Env.Protocol, on the router and on all shards
	groups     []uint32              // shardproto.Context.Groups
	optimistic *optimisticDefinition // nil if it runs its steps in order
}

// define runs one DDL statement on the router and all shards, and returns its command tag. wait bounds each
// lock wait; 0 means no limit.
func (t *Tx) define(ctx context.Context, stmt sql.Statement, env *exec.Env, wait time.Duration) (string, error) {
	m, err := t.r.clusterMap()
	if err != nil {
		return "", err
	}
	if err := t.r.o.Repairs.AwaitCatalog(ctx, m); err != nil {
		return "", err
	}
	d := &definition{s: &statement{t: t, r: t.r, m: m, settings: t.settings(), env: env}, t: t, env: env, before: t.Catalog(), wait: wait}
	t.running = d.s
	ctx, done := d.s.watched(ctx)
	defer done()
	tag, err := d.run(ctx, stmt)
	if errors.Is(err, errNeedsOrderedDDL) {
		d.optimistic, d.s.defining, d.s.attempt.locking, env.Builtin = nil, nil, lockOrdered, session.Renewed(env.Builtin)
		tag, err = d.run(ctx, stmt)
	}
	if err = deadlocked(ctx, err); err == nil && d.change.Rest != nil {
		t.EndStatement(nil)
		return t.define(ctx, d.change.Rest, env, t.o.Info.LockTimeout())
	}
	return tag, err
}

// run applies the statement to a copy of the router's catalog, then on the shards, and returns its command
// tag.
func (d *definition) run(ctx context.Context, stmt sql.Statement) (string, error) {
	t, env := d.t, d.env
	stmt, err := hidePasswords(stmt, t.r.o.Password)
	if err != nil {
		return "", err
	}
	d.version, t.concurrent = t.r.o.protocol(), true
	defer d.releaseShards(context.WithoutCancel(ctx)) // no effect once the statement has succeeded
	d.before, d.change, err = ddllock.Apply(ctx, definer{d, ctx, stmt}, d.before, stmt)
	d.s.defining = d
	if err != nil {
		return "", err
	}
	d.text = sql.Print(ddl.Effective(stmt))
	rows, err := d.change.Edit.Rows()
	if err != nil || len(rows) == 0 && len(d.change.Fills) == 0 && d.change.Then == nil {
		if env.Log != nil {
			env.Log.Online = d.change.Online
		}
		d.sendNotices()
		return d.change.Tag, err
	}
	after := d.change.Edit.Draft(rows).WithVirtual(t.r.catalogs.relations)
	if err := d.send(ctx, after); err != nil {
		return "", err
	}
	d.sendNotices()
	if env.Log != nil {
		env.Log.Added, env.Log.Online = append(env.Log.Added, d.change.Keys...), d.change.Online
	}
	return d.runFollowUp(ctx)
}

// sendNotices sends the statement's notices to the client. It is called only after the last attempt, so that
// none is repeated.
func (d *definition) sendNotices() {
	for _, n := range d.change.Notices {
		d.t.o.Info.Notice(n)
	}
}

// send applies the statement on all shards, makes after the transaction's draft catalog, and backfills new
// global indexes. Rows that a new primary key or a type conversion relocates are read out before, and
// inserted again afterwards.
func (d *definition) send(ctx context.Context, after *catalog.Catalog) error {
	if err := d.assignUnits(ctx); err != nil {
		return err
	}
	moved := map[types.OID]*exec.Spool{}
	defer func() {
		for _, rows := range moved {
			_ = rows.Close() // a temporary file
		}
	}()
	if err := d.takeOut(ctx, after, moved); err != nil {
		return err
	}
	trained, err := d.trainMoved(ctx, after, moved)
	if err != nil {
		return err
	}
	if d.optimistic != nil {
		err = d.optimistic.send(ctx, after)
	} else {
		err = d.onShards(ctx, d.text)
	}
	if err != nil {
		return err
	}
	d.t.draft, d.t.ddl = after, true
	if err := d.storeCells(ctx, trained); err != nil {
		return err
	}
	d.t.startSequences(d.before, d.change.Edit.Relations())
	for _, f := range d.change.Fills { // RESTART and RESTART IDENTITY
		if f.Kind == ddl.SetSequence {
			counter := f.Counter(after)
			_, committed := d.t.r.Catalog().Counter(counter)
			if d.t.r.sequences.reset(counter, f.Value, false, !committed); !committed {
				d.t.made = append(d.t.made, counter)
			}
		}
	}
	for _, f := range d.change.Fills {
		if f.Kind == ddl.FillKeys {
			if err := d.backfillGlobalIndex(ctx, f.Table, f.Index); err != nil {
				return err
			}
		}
	}
	for _, f := range d.change.Fills {
		var err error
		if rows, ok := moved[f.Table]; ok && f.TakesOut() {
			err = d.putBack(ctx, f, rows)
		} else if d.exchanges(f, after) {
			err = d.exchange(ctx, f.Table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// statements returns the requests that run a DDL text on a shard with the session's role and settings.
func (d *definition) statements(text string) []remote.Statement {
	var more []string
	if d.mayBulkLoad() {
		more = append(more, session.BulkIndexSetting, "on")
	}
	more = append(more, session.ProtocolSetting, strconv.Itoa(int(d.version)))
	// The transaction's later statements may be those of another role.
	return append(d.preamble(text, more...), setLocal("lock_timeout", milliseconds(d.t.o.Info.LockTimeout()), "role", "none"))
}

// onShards runs a SQL text on every shard inside the transaction: first on the lowest, which has the
// footprint's locks, then on the others in parallel.
func (d *definition) onShards(ctx context.Context, text string) error {
	statements := d.statements(text)
	for _, part := range [][]cluster.ShardID{serving(d.s.m)[:1], serving(d.s.m)[1:]} {
		w := d.s.newBatch()
		for _, id := range part {
			for _, st := range statements {
				w.add(id, st, nil, nil)
			}
		}
		if err := w.run(ctx, false); err != nil {
			return err
		}
	}
	return nil
}

// mayBulkLoad reports whether shards may log a new index's entries ahead of the commit. A REPEATABLE READ
// snapshot would not see them.
func (d *definition) mayBulkLoad() bool {
	return !d.t.Repeats() && slices.ContainsFunc(d.change.Fills, func(f ddl.Fill) bool { return f.Kind == ddl.FillIndex })
}

// protocol returns the cluster's protocol version, as last read.
func (o *Options) protocol() protocol.Version {
	if o.Protocol == nil {
		return protocol.Newest
	}
	return o.Protocol()
}

// preamble returns requests that set the session's role, search path, lock timeout and the other values that
// expressions may read, followed by text. more are further settings, as for setLocal.
func (d *definition) preamble(text string, more ...string) []remote.Statement {
	info := d.t.o.Info
	var path []string
	for _, name := range info.SearchPath() {
		path = append(path, sql.QuoteIdent(name))
	}
	settings := []string{"search_path", strings.Join(path, ", "), "lock_timeout", milliseconds(d.wait), "role", info.User(), session.AskedSetting, info.Asked(d.env.Builtin)}
	return []remote.Statement{setLocal(append(settings, more...)...), {SQL: text, Once: true}}
}

// setLocal returns a statement that changes settings on a shard until the transaction ends. pairs alternates
// names and values. They share one statement, because a transaction with DDL plans every statement anew.
func setLocal(pairs ...string) (st remote.Statement) {
	var calls []string
	for i := 0; i < len(pairs); i += 2 {
		calls = append(calls, fmt.Sprintf("set_config($%d, $%d, true)", i+1, i+2))
		st.Params = append(st.Params, textParam(pairs[i]), textParam(pairs[i+1]))
	}
	st.SQL = "SELECT " + strings.Join(calls, ", ")
	return st
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func lockTimeout(d time.Duration) remote.Statement { return setLocal("lock_timeout", milliseconds(d)) }

// onAll runs a SQL text on every shard inside the transaction. With inOrder it visits one shard after the
// other, so that two callers that take locks cannot deadlock.
func (t *Tx) onAll(ctx context.Context, text string, inOrder bool) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	s := &statement{t: t, r: t.r, m: m, settings: t.settings()}
	ctx, done := s.watched(ctx)
	defer done()
	w := s.newBatch()
	for _, id := range serving(m) {
		w.add(id, remote.Statement{SQL: text, Once: true}, nil, nil)
		if inOrder {
			if err := w.run(ctx, false); err != nil {
				return deadlocked(ctx, clientError(err))
			}
			w = s.newBatch()
		}
	}
	return deadlocked(ctx, clientError(w.run(ctx, false)))
}

// maintenance runs ANALYZE, VACUUM or CHECKPOINT on every shard, outside the transaction, and returns the
// command tag.
func (t *Tx) maintenance(ctx context.Context, stmt sql.Statement) (string, error) {
	tag := "CHECKPOINT"
	if a, ok := stmt.(*sql.Analyze); ok {
		if tag = "ANALYZE"; a.Vacuum {
			tag = "VACUUM"
		}
		if ddl.Erases(a) {
			return tag, clientError(vacuumFull(ctx, t, a))
		}
		if a.Samples() {
			return tag, clientError(t.analyze(ctx, a))
		}
	} else if _, ok := stmt.(*sql.Checkpoint); !ok {
		return "", types.Errorf("0A000", "this statement is not supported")
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return "", err
	}
	text := sql.Print(stmt)
	for _, id := range serving(m) {
		err := t.r.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
			_, err := c.Run(ctx, remote.Statement{SQL: text, Once: true})
			return err
		})
		if err != nil {
			return "", clientError(err)
		}
	}
	return tag, nil
}

// hidePasswords returns the statement with clear-text passwords replaced by verifiers. Their salt is random,
// so the router computes them once, and all shards store the same.
func hidePasswords(stmt sql.Statement, verifier func(string) (string, error)) (sql.Statement, error) {
	hide := func(options []sql.Option) ([]sql.Option, error) {
		out := append([]sql.Option(nil), options...)
		for i, o := range out {
			if o.Name != "password" || o.Value == nil {
				continue
			}
			v, err := ddl.StoredPassword(*o.Value, verifier)
			if err != nil {
				return nil, err
			}
			out[i].Value = &v
		}
		return out, nil
	}
	var err error
	switch x := stmt.(type) {
	case *sql.CreateRole:
		c := *x
		c.Options, err = hide(x.Options)
		return &c, err
	case *sql.AlterRole:
		c := *x
		c.Options, err = hide(x.Options)
		return &c, err
	}
	return stmt, nil
}

// adoptCommittedCatalog loads the catalog that the transaction's DDL has committed, whose version is the
// commit timestamp. It only logs a failure.
func (t *Tx) adoptCommittedCatalog(ctx context.Context) {
	version := uint64(t.at)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	var err error
	if t.idempotent { // no catalog may ever have that version
		_, err = t.r.refreshCatalog(ctx)
	} else {
		err = t.r.reload(ctx, version)
	}
	if err != nil {
		t.r.log.Warn("the new catalog could not be loaded yet", "version", version, "err", err)
	}
}
