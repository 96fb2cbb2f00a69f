package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// pgTrigger is the OID of pg_trigger.
const pgTrigger types.OID = 2620

// eachTrigger calls f for every trigger of every visible relation.
func (v *View) eachTrigger(f func(*catalog.Relation, *catalog.Trigger)) {
	v.relations(func(r *catalog.Relation) {
		for i := range r.Triggers {
			f(r, &r.Triggers[i])
		}
	})
}

// ownedTrigger is a trigger with its relation.
type ownedTrigger struct {
	rel *catalog.Relation
	*catalog.Trigger
}

// indexTriggers maps the OIDs of triggers, and of their constraints, to them.
func (v *View) indexTriggers() map[types.OID]ownedTrigger {
	out := map[types.OID]ownedTrigger{}
	v.eachTrigger(func(r *catalog.Relation, t *catalog.Trigger) {
		out[t.OID], out[cmp.Or(t.Constraint, t.OID)] = ownedTrigger{r, t}, ownedTrigger{r, t}
	})
	return out
}

func (v *View) triggers(emit func(fields)) {
	v.eachTrigger(func(r *catalog.Relation, t *catalog.Trigger) {
		var args []byte
		for _, arg := range t.Args {
			args = append(append(args, arg...), 0)
		}
		row := fields{
			"oid": t.OID, "tgrelid": r.OID, "tgparentid": t.Parent, "tgname": t.Name, "tgfoid": t.Function, "tgtype": int16(t.Type), "tgenabled": t.Enabled,
			"tgconstrrelid": t.From, "tgconstraint": t.Constraint, "tgdeferrable": t.Deferrable, "tginitdeferred": t.InitiallyDeferred,
			"tgnargs": len(t.Args), "tgattr": t.Columns, "tgargs": types.Bytes(args),
		}
		for column, value := range map[string]string{"tgqual": t.When, "tgoldtable": t.OldTable, "tgnewtable": t.NewTable} {
			if value != "" {
				row[column] = value
			}
		}
		emit(row)
	})
}

// triggerStatement is the statement that creates a trigger, without its condition, with names as a search path needs them.
func (v *View) triggerStatement(r *catalog.Relation, t *catalog.Trigger, path []string) *sql.CreateTrigger {
	s := &sql.CreateTrigger{
		Name: t.Name, Table: sql.Name{r.Schema, r.Name}, Timing: strings.ToLower(t.Type.Timing()), Row: t.Type.Has(catalog.TriggerRow),
		OldTable: t.OldTable, NewTable: t.NewTable, Args: t.Args,
		Constraint: t.Constraint != 0, Deferrable: t.Deferrable, InitiallyDeferred: t.InitiallyDeferred,
	}
	for _, event := range t.Type.Events() {
		s.Events = append(s.Events, strings.ToLower(event))
	}
	for _, num := range t.Columns {
		s.Columns = append(s.Columns, r.Columns[num-1].Name)
	}
	if from, ok := v.cat.ByOID(t.From); ok {
		s.From = sql.Name{from.Schema, from.Name}
	}
	if f, ok := v.cat.FunctionByOID(t.Function); ok {
		if s.Function = (sql.Name{f.Schema, f.Name}); slices.Contains(path, f.Schema) {
			s.Function = s.Function[1:]
		}
	} else if f := builtin.FuncByOID(t.Function); f != nil {
		s.Function = sql.Name{f.Name}
	}
	return s
}

// triggerDef is pg_get_triggerdef. Its pretty form omits a visible table's schema and spare parentheses.
func (v *View) triggerDef(t ownedTrigger, p printer) string {
	s := v.triggerStatement(t.rel, t.Trigger, p.path)
	if p.pretty && v.visible(t.rel.Schema, t.rel.Name, p.path) {
		s.Table = s.Table[1:]
	}
	text := sql.Print(s)
	if t.When != "" { // it stands before the function, whose text ends the statement
		function := sql.Print(&sql.CreateTrigger{Name: "t", Table: sql.Name{"t"}, Function: s.Function, Args: s.Args})
		function = function[strings.Index(function, " EXECUTE FUNCTION "):]
		text = strings.TrimSuffix(text, function) + " WHEN (" + p.condition(t.Trigger, t.rel) + ")" + function
	}
	return text
}

// triggerConstraintDef is pg_get_constraintdef of a constraint trigger.
func triggerConstraintDef(t *catalog.Trigger) string {
	switch {
	case t.InitiallyDeferred:
		return "TRIGGER DEFERRABLE INITIALLY DEFERRED"
	case t.Deferrable:
		return "TRIGGER DEFERRABLE"
	}
	return "TRIGGER"
}

func (v *View) infoTriggers(emit func(fields)) {
	type position struct {
		rel   types.OID
		event string
		kind  catalog.TriggerType
	}
	db, order := v.cat.Database().Name, map[position]int{}
	v.eachTrigger(func(r *catalog.Relation, t *catalog.Trigger) {
		s := v.triggerStatement(r, t, nobody{}.SearchPath())
		whole, condition := sql.Print(s), ""
		if t.When != "" {
			condition = v.printer(nobody{}, false).condition(t, r)
		}
		for _, event := range (t.Type &^ catalog.TriggerTruncate).Events() {
			at := position{r.OID, event, t.Type & (catalog.TriggerRow | catalog.TriggerBefore | catalog.TriggerInstead)}
			order[at]++
			row := fields{
				"trigger_catalog": db, "trigger_schema": r.Schema, "trigger_name": t.Name, "event_manipulation": event,
				"event_object_catalog": db, "event_object_schema": r.Schema, "event_object_table": r.Name, "action_order": order[at],
				"action_statement": whole[strings.Index(whole, " EXECUTE FUNCTION ")+1:], "action_orientation": t.Type.Level(),
				"action_timing": t.Type.Timing(),
			}
			for column, value := range map[string]string{
				"action_condition": condition, "action_reference_old_table": t.OldTable, "action_reference_new_table": t.NewTable,
			} {
				if value != "" {
					row[column] = value
				}
			}
			emit(row)
		}
	})
}
