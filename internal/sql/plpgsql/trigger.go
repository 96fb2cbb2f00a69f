package plpgsql

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Firing is one call of a trigger function. Rows are laid out as Rel.Columns.
type Firing struct {
	Trigger  *catalog.Trigger
	Rel      *catalog.Relation
	Event    catalog.TriggerType
	Old, New types.Row // nil where the event or the level has none
	// OldTable and NewTable are the transition tables, made by TransitionTable.
	OldTable, NewTable types.Value
}

// triggerVariables are the predefined variables of a trigger function.
type triggerVariables struct {
	old, new           *declaration
	oldTable, newTable *declaration
	first              int // index of the first of triggerNames
	last               firingConstants
}

// firingConstants is what all firings of one trigger for one event share.
type firingConstants struct {
	trigger *catalog.Trigger
	rel     *catalog.Relation
	event   catalog.TriggerType
	shape   *shape
	vars    []variable // of triggerNames
}

var triggerNames = []string{
	"tg_name", "tg_when", "tg_level", "tg_op", "tg_relid", "tg_relname", "tg_table_name", "tg_table_schema", "tg_nargs", "tg_argv",
}

func newTriggerVariables(p *program) *triggerVariables {
	t := &triggerVariables{old: p.newVariable("old"), new: p.newVariable("new"), oldTable: p.newVariable(""), newTable: p.newVariable("")}
	p.predefine("old", t.old)
	p.predefine("new", t.new)
	t.first = p.variables
	for _, name := range triggerNames {
		p.predefine(name, p.newVariable(name))
	}
	return t
}

func (t *triggerVariables) constants(e *Firing) firingConstants {
	if t.last.trigger == e.Trigger && t.last.rel == e.Rel && t.last.event == e.Event {
		return t.last
	}
	text := func(oid types.OID, s string) variable { return variable{value: types.Text(s), typ: plainType(oid)} }
	argv := variable{typ: plainType(types.ArrayOf(types.TextOID))}
	if n := len(e.Trigger.Args); n > 0 {
		a := &types.Array{Elem: types.TextOID, Dims: []int{n}, Lower: []int{0}}
		for _, arg := range e.Trigger.Args {
			a.Elems = append(a.Elems, types.Text(arg))
		}
		argv.value = types.ArrayValue(a)
	}
	t.last = firingConstants{e.Trigger, e.Rel, e.Event, shapeOfRelation(e.Rel), []variable{
		text(types.NameOID, e.Trigger.Name), text(types.TextOID, e.Trigger.Type.Timing()), text(types.TextOID, e.Trigger.Type.Level()),
		text(types.TextOID, e.Event.Events()[0]),
		{value: types.Int(int64(e.Rel.OID)), typ: plainType(types.OIDOID)},
		text(types.NameOID, e.Rel.Name), text(types.NameOID, e.Rel.Name), text(types.NameOID, e.Rel.Schema),
		{value: types.Int(int64(len(e.Trigger.Args))), typ: plainType(types.Int4OID)},
		argv,
	}}
	return t.last
}

func shapeOfRelation(rel *catalog.Relation) *shape {
	s := &shape{}
	for _, c := range rel.Visible() {
		s.names, s.types = append(s.names, c.Name), append(s.types, c.Type)
		s.collations, s.declared = append(s.collations, c.Collation), append(s.declared, c.Domain)
	}
	return s
}

// visibleRecord returns a stored row as a record without its dropped and hidden columns.
func visibleRecord(rel *catalog.Relation, s *shape, row types.Row) types.Value {
	switch {
	case row == nil:
		return types.Null
	case len(s.types) == len(rel.Columns):
		return s.record(row[:len(s.types)])
	}
	fields := make([]types.Value, 0, len(s.types))
	for i := range rel.Columns {
		if c := &rel.Columns[i]; !c.Dropped && !c.Hidden {
			fields = append(fields, row[i])
		}
	}
	return s.record(fields)
}

// TransitionTable returns rows of a relation as the value of a transition table.
func TransitionTable(rel *catalog.Relation, rows []types.Row) types.Value {
	s, records := shapeOfRelation(rel), make([]types.Value, len(rows))
	for i, row := range rows {
		records[i] = visibleRecord(rel, s, row)
	}
	return types.NewArray(types.RecordOID, records)
}

// Fire runs a trigger function. For a row trigger that fires before the change it returns the row
// to go on with, or nil to skip the change.
func (in *Interpreter) Fire(ctx context.Context, r *catalog.Routine, e *Firing) (types.Row, error) {
	defer in.memory.restore(in.memory.held)
	f, err := in.newFrame(ctx, r)
	if err != nil {
		return nil, err
	}
	t := f.program.trigger
	known := t.constants(e)
	copy(f.vars[t.first:], known.vars)
	row, table := catalog.TypeRef{Type: types.T(types.RecordOID), Row: e.Rel.OID}, plainType(types.ArrayOf(types.RecordOID))
	f.vars[t.old.index] = variable{value: visibleRecord(e.Rel, known.shape, e.Old), typ: row, shape: known.shape}
	f.vars[t.new.index] = variable{value: visibleRecord(e.Rel, known.shape, e.New), typ: row, shape: known.shape}
	f.vars[t.oldTable.index] = variable{value: e.OldTable, typ: table, shape: known.shape}
	f.vars[t.newTable.index] = variable{value: e.NewTable, typ: table, shape: known.shape}
	f.firing = e
	in.triggers++
	defer func() { in.triggers-- }()
	if err := in.run(f); err != nil {
		return nil, err
	}
	if typ := e.Trigger.Type; f.result.IsNull() || !typ.Has(catalog.TriggerRow) || !typ.Has(catalog.TriggerBefore|catalog.TriggerInstead) {
		return nil, nil
	}
	return e.storedRow(f.result, known.shape)
}

// storedRow lays out the record that a trigger returned like the rows of the relation.
func (e *Firing) storedRow(record types.Value, s *shape) (types.Row, error) {
	if !slices.EqualFunc(record.RecordTypes(), s.types, func(a, b types.Type) bool { return a.OID == b.OID }) {
		return nil, types.Errorf("42804", "returned row structure does not match the structure of the triggering table")
	}
	if e.New == nil {
		return e.Old, nil
	}
	out, fields, same := slices.Clone(e.New), record.AsRecord(), slices.Equal(record.RecordTypes(), s.types)
	for i := range e.Rel.Columns {
		c := &e.Rel.Columns[i]
		if c.Dropped || c.Hidden {
			continue
		}
		out[i], fields = fields[0], fields[1:]
		if !same {
			var err error
			if out[i], err = types.Coerce(out[i], c.Type, false); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}
