package binder

import (
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// settle gives an expression of unknown type the type text.
func (k *block) settle(x ir.Expr) ir.Expr {
	if row, ok := x.(*ir.Row); ok {
		fields, _ := ir.MapList(row.Fields, k.settle)
		return &ir.Row{Fields: fields, Names: row.Names, Typ: row.Typ, Named: row.Named, Present: row.Present}
	}
	if x.Type().OID != types.UnknownOID {
		return x
	}
	out, err := k.coerce(x, types.T(types.TextOID), 'i')
	if err != nil {
		return x // text takes every unknown value
	}
	return out
}

// implicit coerces without being asked to.
func (k *block) implicit(x ir.Expr, to types.Type) (ir.Expr, error) { return k.coerce(x, to, 'i') }

// explicit is a cast as written.
func (k *block) explicit(x ir.Expr, to types.Type) (ir.Expr, error) { return k.coerce(x, to, 'e') }

// assign coerces a value to the type of the column it is stored in; column "" means
// that there is none to name.
func (k *block) assign(x ir.Expr, to types.Type, column string) (ir.Expr, error) {
	out, err := k.coerce(x, to, 'a')
	if err != nil && types.CodeOf(err) == "42846" && column != "" && !builtin.MixesRows(x.Type().OID, to.OID) {
		return nil, types.Errorf("42804", "column %q is of type %s but expression is of type %s",
			column, to.OID.Name(), x.Type().OID.Name()).
			WithHint("You will need to rewrite or cast the expression.")
	}
	return out, err
}

// coerce brings x to a type in a context: 'i' implicit, 'a' assignment, 'e' explicit.
// Untyped literals are read as the type, untyped parameters take it.
func (k *block) coerce(x ir.Expr, to types.Type, context byte) (ir.Expr, error) {
	if o := k.b.env.Meanings.recording(); o != nil {
		defer o.coercion(k.b.env.Meanings.current, x, to)()
	}
	from := x.Type()
	if _, literal := x.(*ir.Const); builtin.ReadsName(from.OID, to.OID) && !(literal && from.OID == types.UnknownOID && to.OID == types.RegclassOID) {
		k.b.env.Catalog.DependOnAll() // only readLiteral looks the name up in this catalog
	}
	if row, ok := x.(*ir.Row); ok && from.OID == types.RecordOID && types.CompositeOf(to.OID) != nil {
		row, err := coerceFields(k, row, types.CompositeOf(to.OID), context)
		if err != nil {
			return nil, err
		}
		checked, err := domainFinder{k}.checkedComposite(row, x, to.OID)
		return &ir.Cast{Arg: checked, Typ: to, Explicit: context == 'e'}, err
	}
	switch {
	case to.OID == types.RecordOID && types.IsComposite(from.OID):
		return x, nil
	case to.OID == types.AnyOID, to.OID == types.UnknownOID:
		return k.settle(x), nil
	case from.OID == types.UnknownOID:
		out, err := k.coerceUnknown(x, to, context)
		if err != nil {
			return nil, err
		}
		return domainFinder{k}.checkedComposite(out, x, to.OID)
	case from.OID == to.OID && (to.Mod < 0 || from.Mod == to.Mod):
		return x, nil
	case from.OID == to.OID, canCast(from.OID, to.OID, context):
		out := foldCast(k.b.env.Builtin, &ir.Cast{Arg: x, Typ: to, Explicit: context == 'e'})
		return domainFinder{k}.checkedComposite(out, x, to.OID)
	}
	return nil, types.Errorf("42846", "cannot cast type %s to %s", types.FormatType(from), to.OID.Name())
}

func (k *block) coerceUnknown(x ir.Expr, to types.Type, context byte) (ir.Expr, error) {
	switch x := x.(type) {
	case *ir.Const:
		if x.Value.IsNull() {
			return &ir.Const{Value: types.Null, Typ: to}, nil
		}
		if oid := k.b.readName(k.b.literals[x], to.OID); oid != 0 {
			return &ir.Const{Value: types.Int(int64(oid)), Typ: to}, nil
		}
		v, err := k.readLiteral(x.Value.AsText(), to)
		if err != nil {
			return nil, errorAt(err, k.literalAt(x))
		}
		k.b.env.Meanings.literal(k.b.literals[x], v, to)
		k.b.env.Meanings.dated(k.b.literals[x], literalType(to))
		k.b.env.Meanings.searchObject(k.b.literals[x], v, to, k.b.env.Catalog)
		if to.Mod >= 0 {
			return foldCast(k.b.env.Builtin, &ir.Cast{Arg: &ir.Const{Value: v, Typ: types.T(to.OID)}, Typ: to, Explicit: context == 'e'}), nil
		}
		return &ir.Const{Value: v, Typ: to}, nil
	case *ir.Param:
		return k.typeParam(x, to, context)
	}
	return &ir.Cast{Arg: x, Typ: to, Explicit: context == 'e'}, nil
}

// literalAt is where an untyped literal stands in the statement, -1 for one that was
// made elsewhere.
func (k *block) literalAt(c *ir.Const) sql.At {
	if lit, ok := k.b.literals[c]; ok {
		return lit.At
	}
	return -1
}

// typeParam gives an untyped parameter its type.
func (k *block) typeParam(p *ir.Param, to types.Type, context byte) (ir.Expr, error) {
	known := k.b.params[p.N-1]
	if known == 0 {
		k.b.params[p.N-1] = to.OID
		known = to.OID
	}
	x := &ir.Param{N: p.N, Typ: types.T(known)}
	if known != to.OID && (k.b.env.isLiteral(p.N) || !canCast(known, to.OID, context)) {
		return nil, types.Errorf("42P08", "inconsistent types deduced for parameter $%d", p.N).
			WithDetail("%s versus %s", known.Name(), to.OID.Name())
	}
	return k.coerce(x, to, context)
}

// readLiteral reads an untyped literal as a value of a type; names of relations are
// looked up in the catalog that the statement is bound to.
func (k *block) readLiteral(text string, to types.Type) (types.Value, error) {
	env := &k.b.env
	if to.OID == types.RegconfigOID || to.OID == types.RegdictionaryOID {
		return env.Catalog.ParseTextSearch(to.OID, env.SearchPath, text)
	}
	if to.OID != types.RegclassOID || text == "-" || text != "" && text[0] >= '0' && text[0] <= '9' {
		return k.b.readDated(literalType(to), text)
	}
	name, err := parseName(text)
	if err != nil {
		return types.Null, err
	}
	rel, err := env.Catalog.Resolve(env.SearchPath, name)
	if err != nil {
		return types.Null, err
	}
	return types.Int(int64(rel.OID)), nil
}

// readDated reads a literal in which there may be dates. Those of the catalog mean the same in every session.
func (b *binder) readDated(t types.Type, text string) (types.Value, error) {
	if b.env.Kept && builtin.InputInfluence(t.OID)&builtin.BySettings != 0 {
		return b.env.Builtin.Standard().Input(t, text)
	}
	return b.env.Builtin.Input(t, text)
}

// ofCatalog has texts of the catalog bound until its result is called.
func (b *binder) ofCatalog() (done func()) {
	around, names := b.env.Kept, b.names
	b.env.Kept, b.names = true, nil
	return func() { b.env.Kept, b.names = around, names }
}

// typeName finds the type that a tree names.
func (b *binder) typeName(t sql.TypeName) (types.Type, error) {
	typ, err := ResolveType(t, b.env.Catalog, b.env.SearchPath)
	return typ, errorAt(err, t.At)
}

// enumType finds an enumerated type, or the array type over it.
func enumType(t sql.TypeName, cat *catalog.Catalog, searchPath []string) (types.Type, bool, error) {
	if cat == nil {
		return types.Type{}, false, nil
	}
	e, ok := cat.Enum(searchPath, t.Name)
	if !ok {
		return types.Type{}, false, nil
	}
	typ := types.T(e.OID)
	if len(t.Mods) > 0 {
		return typ, true, types.Errorf("42601", "type modifier is not allowed for type %q", e.Name)
	}
	if t.Dims > 0 {
		typ.OID++
	}
	return typ, true, nil
}

// ResolveType finds the type that a syntax tree names, with its modifier: 42704 when
// there is none. cat nil has none but the built-in types.
func ResolveType(t sql.TypeName, cat *catalog.Catalog, searchPath []string) (types.Type, error) {
	if len(t.Name) == 0 {
		return types.Type{}, types.Errorf("42704", "a type is missing")
	}
	if t.SetOf {
		return types.Type{}, types.Errorf("42P13", "SETOF is not allowed here")
	}
	t.Name = inDatabase(cat, t.Name)
	name := t.Name[len(t.Name)-1]
	info := types.LookupName(name)
	if !extension.HidesType(name) || len(t.Name) > 1 && t.Name[0] != "pg_catalog" {
		if typ, ok, err := enumType(t, cat, searchPath); ok {
			return typ, err
		}

		if d := FindDomain(t, cat, searchPath); d != nil {
			return types.Type{}, types.Errorf("0A000", "domain %q is not supported here", d.Name).
				WithHint("Domains can be the types of columns, and casts can name them.")
		}
		if typ, ok, err := compositeType(t, cat, searchPath); ok {
			return typ, err
		}
	}
	if info == nil && (len(t.Name) == 1 || t.Name[0] == "pg_catalog") {
		if err := builtin.Absent("type", name); err != nil {
			return types.Type{}, err
		}
	}
	if info == nil || len(t.Name) > 1 && !isSystemSchema(t.Name[0]) && !installedIn(cat, extension.Of(info.OID), t.Name[0]) {
		return types.Type{}, types.Errorf("42704", "type %q does not exist", t.Name.String())
	}
	typ := types.T(info.OID)
	var err error
	if t.Fields != "" || info.OID == types.IntervalOID && len(t.Mods) > 0 {
		if typ, err = types.ParseTypeName("interval " + t.Fields + precision(t.Mods)); err != nil {
			return typ, err
		}
	} else if len(t.Mods) > 0 {
		args := make([]int64, len(t.Mods))
		for i, m := range t.Mods {
			lit, ok := m.(*sql.Literal)
			if !ok {
				return typ, types.Errorf("42601", "type modifiers must be simple constants or identifiers")
			}
			if args[i], err = strconv.ParseInt(lit.Text, 10, 64); err != nil {
				return typ, types.Errorf("22P02", "invalid input syntax for type integer: %q", lit.Text)
			}
		}
		if typ.Mod, err = types.ParseTypmod(typ.OID, args); err != nil {
			return typ, err
		}
	}
	if t.Dims > 0 {
		if typ.OID = types.ArrayOf(typ.OID); typ.OID == 0 {
			return typ, types.Errorf("42704", "type \"%s[]\" does not exist", name)
		}
	}
	return typ, nil
}

func precision(mods []sql.Expr) string {
	if len(mods) == 1 {
		if lit, ok := mods[0].(*sql.Literal); ok {
			return "(" + lit.Text + ")"
		}
	}
	return ""
}

// cast binds arg::type.
func (k *block) cast(e *sql.Cast) (ir.Expr, error) {
	if err := refuseShadowedShape(e, &k.b.env); err != nil {
		return nil, err
	}
	if d := FindDomain(e.Type, k.b.env.Catalog, k.b.env.SearchPath); d != nil {
		x, err := k.castToDomain(e, d)
		if c := (collator{k}); err == nil && d.Collation != "" && c.of(x).strength < explicitCollation {
			x = c.noteCopy(x, c.named(d.Collation))
		}
		return x, err
	}
	typ, err := k.b.typeName(e.Type)
	if err != nil {
		if x, rowErr := castToRow(k, e); x != nil || rowErr != nil {
			return x, rowErr
		}
		return nil, err
	}
	if !types.IsUserDefined(typ.OID) && !extension.HidesType(e.Type.Name[len(e.Type.Name)-1]) && mayBeRow(k.scope, e.Arg) {
		if x, err := castToRow(k, e); x != nil || err != nil {
			return x, err
		}
	}
	if a, ok := e.Arg.(*sql.ArrayExpr); ok && types.IsArray(typ.OID) {
		return k.arrayLiteral(a, typ)
	}
	arg, err := k.exprAllowingSet(e.Arg)
	if err != nil {
		return nil, err
	}
	out, err := k.explicit(arg, typ)
	if types.CodeOf(err) == "42846" && e.At >= 0 { // there is no such cast, whatever the value
		return nil, errorAt(err, e.At)
	}
	return out, errorAt(err, sql.At(e.Arg.Pos()))
}

// commonType chooses the type of UNION, CASE, VALUES and the like (PostgreSQL:
// select_common_type). An untyped value is as long as it is, whatever the others may be.
func commonType(list []types.Type, context string) (types.Type, error) {
	best := types.Type{OID: types.UnknownOID, Mod: -1}
	sameMod, untyped := true, false
	for _, t := range list {
		if t.OID == types.UnknownOID {
			untyped = true
			continue
		}
		if best.OID == types.UnknownOID {
			best = t
			continue
		}
		if t.OID == best.OID {
			sameMod = sameMod && t.Mod == best.Mod
			continue
		}
		sameMod = false
		if builtin.MixesRows(best.OID, t.OID) {
			best.OID = max(best.OID, t.OID)
			continue
		}
		a, b := types.Lookup(best.OID), types.Lookup(t.OID)
		if a == nil || b == nil || a.Category != b.Category {
			return best, types.Errorf("42804", "%s types %s and %s cannot be matched",
				context, best.OID.Name(), t.OID.Name())
		}
		if !a.Preferred && canImplicit(best.OID, t.OID) && !canImplicit(t.OID, best.OID) {
			best = t
		}
	}
	if best.OID == types.UnknownOID {
		best.OID = types.TextOID
	}
	if !sameMod || untyped {
		best.Mod = -1
	}
	return best, nil
}

// Distinguishable tells whether DISTINCT can tell values of a type apart.
func Distinguishable(t types.Type) error {
	if !types.Comparable(t.OID) {
		return types.Errorf("42883", "could not identify an equality operator for type %s", types.FormatType(t))
	}
	return nil
}

// sortable tells whether a type has an order, and so can be grouped as well.
func sortable(t types.Type) error {
	if !types.Comparable(t.OID) {
		return types.Errorf("42883", "could not identify an ordering operator for type %s", types.FormatType(t)).
			WithHint("Use an explicit ordering operator or modify the query.")
	}
	return nil
}
