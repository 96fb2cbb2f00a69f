package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Polymorphic calls in stored texts see domains, except in the keys of indexes and partitions. The key of an old row must
// stay computable, whatever constraints a domain gets later. Instead, indexChecks applies the domains to new rows.

// ofKey is ofCatalog for the key or the predicate of an index, or a partition key.
func (b *binder) ofKey() (done func()) {
	restore, around := b.ofCatalog(), b.overRow
	b.overRow = true
	return func() {
		b.overRow = around
		restore()
	}
}

// ofRule is ofCatalog for a check or a generation expression, which a shard binds for itself.
func (b *binder) ofRule() (done func()) {
	restore, around := b.ofCatalog(), b.inRule
	b.inRule = true
	return func() {
		b.inRule = around
		restore()
	}
}

// seesDomains reports whether polymorphic calls get the domains of their arguments. A fragment has only base types.
func (b *binder) seesDomains() bool {
	return !b.overRow && (!b.env.Checked || b.names != nil && len(b.inlining) == 0 || b.inRule)
}

// BindRule is BindExpr for a check, a generation expression or a conversion, whose polymorphic calls see domains.
func BindRule(e sql.Expr, rel *catalog.Relation, want types.Type, env Env) (ir.Expr, error) {
	k := newBinder(env).topBlock()
	k.scope, k.b.inRule = rowScope(rel), true
	return k.alone(e, want)
}

// AsksForDomain reports whether an expression over a relation's row passes a declared type to a polymorphic function
// that may call pg_typeof. As a key it would have another value than in a query.
func AsksForDomain(text string, rel *catalog.Relation, env Env) bool {
	if text == "" {
		return false
	}
	e, err := sql.ParseExpr(text)
	if err != nil || !callsQualified(e) {
		return false
	}
	x, err := BindRule(e, rel, types.Type{}, env)
	return err == nil && passesDomain(x, ir.AsksForTypes)
}

// passesDomain reports whether an expression gives a declared type to a polymorphic parameter of a chosen routine.
func passesDomain(e ir.Expr, chosen func(*catalog.Routine) bool) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		call, ok := x.(*ir.Call)
		if !ok || call.Fn.Routine == nil {
			return false
		}
		r := ir.RoutineOf(call.Fn)
		same := func(t catalog.TypeRef, p catalog.Parameter) bool { return t.Domain == p.Domain }
		return r != nil && !slices.EqualFunc(r.Types, r.Params, same) && chosen(r)
	})
}

// indexChecks returns checks that compute the expressions of a table's indexes with their domains, where these can make
// them fail. The block's scope is the new row. set is that of an UPDATE, and nil for other writes.
func (f domainFinder) indexChecks(rel *catalog.Relation, set []ir.Assign) (out []ir.Check) {
	b := f.k.b
	constrained := func(c catalog.Column) bool { return b.env.Catalog.Constrains(c.Domain) }
	if b.env.Moved || b.env.Backfill || !slices.ContainsFunc(rel.Columns, constrained) {
		return nil
	}
	for _, index := range rel.Indexes {
		for _, e := range indexExprs(index) {
			if set != nil && !readsAssigned(e, rel, set) {
				continue
			}
			if where := index.WhereExpr(); where != nil {
				e = &sql.Case{Whens: []sql.When{{Cond: where, Result: e}}, At: -1}
			}
			x, err := f.k.expr(e) // the shard reports an invalid index
			if err == nil && passesDomain(x, func(*catalog.Routine) bool { return true }) {
				out = append(out, evaluating(x))
			}
		}
	}
	return out
}

// indexExprs returns the keys and the predicate of an index that may call a user's routine.
func indexExprs(index *catalog.Index) []sql.Expr {
	exprs := []sql.Expr{index.WhereExpr()}
	for i := range index.Keys {
		exprs = append(exprs, index.Keys[i].ParsedExpr())
	}
	return slices.DeleteFunc(exprs, func(e sql.Expr) bool { return e == nil || !callsQualified(e) })
}

// isIndexed reports whether a key or the predicate of an index of the relations names a routine, and the columns that a call
// passes to it.
func isIndexed(r *catalog.Routine, args []sql.Expr, relations []*catalog.Relation) bool {
	names := []string{"." + sql.QuoteIdent(r.Name) + "("}
	for _, arg := range args {
		sql.Inspect(arg, func(n any) bool {
			if ref, ok := n.(*sql.ColumnRef); ok && len(ref.Parts) > 0 {
				names = append(names, sql.QuoteIdent(ref.Parts[len(ref.Parts)-1]))
			}
			return true
		})
	}
	hasAll := func(text string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(text, name) })
	}
	inIndex := func(x *catalog.Index) bool {
		return hasAll(x.Where) || slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return hasAll(k.Expr) })
	}
	inRelation := func(rel *catalog.Relation) bool { return slices.ContainsFunc(rel.AllIndexes(), inIndex) }
	return len(names) > 1 && slices.ContainsFunc(relations, inRelation)
}

// WithQueryDomains returns a copy of a view or a materialized view whose columns have the declared types of its query, which
// the catalog does not store. It returns any other relation as it is, and one whose query is invalid.
func WithQueryDomains(rel *catalog.Relation, env Env) *catalog.Relation {
	if rel.ViewQuery() == nil || !env.Catalog.HasDomains() {
		return rel
	}
	return newBinder(env).withQueryDomains(rel)
}

func (b *binder) withQueryDomains(rel *catalog.Relation) *catalog.Relation {
	if rel.Virtual || rel.ViewQuery() == nil || !b.env.Catalog.HasDomains() {
		return rel
	}
	if typed, ok := b.typedViews[rel.OID]; ok {
		return typed
	}
	if b.typedViews == nil {
		b.typedViews = map[types.OID]*catalog.Relation{}
	}
	b.typedViews[rel.OID] = rel // its query may read it, through a view that was replaced
	cols, err := b.queryColumns(rel)
	if err != nil {
		return rel
	}
	typed := rel.Clone()
	for i, c := range typed.Visible() {
		c.Domain = cols[i].Domain
	}
	b.typedViews[rel.OID] = typed
	return typed
}

// scanScope is relationScope with the domains of a materialized view's columns, which a fragment does not need.
func (b *binder) scanScope(rel *catalog.Relation, alias string) *scope {
	if !rel.Materialized() || b.env.Checked {
		return relationScope(rel, alias)
	}
	s := relationScope(b.withQueryDomains(rel), alias)
	s.tables[0].rel = rel
	return s
}

// queryColumns returns the columns of the query of a view or a materialized view, with their declared types.
func (b *binder) queryColumns(rel *catalog.Relation) ([]ir.Col, error) {
	env := b.env
	env.Role, env.Policies, env.Meanings, env.Checked = 0, false, nil, false
	env.Defines = env.Defines || rel.Materialized()
	apart := newBinder(env) // the statement needs no privilege for what the view reads
	apart.depth, apart.typedViews = b.depth, b.typedViews
	if err := apart.deeper(); err != nil {
		return nil, err
	}
	defer apart.ofCatalog()()
	k := apart.topBlock()
	n, err := k.query(rel.ViewQuery(), true)
	if err != nil {
		return nil, err
	}
	cols := slices.Clone(n.Cols())
	if len(cols) < len(rel.Visible()) {
		return nil, types.Errorf("XX000", "view %q has more columns than its query", rel.Name)
	}
	for i := range cols {
		cols[i].Domain = domainFinder{k}.ofColumn(cols[i])
	}
	return cols, nil
}

// RefuseDomainArray returns 0A000 if a new column of a table would be an array of a domain.
func RefuseDomainArray(cat *catalog.Catalog, column string, declared types.OID) error {
	d, ok := cat.DomainByOID(catalog.DomainElement(declared))
	if !ok {
		return nil
	}
	return types.Errorf("0A000", "column %q would be an array of domain %q, which is not supported", column, d.Name).
		WithHint("Cast it to %s[] in the query.", types.FormatType(d.Type))
}
