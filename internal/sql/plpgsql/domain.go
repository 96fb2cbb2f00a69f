package plpgsql

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// As in PostgreSQL, a value passes the rules of a domain when it is converted to it. One that has the domain already is
// not checked again: it may be the NULL of an outer join, or older than a constraint that is NOT VALID. Parameters named
// has are the declared types of the values at hand, as package catalog defines them; 0 if unknown.

// Verify applies Routine.Verifies to what a built-in function has returned for some arguments.
func (in *Interpreter) Verify(ctx context.Context, r *catalog.Routine, args []types.Value, result types.Value) error {
	f := &frame{in: in, ctx: ctx, routine: r, program: &program{function: r.Function}}
	fields := r.Verifies.Fields
	switch {
	case fields == nil:
		return f.checkValue(result, r.Returns)
	case r.Verifies.Amends && args[1].IsNull():
		return nil
	case r.Verifies.Amends:
		return f.checkFields(result, args[0], fields)
	case result.Kind() != types.KindArray:
		return f.checkFields(result, types.Null, fields)
	}
	for _, row := range result.AsArray().Elems {
		if err := f.checkFields(row, types.Null, fields); err != nil {
			return err
		}
	}
	return nil
}

// checkFields checks the fields of a row, except those that it shares with an earlier one. Either may be NULL.
func (f *frame) checkFields(row, earlier types.Value, fields []catalog.TypeRef) error {
	if row.IsNull() {
		return nil
	}
	for i, t := range fields {
		v := row.AsRecord()[i]
		if t.Type.OID == 0 || !earlier.IsNull() && identical(t.Type, v, earlier.AsRecord()[i]) {
			continue
		}
		if err := f.checkValue(v, t); err != nil {
			return err
		}
	}
	return nil
}

// identical compares by text, since a check can tell equal values apart, such as 1.0 and 1.00.
func identical(t types.Type, a, b types.Value) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() == b.IsNull()
	}
	return types.ToText(t, a) == types.ToText(t, b)
}

// checkValue applies the domains of a type, and of all its parts, to a value that is new as a whole.
func (f *frame) checkValue(v types.Value, t catalog.TypeRef) error {
	if err := f.checkParts(v, t); err != nil {
		return err
	}
	return f.checkDomain(v, t, 0)
}

// checkParts applies the domains of the fields of a row, or of the rows in an array.
func (f *frame) checkParts(v types.Value, t catalog.TypeRef) error {
	rows := []types.Value{v}
	if v.Kind() == types.KindArray {
		rows, t = v.AsArray().Elems, t.Element()
	}
	if !types.IsRow(t.Type.OID) {
		return nil
	}
	cat := f.in.host.Catalog()
	if cat.ConstrainingDomains(t) == nil {
		return nil
	}
	var fields []catalog.TypeRef
	for _, c := range cat.RowColumns(t) {
		fields = append(fields, c.TypeRef())
	}
	for _, row := range rows {
		if err := f.checkFields(row, types.Null, fields); err != nil {
			return err
		}
	}
	return nil
}

// asCheckedRows converts an array of records to an array of a table's rows, if a domain may refuse their fields.
func (f *frame) asCheckedRows(v types.Value, t catalog.TypeRef, has types.OID) (types.Value, error) {
	cat := f.in.host.Catalog()
	row := declared(cat, t).elements
	if row == nil || has == t.Declared() || cat.ConstrainingDomains(t) == nil {
		return v, nil
	}
	v, err := f.asRows(v, t.Type, row)
	if err != nil {
		return v, err
	}
	return v, f.checkParts(v, t)
}

// checkDomain applies the rules of a domain to a value of its base type, or to the elements of an array of it.
func (f *frame) checkDomain(v types.Value, t catalog.TypeRef, has types.OID) error {
	if t.Domain == 0 || t.Domain == has {
		return nil
	}
	if catalog.DomainElement(t.Domain) != 0 {
		return f.checkElements(v, t.Element())
	}
	d, ok := f.in.host.Catalog().DomainByOID(t.Domain)
	if !ok {
		return nil
	}
	text := "SELECT $1::" + sql.Name{d.Schema, d.Name}.String()
	q := f.in.cached().domains[t.Domain]
	if q == nil || q.parsed.Text != text {
		parsed, err := sql.Parse(text)
		if err != nil {
			return err
		}
		q = &query{parsed: parsed[0], scope: positionalScope(1)}
		f.in.cached().domains[t.Domain] = q
	}
	_, _, err := f.with([]variable{{value: v, typ: catalog.TypeRef{Type: t.Type}}}).value(q)
	return err
}

func (f *frame) checkElements(array types.Value, element catalog.TypeRef) error {
	if array.IsNull() {
		return nil
	}
	for _, v := range array.AsArray().Elems {
		if err := f.checkDomain(v, element, 0); err != nil {
			return err
		}
	}
	return nil
}

// isRowOf reports whether a value has a row type already.
func isRowOf(row catalog.TypeRef, typ types.Type, has types.OID) bool {
	return types.IsComposite(typ.OID) && typ.OID == row.Type.OID || has != 0 && has == row.Row
}

// field returns the type of field i.
func (s *shape) field(i int) catalog.TypeRef {
	return catalog.TypeRef{Type: s.types[i], Domain: declaredAt(s.declared, i)}
}

// declaredIf returns the declared types of the fields for values that are known to have them, and else nil.
func (s *shape) declaredIf(known bool) []types.OID {
	if !known {
		return nil
	}
	return s.declared
}

// declaredAt returns the declared type of field i, or 0 if the list does not reach it.
func declaredAt(list []types.OID, i int) types.OID {
	if i >= len(list) {
		return 0
	}
	return list[i]
}
