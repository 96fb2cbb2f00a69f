package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// A B-tree holds text by its bytes, which serves equality, uniqueness and LIKE prefixes under any
// deterministic collation. For the order of a language it gets hidden companions, expression indexes
// over sort keys: one for each such key, in which the keys before it stay as they are, so that equality
// on those leads to rows in its order. Under a nondeterministic collation the first companion also
// enforces uniqueness.

// sortIndexer derives the companions of a table from its definition.
type sortIndexer struct{ *builder }

// settleOrders brings the companions of the tables that a statement has changed up to date.
func (d collationDefiner) settleOrders() (err error) {
	for _, rel := range d.edit.Relations() {
		if err == nil && rel.Kind == catalog.KindTable && !rel.Virtual && !rel.Hidden && !rel.RegionState() {
			d.edit.Within(d.cat().In(rel.Database).Database().OID, func() {
				if d.mayBeLinguistic(rel) {
					err = sortIndexer{&builder{applier: d.applier, rel: rel.Clone()}}.settle()
				}
			})
		}
	}
	return err
}

// mayBeLinguistic spares most tables of a C database the binding of their keys.
func (d collationDefiner) mayBeLinguistic(rel *catalog.Relation) bool {
	linguistic := func(name string) bool { order, _ := d.cat().OrderOf(name); return !order.Bytewise() }
	declares := func(k catalog.IndexKey) bool {
		return linguistic(k.CollationName()) || strings.Contains(k.Expr, "COLLATE")
	}
	return linguistic("") || slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return linguistic(c.Collation) }) ||
		rel.Partitioned() && (slices.ContainsFunc(rel.Partitioning.Keys, declares) ||
			slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return binder.SortsByKey(c.Type) })) ||
		slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool {
			return x.Sorts != "" || strings.Contains(x.Where, "COLLATE") || slices.ContainsFunc(x.Keys, declares)
		})
}

func (s sortIndexer) settle() error {
	if err := s.checkBytewise(); err != nil {
		return err
	}
	var stale, wanted []*catalog.Index
	for _, x := range s.rel.Indexes {
		if x.Sorts != "" {
			stale = append(stale, x)
			continue
		}
		more, err := s.companions(x)
		if err != nil {
			return err
		}
		wanted = append(wanted, more...)
	}
	if s.rel.Partitioned() || len(stale)+len(wanted) == 0 { // each leaf has its own
		return nil
	}
	for _, want := range wanted {
		i := slices.IndexFunc(stale, func(x *catalog.Index) bool { return sameCompanion(x, want) })
		if i >= 0 {
			stale[i].Sorts = want.Sorts
			stale = slices.Delete(stale, i, i+1)
		} else if err := s.add(want); err != nil {
			return err
		}
	}
	for _, x := range stale {
		s.dropIndexOf(s.rel, x.OID)
	}
	return s.edit.ReplaceRelation(s.rel)
}

func sameCompanion(a, b *catalog.Index) bool {
	return a.Unique == b.Unique && a.NullsNotDistinct == b.NullsNotDistinct && a.Where == b.Where &&
		slices.EqualFunc(a.Keys, b.Keys, func(x, y catalog.IndexKey) bool {
			return x.Column == y.Column && x.Expr == y.Expr && x.Desc == y.Desc && x.NullsFirst == y.NullsFirst
		})
}

// add builds a companion as its index is built: with the table, online, or now.
func (s sortIndexer) add(x *catalog.Index) error {
	x.OID = s.edit.NextOID()
	x.Name = "helios_sorted_" + itoa(int(x.OID))
	storedValues{s.applier}.markRounding(s.rel, x)
	online := slices.Contains(s.change.Online, s.rel.Declared(x).OID)
	s.rel.Indexes = append(s.rel.Indexes, x)
	if online {
		x.Filling, s.change.Online = true, append(s.change.Online, x.OID)
	} else if _, existed := s.before.ByOID(s.rel.OID); existed {
		s.fill(Fill{Kind: FillIndex, Table: s.rel.OID, Index: x.OID})
		return s.fillKeyTable(x)
	}
	if s.covered(s.rel, x) {
		return nil
	}
	return s.addKeyTable(x)
}

// orderOf returns the order of a key, and the text of its sort key.
func (s sortIndexer) orderOf(k catalog.IndexKey) (order collation.Order, text string, err error) {
	if text = k.Expr; k.Column != 0 {
		text = sql.QuoteIdent(s.rel.Columns[k.Column-1].Name)
	}
	e, err := sql.ParseExpr(text)
	if err != nil || strings.HasSuffix(k.OpClass, "_pattern_ops") {
		return order, "", err
	}
	collated := e
	if k.Collation != "" {
		collated = &sql.Collate{Arg: e, Name: sql.Name{k.CollationName()}, At: -1}
	}
	env := s.bindKept()
	env.Role = 0
	t, order, err := binder.OrderOf(collated, s.rel, env)
	if t.OID == types.CITextOID {
		e = &sql.FuncCall{Name: sql.Name{"lower"}, Args: []sql.Expr{e}}
	}
	return order, sql.PrintExpr(&sql.FuncCall{Name: sql.Name{builtin.SortKey}, Args: []sql.Expr{e, &sql.Literal{Kind: 's', Text: order.Spec()}}}), err
}

// companions returns the hidden indexes that an index needs, without their OIDs and names.
func (s sortIndexer) companions(x *catalog.Index) (out []*catalog.Index, err error) {
	if x.Method != "btree" && x.Excludes == nil {
		return nil, nil
	}
	var bytewise, sorted []catalog.IndexKey
	var starts []int
	nondeterministic := false
	for i, k := range x.Keys {
		order, text, err := s.orderOf(k)
		if err != nil {
			return nil, err
		}
		plain := catalog.IndexKey{Column: k.Column, Expr: k.Expr, Desc: k.Desc, NullsFirst: k.NullsFirst}
		key := catalog.IndexKey{Expr: text, Desc: k.Desc, NullsFirst: k.NullsFirst}
		switch {
		case order.Bytewise():
			key = plain
		case order.Nondeterministic:
			plain, nondeterministic = key, true
		case !x.Hash && x.Excludes == nil:
			starts = append(starts, i)
		}
		bytewise, sorted = append(bytewise, plain), append(sorted, key)
	}
	if nondeterministic && (x.Deferrable || x.Excludes != nil) {
		return nil, errNondeterministic("a deferrable key or an exclusion constraint")
	}
	if nondeterministic && (starts == nil || starts[len(starts)-1] < len(x.Keys)-1) {
		starts = append(starts, len(x.Keys))
	}
	for _, start := range starts {
		unique := x.Unique && nondeterministic && out == nil
		out = append(out, &catalog.Index{
			Sorts: x.Name, Hidden: true, Method: "btree", Keys: slices.Concat(bytewise[:start], sorted[start:]), Where: x.Where,
			Unique: unique, NullsNotDistinct: unique && x.NullsNotDistinct,
		})
	}
	return out, nil
}

func errNondeterministic(what string) error {
	return notYet(what+" with a nondeterministic collation", "Give the column a deterministic collation, and add a unique index with a COLLATE clause.")
}

// partitionsByStoredForm reports whether a key of a new table has values that its partitions would not order as queries do.
func (s sortIndexer) partitionsByStoredForm(k catalog.IndexKey) bool {
	if _, existed := s.before.ByOID(s.rel.OID); existed {
		return false
	}
	if k.Column != 0 {
		return binder.SortsByKey(s.rel.Columns[k.Column-1].Type)
	}
	x, err := binder.BindExpr(k.ParsedExpr(), s.rel, types.Type{}, s.bindKept())
	return err == nil && binder.SortsByKey(x.Type())
}

// checkBytewise refuses collations in the keys that place rows or link tables, which compare bytes.
func (s sortIndexer) checkBytewise() error {
	columns := placeColumns(s.rel)
	for _, c := range s.rel.Constraints {
		if c.Kind == 'p' || c.Kind == 'f' {
			columns = slices.Concat(columns, c.Columns)
		}
	}
	for _, ref := range s.rel.Referenced {
		if k, ok := binder.NewForeignKey(s.cat(), ref); ok {
			columns = slices.Concat(columns, k.RefColumns)
		}
	}
	var keys []catalog.IndexKey
	for _, num := range columns {
		keys = append(keys, catalog.IndexKey{Column: num})
	}
	if s.rel.Partitioned() {
		keys = append(keys, s.rel.Partitioning.Keys...)
	}
	for i, k := range keys {
		if k.Column != 0 && s.rel.Columns[k.Column-1].Hidden {
			continue
		}
		order, _, err := s.orderOf(k)
		ranged := i < len(s.rel.Placement.KeyColumns) && s.rel.Placement.Strategy == catalog.Range ||
			i >= len(columns) && s.rel.Partitioning.Strategy == catalog.ByRange
		switch {
		case err != nil:
			return err
		case order.Nondeterministic:
			return errNondeterministic("a primary, foreign, shard or partition key")
		case ranged && i >= len(columns) && s.partitionsByStoredForm(k):
			return notYet("partitioning by ranges of hstore, cube or tsquery",
				"Partition by a text or a number that is taken from the value.")
		case ranged && !order.Bytewise():
			return notYet("dividing a table by ranges of text that is ordered by language", "Declare the key with COLLATE \"C\".")
		}
	}
	return nil
}

// dropCompanions removes the companions over a column whose type changes, since their expressions may
// not bind any more. settleOrders makes those again that are still needed.
func (s sortIndexer) dropCompanions(col *catalog.Column) {
	for _, x := range slices.Clone(s.rel.Indexes) {
		if x.Sorts != "" && usesColumn(s.rel, x, col) {
			s.dropIndexOf(s.rel, x.OID)
		}
	}
}
