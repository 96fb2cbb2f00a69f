package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/temp"
	"github.com/heliosdb/helios/types"
)

// tempSchema holds a session's temporary objects, and decides which part of a DDL statement is theirs.
type tempSchema struct {
	store   *temp.Store // nil until the first object is created
	version uint64      // separates the cached plans of different sets of objects

	info      *Info
	maxBytes  int64
	share     admission.Temporary
	catalog   func() *catalog.Catalog
	bindEnv   func(declared []types.OID) binder.Env
	functions func() []*builtin.Func
	changed   func() // invalidates the session's plans
}

// open creates the schema, if the session has none yet.
func (t *tempSchema) open() error {
	if t.store != nil {
		return nil
	}
	user, ok := t.catalog().Role(t.info.User())
	if !ok {
		return ddl.DroppedRole(t.info.User())
	}
	store := temp.New(catalog.NewTemporary(t.info.PID, user.OID), t.maxBytes)
	store.Share = &t.share
	t.swap(store)
	return nil
}

// isNamedBy reports whether a plan itself uses a temporary object. Its routines and triggers look their names up later.
func (t *tempSchema) isNamedBy(q *plan.Query) bool {
	if t.store == nil {
		return false
	}
	return slices.ContainsFunc(t.store.Objects().Relations(), func(rel *catalog.Relation) bool {
		same := func(r *catalog.Relation) bool { return r.OID == rel.OID }
		return slices.Contains(q.Dependencies, rel.OID) || slices.ContainsFunc(q.Relations, same)
	})
}

// names returns the names of the temporary relations and their indexes, or nil if there is none.
func (t *tempSchema) names() (names []string) {
	if t.store == nil {
		return nil
	}
	for _, rel := range t.store.Objects().Relations() {
		names = append(names, rel.Name)
		for _, x := range rel.AllIndexes() {
			names = append(names, x.Name)
		}
	}
	return names
}

// discard drops all temporary objects.
func (t *tempSchema) discard() {
	t.swap(nil)
	_ = t.share.Resize(0) // returning memory cannot fail
}

// close is discard at the end of the session, when no portal can still read the tables' files.
func (t *tempSchema) close() {
	if t.store != nil {
		t.store.Close()
	}
	t.discard()
}

// swap replaces all temporary objects and returns the previous ones; nil stands for none.
func (t *tempSchema) swap(store *temp.Store) *temp.Store {
	previous := t.store
	if store != previous {
		t.store = store
		t.publish()
	}
	return previous
}

// publish puts the current objects into the session's catalog.
func (t *tempSchema) publish() {
	if t.store == nil {
		t.info.setTemporary(nil)
	} else {
		t.info.setTemporary(depend.NewTemporary(t.store.Objects(), t.store.DefinedIn(), t.functions()))
	}
	t.changed()
}

// preCommit drops the tables ON COMMIT DROP, and what depends on them.
func (t *tempSchema) preCommit(ctx context.Context) error {
	if t.store == nil {
		return nil
	}
	drop := &sql.Drop{Kind: "table", Cascade: true}
	for _, r := range t.store.Objects().Relations() {
		if r.OnCommit == "drop" {
			drop.Names = append(drop.Names, sql.Name{r.Schema, r.Name})
		}
	}
	if drop.Names == nil {
		return nil
	}
	_, err := t.apply(ctx, drop, func(*types.Error) {})
	return err
}

func (t *tempSchema) prePrepare() error {
	if t.store != nil && t.store.Changed() {
		return types.Errorf("0A000", "cannot PREPARE a transaction that has operated on temporary objects")
	}
	return nil
}

func (t *tempSchema) end(_ context.Context, how ending) {
	if t.store == nil || how == aborted {
		return
	}
	before := t.store.Objects()
	if how == committed {
		t.store.Commit()
	} else {
		t.store.Rollback()
	}
	if t.store.Objects() != before {
		t.publish()
	}
}

func (t *tempSchema) savepoint(sp savepointID) {
	if t.store != nil {
		t.store.Savepoint(sp.name)
	}
}

func (t *tempSchema) release(sp savepointID) {
	if t.store != nil {
		t.store.Release(sp.name)
	}
}

func (t *tempSchema) rollbackTo(_ context.Context, sp savepointID) error {
	if t.store != nil {
		t.store.RollbackTo(sp.name)
		t.publish()
	}
	return nil
}

// apply applies a definition to the temporary objects.
func (t *tempSchema) apply(ctx context.Context, stmt sql.Statement, notice func(*types.Error)) (ddl.Change, error) {
	before := t.catalog()
	change, err := ddl.Apply(before, stmt, t.ddlEnv())
	if err != nil {
		return change, err
	}
	return change, t.adopt(ctx, before, change, notice)
}

func (t *tempSchema) ddlEnv() ddl.Env {
	env := t.bindEnv(nil)
	return ddl.Env{
		User: t.info.User(), SearchPath: env.SearchPath, Alone: true,
		Bind: binder.Env{Functions: env.Functions, Builtin: env.Builtin},
	}
}

// adopt makes the temporary objects of a change the session's.
func (t *tempSchema) adopt(ctx context.Context, before *catalog.Catalog, change ddl.Change, notice func(*types.Error)) error {
	for _, n := range change.Notices {
		notice(n)
	}
	err := t.store.Apply(ctx, before, change)
	t.publish()
	return err
}

// tables gives the temporary tables to a statement, nil when there are none.
func (t *tempSchema) tables() exec.Local {
	if t.store == nil {
		return nil
	}
	return t.store.Statement()
}

// giveUp has the temporary relations give up what a statement drops of the permanent objects: 2BP01 without CASCADE.
func (t *tempSchema) giveUp(ctx context.Context, stmt sql.Statement) (changed bool, err error) {
	if t.store == nil || len(t.store.Objects().Relations()) == 0 {
		return false, nil
	}
	before := t.catalog()
	change, err := ddl.ApplyToTemporary(t.info.permanentCatalog(), before, stmt, t.ddlEnv())
	if change == nil {
		return false, err
	}
	return true, t.adopt(ctx, before, *change, t.info.Notice)
}

// split parts a definition into what it says of temporary objects and of others; either
// is nil when there is nothing of it.
func (t *tempSchema) split(stmt sql.Statement) (own, rest sql.Statement, err error) {
	mine := false
	switch x := stmt.(type) {
	case *sql.CreateTable:
		mine = x.Temp || t.creates(x.Name)
		if !mine && slices.ContainsFunc(x.Like, t.has) {
			return nil, nil, types.Errorf("0A000", "CREATE TABLE … LIKE of a temporary table is not supported").
				WithHint("Use CREATE TABLE … AS SELECT … WITH NO DATA.")
		}
	case *sql.CreateSequence:
		mine = x.Temp || t.creates(x.Name)
	case *sql.CreateView:
		if mine = x.Temp || t.creates(x.Name); !mine && t.isReadBy(x.Query) {
			v := *x
			v.Temp, mine, stmt = true, true, &v
			n := types.Errorf("00000", "view %q will be a temporary view", x.Name[len(x.Name)-1])
			n.Severity = "NOTICE"
			t.info.Notice(n)
		}
	case *sql.CreateTrigger:
		mine = t.has(x.Table)
	case *sql.Policy:
		mine = t.has(x.Table)
	case *sql.DropTrigger:
		mine = t.has(x.Table)
	case *sql.RenameTrigger:
		mine = t.has(x.Table)
	case *sql.CommentTrigger:
		mine = t.has(x.Table)
	case *sql.CreateIndex:
		mine = t.has(x.Table)
	case *sql.AlterTable:
		mine = t.has(x.Name)
	case *sql.Rename:
		mine = t.has(x.Name)
	case *sql.Comment:
		name := x.Name
		if x.Kind == "column" || x.Kind == "constraint" {
			name = name[:len(name)-1]
		}
		mine = slices.Contains([]string{"table", "view", "sequence", "index", "column", "constraint"}, x.Kind) && t.has(name)
	case *sql.Drop, *sql.Truncate, *sql.Grant:
		own, rest = t.splitNames(stmt)
		return own, rest, nil
	case *sql.Analyze:
		return nil, t.analyzed(withPartitions(t.bindEnv(nil), x)), nil
	case *sql.Reindex:
		if (x.Kind == "table" || x.Kind == "index") && t.has(x.Name) {
			return nil, nil, nil // it is in memory, and never half built
		}
	}
	if mine {
		return stmt, nil, nil
	}
	return nil, stmt, nil
}

// analyzed is an ANALYZE without the temporary tables, which have no statistics; nil when it
// names no others.
func (t *tempSchema) analyzed(x *sql.Analyze) sql.Statement {
	if !slices.ContainsFunc(x.Tables, t.has) {
		return x
	}
	rest := *x
	rest.Tables, rest.Only = nil, nil
	for i, name := range x.Tables {
		if !t.has(name) {
			rest.Tables, rest.Only = append(rest.Tables, name), append(rest.Only, x.Columns(i))
		}
	}
	if rest.Tables == nil {
		return nil
	}
	return &rest
}

// splitNames parts a statement that names several objects.
func (t *tempSchema) splitNames(stmt sql.Statement) (own, rest sql.Statement) {
	part := func(names []sql.Name) (mine, others []sql.Name) {
		for _, n := range names {
			if t.has(n) {
				mine = append(mine, n)
			} else {
				others = append(others, n)
			}
		}
		return mine, others
	}
	var mine, others []sql.Name
	var with func([]sql.Name) sql.Statement
	switch x := stmt.(type) {
	case *sql.Drop:
		if slices.Contains([]string{"table", "view", "sequence", "index"}, x.Kind) {
			mine, others = part(x.Names)
		}
		with = func(n []sql.Name) sql.Statement { c := *x; c.Names = n; return &c }
	case *sql.Truncate:
		mine, others = part(x.Tables)
		with = func(n []sql.Name) sql.Statement { c := *x; c.Tables = n; return &c }
	case *sql.Grant:
		if x.Kind == "table" || x.Kind == "sequence" {
			mine, others = part(x.Objects)
		}
		with = func(n []sql.Name) sql.Statement { c := *x; c.Objects = n; return &c }
	}
	switch {
	case mine == nil:
		return nil, stmt
	case others == nil:
		return stmt, nil
	}
	return with(mine), with(others)
}

// creates tells whether a new object of this name would be a temporary one.
func (t *tempSchema) creates(name sql.Name) bool {
	cat := t.catalog()
	if len(name) > 1 {
		return name[len(name)-2] == catalog.TempSchema || cat.IsTemp(name[len(name)-2])
	}
	for _, schema := range t.info.SearchPath() {
		if schema == catalog.TempSchema || cat.IsTemp(schema) {
			return true
		}
		if found, ok := cat.Schema(schema); ok && !found.System {
			return false
		}
	}
	return false
}

// has tells whether a name means a temporary object.
func (t *tempSchema) has(name sql.Name) bool {
	if t.store == nil {
		return false
	}
	rel, err := t.catalog().Resolve(t.info.SearchPath(), name)
	return err == nil && rel.Temp
}

// isReadBy tells whether a query reads temporary objects.
func (t *tempSchema) isReadBy(query sql.Statement) bool {
	if t.store == nil {
		return false
	}
	q, err := plan.Bind(query, t.bindEnv(nil))
	return err == nil && slices.ContainsFunc(q.Relations, func(r *catalog.Relation) bool { return r.Temp })
}
