package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// alterType changes a column's type. Where the stored values are not what they would be in
// the new type, or USING says how they come about, all rows are written anew.
func (b *builder) alterType(col *catalog.Column, c *sql.AlterCmd) error {
	to, domain, err := b.columnType(*c.Type)
	if err != nil {
		return err
	}
	if col.Identity != 0 {
		if err := b.retypeIdentity(b.rel, col, to); err != nil {
			return err
		}
	}
	before, _ := b.cat().OrderOf(col.Collation)
	if col.Collation, err = (collationDefiner{b.applier}).ofColumn(c.Collation, to, domain); err != nil {
		return err
	}
	after, _ := b.cat().OrderOf(col.Collation)
	if col.Domain, col.DomainAt = 0, 0; to.OID != col.Type.OID || after != before {
		sortIndexer{b}.dropCompanions(col)
	}
	if domain != nil {
		col.Domain = domain.OID
	}
	free := c.Expr == nil && b.ruleless(col) && after == before // checks and partial indexes may compare the column
	if to == col.Type && free {
		return nil
	}
	if err := b.mayChangeType(col, c.Expr); err != nil {
		return err
	}
	// With another type a call may mean another overload, so indexes and checks are computed again.
	overloads := to.OID != col.Type.OID && callsWith(b.rel, col)
	pads := types.ElemOf(to.OID) == types.BPCharOID // the elements gain their blanks
	if free && SameStored(col.Type, to) && !overloads && !pads {
		col.Type = to
		return nil
	}
	if err := b.convert(col, to, domain, c.Expr); err != nil {
		return err
	}
	class := b.rel.KeyClass()
	col.Type, col.Missing = to, ""
	if err := b.placeAgain(col, class); err != nil {
		return err
	}
	if err := b.rebind(col); err != nil {
		return unplaced(err)
	}
	return unplaced(b.renewKeys(col))
}

// mayChangeType refuses to change the type of a column that others have built on.
func (b *builder) mayChangeType(col *catalog.Column, using sql.Expr) error {
	if col.Generated != 0 && using != nil {
		return types.Errorf("42611", "cannot specify USING when altering type of generated column").
			WithDetail("Column %q is a generated column.", col.Name)
	}
	return b.checkRetypable(b.rel, col)
}

// typeUsers words the kinds of objects that keep the type of a column which they use from changing.
var typeUsers = map[depend.Kind]string{
	depend.Membership: "by a publication WHERE clause", depend.Relation: "by a view or rule", depend.Policy: "in a policy definition",
	depend.Column: "by a generated column", depend.Trigger: "in a trigger definition", depend.Routine: "by a function or procedure",
}

// checkRetypable refuses another type for a column or attribute that a stored text uses, apart from the
// checks and indexes of its table.
func (a *applier) checkRetypable(r *catalog.Relation, col *catalog.Column) error {
	g := depend.New(a.bind())
	for _, e := range g.Dependents(depend.ColumnOf(r.OID, col.Num)) {
		how, ok := typeUsers[e.From.Kind]
		if !ok || e.Text == 0 && e.From.Kind != depend.Trigger {
			continue
		}
		err := types.Errorf("0A000", "cannot alter type of a column used %s", how)
		if e.From.Kind == depend.Column {
			return err.WithDetail("Column %q is used by generated column %q.", col.Name, depend.Name(a.cat(), e.From)[0])
		}
		return err.WithDetail("%s depends on column %q", depend.Describe(a.cat(), a.env.SearchPath, e.From), col.Name)
	}
	return g.Err()
}

// convert asks for the rows to be written anew with the column's values in its new type, which
// may be a domain.
func (b *builder) convert(col *catalog.Column, to types.Type, domain *catalog.Domain, using sql.Expr) error {
	if !b.env.Alone && col.Num == b.rel.Placement.ZoneColumn {
		return notYet("changing the type of a column that determines a row's zone", "Change the table's placement first, with ALTER TABLE … SET or RESET.")
	}
	old, _ := b.before.ByOID(b.rel.OID)
	e := using
	if e == nil {
		e = &sql.ColumnRef{Parts: sql.Name{col.Name}, At: -1}
	}
	text, bound, err := b.expression(e, old, types.Type{}, transformExpression)
	if err == nil {
		_, _, err = b.expression(e, old, to, transformExpression)
	}
	if err == nil && domain != nil {
		as := sql.TypeName{Name: sql.Name{domain.Schema, domain.Name}}
		text, _, err = b.expression(&sql.Cast{Arg: e, Type: as}, old, to, transformExpression)
	}
	if types.CodeOf(err) == "42846" {
		return noConversion(col, to, domain, using != nil)
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(b.change.Fills, func(f Fill) bool { return f.Kind == FillConvert && f.Table == b.rel.OID })
	if i < 0 { // before all that looks at the rows under their new definition
		i = 0
		b.rel.Placement.DropBorders() // copies go with the rows as they were
		b.change.Fills = slices.Insert(b.change.Fills, 0, Fill{Kind: FillConvert, Table: b.rel.OID})
	}
	kept, err := sql.ParseExpr(text)
	if err != nil {
		return err
	}
	f := &b.change.Fills[i]
	f.Convert = append(f.Convert, binder.Conversion{Column: col.Num, Expr: kept})
	f.Moves = f.Moves || random(bound) || placesByVector(b.rel, col) || b.placesRows(col) && !sameValues(col.Type, to, using)
	if col.NotNull {
		b.fill(Fill{Kind: FillNotNull, Table: b.rel.OID, Column: col.Num})
	}
	return nil
}

// sameValues tells whether a conversion leaves values equal to what they were, with the same hash.
func sameValues(from, to types.Type, using sql.Expr) bool {
	return using == nil && (SameStored(from, to) || checkIdentityType(from) == nil && checkIdentityType(to) == nil)
}

// noConversion tells that a column's values do not become those of its new type by themselves.
func noConversion(col *catalog.Column, to types.Type, domain *catalog.Domain, using bool) error {
	what, full := to.OID.Name(), types.FormatType(to)
	if domain != nil {
		what, full = domain.Name, domain.Name
	}
	if using {
		return types.Errorf("42804", "result of USING clause for column %q cannot be cast automatically to type %s", col.Name, what).
			WithHint("You might need to add an explicit cast.")
	}
	return types.Errorf("42804", "column %q cannot be cast automatically to type %s", col.Name, what).
		WithHint("You might need to specify \"USING %s::%s\".", sql.QuoteIdent(col.Name), full)
}

// rebind holds that the default and the checks of a column make sense for its new type.
func (b *builder) rebind(col *catalog.Column) error {
	defer b.ofCatalog()()
	if col.DefaultExpr() != nil && col.Identity == 0 {
		var of *catalog.Relation
		if col.Generated != 0 {
			of = b.rel
		}
		old, _ := b.before.ByOID(b.rel.OID)
		var err error
		if l, ok := col.DefaultExpr().(*sql.Literal); ok && l.Kind == 's' { // a quoted string has the column's former type
			_, _, err = b.expression(&sql.ColumnRef{Parts: sql.Name{col.Name}, At: -1}, old, col.Type, "DEFAULT expression")
		}
		if err == nil {
			_, _, err = b.expression(sql.Clone(col.DefaultExpr()), of, col.Type, "DEFAULT expression")
		}
		if types.CodeOf(err) == "42846" {
			return types.Errorf("42804", "default for column %q cannot be cast automatically to type %s", col.Name, col.Type.OID.Name())
		}
		if err != nil {
			return err
		}
	}
	for i := range b.rel.Constraints {
		k := &b.rel.Constraints[i]
		if k.Kind != 'c' || !slices.Contains(k.Columns, col.Num) {
			continue
		}
		if _, _, err := b.expression(sql.Clone(k.CheckExpr()), b.rel, types.T(types.BoolOID), "check constraint"); err != nil {
			return err
		}
		if k.Valid {
			b.fill(Fill{Kind: FillCheck, Table: b.rel.OID, Constraint: k.Name})
		}
	}
	return nil
}

// checkAltered checks the indexes and foreign keys over columns that have got other types. One may
// read several of them, so it is looked at when all have.
func (a *applier) checkAltered(oid types.OID, cmds []sql.AlterCmd) error {
	for _, c := range cmds {
		r, ok := a.cat().ByOID(oid)
		if c.Kind != "alter type" || !ok {
			continue
		}
		col, ok := r.Column(c.Name)
		if !ok {
			continue
		}
		if err := (&builder{applier: a, rel: r}).checkIndexes(col); err != nil {
			return unplaced(err)
		}
		if err := a.checkForeignOver(r, col, c.Expr); err != nil {
			return err
		}
	}
	return nil
}

// checkForeignOver holds that the foreign keys from and to a converted column can still be, and has
// the rows held against them unless their values are what they were.
func (a *applier) checkForeignOver(rel *catalog.Relation, col *catalog.Column, using sql.Expr) error {
	old, _ := a.before.ByOID(rel.OID)
	same := int(col.Num) <= len(old.Columns) && sameValues(old.Columns[col.Num-1].Type, col.Type, using)
	related := []types.OID{rel.OID} // the table, and those that refer to it
	for _, ref := range rel.Referenced {
		related = append(related, ref.Table)
	}
	slices.Sort(related)
	for _, oid := range slices.Compact(related) {
		child, ok := a.cat().ByOID(oid)
		if !ok {
			continue
		}
		for i := range child.Constraints {
			k := &child.Constraints[i]
			from, to := child.OID == rel.OID && slices.Contains(k.Columns, col.Num), k.RefTable == rel.OID && slices.Contains(k.RefColumns, col.Num)
			if k.Kind != 'f' || !from && !to {
				continue
			}
			parent, _ := a.cat().ByOID(k.RefTable)
			if err := (&builder{applier: a, rel: child}).checkForeign(k, parent); err != nil {
				return err
			}
			a.keepWritersOut(child)
			a.keepWritersOut(parent)
			ref := catalog.ForeignRef{Table: child.OID, Constraint: k.OID}
			if k.Valid && !same && !slices.Contains(a.change.Keys, ref) {
				a.change.Keys = append(a.change.Keys, ref)
			}
		}
	}
	return nil
}

// SameStored tells whether every value of one type is stored as the same value of the
// other would be, and passes its modifier: else a change of the type writes all rows anew.
func SameStored(from, to types.Type) bool {
	switch {
	case from == to:
		return true
	case isText(from) && isText(to):
		return to.Mod < 0 || from.OID == types.VarcharOID && from.Mod >= 0 && from.Mod <= to.Mod
	case from.OID != to.OID:
		return false
	case to.Mod < 0:
		return from.OID != types.BPCharOID
	case from.OID == types.NumericOID && from.Mod >= 0:
		fromPrecision, fromScale := types.NumericMod(from.Mod)
		toPrecision, toScale := types.NumericMod(to.Mod)
		return fromScale == toScale && fromPrecision <= toPrecision
	}
	return false
}

func isText(t types.Type) bool { return t.OID == types.TextOID || t.OID == types.VarcharOID }
