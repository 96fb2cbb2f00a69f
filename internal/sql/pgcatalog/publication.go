package pgcatalog

import (
	"iter"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const pgPublication types.OID = 6104

func (v *View) publications(emit func(fields)) {
	for _, p := range v.cat.Database().Publications {
		has := func(action string) bool { return strings.Contains(p.Actions, action) }
		emit(fields{
			"oid": p.OID, "pubname": p.Name, "pubowner": p.Owner, "puballtables": p.AllTables, "pubviaroot": p.ViaRoot,
			"pubinsert": has("I"), "pubupdate": has("U"), "pubdelete": has("D"), "pubtruncate": has("T"),
		})
	}
}

func (v *View) publicationSchemas(emit func(fields)) {
	for _, p := range v.cat.Database().Publications {
		for _, s := range p.Schemas {
			emit(fields{"oid": s.OID, "pnpubid": p.OID, "pnnspid": s.Schema})
		}
	}
}

func (v *View) publicationRelations(emit func(fields)) {
	for r := range v.cat.Relations() {
		for _, t := range r.Published {
			attrs, qual := membershipValues(t)
			emit(fields{"oid": t.OID, "prpubid": t.Publication, "prrelid": r.OID, "prqual": qual, "prattrs": attrs})
		}
	}
}

// membershipValues returns a column list as int2vector and a row filter as pg_node_tree, or NULLs.
func membershipValues(t catalog.PublishedTable) (attrs, qual types.Value) {
	if t.Columns != nil {
		attrs = arrayOf(types.Int2VectorOID, t.Columns, func(n int16) types.Value { return types.Int(int64(n)) })
	}
	if t.Where != "" {
		qual = types.Text(t.Where)
	}
	return attrs, qual
}

func (v *View) publicationTables(emit func(fields)) {
	for _, p := range v.cat.Database().Publications {
		for r, t := range v.published(p) {
			f := fields{"pubname": p.Name, "schemaname": r.Schema, "tablename": r.Name}
			var names []string
			for _, c := range r.Visible() {
				if t.Columns == nil || slices.Contains(t.Columns, c.Num) {
					names = append(names, c.Name)
				}
			}
			if f["attnames"] = names; t.Where != "" {
				f["rowfilter"] = v.printer(nobody{}, false).expr(t.Where, r)
			}
			emit(f)
		}
	}
}

// publishedTables is pg_get_publication_tables.
func (v *View) publishedTables(name string) (rows []types.Row, err error) {
	p, ok := v.cat.Publication(name)
	if !ok {
		return nil, types.Errorf("42704", "publication %q does not exist", name)
	}
	for r, t := range v.published(p) {
		attrs, qual := membershipValues(t)
		rows = append(rows, types.Row{types.Int(int64(r.OID)), attrs, qual})
	}
	return rows, nil
}

// published returns the tables under whose names a publication sends rows.
func (v *View) published(p catalog.Publication) iter.Seq2[*catalog.Relation, catalog.PublishedTable] {
	return func(yield func(*catalog.Relation, catalog.PublishedTable) bool) {
		seen := map[*catalog.Relation]bool{}
		for r := range v.cat.Relations() {
			t, ok := v.cat.Publishes(p, r)
			if r = v.cat.PublishedAs(p, r); !ok || seen[r] {
				continue
			}
			if seen[r] = true; !yield(r, t) {
				return
			}
		}
	}
}
