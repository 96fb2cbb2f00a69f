package exec

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Index is an index compiled: what makes the keys of a row.
type Index struct {
	*catalog.Index
	Values    []func(types.Row) (types.Value, error) // of the key columns
	Types     []types.Type                           // of them
	Where     func(types.Row) (bool, error)          // nil: every row has an entry
	Outdated  bool                                   // it is complete, but an earlier release may have computed other entries
	rest      []int                                  // positions of the primary key's columns that are not among its own
	digestKey []byte                                 // of its key table; nil if that holds values
}

// CompileIndex compiles an index of a relation.
func CompileIndex(ctx context.Context, rel *catalog.Relation, x *catalog.Index, env binder.Env) (*Index, error) {
	ctx = context.WithoutCancel(ctx) // the result is cached beyond the statement, and its functions watch the context
	out := &Index{Index: x}
	for i := range x.Keys {
		k := &x.Keys[i]
		if k.Column != 0 {
			at := int(k.Column) - 1
			out.Types = append(out.Types, rel.Columns[at].Type)
			out.Values = append(out.Values, func(row types.Row) (types.Value, error) { return row[at], nil })
			continue
		}
		e, err := binder.BindExpr(k.ParsedExpr(), rel, types.Type{}, env)
		if err != nil {
			return nil, err
		}
		f, err := CompileExpr(ctx, e, &Env{Builtin: &builtin.Context{Labels: env.Catalog}})
		if err != nil {
			return nil, err
		}
		out.Types, out.Values = append(out.Types, e.Type()), append(out.Values, f)
		out.Outdated = out.Outdated || ir.Outdates(x, e, true)
	}
	if x.WhereExpr() != nil {
		cond, err := binder.BindExpr(x.WhereExpr(), rel, types.T(types.BoolOID), env)
		if err != nil {
			return nil, err
		}
		out.Outdated = out.Outdated || ir.Outdates(x, cond, false)
		if out.Where, err = CompileFilter(ctx, cond, &Env{Builtin: &builtin.Context{Labels: env.Catalog}}); err != nil {
			return nil, err
		}
	}
	if x.Global != 0 {
		if keys, ok := env.Catalog.ByOID(x.Global); ok {
			out.digestKey = keys.DigestKey
		}
	}
	for _, pk := range rel.PrimaryKey.Keys {
		if !slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == pk.Column }) {
			out.rest = append(out.rest, int(pk.Column)-1)
		}
	}
	return out, nil
}

// KeyRow is the row that an index's key table has for a row of the table: the key, the rest
// of the row's primary key, and the slot or cell where the row lies. There is none for a key
// that is NULL in part, unless NULLs are not distinct, and for a row that a partial index leaves out.
// A key table with a digest key has a digest of the key and one of both in place of the values.
func (x *Index) KeyRow(row types.Row, cell uint32) (types.Row, error) {
	if x.Where != nil {
		if in, err := x.Where(row); err != nil || !in {
			return nil, err
		}
	}
	out := make(types.Row, 0, len(x.Values)+len(x.rest)+1)
	for _, f := range x.Values {
		v, err := f(row)
		if err != nil || v.IsNull() && !x.NullsNotDistinct {
			return nil, err
		}
		out = append(out, v)
	}
	for _, i := range x.rest {
		out = append(out, row[i])
	}
	if x.digestKey != nil {
		out = types.Row{KeyDigest(x.digestKey, out[:len(x.Values)]), KeyDigest(x.digestKey, out)}
	}
	return append(out, types.Int(int64(cell))), nil
}

// GlobalKey returns the first columns of the key table's row for the values of a key.
func (x *Index) GlobalKey(key types.Row) types.Row {
	if x.digestKey == nil {
		return key
	}
	return types.Row{KeyDigest(x.digestKey, key)}
}

// KeyDigest is what a key table with a digest key holds in place of values: the first half of their
// HMAC-SHA-256. Equal values have equal digests.
func KeyDigest(secret []byte, values types.Row) types.Value {
	mac := hmac.New(sha256.New, secret)
	var encoded []byte
	for _, v := range values {
		encoded = types.AppendKey(encoded, v, false, false)
	}
	mac.Write(encoded)
	return types.Bytes(mac.Sum(nil)[:sha256.Size/2])
}

// MissingValues are the values that rows older than a column have in it.
func MissingValues(ctx context.Context, rel *catalog.Relation, env binder.Env) (types.Row, error) {
	out := make(types.Row, len(rel.Columns))
	for i, c := range rel.Columns {
		if c.MissingExpr() == nil {
			continue
		}
		x, err := binder.BindExpr(c.MissingExpr(), nil, c.Type, env)
		if err != nil {
			return nil, err
		}
		if out[i], err = EvalConst(ctx, x, &Env{Builtin: &builtin.Context{Labels: env.Catalog}}); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// NewConverter makes a row of a table's new definition out of one of the old: columns that came
// since have their missing values, and those whose type has changed are computed over the old row.
func NewConverter(ctx context.Context, old, rel *catalog.Relation, changed []binder.Conversion, env binder.Env) (func(types.Row) (types.Row, error), error) {
	missing, err := MissingValues(ctx, rel, env)
	if err != nil {
		return nil, err
	}
	values := make([]func(types.Row) (types.Value, error), len(changed))
	for i, c := range changed {
		x, err := binder.BindRule(c.Expr, old, rel.Columns[c.Column-1].Type, env)
		if err != nil {
			return nil, err
		}
		if values[i], err = CompileExpr(ctx, x, &Env{Builtin: env.Builtin.WithLabels(env.Catalog)}); err != nil {
			return nil, err
		}
	}
	return func(row types.Row) (out types.Row, err error) {
		out = slices.Concat(row, missing[len(row):])
		for i, c := range changed {
			if out[c.Column-1], err = values[i](row); err != nil {
				return nil, err
			}
		}
		return out, nil
	}, nil
}

// PrimaryKey is the index of a relation's primary key, for messages.
func PrimaryKey(rel *catalog.Relation) *Index { return &Index{Index: rel.PrimaryKey} }

// KeyText shows a row's key in an index as (column)=(value).
func KeyText(rel *catalog.Relation, x *Index, row types.Row) string {
	var names, values []byte
	for i := range x.Keys {
		if i > 0 {
			names, values = append(names, ", "...), append(values, ", "...)
		}
		name, t, v := x.key(rel, i, row)
		names = append(names, name...)
		if v.IsNull() {
			values = append(values, "null"...)
		} else {
			values = types.AppendText(values, t, v, nil)
		}
	}
	return "(" + string(names) + ")=(" + string(values) + ")"
}

// key gives the name of a key column, and its value in a row: that of an expression is NULL if it
// cannot be had, which the row's entry would have shown before.
func (x *Index) key(rel *catalog.Relation, i int, row types.Row) (name string, t types.Type, v types.Value) {
	k := &x.Keys[i]
	if k.Column != 0 {
		c := rel.Columns[k.Column-1]
		return c.Name, c.Type, row[k.Column-1]
	}
	v, err := x.Values[i](row)
	if err != nil {
		v = types.Null
	}
	return k.Shown(), x.Types[i], v
}

// declared returns the index under the name and with the keys that the user gave it.
func (x *Index) declared(rel *catalog.Relation) *Index {
	shown := *x
	shown.Index = rel.Declared(x.Index)
	return &shown
}

// DuplicateKey is 23505 as PostgreSQL words it.
func DuplicateKey(rel *catalog.Relation, x *Index, row types.Row) *types.Error {
	x = x.declared(rel)
	e := types.Errorf("23505", "duplicate key value violates unique constraint %q", x.Name).
		WithDetail("Key %s already exists.", KeyText(rel, x, row))
	e.Schema, e.Table, e.Constraint = rel.Schema, rel.Name, x.Name
	return e
}

// DuplicatedKey is 23505 for a unique index that cannot be made: two rows have row's key.
func DuplicatedKey(rel *catalog.Relation, x *Index, row types.Row) *types.Error {
	x = x.declared(rel)
	e := types.Errorf("23505", "could not create unique index %q", x.Name).WithDetail("Key %s is duplicated.", KeyText(rel, x, row))
	e.Schema, e.Table, e.Constraint = rel.Schema, rel.Name, x.Name
	return e
}

// newDomainRule is NewRule for a check of a column's domain.
func newDomainRule(ctx context.Context, table *catalog.Relation, c *catalog.Column, check string, env binder.Env) (func(types.Row) error, error) {
	d, ok := env.Catalog.DomainWithCheck(c.Domain, check)
	if !ok {
		return nil, types.Errorf("XX001", "the domain of column %q is missing", c.Name)
	}
	x, err := binder.CheckDomain(d, check, env)
	if err != nil {
		return nil, err
	}
	f, err := CompileExpr(ctx, x, &Env{Builtin: env.Builtin.WithLabels(env.Catalog)})
	fault := types.Errorf("23514", "column %q of table %q contains values that violate the new constraint", c.Name, table.Name)
	fault.Schema, fault.Table, fault.Column, fault.Constraint = table.Schema, table.Name, c.Name, check
	return func(row types.Row) error {
		v, err := f(row[c.Num-1 : c.Num])
		if err == nil && !v.IsNull() && !v.AsBool() {
			return fault
		}
		return err
	}, err
}

// NewRule makes the test that a new NOT NULL on a column or a new CHECK (constraint, if it is
// not ""; of the column's domain, if there is a column, too) puts to the rows there are: 23502 or
// 23514 for one that breaks it. With neither it is the partition constraint. Messages have the table under the name it had when the statement
// began.
func NewRule(ctx context.Context, table, rel *catalog.Relation, column int16, constraint string, env binder.Env) (func(types.Row) error, error) {
	if constraint == "" && column == 0 {
		return newPartitionRule(ctx, table, rel, env)
	}
	if constraint == "" {
		name := rel.Columns[column-1].Name
		fault := types.Errorf("23502", "column %q of relation %q contains null values", name, table.Name)
		fault.Schema, fault.Table, fault.Column = table.Schema, table.Name, name
		return func(row types.Row) error {
			if row[column-1].IsNull() {
				return fault
			}
			return nil
		}, nil
	}
	if column != 0 {
		return newDomainRule(ctx, table, &rel.Columns[column-1], constraint, env)
	}
	for i := range rel.Constraints {
		c := &rel.Constraints[i]
		if c.Name != constraint {
			continue
		}
		env.Kept = true
		x, err := binder.BindRule(c.CheckExpr(), rel, types.T(types.BoolOID), env)
		if err != nil {
			return nil, err
		}
		f, err := CompileExpr(ctx, x, &Env{Builtin: env.Builtin.WithLabels(env.Catalog)})
		fault := types.Errorf("23514", "check constraint %q of relation %q is violated by some row", constraint, table.Name)
		fault.Schema, fault.Table, fault.Constraint = table.Schema, table.Name, constraint
		return func(row types.Row) error {
			v, err := f(row)
			if err == nil && !v.IsNull() && !v.AsBool() {
				return fault
			}
			return err
		}, err
	}
	return nil, types.Errorf("42704", "constraint %q of relation %q does not exist", constraint, rel.Name)
}
