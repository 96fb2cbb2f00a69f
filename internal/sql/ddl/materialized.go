package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A materialized view is a table that keeps its query. The session fills it, by an INSERT
// that nobody else may send.

// materialize gives a new table the columns and the text of its query.
func (b *builder) materialize(s *sql.CreateTable) error {
	if err := b.queryColumns(s); err != nil {
		return err
	}
	v := catalog.Relation{}
	if err := b.defineView(&v, &sql.CreateView{Query: s.Query}); err != nil {
		return err
	}
	b.rel.View, b.rel.Known, b.rel.Unfilled = v.View, v.Known, s.NoData
	return nil
}

// refresh is REFRESH MATERIALIZED VIEW as far as the rows that go.
func (a *applier) refresh(s *sql.Refresh) error {
	r, err := a.relation(s.Name, false, materialized)
	if types.CodeOf(err) == "42809" {
		return types.Errorf("0A000", "%q is not a materialized view", s.Name[len(s.Name)-1])
	}
	if err != nil {
		return err
	}
	if s.Concurrently {
		switch {
		case s.NoData:
			return types.Errorf("42601", "CONCURRENTLY and WITH NO DATA options cannot be used together")
		case r.Unfilled:
			return types.Errorf("0A000", "CONCURRENTLY cannot be used when the materialized view is not populated")
		case !slices.ContainsFunc(r.Indexes, func(x *catalog.Index) bool { _, plain := x.Columns(); return x.Unique && plain && x.Where == "" }):
			return types.Errorf("55000", "cannot refresh materialized view %q concurrently", r.Schema+"."+r.Name).
				WithHint("Create a unique index with no WHERE clause on one or more columns of the materialized view.")
		}
	}
	a.fill(Fill{Kind: FillEmpty, Table: r.OID})
	for _, x := range r.AllIndexes() {
		if x.Global != 0 {
			a.fill(Fill{Kind: FillEmpty, Table: x.Global})
		}
	}
	next := r.Clone()
	next.Unfilled = s.NoData
	return a.edit.ReplaceRelation(next)
}
