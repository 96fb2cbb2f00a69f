package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// builtinTriggers are PostgreSQL's own trigger functions that Helios has.
var builtinTriggers = []string{"suppress_redundant_updates_trigger", "tsvector_update_trigger", "tsvector_update_trigger_column"}

func (a *applier) createTrigger(s *sql.CreateTrigger) error {
	r, err := a.resolve(s.Table)
	if err != nil {
		return err
	}
	t := catalog.Trigger{
		Name: types.TruncateName(s.Name), Type: triggerType(s), Enabled: 'O', Args: s.Args, OldTable: s.OldTable, NewTable: s.NewTable,
		Deferrable: s.Deferrable, InitiallyDeferred: s.InitiallyDeferred,
	}
	if err := cmp.Or(checkTriggerTarget(r, t.Type), checkTriggerClauses(r, t.Type, s)); err != nil {
		return err
	}
	if r.Virtual || r.Hidden || !a.cat().May(a.user.OID, a.cat().Access(r), "t") {
		return binder.Denied(r)
	}
	if t.Function, err = a.triggerFunction(s.Function); err != nil {
		return err
	}
	if err := cmp.Or(setTriggerColumns(&t, r, s.Columns), a.setTriggerWhen(&t, r, s.When)); err != nil {
		return err
	}
	if s.From != nil {
		from, err := a.resolve(s.From)
		if err != nil {
			return err
		}
		t.From = from.OID
	}
	next := r.Clone()
	switch old, exists := next.Trigger(t.Name); {
	case !exists:
		if t.OID = a.edit.NextOID(); s.Constraint {
			t.Constraint = a.edit.NextOID()
		}
		next.Triggers = append(next.Triggers, t)
	case !s.Replace || old.Constraint != 0:
		return types.Errorf("42710", "trigger %q for relation %q already exists", t.Name, r.Name)
	default:
		t.OID, t.Comment = old.OID, old.Comment
		*old = t
	}
	return a.storeTriggers(next)
}

// storeTriggers stores a relation whose triggers have changed. Transactions that have written to
// it end first, so that none writes a part of its rows under the old triggers.
func (a *applier) storeTriggers(r *catalog.Relation) error {
	slices.SortFunc(r.Triggers, func(a, b catalog.Trigger) int { return strings.Compare(a.Name, b.Name) })
	a.keepWritersOut(r)
	return a.edit.ReplaceRelation(r)
}

func triggerType(s *sql.CreateTrigger) catalog.TriggerType {
	t := map[string]catalog.TriggerType{"before": catalog.TriggerBefore, "instead of": catalog.TriggerInstead}[s.Timing]
	if s.Row {
		t |= catalog.TriggerRow
	}
	for _, event := range s.Events {
		t |= catalog.TriggerInsert << slices.Index(catalog.TriggerEvents, strings.ToUpper(event))
	}
	return t
}

func checkTriggerTarget(r *catalog.Relation, t catalog.TriggerType) error {
	refuse := func(detail string) error {
		return types.Errorf("42809", "%q is %s", r.Name, article(words[kindOf(r)])).WithDetail("%s", detail)
	}
	switch kind, instead := kindOf(r), t.Has(catalog.TriggerInstead); {
	case kind != catalog.KindTable && kind != catalog.KindView:
		return refuse("Only tables and views can have triggers.")
	case kind == catalog.KindTable && instead:
		return refuse("Tables cannot have INSTEAD OF triggers.")
	case kind == catalog.KindView && !instead && t.Has(catalog.TriggerRow):
		return refuse("Views cannot have row-level BEFORE or AFTER triggers.")
	case kind == catalog.KindView && t.Has(catalog.TriggerTruncate):
		return refuse("Views cannot have TRUNCATE triggers.")
	}
	return nil
}

func checkTriggerClauses(r *catalog.Relation, t catalog.TriggerType, s *sql.CreateTrigger) error {
	row, instead := t.Has(catalog.TriggerRow), t.Has(catalog.TriggerInstead)
	switch {
	case row && t.Has(catalog.TriggerTruncate):
		return types.Errorf("0A000", "TRUNCATE FOR EACH ROW triggers are not supported")
	case instead && !row:
		return types.Errorf("0A000", "INSTEAD OF triggers must be FOR EACH ROW")
	case instead && (s.When != nil || len(s.Columns) > 0):
		return types.Errorf("0A000", "INSTEAD OF triggers cannot have WHEN conditions or column lists")
	case s.OldTable+s.NewTable == "":
		return nil
	case r.Kind == catalog.KindView:
		return types.Errorf("42809", "%q is a view", r.Name).WithDetail("Triggers on views cannot have transition tables.")
	case t.Timing() != "AFTER":
		return types.Errorf("42P17", "transition table name can only be specified for an AFTER trigger")
	case t.Has(catalog.TriggerTruncate), len(s.Events) > 1, len(s.Columns) > 0:
		return types.Errorf("0A000", "transition tables require exactly one of INSERT, UPDATE and DELETE, without a column list")
	case s.NewTable != "" && t.Has(catalog.TriggerDelete):
		return types.Errorf("42P17", "NEW TABLE can only be specified for an INSERT or UPDATE trigger")
	case s.OldTable != "" && t.Has(catalog.TriggerInsert):
		return types.Errorf("42P17", "OLD TABLE can only be specified for a DELETE or UPDATE trigger")
	case s.OldTable == s.NewTable:
		return types.Errorf("42P17", "OLD TABLE name and NEW TABLE name cannot be the same")
	}
	return nil
}

func (a *applier) triggerFunction(name sql.Name) (types.OID, error) {
	if bare := name[len(name)-1]; len(name) == 1 || name[0] == "pg_catalog" {
		if own := builtin.FuncsByName(bare); len(own) > 0 && own[0].Ret == types.TriggerOID {
			if !slices.Contains(builtinTriggers, bare) {
				return 0, notYet("the trigger function "+bare, "Use a generated column, or a function in PL/pgSQL.")
			}
			return own[0].OID, nil
		}
	}
	f, err := a.findRoutine("function", sql.Signature{Name: name, Listed: true})
	switch {
	case err != nil:
		return 0, err
	case !a.cat().May(a.user.OID, f.Access(), "X"):
		return 0, types.Errorf("42501", "permission denied for function %s", f.Name)
	case f.Result.Type.OID != types.TriggerOID:
		return 0, types.Errorf("42P17", "function %s must return type trigger", f.Name)
	}
	return f.OID, nil
}

func setTriggerColumns(t *catalog.Trigger, r *catalog.Relation, names []string) error {
	for _, name := range names {
		c, ok := r.Column(name)
		switch {
		case !ok || c.Hidden:
			return types.Errorf("42703", "column %q of relation %q does not exist", name, r.Name)
		case slices.Contains(t.Columns, c.Num):
			return types.Errorf("42701", "column %q specified more than once", name)
		}
		t.Columns = append(t.Columns, c.Num)
	}
	return nil
}

func (a *applier) setTriggerWhen(t *catalog.Trigger, r *catalog.Relation, when sql.Expr) error {
	if when == nil {
		return nil
	}
	if binder.HasQuery(when) {
		return types.Errorf("0A000", "cannot use subquery in trigger WHEN condition")
	}
	when, env := sql.Clone(when), a.bind()
	env.Meanings = &binder.Meanings{}
	bound, err := binder.BindWhen(when, r, env)
	if err != nil {
		return err
	}
	ir.Walk(bound, func(e ir.Expr) bool {
		c, ok := e.(*ir.Column)
		switch {
		case !ok:
		case !t.Type.Has(catalog.TriggerRow):
			err = types.Errorf("42P17", "statement trigger's WHEN condition cannot reference column values")
		case c.Index < len(r.Columns) && t.Type.Has(catalog.TriggerInsert):
			err = types.Errorf("42P17", "INSERT trigger's WHEN condition cannot reference OLD values")
		case c.Index >= len(r.Columns) && t.Type.Has(catalog.TriggerDelete):
			err = types.Errorf("42P17", "DELETE trigger's WHEN condition cannot reference NEW values")
		case c.Index >= len(r.Columns) && t.Type.Has(catalog.TriggerBefore) && r.Columns[c.Index-len(r.Columns)].Generated != 0:
			err = types.Errorf("42P17", "BEFORE trigger's WHEN condition cannot reference NEW generated columns")
		}
		return err == nil
	})
	qualifyCalls(when, env.Meanings)
	err = cmp.Or(err, storedValues{a}.fixConstants(when, env.Meanings))
	t.When = sql.PrintExpr(applied(when, func(n any) {
		if cast, ok := n.(*sql.Cast); ok {
			cast.Type = a.qualifyType(cast.Type)
		}
	}))
	return err
}

func errNoTrigger(name string, r *catalog.Relation) error {
	return types.Errorf("42704", "trigger %q for table %q does not exist", name, r.Name)
}

// changeTrigger calls change with copies of a relation that the user owns and of one of its triggers.
func (a *applier) changeTrigger(table sql.Name, name string, change func(*catalog.Relation, *catalog.Trigger) error) error {
	r, err := a.relation(table, false, catalog.KindTable, catalog.KindView)
	if err != nil {
		return err
	}
	next := r.Clone()
	t, ok := next.Trigger(name)
	if !ok {
		return errNoTrigger(name, r)
	}
	if err := change(next, t); err != nil {
		return err
	}
	return a.storeTriggers(next)
}

func (a *applier) renameTrigger(s *sql.RenameTrigger) error {
	return a.changeTrigger(s.Table, s.Name, func(r *catalog.Relation, t *catalog.Trigger) error {
		name := types.TruncateName(s.NewName)
		if _, taken := r.Trigger(name); taken && name != t.Name {
			return types.Errorf("42710", "trigger %q for relation %q already exists", name, r.Name)
		}
		t.Name = name
		return nil
	})
}

func (a *applier) dropTrigger(s *sql.DropTrigger) error {
	err := a.changeTrigger(s.Table, s.Name, func(r *catalog.Relation, _ *catalog.Trigger) error {
		r.Triggers = slices.DeleteFunc(r.Triggers, func(t catalog.Trigger) bool { return t.Name == s.Name })
		return nil
	})
	if code := types.CodeOf(err); s.IfExists && (code == "42704" || code == "42P01") {
		a.notice("00000", "trigger %q for relation %q does not exist, skipping", s.Name, strings.Join(s.Table, "."))
		return nil
	}
	return err
}

// switchTriggers is ALTER TABLE … ENABLE TRIGGER and DISABLE TRIGGER.
func (a *applier) switchTriggers(r *catalog.Relation, c *sql.AlterCmd) error {
	state := byte('O')
	for word, letter := range map[string]byte{"disable": 'D', "always": 'A', "replica": 'R'} {
		if strings.Contains(c.Kind, word) {
			state = letter
		}
	}
	if _, ok := r.Trigger(c.Name); !ok && c.Name != "" {
		return errNoTrigger(c.Name, r)
	}
	next := r.Clone()
	if keys := foreignKeyOIDs(r); keys != nil && strings.HasSuffix(c.Kind, " all") {
		if !a.user.Superuser {
			return types.Errorf("42501", "permission denied: only a superuser can switch the foreign keys of table %q", r.Name)
		}
		if next.DisabledKeys = nil; state == 'D' {
			next.DisabledKeys = keys
		}
	}
	for i := range next.Triggers {
		if t := &next.Triggers[i]; c.Name == "" || c.Name == t.Name {
			t.Enabled = state
		}
	}
	return a.storeTriggers(next)
}

// foreignKeyOIDs lists the foreign keys from and to a table.
func foreignKeyOIDs(r *catalog.Relation) (keys []types.OID) {
	for _, ref := range r.Referenced {
		keys = append(keys, ref.Constraint)
	}
	for _, k := range r.Constraints {
		if k.Kind == 'f' {
			keys = append(keys, k.OID)
		}
	}
	return keys
}
