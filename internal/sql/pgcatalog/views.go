package pgcatalog

import (
	"cmp"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

func (v *View) tablesView(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if kindOf(r) == catalog.KindTable {
			emit(fields{
				"schemaname": r.Schema, "tablename": r.Name, "tableowner": v.roleName(r.Owner),
				"hasindexes": hasIndex(r), "hasrules": false, "hastriggers": v.hasTriggers(r), "rowsecurity": r.RowSecurity,
			})
		}
	})
}

func (v *View) indexesView(s Session, emit func(fields)) {
	v.eachIndex(func(r *catalog.Relation, x *catalog.Index) {
		emit(fields{
			"schemaname": r.Schema, "tablename": r.Name, "indexname": x.Name,
			"indexdef": v.indexDef(r, x, v.printer(s, false)),
		})
	})
}

func (v *View) viewsView(s Session, emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.Kind == catalog.KindView && !r.Virtual {
			emit(fields{
				"schemaname": r.Schema, "viewname": r.Name, "viewowner": v.roleName(r.Owner), "definition": v.printer(s, false).viewDef(r),
			})
		}
	})
}

func (v *View) materializedViews(s Session, emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.Materialized() {
			emit(fields{
				"schemaname": r.Schema, "matviewname": r.Name, "matviewowner": v.roleName(r.Owner),
				"hasindexes": hasIndex(r), "ispopulated": !r.Unfilled, "definition": v.printer(s, false).viewDef(r),
			})
		}
	})
}

// withNames gives a query whose columns are called as those of its view are, which may have got
// other names by a list or by RENAME.
func withNames(q *sql.Select, columns []*catalog.Column) *sql.Select {
	out := sql.Clone(q)
	first, ordered := out, false
	for ; ; first = first.Left {
		if ordered = ordered || len(first.OrderBy) > 0 || len(first.DistinctOn) > 0; first.SetOp == "" {
			break
		}
	}
	alias, wrapped := &sql.Alias{Name: "q"}, false
	for i, c := range columns {
		alias.Columns = append(alias.Columns, c.Name)
		switch {
		case len(first.Values) > 0:
			wrapped = wrapped || c.Name != "column"+strconv.Itoa(i+1)
		case len(first.Targets) != len(columns) || isStar(first.Targets[i].Expr):
			wrapped = true
		case c.Name != cmp.Or(first.Targets[i].Alias, sql.TargetName(first.Targets[i].Expr)):
			first.Targets[i].Alias, wrapped = c.Name, wrapped || ordered // an order may go by the old name
		}
	}
	if !wrapped {
		return out
	}
	return &sql.Select{Targets: []sql.Target{{Expr: &sql.ColumnRef{Star: true}}}, From: []sql.TableExpr{&sql.Derived{Query: q, Alias: alias}}}
}

func isStar(e sql.Expr) bool {
	ref, _ := e.(*sql.ColumnRef)
	field, _ := e.(*sql.Field)
	return ref != nil && ref.Star || field != nil && field.Star
}

func (v *View) sequencesView(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if q := r.Sequence; q != nil {
			f := fields{
				"schemaname": r.Schema, "sequencename": r.Name, "sequenceowner": v.roleName(r.Owner),
				"data_type": q.Type, "start_value": q.Start, "min_value": q.Min, "max_value": q.Max,
				"increment_by": q.Increment, "cycle": q.Cycle, "cache_size": q.Cache,
			}
			if n, ok := v.node.LastValue(r.OID); ok {
				f["last_value"] = n
			}
			emit(f)
		}
	})
}
