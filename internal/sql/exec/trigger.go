package exec

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// RowEvent is a firing of an AFTER ROW trigger that waits for the end of its statement.
type RowEvent struct {
	Trigger  *ir.Trigger
	Of       *ir.Triggers
	Old, New types.Row
}

// Transition holds the rows that a statement has changed in one relation by one kind of event.
type Transition struct {
	Rel      types.OID
	Event    catalog.TriggerType
	Old, New []types.Row
}

// TransitionOf returns the changed rows for some triggers, none at first.
func (l *KeyLog) TransitionOf(t *ir.Triggers) *Transition {
	return l.transition(t.Rel.OID, t.Event)
}

func (l *KeyLog) transition(rel types.OID, event catalog.TriggerType) *Transition {
	for _, t := range l.transitions {
		if t.Rel == rel && t.Event == event {
			return t
		}
	}
	l.transitions = append(l.transitions, &Transition{Rel: rel, Event: event})
	return l.transitions[len(l.transitions)-1]
}

// Append adds the log of another part of the same statement.
func (l *KeyLog) Append(part *KeyLog) {
	l.Entries, l.Events = append(l.Entries, part.Entries...), append(l.Events, part.Events...)
	for w, rows := range part.Routed {
		l.countRouted(w, rows)
	}
	for _, t := range part.transitions {
		all := l.transition(t.Rel, t.Event)
		all.Old, all.New = append(all.Old, t.Old...), append(all.New, t.New...)
	}
}

// errSkipped reports that a trigger has cancelled the change of a row.
var errSkipped = errors.New("a trigger skipped the row")

// rowTriggers fires the row triggers of a writing node.
type rowTriggers struct {
	*ir.Triggers
	env       *Env
	generated *assigner
	// domains and bounds are the checks that a new row must pass before its triggers, and after each that a
	// partition has inherited.
	domains, bounds checker
	// moved reports that the inserted rows come from another partition, with their generated columns.
	moved bool
}

// rowTriggers returns nil for a node without triggers. checks are those of the node's new rows.
func (env *Env) rowTriggers(t *ir.Triggers, checks []ir.Check) (r *rowTriggers, err error) {
	if t == nil {
		return nil, nil
	}
	if r = (&rowTriggers{Triggers: t, env: env}); len(t.BeforeRow) == 0 {
		return r, nil
	}
	if r.domains, err = env.checkerOf(t.Rel, checks, func(c ir.Check) bool { return c.Early }); err != nil {
		return nil, err
	}
	if r.bounds, err = env.checkerOf(t.Rel, checks, func(c ir.Check) bool { return c.Partition && t.Event == catalog.TriggerInsert }); err != nil {
		return nil, err
	}
	r.generated, err = env.assigner(t.Generated)
	return r, err
}

// oneAtATime reports whether each row must be written before the next one's triggers fire, because
// they may read the table.
func (r *rowTriggers) oneAtATime() bool { return r != nil && r.Nests && len(r.BeforeRow) > 0 }

func (r *rowTriggers) applies(t *ir.Trigger, old, fresh types.Row) (bool, error) {
	if t.Cond == nil {
		return true, nil
	}
	cond, err := r.env.compile(t.Cond)
	if err != nil {
		return false, err
	}
	width := len(r.Rel.Columns)
	both := make(types.Row, 2*width)
	copy(both[:width], old)
	copy(both[width:], fresh)
	v, err := cond(r.env, both)
	return v.IsTrue(), err
}

// before fires the BEFORE or INSTEAD OF triggers and returns the row to write, or errSkipped. old
// is nil for an insert, and fresh for a delete.
func (r *rowTriggers) before(old, fresh types.Row) (types.Row, error) {
	if r == nil || len(r.BeforeRow) == 0 {
		return fresh, nil
	}
	if err := r.domains.check(fresh); err != nil {
		return nil, err
	}
	for i := range r.BeforeRow {
		t := &r.BeforeRow[i]
		if ok, err := r.applies(t, old, fresh); err != nil {
			return nil, err
		} else if !ok {
			continue
		}
		if t.Routine != nil && len(r.Generated) > 0 && !r.moved { // they are computed afterwards
			fresh = slices.Clone(fresh)
			for _, a := range r.Generated {
				fresh[a.Attr] = types.Null
			}
		}
		row, err := Fire(r.env, t, &plpgsql.Firing{Trigger: t.Trigger, Rel: r.Rel, Event: r.Event, Old: old, New: fresh})
		switch {
		case err != nil:
			return nil, err
		case row == nil:
			return nil, errSkipped
		case fresh == nil || slices.Equal(fresh, row):
			continue
		}
		if fresh = row; t.Parent != 0 {
			if err := r.bounds.check(fresh); err != nil {
				return nil, movedBy(err, types.Errorf("0A000", "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported").
					WithDetail("Before executing trigger %q, the row was to be in partition %q.", t.Name, r.Rel.Schema+"."+r.Rel.Name))
			}
		}
	}
	if len(r.Generated) == 0 {
		return fresh, nil
	}
	return r.generated.apply(r.env, fresh, len(fresh))
}

// beforeInserts fires before for each row of a batch. It returns those to insert and, if there are
// triggers, their positions in the batch.
func (r *rowTriggers) beforeInserts(batch []types.Row) (out []types.Row, positions []int, err error) {
	if r == nil || len(r.BeforeRow) == 0 {
		return batch, nil, nil
	}
	for i, row := range batch {
		row, err := r.before(nil, row)
		if err == nil {
			out, positions = append(out, row), append(positions, i)
		} else if !errors.Is(err, errSkipped) {
			return nil, nil, err
		}
	}
	return out, positions, nil
}

// after queues the AFTER triggers of a changed row in the statement's log.
func (r *rowTriggers) after(old, fresh types.Row) error {
	if r == nil {
		return nil
	}
	log, kept := r.env.Log, r.Transitions
	for i := range r.AfterRow {
		t := &r.AfterRow[i]
		ok, err := r.applies(t, old, fresh)
		if err != nil {
			return err
		}
		if ok {
			log.Events, kept = append(log.Events, RowEvent{t, r.Triggers, old, fresh}), true
		}
	}
	if r.Transitions {
		t := log.TransitionOf(r.Triggers)
		if old != nil {
			t.Old = append(t.Old, old)
		}
		if fresh != nil {
			t.New = append(t.New, fresh)
		}
	}
	if !kept {
		return nil
	}
	return r.env.grow(rowSize(old) + rowSize(fresh))
}

// Fire runs the function of a trigger; see plpgsql.Interpreter.Fire.
func Fire(env *Env, t *ir.Trigger, firing *plpgsql.Firing) (types.Row, error) {
	if t.Routine == nil {
		return fireBuiltin(env, firing)
	}
	row, err := env.Routines.Fire(env.Builtin.Ctx, t.Routine, firing)
	return row, env.Nested.note(t.Routine, err)
}

// fireBuiltin runs one of PostgreSQL's own trigger functions.
func fireBuiltin(env *Env, e *plpgsql.Firing) (types.Row, error) {
	name := builtin.FuncByOID(e.Trigger.Function).Name
	if strings.HasPrefix(name, "tsvector_update_trigger") {
		return updateTSVector(env, e, strings.HasSuffix(name, "_column"))
	}
	if t := e.Trigger.Type; !t.Has(catalog.TriggerRow) || !t.Has(catalog.TriggerBefore) || e.Event != catalog.TriggerUpdate {
		return nil, types.Errorf("39P01", "%s: must be fired before each row of an update", name)
	}
	typs := make([]types.Type, len(e.Rel.Columns))
	for i := range typs {
		typs[i] = e.Rel.Columns[i].Type
	}
	if bytes.Equal(types.AppendRow(nil, typs, e.Old), types.AppendRow(nil, typs, e.New)) {
		return nil, nil
	}
	return e.New, nil
}

// updateTSVector is tsvector_update_trigger. Its arguments name the tsvector column, a configuration
// or with byColumn the column that has one, and the text columns.
func updateTSVector(env *Env, e *plpgsql.Firing, byColumn bool) (_ types.Row, err error) {
	args := e.Trigger.Args
	if e.New == nil || !e.Trigger.Type.Has(catalog.TriggerBefore) || len(args) < 3 {
		return nil, types.Errorf("39P01", "tsvector_update_trigger must be fired before each inserted or updated row, with at least three arguments")
	}
	row := slices.Clone(e.New)
	column := func(name string, allowed ...types.OID) *types.Value {
		switch c, ok := e.Rel.Column(name); {
		case err != nil:
		case !ok:
			err = types.Errorf("42703", "column %q does not exist", name)
		case !slices.Contains(allowed, c.Type.OID):
			err = types.Errorf("42804", "column %q is not of %s type", name, allowed[0].Name())
		default:
			return &row[c.Num-1]
		}
		return new(types.Value)
	}
	var config types.Value
	switch {
	case byColumn:
		config = *column(args[1], types.RegconfigOID)
	case strings.Contains(args[1], "."):
		config, err = env.Builtin.Input(types.T(types.RegconfigOID), args[1])
	default:
		err = types.Errorf("22023", "text search configuration name %q must be schema-qualified", args[1])
	}
	vector := column(args[0], types.TSVectorOID)
	var texts []string
	for _, name := range args[2:] {
		texts = append(texts, column(name, types.TextOID, types.VarcharOID, types.CITextOID).AsText())
	}
	if err == nil && config.IsNull() {
		err = types.Errorf("22004", "configuration column %q must not be null", args[1])
	}
	if err == nil {
		*vector, err = env.Builtin.TSVector(config, strings.Join(texts, " "))
	}
	return row, err
}

// lockFirst locks the rows that a statement is about to change, before it calls a routine for any
// of them. A concurrent change then restarts the statement while the routines have done nothing. A
// run that holds its rows may ask for the same.
func (w *writer) lockFirst(ctx context.Context, env *Env, rows []types.Row) ([]types.Row, error) {
	if !w.locksFirst(env) || len(rows) == 0 {
		return rows, nil
	}
	target := ir.LockTarget{Rel: w.table, Key: w.keyPositions(), Slot: w.rel}
	if w.leaves != nil {
		target.Partitions = w.leaves.partitions
	}
	return env.lock(ctx, &ir.Lock{Strength: w.strength, Targets: []ir.LockTarget{target}}, rows)
}

func (w *writer) locksFirst(env *Env) bool {
	holder, holds := env.Source.(recheck.Source)
	wanted := env.Nested != nil || holds && holder.LocksFirst()
	return wanted && w.table.Kind == catalog.KindTable && !w.table.Temp
}

// viewTables accepts the changes of a view, which its INSTEAD OF triggers have carried out.
type viewTables struct{ Tables }

func (viewTables) Insert(_ context.Context, _ *Env, _ *ir.Insert, rows []types.Row, _ Conflict) ([]types.Row, error) {
	return rows, nil
}

func (viewTables) Update(_ context.Context, _ *Env, _ *ir.Update, changes []Change) ([]bool, error) {
	return slices.Repeat([]bool{true}, len(changes)), nil
}

func (viewTables) Delete(_ context.Context, _ *Env, _ *ir.Delete, changes []Change) ([]bool, error) {
	return slices.Repeat([]bool{true}, len(changes)), nil
}
