package ddl

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// attributes are those of a sql.Define, by name.
type attributes map[string]sql.Attribute

// attributesOf refuses an attribute that is repeated, not supported, or not among the known ones.
func attributesOf(s *sql.Define, known, unsupported string) (attributes, error) {
	all := attributes{}
	for _, a := range s.Attributes {
		switch _, repeated := all[a.Name]; {
		case repeated:
			return nil, types.Errorf("42601", "conflicting or redundant options")
		case slices.Contains(strings.Fields(unsupported), a.Name):
			return nil, notYet(s.Kind+" attribute "+strconv.Quote(a.Name), "Leave it out.")
		case !slices.Contains(strings.Fields(known), a.Name):
			return nil, types.Errorf("42601", "%s attribute %q not recognized", s.Kind, a.Name)
		}
		all[a.Name] = a
	}
	return all, nil
}

func (all attributes) has(name string) bool { return all[name].Name != "" }

// flag reads a Boolean attribute, which is true if it has no value.
func (all attributes) flag(name string, to *bool) error {
	if !all.has(name) {
		return nil
	}
	return setOption(to, name, cmp.Or(all[name].Text(), "true"))
}

// support finds the function that an attribute names, for arguments of the declared types.
func (all attributes) support(name string, env binder.Env, declared ...types.OID) (ref catalog.FuncRef, fn *builtin.Func, result types.OID, err error) {
	if !all.has(name) {
		return ref, nil, 0, nil
	}
	if fn, result, err = binder.FindSupport(all[name].Object(), declared, env); err != nil {
		return ref, nil, 0, err
	}
	if ref.User = fn.OID; ir.RoutineOf(fn) == nil {
		ref = catalog.FuncRef{Builtin: uint32(fn.OID)}
	}
	return ref, fn, result, nil
}

// aggregateDefiner applies CREATE AGGREGATE. An aggregate is stored as a routine, so it shares ALTER, DROP,
// COMMENT, privileges and dependencies with functions.
type aggregateDefiner struct{ *applier }

func (d aggregateDefiner) create(s *sql.Define) error {
	schema, name, err := d.cat().ResolveNew(d.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	all, err := attributesOf(s, "sfunc stype sspace initcond finalfunc finalfunc_extra finalfunc_modify combinefunc sortop parallel",
		"serialfunc deserialfunc msfunc minvfunc mstype msspace minitcond mfinalfunc mfinalfunc_extra mfinalfunc_modify hypothetical")
	if err != nil {
		return err
	}
	f := &catalog.Function{
		Schema: schema, Name: types.TruncateName(name), Owner: d.user.OID, ACL: d.newACL(catalog.FunctionObject, schema),
		Language: "internal", Source: "aggregate_dummy", Volatility: 'i', Parallel: 'u', Cost: 1, Aggregate: &catalog.Aggregate{},
	}
	if err := cmp.Or(d.mayCreateIn(schema, name), d.setParameters(f, s.Params), d.setState(f, all)); err != nil {
		return err
	}
	if err := d.setSupport(f, all); err != nil {
		return err
	}
	if err := cmp.Or(d.setHints(f, all), checkPseudoTypes(f)); err != nil {
		return err
	}
	return d.storeRoutine(f, s.Replace)
}

func (d aggregateDefiner) setState(f *catalog.Function, all attributes) (err error) {
	for _, required := range []string{"stype", "sfunc"} {
		if !all.has(required) {
			return errDefinition("aggregate %s must be specified", required)
		}
	}
	a := f.Aggregate
	if a.State, err = d.declaredType(sql.Parameter{Type: all["stype"].AsType()}); err != nil {
		return err
	}
	state := a.State.Type
	polymorphic := func(p catalog.Parameter) bool { return builtin.IsPolymorphic(p.Type.OID) }
	switch {
	case state.OID == types.InternalOID, a.State.Row != 0 && !types.IsUserDefined(state.OID):
		return notYet("an aggregate whose state has type "+d.cat().TypeText(a.State, d.env.SearchPath), "Use an array or a composite type.")
	case builtin.IsPolymorphic(state.OID) && !slices.ContainsFunc(f.Params, polymorphic):
		return errDefinition("cannot determine transition data type")
	case !builtin.IsPolymorphic(state.OID) && types.Lookup(state.OID).Kind == 'p':
		return errDefinition("aggregate transition data type cannot be %s", state.OID.Name())
	case !all.has("initcond"):
		return nil
	}
	if a.Initial = new(all["initcond"].Text()); !builtin.IsPolymorphic(state.OID) {
		_, err = types.ParseText(state, *a.Initial, &types.Settings{Labels: d.cat()})
	}
	return err
}

// setSupport finds the support functions, which determine the type of the result.
func (d aggregateDefiner) setSupport(f *catalog.Function, all attributes) error {
	a, env := f.Aggregate, d.bind()
	state := a.State.Type.OID
	row := []types.OID{state}
	for _, p := range f.Params {
		row = append(row, p.Type.OID)
	}
	transition, fn, result, err := all.support("sfunc", env, row...)
	switch {
	case err != nil:
		return err
	case result != state:
		return types.Errorf("42804", "return type of transition function %s is not %s", fn.Name, state.Name())
	case fn.Strict && a.Initial == nil && (len(row) == 1 || !sharesValues(row[1], state)):
		return errDefinition("must not omit initial value when transition function is strict and transition type is not compatible with input type")
	}
	a.Transition = transition
	if a.Combine, fn, result, err = all.support("combinefunc", env, state, state); err != nil {
		return err
	} else if fn != nil && result != state {
		return types.Errorf("42804", "return type of combine function %s is not %s", fn.Name, state.Name())
	}
	if err := all.flag("finalfunc_extra", &a.FinalExtra); err != nil {
		return err
	}
	if !a.FinalExtra {
		row = row[:1]
	}
	a.Final, fn, result, err = all.support("finalfunc", env, row...)
	switch f.Result = a.State; {
	case fn == nil:
	case fn.Strict && a.FinalExtra:
		return errDefinition("final function with extra arguments must not be declared STRICT")
	case ir.RoutineOf(fn) != nil && result == fn.Ret:
		f.Result = ir.RoutineOf(fn).Result
	default:
		f.Result = catalog.TypeRef{Type: types.T(result)}
	}
	return err
}

// sharesValues reports whether a value of one type is one of another without a conversion.
func sharesValues(from, to types.OID) bool {
	cast, ok := builtin.FindCast(from, to, 'i')
	return ok && cast.Eval == nil
}

// setHints sets the attributes that describe the aggregate to PostgreSQL's planner.
func (d aggregateDefiner) setHints(f *catalog.Function, all attributes) (err error) {
	a := f.Aggregate
	modes := map[string]byte{"": 'r', "read_only": 'r', "shareable": 's', "read_write": 'w'}
	if a.FinalModify = modes[all["finalfunc_modify"].Text()]; a.FinalModify == 0 {
		return types.Errorf("42601", "parameter \"finalfunc_modify\" must be READ_ONLY, SHAREABLE, or READ_WRITE")
	}
	if a.StateBytes, err = strconv.Atoi(cmp.Or(all["sspace"].Text(), "0")); err != nil {
		return types.Errorf("42601", "sspace requires an integer value")
	}
	if all.has("sortop") {
		if len(f.Params) != 1 {
			return errDefinition("sort operator can only be specified for single-argument aggregates")
		}
		name, operand := all["sortop"].Object(), f.Params[0].Type.OID
		op, _, err := builtin.ResolveOperator(name[len(name)-1], operand, operand)
		if err != nil {
			return err
		}
		a.SortOperator = uint32(op.OID)
	}
	return d.setOptions(f, sql.RoutineOptions{Parallel: all["parallel"].Text()})
}
