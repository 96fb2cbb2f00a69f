package router

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// cascade is an optimistic attempt at the foreign key checks and actions that follow a statement. It takes
// one round trip for each level of references, with the steps of all tables and the removal of the previous
// level's global index entries. Levels cannot share a round trip: children may be read only once their
// parents are locked.
//
// A cascade never reports a violation itself. If a check fails, a lock is busy or a level is large, it undoes
// all levels, and the session runs a statement for each step. That produces the same error as PostgreSQL.
type cascade struct {
	s   *statement
	cat *catalog.Catalog

	w       *writeBatch       // the requests of the current level
	located bool              // each of its keys names one shard, so the shards need no common snapshot
	missing []map[string]bool // the keys of the parents that each check has yet to find
	deleted []*deletedRows
}

// keyStep is the check or action of one foreign key for some of its values.
type keyStep struct {
	*ir.ForeignKey
	kind stepKind
	keys []types.Row
}

type stepKind uint8

const (
	lockParents stepKind = iota
	expectNoChildren
	deleteChildren
	detachChildren // SET NULL
)

// deletedRows are rows that a step has deleted. Only the columns of their keys are set.
type deletedRows struct {
	rel  *catalog.Relation
	rows []types.Row
}

// cascadeMax bounds the keys of a step, and the rows that a shard returns for it.
var cascadeMax = threshold.Of("router.cascadeMax", 2048, 2, 32)

// errOneByOne abandons a cascade, so that the session enforces the foreign keys with one statement each.
var errOneByOne = types.Errorf("55000", "the foreign keys need a statement each")

// EnforceKeys tries to run the foreign key checks and actions for the last statement's changes in few round
// trips. If it returns false without an error, it has had no effect, and the session must enforce them.
func (t *Tx) EnforceKeys(ctx context.Context, entries []*exec.KeyEntry) (done bool, err error) {
	s := &statement{t: t, r: t.r, env: &exec.Env{}, attempt: attemptState{locking: lockBrief}}
	if !s.canUndo() || t.o.Isolation != session.ReadCommitted || t.r.o.Reads != nil {
		return false, nil
	}
	if s.m, err = t.r.clusterMap(); err != nil {
		return false, err
	}
	c := &cascade{s: s, cat: t.Catalog()}
	steps, ok := c.firstSteps(entries)
	if !ok || len(steps) == 0 || len(steps) == 1 && steps[0].kind == lockParents { // a statement is as fast
		return false, nil
	}
	s.settings, s.schema = t.settings(), c.cat.Version()
	if len(c.cat.Database().Publications) > 0 {
		s.steps = t.steps()
	}
	t.open.finish(ctx)
	defer t.releaseMarks()
	switch err = c.run(t.s.weighed(ctx), steps); {
	case err == nil:
		return true, nil
	case ctx.Err() != nil:
		return false, cancelled(ctx)
	case types.CodeOf(err) == "40001" || !s.undo(ctx, false): // lost commits are reported to a session only once
		return false, clientError(err)
	}
	t.r.stats.yields.Add(1)
	return false, nil
}

// firstSteps turns a statement's logged key changes into the first level of steps. ok is false if a cascade
// cannot handle these or any step that may follow.
func (c *cascade) firstSteps(entries []*exec.KeyEntry) (steps []keyStep, ok bool) {
	seen := map[types.OID]bool{}
	for _, e := range entries {
		if len(e.Changes) == 0 {
			continue
		}
		step := keyStep{ForeignKey: e.ForeignKey}
		for _, change := range e.Changes {
			key, kind, known := change.New, lockParents, true
			if e.Side == ir.ParentSide {
				key = change.Old
				kind, known = stepAfter(e.ForeignKey, change.New == nil)
			}
			if !known || len(step.keys) > 0 && kind != step.kind || len(step.keys) == cascadeMax {
				return nil, false
			}
			step.kind, step.keys = kind, append(step.keys, key)
		}
		if !c.supports(step, seen) {
			return nil, false
		}
		steps = append(steps, step)
	}
	return steps, true
}

// stepAfter returns the step that a foreign key requires when a parent row is deleted or its key changes, and
// whether a cascade supports it.
func stepAfter(k *ir.ForeignKey, deleted bool) (stepKind, bool) {
	action := k.OnUpdate
	if deleted {
		action = k.OnDelete
	}
	switch action {
	case "", "no action", "restrict":
		return expectNoChildren, true
	case "cascade":
		return deleteChildren, deleted
	}
	return detachChildren, action == "set null" && len(k.SetColumns) == 0
}

// supports reports whether a cascade can handle a step and all steps that may follow from it. The shards must
// be able to run them as plain SQL, leaving the router only the removal of global index entries. seen holds the
// tables whose deletions it has already examined.
func (c *cascade) supports(step keyStep, seen map[types.OID]bool) bool {
	child := step.Child
	if step.Kind != 'f' || step.Deferrable || !c.usable(child) || !c.usable(step.Parent) {
		return false
	}
	for i, num := range step.RefColumns { // keys are taken from the parents' rows without a cast
		if oid := step.Types[i].OID; !fitsArray(oid) || step.Parent.Columns[num-1].Type.OID != oid {
			return false
		}
	}
	if step.kind == lockParents || step.kind == expectNoChildren {
		return true
	}
	if p, err := c.s.r.placer(c.s.m, child); err != nil || !p.Spread() || p.Borders() != nil || child.Placement.Shadow != 0 || len(child.Triggers) > 0 || child.CallsFunctions() {
		return false
	}
	if len(child.DisabledKeys) > 0 || handsOver(child) {
		return false
	}
	if step.kind == detachChildren {
		return nullsInPlace(child, step.Columns)
	}
	if seen[child.OID] {
		return true
	}
	seen[child.OID] = true
	return !slices.ContainsFunc(child.Referenced, func(ref catalog.ForeignRef) bool {
		k, ok := binder.NewForeignKey(c.cat, ref)
		if !ok {
			return true
		}
		kind, ok := stepAfter(k, true)
		return !ok || !c.supports(keyStep{ForeignKey: k, kind: kind}, seen)
	})
}

// usable reports whether a table's definition is unchanged since the statement was planned, and the table is
// neither partitioned, a partition, local nor placed by zone.
func (c *cascade) usable(rel *catalog.Relation) bool {
	now, ok := c.cat.ByOID(rel.OID)
	unchanged := ok && (now == rel || now.Same(rel))
	partitioned := rel.Partitioned() || rel.Partition != nil
	return unchanged && !partitioned && !rel.Local() && rel.Placement.Strategy != catalog.Geo
}

// nullsInPlace reports whether setting some columns to NULL neither moves a row nor affects another key or a
// generated column.
func nullsInPlace(rel *catalog.Relation, columns []int16) bool {
	among := func(list []int16) bool {
		return slices.ContainsFunc(list, func(num int16) bool { return slices.Contains(columns, num) })
	}
	return !among(rel.Placement.KeyColumns) &&
		!slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return c.Generated != 0 }) &&
		!slices.ContainsFunc(rel.Constraints, func(c catalog.Constraint) bool { return c.Kind == 'x' || c.Match == "full" }) &&
		!slices.ContainsFunc(rel.AllIndexes(), func(x *catalog.Index) bool {
			key, plain := x.Columns()
			return x.Unique && (!plain || x.Where != "" || among(key))
		})
}

func (c *cascade) run(ctx context.Context, steps []keyStep) (err error) {
	s := c.s
	for c.w = s.newBatch(); len(steps) > 0 || len(c.w.shards) > 0; {
		c.w.reads, c.located, c.deleted = len(c.w.shards) == 0, true, nil
		for _, step := range steps {
			if err := c.add(step); err != nil {
				return err
			}
		}
		if s.at = 0; !c.located { // a row that moves between shards must be seen on one of them
			s.at = max(s.r.Heard(), s.t.s.lastCommit())
		}
		if err := c.w.run(ctx, false); err != nil {
			return err
		}
		if slices.ContainsFunc(c.missing, func(keys map[string]bool) bool { return len(keys) > 0 }) {
			return errOneByOne
		}
		c.w = s.newBatch()
		if steps, err = c.nextLevel(ctx); err != nil {
			return err
		}
	}
	return nil
}

// add adds a step's requests to the current level's batch, for the shards that may have its rows. It returns
// errOneByOne if the step is too large or cannot be routed.
func (c *cascade) add(step keyStep) error {
	rel, columns := step.Child, step.Columns
	if step.kind == lockParents {
		rel, columns = step.Parent, step.RefColumns
	}
	if len(step.keys) > cascadeMax || len(columns) > 1 && len(step.keys) > parentsMax || step.kind == deleteChildren && c.expectsMany(step) {
		return errOneByOne
	}
	head, tail, done := c.request(step, sqlOf(rel).name+" AS t")
	byShard := map[cluster.ShardID][]types.Row{}
	for _, key := range step.keys {
		shards := serving(c.s.m)
		if id, ok := c.w.shardOf(rel, columns, step.Types, key); ok {
			shards = []cluster.ShardID{id}
		} else if rel.Placement.Strategy == catalog.Range { // only a plan knows which shards have its ranges
			return errOneByOne
		} else {
			c.located = false
		}
		for _, id := range shards {
			byShard[id] = append(byShard[id], key)
		}
	}
	for id, keys := range byShard {
		for _, st := range matching(rel, columns, step.Types, keys) {
			st.SQL = head + st.SQL + tail
			c.w.add(id, st, nil, done)
		}
	}
	c.w.reads = c.w.reads && step.kind == expectNoChildren
	return c.s.checkFanout(len(byShard))
}

// expectsMany reports whether the statistics predict more than cascadeMax child rows for a step.
func (c *cascade) expectsMany(step keyStep) bool {
	children, parents := c.cat.Statistics(step.Child.OID), c.cat.Statistics(step.Parent.OID)
	return children != nil && parents != nil && children.Rows*float64(len(step.keys)) > max(parents.Rows, 1)*float64(cascadeMax)
}

// request returns the SQL before and after a step's WHERE condition, and the handler of a shard's reply,
// which may be nil.
func (c *cascade) request(step keyStep, table string) (head, tail string, done func(answer) error) {
	switch step.kind {
	case lockParents:
		names, columns := selectList(step.Parent, attrsOf(step.RefColumns))
		return "SELECT " + names + " FROM " + table + " WHERE ", " FOR KEY SHARE", c.expect(step.keys, columns)
	case expectNoChildren:
		return "SELECT 1 FROM " + table + " WHERE ", " LIMIT 1", func(a answer) error {
			if len(a.rows) > 0 {
				return errOneByOne
			}
			return nil
		}
	case detachChildren:
		var set []string
		for _, num := range step.Columns {
			set = append(set, sql.QuoteIdent(step.Child.Columns[num-1].Name)+" = NULL")
		}
		return "UPDATE " + table + " SET " + strings.Join(set, ", ") + " WHERE ", "", nil
	}
	attrs := c.keyAttrs(step.Child)
	if len(attrs) == 0 {
		return "DELETE FROM " + table + " WHERE ", "", nil
	}
	names, columns := selectList(step.Child, attrs)
	gone := &deletedRows{rel: step.Child}
	c.deleted = append(c.deleted, gone)
	tail = fmt.Sprintf(" RETURNING %s) SELECT * FROM gone LIMIT %d", names, cascadeMax+1)
	return "WITH gone AS (DELETE FROM " + table + " WHERE ", tail, func(a answer) error { return gone.keep(a, attrs, columns) }
}

// expect registers parent keys that must be found, and returns a reply handler that ticks off those that a
// shard has locked.
func (c *cascade) expect(keys []types.Row, columns []ir.Col) func(answer) error {
	missing := make(map[string]bool, len(keys))
	for _, key := range keys {
		missing[string(exec.KeyID(key))] = true
	}
	c.missing = append(c.missing, missing)
	return func(a answer) error {
		for _, raw := range a.rows {
			key, err := decode(columns, raw)
			if err != nil {
				return err
			}
			delete(missing, string(exec.KeyID(key)))
		}
		return nil
	}
}

func attrsOf(columns []int16) []int {
	attrs := make([]int, len(columns))
	for i, num := range columns {
		attrs[i] = int(num) - 1
	}
	return attrs
}

// selectList returns the SQL select list and the types of a table's columns at the given positions.
func selectList(rel *catalog.Relation, attrs []int) (string, []ir.Col) {
	names, columns := make([]string, len(attrs)), make([]ir.Col, len(attrs))
	for i, attr := range attrs {
		names[i], columns[i].Type = column(rel.Columns[attr].Name), rel.Columns[attr].Type
	}
	return strings.Join(names, ", "), columns
}

// keyAttrs returns the positions of the columns that a table's global indexes and children depend on.
func (c *cascade) keyAttrs(rel *catalog.Relation) []int {
	var columns []int16
	for _, x := range rel.AllIndexes() {
		if x.Global == 0 {
			continue
		}
		key, plain := x.Columns()
		if !plain || x.Where != "" {
			return visibleAttrs(rel)
		}
		primary, _ := rel.PrimaryKey.Columns()
		columns = slices.Concat(columns, key, primary)
	}
	for _, ref := range rel.Referenced {
		k, _ := binder.NewForeignKey(c.cat, ref) // supports has found it
		columns = append(columns, k.RefColumns...)
	}
	slices.Sort(columns)
	return attrsOf(slices.Compact(columns))
}

func (d *deletedRows) keep(a answer, attrs []int, columns []ir.Col) error {
	if len(a.rows) > cascadeMax {
		return errOneByOne
	}
	for _, raw := range a.rows {
		values, err := decode(columns, raw)
		if err != nil {
			return err
		}
		row := make(types.Row, len(d.rel.Columns))
		for i, attr := range attrs {
			row[attr] = values[i]
		}
		d.rows = append(d.rows, row)
	}
	return nil
}

// matching returns WHERE conditions, with parameters, that together select the rows with the given keys: one
// for all keys of a single column, and otherwise one for each key.
func matching(rel *catalog.Relation, columns []int16, typs []types.Type, keys []types.Row) (out []remote.Statement) {
	if len(columns) == 1 && len(keys) > 1 {
		oid, values := typs[0].OID, make([]types.Value, len(keys))
		for i, key := range keys {
			values[i] = key[0]
		}
		list := param(types.T(types.ArrayOf(oid)), types.NewArray(oid, values))
		return []remote.Statement{{SQL: column(rel.Columns[columns[0]-1].Name) + " = ANY ($1)", Params: []remote.Param{list}, Result: remote.Binary}}
	}
	for _, key := range keys {
		st, conds := remote.Statement{Result: remote.Binary}, make([]string, len(columns))
		for i, num := range columns {
			st.Params = append(st.Params, param(typs[i], key[i]))
			conds[i] = column(rel.Columns[num-1].Name) + " = $" + strconv.Itoa(i+1)
		}
		st.SQL = strings.Join(conds, " AND ")
		out = append(out, st)
	}
	return out
}

// nextLevel adds the removal of the deleted rows' global index entries to the batch, and returns the steps
// for those rows' children.
func (c *cascade) nextLevel(ctx context.Context) (steps []keyStep, err error) {
	for _, d := range c.deleted {
		tables, err := c.s.globalIndexes(ctx, d.rel)
		if err != nil {
			return nil, err
		}
		for _, k := range tables {
			for _, row := range d.rows {
				if e, err := c.s.entryOf(k, row, 0); err != nil {
					return nil, err
				} else if e.row != nil {
					k.remove(c.w, e)
				}
			}
		}
		for _, ref := range d.rel.Referenced {
			k, _ := binder.NewForeignKey(c.cat, ref) // supports has found it
			kind, _ := stepAfter(k, true)
			if keys := d.keysOf(k.RefColumns); len(keys) > 0 {
				steps = append(steps, keyStep{k, kind, keys})
			}
		}
	}
	return steps, nil
}

// keysOf returns the deleted rows' values in some columns. It omits keys with a NULL, which nothing can
// reference.
func (d *deletedRows) keysOf(columns []int16) (keys []types.Row) {
	for _, row := range d.rows {
		key := make(types.Row, len(columns))
		for i, num := range columns {
			key[i] = row[num-1]
		}
		if !slices.ContainsFunc(key, types.Value.IsNull) {
			keys = append(keys, key)
		}
	}
	return keys
}
