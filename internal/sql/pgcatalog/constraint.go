package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Numbers of the catalogs that pg_depend and pg_description point into.
const (
	pgType       types.OID = 1247
	pgAm         types.OID = 2601
	pgCast       types.OID = 2605
	pgOpclass    types.OID = 2616
	pgOperator   types.OID = 2617
	pgOpfamily   types.OID = 2753
	pgProc       types.OID = 1255
	pgClass      types.OID = 1259
	pgAuthID     types.OID = 1260
	pgDatabase   types.OID = 1262
	pgAttrdef    types.OID = 2604
	pgConstraint types.OID = 2606
	pgNamespace  types.OID = 2615
	pgRewrite    types.OID = 2618
	pgExtension  types.OID = 3079
)

func (v *View) constraints(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		for i := range r.Constraints {
			emit(v.constraint(r, &r.Constraints[i]))
		}
	})
	v.eachTrigger(func(r *catalog.Relation, t *catalog.Trigger) {
		if t.Constraint != 0 {
			emit(v.constraint(r, t.AsConstraint()))
		}
	})
	for _, d := range v.cat.Domains() {
		for i := range d.Checks {
			emit(v.domainConstraint(d, &d.Checks[i]))
		}
	}
}

func (v *View) constraint(r *catalog.Relation, c *catalog.Constraint) fields {
	f := fields{
		"oid": c.OID, "conname": c.Name, "connamespace": v.namespaceOID(r.Schema), "contype": c.Kind,
		"condeferrable": c.Deferrable, "condeferred": c.InitiallyDeferred, "convalidated": c.Valid,
		"conrelid": r.OID, "conindid": c.Index, "conislocal": true, "connoinherit": c.Kind != 'c',
		"confupdtype": byte(' '), "confdeltype": byte(' '), "confmatchtype": byte(' '),
	}
	if parent := v.parentConstraint(r, c); parent != 0 {
		if f["conislocal"], f["coninhcount"] = false, 1; c.Kind != 'c' {
			f["conparentid"] = parent
		}
	}
	if c.Kind == 'p' || c.Kind == 'u' || c.Kind == 'f' {
		f["convalidated"] = c.Valid || c.Kind != 'f'
	}
	if len(c.Columns) > 0 {
		f["conkey"] = c.Columns
	}
	switch c.Kind {
	case 'c':
		f["conbin"] = c.Expr
	case 'x':
		x, _ := r.IndexByOID(c.Index)
		var keys []int16
		for _, k := range x.Keys {
			keys = append(keys, k.Column)
		}
		f["conkey"], f["conexclop"] = keys, v.exclusionOperators(r, x)
	case 'f':
		f["confrelid"], f["confkey"] = c.RefTable, c.RefColumns
		f["confupdtype"], f["confdeltype"] = actionLetter(c.OnUpdate), actionLetter(c.OnDelete)
		f["confmatchtype"] = byte('s')
		if c.Match == "full" {
			f["confmatchtype"] = byte('f')
		}
	}
	return f
}

// actionLetter spells a referential action as pg_constraint does.
func actionLetter(action string) byte {
	switch action {
	case "restrict":
		return 'r'
	case "cascade":
		return 'c'
	case "set null":
		return 'n'
	case "set default":
		return 'd'
	}
	return 'a'
}

// tablesByConstraint maps the OID of each constraint to its table.
func (v *View) tablesByConstraint() map[types.OID]*catalog.Relation {
	tables := map[types.OID]*catalog.Relation{}
	for r := range v.cat.Relations() {
		for _, c := range r.Constraints {
			tables[c.OID] = r
		}
	}
	return tables
}

// constraintOf finds the primary key, unique or exclusion constraint that an index holds up.
func constraintOf(r *catalog.Relation, x *catalog.Index) *catalog.Constraint {
	for i := range r.Constraints {
		if c := &r.Constraints[i]; c.Index == x.OID && c.OwnsIndex() {
			return c
		}
	}
	return nil
}

func (v *View) descriptions(emit func(fields)) {
	describe := func(class, obj types.OID, sub int16, text string) {
		if text != "" {
			emit(fields{"objoid": obj, "classoid": class, "objsubid": sub, "description": text})
		}
	}
	for _, s := range v.cat.Schemas() {
		describe(pgNamespace, s.OID, 0, s.Comment)
	}
	v.relations(func(r *catalog.Relation) {
		if r.Kind == catalog.KindComposite {
			describe(pgType, r.RowType, 0, r.Comment)
		} else {
			describe(pgClass, r.OID, 0, r.Comment)
		}
		for _, c := range userColumns(r) {
			if !c.Dropped {
				describe(pgClass, r.OID, c.Num, c.Comment)
			}
		}
		for _, c := range r.Constraints {
			describe(pgConstraint, c.OID, 0, c.Comment)
		}
	})
	v.eachIndex(func(_ *catalog.Relation, x *catalog.Index) { describe(pgClass, x.OID, 0, x.Comment) })
	for _, c := range v.cat.Database().Collations {
		describe(pgCollation, c.OID, 0, c.Comment)
	}
	for _, d := range v.cat.TextSearch().All() {
		describe(searchClass(d), d.OID, 0, d.Comment)
	}
	for _, s := range v.cat.Database().Subscriptions {
		describe(pgSubscription, s.OID, 0, s.Comment)
	}
	for _, p := range v.cat.Database().Publications {
		describe(pgPublication, p.OID, 0, p.Comment)
	}
	for _, f := range v.cat.Functions() {
		describe(pgProc, f.OID, 0, f.Comment)
	}
	v.eachTrigger(func(_ *catalog.Relation, t *catalog.Trigger) { describe(pgTrigger, t.OID, 0, t.Comment) })
	v.eachPolicy(func(_ *catalog.Relation, p *catalog.Policy) { describe(pgPolicy, p.OID, 0, p.Comment) })
	for _, e := range v.cat.Enums() {
		describe(pgType, e.OID, 0, e.Comment)
	}
	for _, d := range v.cat.Domains() {
		describe(pgType, d.OID, 0, d.Comment)
	}
	for _, x := range v.cat.Extensions() {
		known, _ := catalog.FindExtension(x.Name)
		describe(pgExtension, x.OID, 0, known.Comment)
	}
}

func (v *View) sharedDescriptions(emit func(fields)) {
	for _, d := range v.cat.Databases() {
		if d.Comment != "" {
			emit(fields{"objoid": d.OID, "classoid": pgDatabase, "description": d.Comment})
		}
	}
	for _, r := range v.cat.Roles() {
		if r.Comment != "" {
			emit(fields{"objoid": r.OID, "classoid": pgAuthID, "description": r.Comment})
		}
	}
}
