package binder

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Collations end in the binder. It derives the collation of each operation that compares text, and has
// the operation compare sort keys instead (collated.go). Everything after it compares bytes. So does a
// shard that binds a router's fragment, except in the expressions of its own catalog.

// strength ranks the collations of an operation's arguments: the strongest applies.
type strength byte

const (
	noCollation       strength = iota // a constant, which takes the database's default
	internalColumn                    // a column that no name has referred to: the binder's own comparisons are bytewise
	defaultCollation                  // a column with the database's default
	implicitCollation                 // a column with its own
	implicitConflict                  // several that disagree
	explicitCollation                 // COLLATE
	explicitConflict
)

// indeterminate is Col.Collation of a column whose sources disagree.
const indeterminate = "\x00"

// derivation is the collation of an expression.
type derivation struct {
	name, other string // other is the second party to a conflict
	order       collation.Order
	strength    strength
}

func (a derivation) merge(b derivation) derivation {
	switch {
	case b.strength > a.strength:
		return b
	case b.strength == a.strength && a.order != b.order && (a.strength == implicitCollation || a.strength == explicitCollation):
		return derivation{name: a.name, other: b.name, strength: a.strength + 1}
	}
	return a
}

// column returns the collation as Col has it.
func (a derivation) column() string {
	if a.strength == implicitConflict || a.strength == explicitConflict {
		return indeterminate
	}
	return a.name
}

// collations is what a binder knows of its expressions' collations.
type collations struct {
	noted      map[ir.Expr]derivation // the expressions whose collation does not follow from their arguments
	rows       map[ir.Expr][]ir.Col   // the fields of the rows that do not tell their collations
	inferring  bool                   // what is bound only names an index, as the target of ON CONFLICT does
	watched    []ir.Expr              // the orderings whose cubes are watched
	linguistic bool                   // something may not be ordered by its bytes, or fold only ASCII; until then nothing is derived
}

// collator applies collations for a block.
type collator struct{ *block }

func isCollatable(t types.Type) bool {
	switch cmp.Or(types.ElemOf(t.OID), t.OID) {
	case types.TextOID, types.VarcharOID, types.BPCharOID, types.NameOID, types.CITextOID:
		return true
	}
	return false
}

// FindCollation checks that a collation exists and suits a type, and returns its name as the catalog
// keeps it: without the schema, and "" for the default.
func FindCollation(name sql.Name, t types.Type, env Env) (string, error) {
	bare := name[len(name)-1]
	_, ok := env.Catalog.OrderOf(bare)
	if ok && len(name) > 1 && !env.Kept {
		if _, ok = collation.Find(bare); name[len(name)-2] != "pg_catalog" {
			schema, exists := env.Catalog.Schema(name[len(name)-2])
			if !exists {
				return "", types.Errorf("3F000", "schema %q does not exist", name[len(name)-2])
			}
			ok = slices.ContainsFunc(env.Catalog.Database().Collations, func(c catalog.Collation) bool { return c.Name == bare && c.Schema == schema.OID })
		}
	}
	switch {
	case !ok:
		return "", types.Errorf("42704", "collation %q for encoding \"UTF8\" does not exist", joinName(name))
	case !isCollatable(t):
		return "", types.Errorf("42804", "collations are not supported by type %s", t.OID.Name())
	case bare == "default":
		return "", nil
	}
	return bare, nil
}

// OrderOf returns the type of an expression over a relation's columns, and how its values are ordered.
func OrderOf(e sql.Expr, rel *catalog.Relation, env Env) (types.Type, collation.Order, error) {
	c := collator{newBinder(env).topBlock()}
	c.scope = rowScope(rel)
	x, err := c.expr(e)
	if err != nil {
		return types.Type{}, collation.Order{}, err
	}
	x = c.settle(x)
	order, err := c.orderOf(x)
	return x.Type(), order, err
}

// named returns the collation of a column, given Col.Collation.
func (c collator) named(name string) derivation {
	if name == indeterminate {
		c.b.collations.linguistic = true
		return derivation{strength: implicitConflict}
	}
	d := derivation{name: name, strength: implicitCollation}
	if d.order, _ = c.b.env.Catalog.OrderOf(name); name == "" {
		d.strength = defaultCollation
	}
	c.b.collations.linguistic = c.b.collations.linguistic || !d.order.Bytewise() || collation.OnlyASCII(name)
	return d
}

func (c collator) note(x ir.Expr, d derivation) ir.Expr {
	if c.b.collations.noted == nil {
		c.b.collations.noted = map[ir.Expr]derivation{}
	}
	c.b.collations.noted[x] = d
	return x
}

// noteCopy gives one occurrence of an expression a collation. The references to a column share a node.
func (c collator) noteCopy(x ir.Expr, d derivation) ir.Expr {
	node := reflect.New(reflect.TypeOf(x).Elem())
	node.Elem().Set(reflect.ValueOf(x).Elem())
	return c.note(node.Interface().(ir.Expr), d)
}

// noteColumn records the collation of a column that the statement refers to.
func (c collator) noteColumn(col *scopeCol) {
	if row, ok := col.expr.(*ir.Row); ok && len(row.Fields) == len(col.row) {
		for i, field := range col.row {
			field.expr = row.Fields[i]
			c.noteColumn(&field)
		}
	}
	if t := col.expr.Type(); !isCollatable(t) {
		c.b.collations.heed(t)
		if r, ok := c.composite(t); ok {
			c.noteFields(col.expr, c.ofRelation(r))
		} else {
			c.noteFields(col.expr, col.from.Fields)
		}
		return
	}
	d := c.named(collationOf(col.from))
	if _, known := c.b.collations.noted[col.expr]; !known && (d.name != "" || c.b.collations.linguistic) {
		c.note(col.expr, d)
	}
}

func (c collator) composite(t types.Type) (*catalog.Relation, bool) {
	if c.b.env.Catalog == nil || !types.IsComposite(t.OID) {
		return nil, false
	}
	return c.b.env.Catalog.CompositeByOID(t.OID)
}

// collationOf returns Collation, or that of the type name, which orders by bytes unless it is told otherwise.
func collationOf(c ir.Col) string {
	if c.Collation == "" && cmp.Or(types.ElemOf(c.Type.OID), c.Type.OID) == types.NameOID {
		return "C"
	}
	return c.Collation
}

// inherit gives a placeholder or another leaf the collation of the arguments that it stands for.
func (c collator) inherit(x ir.Expr, args ...ir.Expr) ir.Expr {
	if !c.b.collations.linguistic {
		return x
	}
	return c.note(x, c.of(args...))
}

// clause binds arg COLLATE name.
func (c collator) clause(arg ir.Expr, name sql.Name) (ir.Expr, error) {
	bare, err := FindCollation(name, arg.Type(), c.b.env)
	if err != nil {
		return nil, err
	}
	d := c.named(bare)
	d.strength = explicitCollation
	return c.noteCopy(arg, d), nil
}

// of derives the common collation of some expressions.
func (c collator) of(list ...ir.Expr) (d derivation) {
	if c.b.collations.noted == nil && !c.b.collations.linguistic {
		return d
	}
	for _, x := range list {
		ir.Walk(x, func(x ir.Expr) bool {
			if !isCollatable(x.Type()) {
				return false
			}
			own, known := c.b.collations.noted[x]
			switch x := x.(type) {
			case *ir.Column, *ir.Outer:
				own.strength, known = max(own.strength, internalColumn), true
			case *ir.Const, *ir.Param:
				if !known && x.Type().OID == types.NameOID {
					own = derivation{name: "C", strength: defaultCollation}
				}
			case *ir.Call:
				if isSortKey(x) {
					own, known = derivation{name: "C", strength: explicitCollation}, true
				}
			}
			d = d.merge(own)
			return !known
		})
	}
	return d
}

func isSortKey(x ir.Expr) bool { return isCallOf(x, builtin.SortKey) }

func isCallOf(x ir.Expr, function string) bool {
	call, ok := x.(*ir.Call)
	return ok && call.Fn != nil && call.Fn.Routine == nil && call.Fn.Name == function
}

// orderOf returns the order in which some values of one type are compared.
func (c collator) orderOf(list ...ir.Expr) (collation.Order, error) {
	if !c.b.collations.linguistic || !isCollatable(list[0].Type()) {
		return collation.Order{}, nil
	}
	return c.order(c.of(list...))
}

func (c collator) order(d derivation) (collation.Order, error) {
	switch {
	case c.b.env.Checked && !c.b.env.Kept, c.b.env.Meanings != nil && c.b.env.Meanings.operands != nil: // a fragment, or a text to print
		return collation.Order{}, nil
	case d.strength == explicitConflict:
		return d.order, types.Errorf("42P21", "collation mismatch between explicit collations %q and %q", d.name, d.other)
	case d.strength == implicitConflict:
		return d.order, types.Errorf("42P22", "could not determine which collation to use for string comparison").
			WithHint("Use the COLLATE clause to set the collation explicitly.")
	case d.strength == noCollation:
		return c.named("").order, nil
	}
	return d.order, nil
}

// collationFor answers pg_collation_for, unless the function's own answer holds.
func (c collator) collationFor(call *ir.Call) ir.Expr {
	switch d := c.of(call.Args...); d.column() {
	case "":
		return call
	case indeterminate:
		return &ir.Const{Value: types.Null, Typ: call.Typ}
	default:
		return &ir.Const{Value: types.Text(sql.QuoteIdent(d.name)), Typ: call.Typ}
	}
}

// CollationName returns the collation of a result column as the catalog names it.
func CollationName(c ir.Col) string { return strings.TrimPrefix(c.Collation, indeterminate) }
