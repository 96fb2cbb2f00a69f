package pgcatalog

import (
	"cmp"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// object identifies a row of a catalog or, with column, a column of a relation.
type object struct {
	class, oid types.OID
	column     int16
}

// dependencyRows shows the dependency graph as pg_depend, by which pg_dump orders definitions.
type dependencyRows struct {
	*View
	emit func(fields)
}

// add emits one row; kind is a letter of pg_depend.deptype.
func (d dependencyRows) add(from, on object, kind byte) {
	d.emit(fields{
		"classid": from.class, "objid": from.oid, "objsubid": from.column,
		"refclassid": on.class, "refobjid": on.oid, "refobjsubid": on.column, "deptype": kind,
	})
}

func (v *View) dependencies(emit func(fields)) {
	d, g := dependencyRows{v, emit}, depend.New(v.bindEnv())
	for _, o := range g.Definitions() {
		if r, ok := v.cat.ByOID(o.OID); !ok || !r.Hidden {
			d.ofEdges(g.Edges(o))
			d.ofInternals(o)
		}
	}
}

// dependency is a row of pg_depend.
type dependency struct {
	from, on object
	mode     depend.Mode
}

// ofEdges emits the edges of a definition. As in PostgreSQL, one to a column stands for one to its relation.
func (d dependencyRows) ofEdges(edges []depend.Edge) {
	var rows []dependency
	covered := map[dependency]bool{}
	for _, e := range edges {
		if row, ok := d.rowOf(e); ok {
			if rows = append(rows, row); row.on.column != 0 {
				covered[dependency{row.from, object{pgClass, row.on.oid, 0}, row.mode}] = true
			}
		}
	}
	for _, row := range rows {
		if !covered[row] {
			covered[row] = true
			d.add(row.from, row.on, byte(row.mode))
		}
	}
}

// rowOf returns an edge in PostgreSQL's terms; ok is false if PostgreSQL has no such row.
func (d dependencyRows) rowOf(e depend.Edge) (row dependency, ok bool) {
	row = dependency{d.objectOf(e.From), d.objectOf(e.To), e.Mode}
	r, _ := d.cat.ByOID(e.From.OID)
	switch e.From.Kind {
	case depend.Column:
		if e.Mode == depend.Internal {
			return row, false
		} else if e.Text != 0 { // of a generated column
			row.from = object{pgAttrdef, derivedOID(r.OID, e.From.Column), 0}
		}
	case depend.Index: // the constraint has the columns of its index
		if x, _ := r.IndexByOID(e.From.Part); x.Hidden || constraintOf(r, x) != nil && e.Mode == depend.Auto {
			return row, false
		}
	case depend.Relation:
		if e.Text == catalog.QueryText {
			row.from = object{pgRewrite, derivedOID(r.OID, 0), 0}
		} else if e.To.Kind == depend.Column && e.To.OID == r.OID { // of the partition key
			row = dependency{row.on, row.from, depend.Internal}
		}
	case depend.Domain:
		if e.Mode == depend.Internal {
			row.mode = 'e'
		}
	case depend.Routine:
		if f, _ := d.cat.FunctionByOID(e.From.OID); f.Constructs != 0 && e.Mode != depend.Internal {
			return row, false
		}
	}
	if e.Type != 0 {
		row.on = object{pgType, e.Type, 0}
	} else if e.Function != 0 {
		row.on = object{pgProc, e.Function, 0}
	}
	return row, true
}

// pgPublicationRel is the OID of pg_publication_rel.
const pgPublicationRel types.OID = 6106

var objectClasses = map[depend.Kind]types.OID{
	depend.Schema: pgNamespace, depend.Extension: pgExtension, depend.Collation: pgCollation, depend.Enum: pgType, depend.Domain: pgType,
	depend.Routine: pgProc, depend.Relation: pgClass, depend.Column: pgClass, depend.Constraint: pgConstraint, depend.Index: pgClass,
	depend.Trigger: pgTrigger, depend.Policy: pgPolicy, depend.Membership: pgPublicationRel, depend.DomainCheck: pgConstraint,
}

func (d dependencyRows) objectOf(o depend.Object) object {
	switch o.Kind {
	case depend.Default:
		return object{pgAttrdef, derivedOID(o.OID, o.Column), 0}
	case depend.TextSearch:
		x, _ := d.cat.TextSearch().ByOID(o.OID)
		return object{searchClass(x), o.OID, 0}
	}
	return object{objectClasses[o.Kind], cmp.Or(o.Part, o.OID), o.Column}
}

// ofInternals emits the rows of what PostgreSQL creates with a definition, and Helios only shows: array and row
// types, rules, and the members of extensions.
func (d dependencyRows) ofInternals(o depend.Object) {
	self := d.objectOf(o)
	switch o.Kind {
	case depend.Extension:
		name := depend.Name(d.cat, o)[1]
		members(name, func(class, oid types.OID) { d.add(object{class, oid, 0}, self, 'e') })
		d.eachSearchObject(func(x tsearch.Definition) {
			if name == "unaccent" && x.OID < types.FirstUserOID && x.Template == tsearch.UnaccentTemplate {
				d.add(object{searchClass(x), x.OID, 0}, self, 'e')
				d.add(object{pgTSTemplate, searchTemplateOIDs[x.Template], 0}, self, 'e')
			}
		})
	case depend.Enum:
		d.add(object{pgType, o.OID + 1, 0}, self, 'i')
	case depend.Relation:
		r, _ := d.cat.ByOID(o.OID)
		if r.Kind == catalog.KindComposite {
			d.add(self, object{pgType, r.RowType, 0}, 'i')
		} else if r.RowType != 0 {
			d.add(object{pgType, r.RowType, 0}, self, 'i')
		}
		if types.IsComposite(r.RowType) {
			d.add(object{pgType, r.RowType + 1, 0}, object{pgType, r.RowType, 0}, 'i')
		}
		if rule := (object{pgRewrite, derivedOID(r.OID, 0), 0}); r.View != "" {
			d.add(rule, self, 'i')
			d.add(rule, self, 'n') // PostgreSQL 15 has both rows
		}
	}
}

// rules are the rows of pg_rewrite: the rule _RETURN of each view and materialized view.
func (v *View) rules(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.View != "" {
			emit(fields{
				"oid": derivedOID(r.OID, 0), "rulename": "_RETURN", "ev_class": r.OID, "ev_type": byte('1'),
				"ev_enabled": byte('O'), "is_instead": true, "ev_qual": "<>", "ev_action": r.View,
			})
		}
	})
}
