package builtin

import (
	"iter"

	"github.com/heliosdb/helios/types"
)

// Field is a column of a column definition list.
type Field struct {
	Name string
	Type types.Type

	Collation string    // of a query's column, as in catalog.Column
	Domain    types.OID // likewise
}

// RecordsOf is a function that gives records for the columns that a query wants of it:
// json_to_record, jsonb_to_record and their …set twins make them of the document. It is false
// for one that says its columns itself.
func RecordsOf(fn *Func, fields []Field) (*Func, bool) {
	many := false
	switch fn.Name {
	case "json_to_record", "jsonb_to_record":
	case "json_to_recordset", "jsonb_to_recordset":
		many = true
	default:
		return spreadRecords(fn, fields)
	}
	out := *fn
	out.SRF, out.Eval, out.Strict = true, nil, false
	out.EvalSet = func(ctx *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
		if a[0].IsNull() { // no document: a row of NULLs, or no rows
			return func(yield func(types.Row, error) bool) {
				if !many {
					yield(make(types.Row, len(fields)), nil)
				}
			}, nil
		}
		d, err := openJSON(a[0])
		if err != nil {
			return nil, err
		}
		docs, err := recordDocs(fn.Name, d.JSON, many)
		if err != nil {
			return nil, err
		}
		return func(yield func(types.Row, error) bool) {
			for _, j := range docs {
				row, err := ctx.jsonFields(d.with(j), fields, nil)
				if !yield(row, err) || err != nil {
					return
				}
			}
		}, nil
	}
	return &out, true
}

// PopulateOf is hstore's populate_record, or one of json_populate_record, jsonb_populate_record and their …set twins for
// the fields of the row that they are given; false for any other function. As a value one
// row is a record; rows says that the function stands in FROM.
func PopulateOf(fn *Func, fields []Field, rows bool) (*Func, bool) {
	many := false
	switch fn.Name {
	case "json_populate_record", "jsonb_populate_record", "populate_record":
	case "json_populate_recordset", "jsonb_populate_recordset":
		many = true
	default:
		return nil, false
	}
	out := *fn
	out.Columns = nil
	var names []string
	var typs []types.Type
	for _, f := range fields {
		out.Columns = append(out.Columns, Column{f.Name, f.Type.OID})
		names, typs = append(names, f.Name), append(typs, f.Type)
	}
	if many || rows {
		out.SRF = true
		out.EvalSet = func(ctx *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
			list, err := ctx.populate(fn.Name, a, fields, many)
			return func(yield func(types.Row, error) bool) {
				for _, row := range list {
					if !yield(row, nil) {
						return
					}
				}
			}, err
		}
		return &out, true
	}
	out.Eval = func(ctx *Context, a []types.Value) (types.Value, error) {
		list, err := ctx.populate(fn.Name, a, fields, many)
		if err != nil || a[0].IsNull() && a[1].IsNull() {
			return types.Null, err
		}
		return types.RecordNamed(list[0], typs, names), nil
	}
	return &out, true
}

// populate gives the base row with what the objects of the document say.
func (c *Context) populate(name string, a []types.Value, fields []Field, many bool) ([]types.Row, error) {
	base := make(types.Row, len(fields))
	if !a[0].IsNull() {
		copy(base, a[0].AsRecord())
	}
	if a[1].IsNull() {
		if many {
			return nil, nil
		}
		return []types.Row{base}, nil
	}
	if name == "populate_record" {
		return []types.Row{base}, c.hstoreFields(a[1], fields, base)
	}
	d, err := openJSON(a[1])
	if err != nil {
		return nil, err
	}
	docs, err := recordDocs(name, d.JSON, many)
	if err != nil {
		return nil, err
	}
	rows := make([]types.Row, len(docs))
	for i, j := range docs {
		if rows[i], err = c.jsonFields(d.with(j), fields, base); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// recordDocs are the objects that become rows.
func recordDocs(name string, j types.JSON, many bool) ([]types.JSON, error) {
	if !many {
		switch j.Kind {
		case types.JSONObject:
			return []types.JSON{j}, nil
		case types.JSONArray:
			return nil, types.Errorf("22023", "cannot call populate_composite on an array")
		}
		return nil, types.Errorf("22023", "cannot call populate_composite on a scalar")
	}
	if j.Kind != types.JSONArray {
		return nil, types.Errorf("22023", "cannot call %s on a non-array", name)
	}
	for _, e := range j.Elems {
		if e.Kind != types.JSONObject {
			return nil, types.Errorf("22023", "argument of %s must be an array of objects", name)
		}
	}
	return j.Elems, nil
}

// jsonFields takes the columns' values from an object, those that it lacks from base; nil is
// NULLs.
func (c *Context) jsonFields(d document, fields []Field, base types.Row) (types.Row, error) {
	row := make(types.Row, len(fields))
	copy(row, base)
	for i, f := range fields {
		value, ok := d.field(f.Name)
		if !ok {
			continue
		}
		var err error
		if row[i], err = c.fromJSON(value, f.Type); err != nil {
			return nil, err
		}
	}
	return row, nil
}

// fromJSON makes a value of a type from a JSON value: arrays element by element, anything
// else through its text.
func (c *Context) fromJSON(j document, t types.Type) (types.Value, error) {
	elem := types.ElemOf(t.OID)
	switch {
	case j.Kind == types.JSONNull:
		return types.Null, nil
	case t.OID == types.JSONBOID && !j.binary:
		return types.NormalizeJSON(j.Raw)
	case t.OID == types.JSONBOID:
		return j.Value(), nil
	case t.OID == types.JSONOID:
		return types.Text(j.value().AsText()), nil
	case types.CompositeOf(t.OID) != nil && j.Kind != types.JSONString:
		return c.compositeFromJSON(j, types.CompositeOf(t.OID))
	case elem != 0 && j.Kind == types.JSONArray:
		a := &types.Array{Elem: elem}
		for first := j.JSON; first.Kind == types.JSONArray; first = first.Elems[0] {
			a.Dims, a.Lower = append(a.Dims, len(first.Elems)), append(a.Lower, 1)
			if len(first.Elems) == 0 {
				break
			}
		}
		if err := c.fromJSONArray(j, types.Type{OID: elem, Mod: t.Mod}, a, 0); err != nil {
			return types.Null, err
		}
		if len(a.Elems) == 0 {
			a.Dims, a.Lower = nil, nil
		}
		return types.ArrayValue(a), nil
	case elem != 0 && j.Kind != types.JSONString:
		return types.Null, errNoJSONArray
	}
	text := j.Str
	if j.Kind != types.JSONString {
		text = j.value().AsText()
	}
	return c.Input(t, text)
}

// fromJSONArray adds the elements of a JSON array, which is one dimension of a. How many it has
// the first element of the first array tells: deeper arrays are elements.
func (c *Context) fromJSONArray(j document, elem types.Type, a *types.Array, depth int) error {
	if a.Dims[depth] != len(j.Elems) {
		return errJSONArray
	}
	for _, e := range j.Elems {
		if depth+1 < len(a.Dims) {
			if e.Kind != types.JSONArray {
				return errNoJSONArray
			}
			if err := c.fromJSONArray(j.with(e), elem, a, depth+1); err != nil {
				return err
			}
			continue
		}
		v, err := c.fromJSON(j.with(e), elem)
		if err != nil {
			return err
		}
		a.Elems = append(a.Elems, v)
	}
	return nil
}

var (
	errNoJSONArray = types.Errorf("22P02", "expected JSON array")
	errJSONArray   = types.Errorf("22P02", "malformed JSON array").
			WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
)

// withoutFields is the answer of a call that no column definition list completes.
func withoutFields(*Context, []types.Value) (types.Value, error) {
	return types.Null, types.Errorf("0A000", "function returning record called in context that cannot accept type record").
		WithHint("Try calling the function in the FROM clause using a column definition list.")
}

// jsonSetLax is jsonb_set_lax: jsonb_set with a choice of what NULL does.
func jsonSetLax(_ *Context, a []types.Value) (types.Value, error) {
	if a[0].IsNull() || a[1].IsNull() || a[3].IsNull() {
		return types.Null, nil
	}
	if a[4].IsNull() {
		return types.Null, types.Errorf("22023", "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
	}
	next := types.JSON{Kind: types.JSONNull}
	if !a[2].IsNull() {
		var err error
		if next, err = parseJSON(a[2]); err != nil {
			return types.Null, err
		}
		return editJSON(a[0], a[1], jsonEdit{next: next, replace: true, create: a[3].AsBool()})
	}
	switch a[4].AsText() {
	case "raise_exception":
		return types.Null, types.Errorf("22004", "JSON value must not be null").
			WithDetail("Exception was raised because null_value_treatment is \"raise_exception\".").
			WithHint("To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.")
	case "use_json_null":
		return editJSON(a[0], a[1], jsonEdit{next: next, replace: true, create: a[3].AsBool()})
	case "delete_key":
		return editJSON(a[0], a[1], jsonEdit{remove: true})
	case "return_target":
		return a[0], nil
	}
	return types.Null, types.Errorf("22023", "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
}
