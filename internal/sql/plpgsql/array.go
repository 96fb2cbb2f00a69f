package plpgsql

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// buffer is the storage of an array that its variable changes in place, so that filling an array
// takes linear time. Values are immutable for everyone else: the variable writes beyond the elements
// that it has published at any time, and over them only while they are not shared.
type buffer struct {
	elems  []types.Value // the variable's, with spare capacity
	shared bool          // a value outside the variable may refer to them
}

// Extension is an Expression that appends to the array in one of its parameters.
type Extension interface {
	Expression
	// Extends returns the number of that parameter, and array_append or array_cat.
	Extends() (param int, fn *builtin.Func)
	// Operand evaluates the function's second argument.
	Operand(ctx context.Context) (types.Value, error)
}

// read returns the variable's value for a reader that may keep it.
func (v *variable) read() types.Value {
	if v.buffer != nil {
		v.buffer.shared = true
	}
	return v.value
}

// editable reports whether the variable is an array whose elements need no more than a conversion.
func (v *variable) editable() bool {
	return types.IsArray(v.typ.Type.OID) && v.typ.Domain == 0 && v.elements == nil
}

func (v *variable) elementType() types.Type {
	return types.Type{OID: types.ElemOf(v.typ.Type.OID), Mod: v.typ.Type.Mod}
}

// assignElement carries out variable[subscripts] := value.
func (f *frame) assignElement(d *declaration, s step, value types.Value, typ types.Type) error {
	v := &f.vars[d.index]
	place := builtin.Place{Elem: v.elementType().OID}
	subscripts, err := f.bounds(s, v.typ.Type.OID, &place)
	if err != nil {
		return err
	}
	if value, err = f.convert(value, typ, v.elementType()); err != nil {
		return err
	}
	if at, ok := offset(v.value, subscripts); ok {
		return f.write(v, at, value)
	}
	whole, err := place.Func().Eval(f.in.host.Context(), append([]types.Value{v.value, value}, subscripts...))
	if err != nil {
		return err
	}
	return f.store(v, whole)
}

// offset returns the position of an element among those of an array. In one dimension it may lie
// beyond the last.
func offset(array types.Value, subscripts []types.Value) (at int, ok bool) {
	if array.IsNull() || len(array.AsArray().Dims) != len(subscripts) || slices.ContainsFunc(subscripts, types.Value.IsNull) {
		return 0, false
	}
	a := array.AsArray()
	for d, subscript := range subscripts {
		i := int(subscript.AsInt()) - a.Lower[d]
		if i < 0 || i >= a.Dims[d] && len(a.Dims) > 1 {
			return 0, false
		}
		at = at*a.Dims[d] + i
	}
	return at, true
}

// extend carries out variable := variable || operand. done is false if the assignment is of another form.
func (f *frame) extend(t target, q *query) (done bool, err error) {
	v := &f.vars[t.decl.index]
	if t.field != "" || len(t.path) > 0 || !v.editable() || v.value.IsNull() || len(v.value.AsArray().Dims) != 1 {
		return false, nil
	}
	p, err := f.plan(q)
	if err != nil {
		return true, err
	}
	e, ok := p.Query.(Extension)
	if !ok {
		return false, nil
	}
	param, fn := e.Extends()
	if p.vars.slots[param-1] != (slot{t.decl.index, wholeValue}) {
		return false, nil
	}
	defer p.bind(p.bind(f))
	operand, err := e.Operand(f.ctx)
	switch {
	case err != nil:
		return true, err
	case fn.Name == "array_append":
		return true, f.append(v, operand)
	case !operand.IsNull() && len(operand.AsArray().Dims) == 1:
		return true, f.append(v, operand.AsArray().Elems...)
	}
	whole, err := fn.Eval(f.in.host.Context(), []types.Value{v.read(), operand})
	if err != nil {
		return true, err
	}
	return true, f.set(t.decl, whole, types.T(v.typ.Type.OID), 0)
}

// append adds values to an array of one dimension, after fitting them to its modifier.
func (f *frame) append(v *variable, values ...types.Value) (err error) {
	if to := v.elementType(); to.Mod >= 0 {
		values = slices.Clone(values)
		for i := range values {
			if values[i], err = f.convert(values[i], types.T(to.OID), to); err != nil {
				return err
			}
		}
	}
	return f.write(v, len(v.value.AsArray().Elems), values...)
}

// write puts values into a variable's array from a position on. An array of one dimension grows, with
// NULLs in any gap. It changes nothing if it fails.
func (f *frame) write(v *variable, at int, values ...types.Value) error {
	old := v.value.AsArray()
	size := max(len(old.Elems), at+len(values))
	if err := types.CheckArraySize(int64(size)); err != nil {
		return err
	}
	bytes := v.bytes
	if v.buffer == nil {
		bytes = types.Footprint(v.value)
	}
	bytes += int64(size-len(old.Elems)) * types.ValueBytes
	for i, value := range values {
		if bytes += types.Footprint(value); at+i < len(old.Elems) {
			bytes -= types.Footprint(old.Elems[at+i])
		}
	}
	if err := f.in.memory.add(bytes - v.bytes); err != nil {
		return err
	}
	if b := v.buffer; b == nil || size > cap(b.elems) || b.shared && at < len(old.Elems) {
		v.buffer = &buffer{elems: append(make([]types.Value, 0, size+size/4+4), old.Elems...)}
	}
	v.buffer.elems = v.buffer.elems[:size]
	copy(v.buffer.elems[at:], values)
	next := *old
	if next.Elems = slices.Clip(v.buffer.elems); size > len(old.Elems) {
		next.Dims = []int{size}
	}
	v.value, v.bytes = types.ArrayValue(&next), bytes
	return nil
}
