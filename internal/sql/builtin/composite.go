package builtin

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/types"
)

// rowCast returns the casts between composite types and record, or nil for other types.
func rowCast(from, to types.OID) *Cast {
	if to == types.RecordOID && types.IsComposite(from) {
		return &Cast{From: from, To: to, Context: 'i'}
	}
	c := types.CompositeOf(to)
	if c == nil || from != types.RecordOID {
		return nil
	}
	return &Cast{From: from, To: to, Context: 'i', Eval: func(ctx *Context, v types.Value) (types.Value, error) { return ctx.asRow(v, c) }}
}

// asRow converts a record field by field, or reads a text.
func (c *Context) asRow(v types.Value, to *types.Composite) (_ types.Value, err error) {
	if v.Kind() != types.KindRecord {
		return to.Parse(v.AsText(), c.Input)
	}
	fields := slices.Clone(v.AsRecord())
	if len(fields) != len(to.Types) {
		return types.Null, types.Errorf("42846", "cannot cast type record to %s", to.Name).
			WithDetail("Input has %d columns instead of %d.", len(fields), len(to.Types))
	}
	for i, from := range v.RecordTypes() {
		if from.OID == types.TextOID && to.Types[i].OID != from.OID { // what planning makes of an untyped literal
			from.OID = types.UnknownOID
		}
		if fields[i], err = c.Convert(fields[i], from, to.Types[i], false); err != nil {
			return types.Null, err
		}
	}
	return to.Value(fields), nil
}

// RowConversion returns the function that casts a record or a text to the row type of a table, or
// an array of those to an array of rows.
func RowConversion(to *types.Composite) *Func {
	return &Func{Name: "helios.as_row", Kind: 'f', Volatility: 's', Strict: true, Columns: columnsOfRow(to), Eval: func(ctx *Context, a []types.Value) (_ types.Value, err error) {
		if a[0].Kind() != types.KindArray {
			return ctx.asRow(a[0], to)
		}
		out := *a[0].AsArray()
		out.Elem, out.Elems = types.RecordOID, slices.Clone(out.Elems)
		for i := 0; i < len(out.Elems) && err == nil; i++ {
			if !out.Elems[i].IsNull() {
				out.Elems[i], err = ctx.asRow(out.Elems[i], to)
			}
		}
		return types.ArrayValue(&out), err
	}}
}

func columnsOfRow(c *types.Composite) (out []Column) {
	for i, name := range c.Names {
		out = append(out, Column{name, c.Types[i].OID})
	}
	return out
}

// fieldsOrNulls returns a copy of the n fields of a record that may be NULL.
func fieldsOrNulls(v types.Value, n int) []types.Value {
	fields := make([]types.Value, n)
	if !v.IsNull() {
		copy(fields, v.AsRecord())
	}
	return fields
}

// SetField returns the function that takes a value of a composite type and replaces field i.
func SetField(c *types.Composite, i int) *Func {
	return &Func{Name: "helios.set_field_" + strconv.Itoa(i), Kind: 'f', Volatility: 'i', Eval: func(_ *Context, a []types.Value) (types.Value, error) {
		fields := fieldsOrNulls(a[0], len(c.Types))
		fields[i] = a[1]
		return c.Value(fields), nil
	}}
}

// compositeFromJSON takes the fields of a composite type from an object.
func (c *Context) compositeFromJSON(j document, to *types.Composite) (types.Value, error) {
	if _, err := recordDocs("", j.JSON, false); err != nil {
		return types.Null, err
	}
	fields := make([]Field, len(to.Types))
	for i := range fields {
		fields[i] = Field{Name: to.Names[i], Type: to.Types[i]}
	}
	row, err := c.jsonFields(j, fields, nil)
	return to.Value(row), err
}
