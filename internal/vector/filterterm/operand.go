package filterterm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// operand is an expression that reads one field of a row.
type operand struct {
	field Field
	form  form
	typ   types.OID // of the field's values, in the forms stored, printed and element
}

// form is how an operand presents its field.
type form uint8

const (
	stored   form = iota // the column's value, or the result of the field's cast
	printed              // the text of a column of another type
	document             // JSON
	scalar               // the text that ->> makes of JSON
	element              // one element of an array column
)

// castTargets are the types whose input functions depend on no setting.
var castTargets = []types.OID{types.Int2OID, types.Int4OID, types.Int8OID, types.NumericOID, types.Float8OID, types.BoolOID, types.UUIDOID}

func isText(t types.OID) bool { return t == types.TextOID || t == types.VarcharOID }

func isJSON(t types.OID) bool { return t == types.JSONOID || t == types.JSONBOID }

func (r reader) operandOf(e ir.Expr) (o operand, ok bool) {
	switch e := ir.Unrelabel(e).(type) {
	case *ir.Once:
		return r.operandOf(e.Arg)
	case *ir.Column:
		if member := e.Index - len(r.scan.Attrs); member >= 0 {
			return r.members[member], true
		}
		o = operand{field: Field{Column: r.scan.Attrs[e.Index]}, typ: e.Typ.OID}
		if isJSON(o.typ) {
			o.field.json, o.form = true, document
		}
		return o, o.field.Column >= 0
	case *ir.Cast:
		if o, ok = r.operandOf(e.Arg); ok && e.Typ.Mod < 0 {
			return o.castTo(e.Typ.OID)
		}
	case *ir.Subscript:
		var steps []ir.Expr
		for _, index := range e.Index {
			if steps = append(steps, index.Low); index.Slice {
				return o, false
			}
		}
		return r.extracted(e.Arg, steps, document, true)
	case *ir.Call:
		return r.operandOfCall(e)
	}
	return o, false
}

func (o operand) castTo(to types.OID) (_ operand, ok bool) {
	column := o.form == stored && o.field.cast == 0
	text := column && isText(o.typ)
	switch {
	case isJSON(to) && (o.form == document || text):
		o.field.json, o.form = true, document
	case slices.Contains(castTargets, to) && (o.form == document || o.form == scalar || text):
		o.field.cast, o.form, o.typ = to, stored, to
	case isText(to) && column && slices.Contains(castTargets, o.typ) && o.typ != types.Float8OID: // a setting rounds its text
		o.form = printed
	default:
		return o, false
	}
	return o, true
}

func (r reader) operandOfCall(e *ir.Call) (o operand, ok bool) {
	if ir.RoutineOf(e.Fn) != nil || len(e.Args) < 2 {
		return o, false
	}
	family, name, _ := strings.Cut(e.Fn.Name, "_")
	name, asText := strings.CutSuffix(name, "_text")
	if family != "json" && family != "jsonb" || name != "object_field" && name != "array_element" && name != "extract_path" {
		return o, false
	}
	result := document
	if asText {
		result = scalar
	}
	return r.extracted(e.Args[0], e.Args[1:], result, name == "extract_path")
}

// extracted returns the operand at some steps below a document. A step is an object key, an array index, or an array
// of steps. ambiguous says that a text which spells a number is a key or an index, depending on the document.
func (r reader) extracted(from ir.Expr, steps []ir.Expr, result form, ambiguous bool) (o operand, ok bool) {
	if o, ok = r.operandOf(from); !ok || o.form != document {
		return o, false
	}
	for _, e := range steps {
		v, ok := r.constant(e)
		if !ok {
			return o, false
		}
		for _, step := range elements(v) {
			if step.Kind() == types.KindInt && !ambiguous { // a field passes through arrays
				continue
			}
			if step.Kind() != types.KindText || ambiguous && isIndex(step.AsText()) {
				return o, false
			}
			o.field = o.field.below(step.AsText())
		}
	}
	o.form = result
	return o, true
}

func isIndex(step string) bool {
	_, err := strconv.Atoi(strings.TrimSpace(step))
	return err == nil
}

// oneOf returns what follows if the operand equals one of some values of a type.
func (o operand) oneOf(typ types.OID, values []types.Value) conjunction {
	keys := make([]Key, 0, len(values))
	for _, v := range values {
		if v.IsNull() {
			continue
		}
		key, ok := o.keyOf(typ, v)
		if !ok {
			return nil
		}
		keys = append(keys, key)
	}
	return oneOf(o.field, keys)
}

// exactKinds are the kinds of values that are equal only if their keys are, beside those of ir.EqualByKey.
var exactKinds = []types.Kind{types.KindBool, types.KindNumeric, types.KindFloat, types.KindCIText, types.KindEnum}

// keyOf returns a key that each row has in which the operand equals a value of a type.
func (o operand) keyOf(typ types.OID, v types.Value) (_ Key, ok bool) {
	sameKeys := ir.EqualByKey(o.typ, typ) || o.typ == typ && slices.Contains(exactKinds, v.Kind())
	switch {
	case (o.form == stored || o.form == element) && sameKeys:
		return valueKey(v), true
	case o.form == printed && isText(typ): // a text that the type cannot read gives Unknown, which excludes no match
		return Field{cast: o.typ}.textKey(v.AsText()), true
	case o.form == scalar && isText(typ):
		text := v.AsText()
		return o.field.textKey(text), !strings.HasPrefix(text, "{") && !strings.HasPrefix(text, "[")
	case o.form == document && typ == types.JSONBOID:
		if j, err := types.ParseJSON(v.AsText()); err == nil && j.Kind < types.JSONArray {
			return o.field.textKey(scalarText(j)), true
		}
	}
	return 0, false
}
