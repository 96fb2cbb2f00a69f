package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// textUse is what a built-in function does with the text that it compares.
type textUse byte

const (
	comparesNothing textUse = iota
	findsElement
	editsElements
	findsBucket
	comparesThreeWays
	picksLarger
	picksSmaller
	findsSubstring
	implementsOperator
)

// textUseOf classifies a function, and names the operator that it implements.
func textUseOf(fn *builtin.Func) (_ textUse, operator string) {
	if fn.Routine != nil || len(fn.Args) < 2 {
		return comparesNothing, ""
	}
	switch fn.Name {
	case "array_position", "array_positions":
		return findsElement, ""
	case "array_remove", "array_replace":
		return editsElements, ""
	case "width_bucket":
		return findsBucket, ""
	case "bttextcmp", "bpcharcmp", "btnamecmp", "btnametextcmp", "bttextnamecmp", "citext_cmp", "btarraycmp", "btrecordcmp", "jsonb_cmp",
		"tsquery_cmp":
		return comparesThreeWays, "<"
	case "text_larger", "bpchar_larger", "citext_larger", "array_larger":
		return picksLarger, ""
	case "text_smaller", "bpchar_smaller", "citext_smaller", "array_smaller":
		return picksSmaller, ""
	case "strpos", "position", "replace", "split_part", "string_to_array", "string_to_table", "like", "notlike",
		"regexp_count", "regexp_instr", "regexp_like", "regexp_match", "regexp_matches", "regexp_replace",
		"regexp_split_to_array", "regexp_split_to_table", "regexp_substr":
		return findsSubstring, ""
	}
	if fn.Ret == types.BoolOID {
		for _, op := range builtin.Operators() {
			if op.Fn != nil && op.Fn.OID == fn.OID {
				return implementsOperator, op.Name
			}
		}
	}
	return comparesNothing, ""
}

// heeds reports whether an order changes the function's result from that of comparing bytes.
func (u textUse) heeds(order collation.Order) bool {
	if u == findsElement || u == editsElements || u == findsSubstring {
		return order.Nondeterministic
	}
	return u != comparesNothing && !order.Bytewise()
}

// call binds a built-in function that compares text by its arguments' collation; nil if bytes will do.
func (c collator) call(resolved *builtin.Call, written []ir.Expr) (ir.Expr, error) {
	if !c.b.collations.linguistic || resolved.CastTo != 0 {
		return nil, nil
	}
	name := resolved.Func.Name
	u, operator := textUseOf(resolved.Func)
	if u == comparesNothing {
		return nil, nil
	}
	args, err := c.callArgs(resolved, written)
	if err != nil {
		return nil, err
	}
	if operator != "" {
		keys, err := c.operands(operator, args[0], args[1])
		switch {
		case keys == nil || err != nil:
			return nil, err
		case types.IsRow(keys[0].Type().OID) || types.IsArray(keys[0].Type().OID):
			return c.callNamed(name, keys...)
		case u == comparesThreeWays && keys[0].Type().OID == types.ByteaOID:
			return c.callNamed("byteacmp", keys...)
		case u == comparesThreeWays:
			return c.callNamed("bttextcmp", keys...)
		}
		return c.operator(operator, "", keys[0], keys[1])
	}
	if (u == picksLarger || u == picksSmaller) && c.ordering(args...) != nil {
		return c.picked(u, args)
	}
	if u == findsBucket && types.IsArray(args[1].Type().OID) {
		if keys, err := c.orderKeys("<", args[0], args[1], true); err != nil {
			return nil, err
		} else if keys != nil {
			return c.callNamed(name, keys...)
		}
	}
	if (u == findsElement || u == editsElements) && c.equalByKey(args[:2]...) {
		return c.findingRow(u, name, args)
	}
	order, err := c.orderOf(args...)
	if u == findsSubstring && types.CodeOf(err) == "42P22" {
		return nil, nil
	}
	if err != nil || !u.heeds(order) {
		return nil, err
	}
	switch u {
	case findsSubstring:
		return nil, errNondeterministic(name)
	case editsElements:
		return c.edited(name, args, order)
	case picksLarger, picksSmaller:
		return c.picked(u, args)
	}
	for i := range args[:2] {
		if args[i], err = c.comparedKey(args[i], order); err != nil {
			return nil, err
		}
	}
	return c.callNamed(name, args...)
}

// findingRow binds a search in an array of rows whose equality a nondeterministic collation decides.
func (c collator) findingRow(u textUse, name string, args []ir.Expr) (ir.Expr, error) {
	if u == editsElements {
		return nil, errNondeterministic(name)
	}
	keys, err := c.orderKeys("=", args[1], args[0], true)
	if keys == nil || err != nil {
		return nil, err
	}
	args[0], args[1] = keys[1], keys[0]
	return c.callNamed(name, args...)
}

// edited binds array_remove or array_replace under a nondeterministic order.
func (c collator) edited(name string, args []ir.Expr, order collation.Order) (ir.Expr, error) {
	if elem := args[1].Type().OID; elem == types.BPCharOID || elem == types.CITextOID {
		return nil, errNondeterministic(name + " of type " + elem.Name())
	}
	x, err := c.callNamed("helios_"+name, append(args, &ir.Const{Value: types.Text(order.Spec()), Typ: types.T(types.TextOID)})...)
	if err == nil {
		x, err = c.explicit(x, types.T(args[0].Type().OID))
	}
	if err != nil {
		return nil, err
	}
	return c.inherit(x, args...), nil
}

// picked binds text_larger and its like.
func (c collator) picked(u textUse, args []ir.Expr) (ir.Expr, error) {
	typ, kind, which := args[0].Type(), "text", "_larger"
	if types.IsArray(typ.OID) && isCollatable(typ) {
		kind = "array"
	}
	if u == picksSmaller {
		which = "_smaller"
	}
	restore, err := c.extreme(args, u == picksSmaller)
	if err != nil {
		return nil, err
	}
	key, err := c.callNamed(kind+which, args...)
	if err != nil {
		return nil, err
	}
	return restore(key, typ)
}

// standIn returns min or max for a user's aggregate that is one of them under a linguistic collation.
// It refuses other aggregates whose built-in transition function would need the collation.
func (c collator) standIn(a ir.AggCall) (*builtin.Aggregate, error) {
	user := ir.UserAggregateOf(a.Agg)
	if user == nil {
		return a.Agg, nil
	}
	step, ok := user.Step.(*ir.Call)
	if !ok {
		return a.Agg, nil
	}
	u, _ := textUseOf(step.Fn)
	if u == comparesNothing {
		return a.Agg, nil
	}
	if order, err := c.orderOf(a.Args...); err != nil || !u.heeds(order) {
		return a.Agg, err
	}
	if u != picksLarger && u != picksSmaller || user.Final != nil || !user.Initial.IsNull() {
		return nil, types.Errorf("0A000", "aggregate %s cannot pass a collation to function %s", a.Agg.Name, step.Fn.Name).
			WithHint("Add COLLATE \"C\" to the argument, or write the transition function in SQL.")
	}
	name := "max"
	if u == picksSmaller {
		name = "min"
	}
	call, err := builtin.Resolve(name, ir.TypeOIDs(a.Args))
	if err != nil {
		return nil, err
	}
	return builtin.AggregateOf(call.Func.OID), nil
}

// distinctOrder returns the keys of an aggregate with DISTINCT, which reads its arguments in their order.
func (c collator) distinctOrder(a ir.AggCall) ([]ir.SortKey, error) {
	keys, collated := slices.Clone(a.OrderBy), false
	for _, x := range a.Args {
		if _, constant := x.(*ir.Const); constant {
			continue
		}
		key, err := c.own(x, ordering)
		if err != nil {
			return nil, err
		}
		keys, collated = append(keys, ir.SortKey{Expr: key}), collated || key != x
	}
	if !collated {
		return a.OrderBy, nil
	}
	return keys, nil
}

// passTo gives a call of a user's routine the collation of its arguments, unless they disagree.
// A fragment cannot express one, so such a call stays on the router.
func (c collator) passTo(r *catalog.Routine, args []ir.Expr) error {
	if !c.b.collations.linguistic || c.b.env.Checked && !c.b.env.Kept {
		return nil
	}
	switch d := c.of(args...); {
	case d.strength == explicitConflict:
		_, err := c.order(d)
		return err
	case r.Standard != "": // its body has the collations of its creation
	case d.strength == implicitConflict || d.name == "":
	case d.order != c.named("").order || d.limitsCases(r.Source) || c.changesCaseOtherwise(d, r.Source):
		r.Collation, r.OnShards = d.name, false
	}
	return nil
}

// as returns one occurrence of a value with the collation of a routine's call.
func (c collator) as(x ir.Expr, name string) ir.Expr {
	if !c.b.collations.linguistic || !isCollatable(x.Type()) {
		return x
	}
	return c.noteCopy(x, c.named(name))
}
