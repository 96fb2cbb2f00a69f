package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// rememberMembers stores the names of a following publication's tables, and of the columns that
// their lists leave out.
func (a *applier) rememberMembers(p *catalog.Publication) {
	p.Named = nil
	for r := range a.cat().Relations() {
		if i := membership(r, *p); i >= 0 {
			named := catalog.PublishedName{Schema: r.Schema, Table: r.Name}
			for _, c := range r.Visible() {
				if list := r.Published[i].Columns; list != nil && !slices.Contains(list, c.Num) {
					named.Omitted = append(named.Omitted, c.Name)
				}
			}
			p.Named = append(p.Named, named)
		}
	}
}

func membership(r *catalog.Relation, p catalog.Publication) int {
	return slices.IndexFunc(r.Published, func(t catalog.PublishedTable) bool { return t.Publication == p.OID })
}

// followPublications adds the statement's new tables and columns to the publications that follow them.
func (a *applier) followPublications() error {
	for _, p := range a.cat().Database().Publications {
		if p.Follow == "" {
			continue
		}
		for _, r := range a.edit.Relations() {
			if same, ok := a.cat().Relation(r.Schema, r.Name); !ok || same.OID != r.OID || !r.Publishable() || r.Partitioned() {
				continue // it may be in another database
			}
			err := a.addFollowed(p, r)
			if err == nil && p.ByName {
				err = omitByName(a.edit, a.before, &p, r.OID)
				a.putPublication(p.OID, &p)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *applier) addFollowed(p catalog.Publication, r *catalog.Relation) error {
	var omitted []string
	named := slices.IndexFunc(p.Named, func(n catalog.PublishedName) bool { return n.Schema == r.Schema && n.Table == r.Name })
	if named >= 0 {
		omitted = p.Named[named].Omitted
	}
	old, existed := a.before.ByOID(r.OID)
	i, next, known := membership(r, p), r.Clone(), 0
	switch {
	case i < 0 && (named >= 0 || !existed && p.Follow == catalog.FollowTables):
		i, next.Published = len(next.Published), append(next.Published, catalog.PublishedTable{OID: a.edit.NextOID(), Publication: p.OID})
	case i >= 0 && existed && r.Published[i].Columns != nil && len(r.Columns) > len(old.Columns):
		known = len(old.Columns)
	default:
		return nil
	}
	if member := &next.Published[i]; member.Columns != nil || omitted != nil {
		for _, c := range r.Visible() {
			if int(c.Num) > known && c.Generated == 0 && !slices.Contains(omitted, c.Name) {
				member.Columns = append(slices.Clip(member.Columns), c.Num)
			}
		}
		if member.Columns == nil { // which would mean all
			return nil
		}
	}
	return a.edit.ReplaceRelation(next)
}

// unlistColumn takes a column that is to be dropped out of the lists of following publications, unless
// it is their last.
func unlistColumn(edit *catalog.Edit, rel *catalog.Relation, col *catalog.Column) error {
	rel = rel.Clone()
	for _, p := range edit.Catalog().Database().Publications {
		if i := membership(rel, p); i >= 0 && p.Follow != "" && len(rel.Published[i].Columns) > 1 {
			rel.Published[i].Columns = replaced(rel.Published[i].Columns, func(num int16) bool { return num == col.Num }, nil)
		}
	}
	return edit.ReplaceRelation(rel)
}
