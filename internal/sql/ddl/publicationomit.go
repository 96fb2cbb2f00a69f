package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// omitByName keeps the omitted columns of a table out of a publication that has the omit parameter.
// A name that was omitted from a table stays so, and the table's new name inherits its omissions.
func omitByName(edit *catalog.Edit, before *catalog.Catalog, p *catalog.Publication, oid types.OID) error {
	r, ok := edit.Catalog().ByOID(oid)
	if !ok || membership(r, *p) < 0 {
		return nil
	}
	i := membership(r, *p)
	entry := func(of *catalog.Relation) int {
		return slices.IndexFunc(p.Named, func(n catalog.PublishedName) bool { return n.Schema == of.Schema && n.Table == of.Name })
	}
	named, known := catalog.PublishedName{Schema: r.Schema, Table: r.Name}, false
	old, existed := before.ByOID(oid)
	for _, of := range []*catalog.Relation{old, r} {
		if (existed || of == r) && entry(of) >= 0 {
			named.Omitted, known = append(named.Omitted, p.Named[entry(of)].Omitted...), true
		}
	}
	var listed []int16
	partial := false
	for _, c := range r.Visible() {
		switch list := r.Published[i].Columns; {
		case c.Generated != 0:
		case slices.Contains(p.Omitted, c.Name) || slices.Contains(named.Omitted, c.Name) || list != nil && !slices.Contains(list, c.Num):
			named.Omitted, partial = append(named.Omitted, c.Name), true
		default:
			listed = append(listed, c.Num)
		}
	}
	if named.Omitted = slices.Compact(slices.Sorted(slices.Values(named.Omitted))); known || partial {
		p.Named = replaced(p.Named, func(n catalog.PublishedName) bool { return n.Schema == r.Schema && n.Table == r.Name }, &named)
	}
	if !partial {
		return nil
	}
	next := r.Clone()
	if next.Published[i].Columns = listed; listed == nil { // which would mean all
		next.Published = slices.Delete(next.Published, i, i+1)
	}
	return edit.ReplaceRelation(next)
}

// keptMemberships returns those of a restored table's memberships that it got by being created.
func keptMemberships(cat *catalog.Catalog, loaded *catalog.Relation) (kept []catalog.PublishedTable) {
	for _, p := range cat.Database().Publications {
		if i := membership(loaded, p); i >= 0 && p.ByName {
			kept = append(kept, loaded.Published[i])
		}
	}
	return kept
}
