package pgcatalog

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// object identifies a row of a catalog or, with column, a column of a relation.
type object struct {
	class, oid types.OID
	column     int16
}

// dependencyRows derives pg_depend, by which pg_dump orders definitions.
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

func (d dependencyRows) onSchema(from object, schema string) {
	d.add(from, object{pgNamespace, d.namespaceOID(schema), 0}, 'n')
}

// onType skips PostgreSQL's own types, which cannot be dropped.
func (d dependencyRows) onType(from object, t types.OID) {
	if t >= catalog.HeliosSchemaOID || extension.Of(t) != "" {
		d.add(from, object{pgType, t, 0}, 'n')
	}
}

func (v *View) dependencies(emit func(fields)) {
	d := dependencyRows{v, emit}
	for _, x := range v.cat.Extensions() {
		if !x.Builtin() {
			d.onSchema(object{pgExtension, x.OID, 0}, v.extensionSchema(x.Name))
			if cube, ok := v.cat.Extension("cube"); ok && x.Name == "earthdistance" {
				d.add(object{pgExtension, x.OID, 0}, object{pgExtension, cube.OID, 0}, 'n')
			}
			members(x.Name, func(class, oid types.OID) { d.add(object{class, oid, 0}, object{pgExtension, x.OID, 0}, 'e') })
		}
	}
	for _, e := range v.cat.Enums() {
		d.onSchema(object{pgType, e.OID, 0}, e.Schema)
		d.onSupport(object{pgType, e.OID, 0}, e.Difference)
		d.add(object{pgType, e.OID + 1, 0}, object{pgType, e.OID, 0}, 'i')
	}
	for _, domain := range v.cat.Domains() {
		d.ofDomain(domain)
	}
	v.relations(func(r *catalog.Relation) {
		if !r.Virtual && r.Kind != catalog.KindIndex {
			d.ofRelation(r)
		}
	})
	d.ofTextSearch()
	v.eachIndex(d.ofIndex)
	v.eachTrigger(d.ofTrigger)
	v.eachPolicy(d.ofPolicy)
	for _, f := range v.cat.Functions() {
		d.ofRoutine(f)
	}
}

func (d dependencyRows) ofDomain(domain *catalog.Domain) {
	self := object{pgType, domain.OID, 0}
	d.onSchema(self, domain.Schema)
	if x, ok := d.cat.Extension(domain.Extension); ok {
		d.add(self, object{pgExtension, x.OID, 0}, 'e')
	}
	d.onType(self, cmp.Or(domain.Base, domain.Type.OID))
	d.ofText(self, domain.Default)
	for _, c := range domain.Checks {
		d.add(object{pgConstraint, c.OID, 0}, self, 'a')
		d.ofText(object{pgConstraint, c.OID, 0}, c.Expr)
	}
}

func (d dependencyRows) ofRelation(r *catalog.Relation) {
	self := object{pgClass, r.OID, 0}
	d.onSchema(self, r.Schema)
	if r.Kind == catalog.KindComposite {
		d.add(self, object{pgType, r.RowType, 0}, 'i')
	} else if r.RowType != 0 {
		d.add(object{pgType, r.RowType, 0}, self, 'i')
	}
	if types.IsComposite(r.RowType) {
		d.add(object{pgType, r.RowType + 1, 0}, object{pgType, r.RowType, 0}, 'i')
	}
	if r.Partition != nil {
		d.add(self, object{pgClass, r.Partition.Parent, 0}, 'a')
	}
	if s := r.Sequence; s != nil && s.OwnerTable != 0 {
		kind := byte('a')
		if s.Identity {
			kind = 'i'
		}
		d.add(self, object{pgClass, s.OwnerTable, s.OwnerColumn}, kind)
	}
	for _, c := range r.Visible() {
		column := object{pgClass, r.OID, c.Num}
		d.onType(column, cmp.Or(c.Domain, c.Type.OID))
		if c.Default != "" {
			d.add(object{pgAttrdef, derivedOID(r.OID, c.Num), 0}, column, 'a')
			d.ofText(object{pgAttrdef, derivedOID(r.OID, c.Num), 0}, c.Default)
		}
	}
	for i := range r.Constraints {
		d.ofConstraint(r, &r.Constraints[i])
	}
	if r.ViewQuery() != nil {
		d.ofRule(r)
	}
}

func (d dependencyRows) ofConstraint(r *catalog.Relation, c *catalog.Constraint) {
	self := object{pgConstraint, c.OID, 0}
	if len(c.Columns) == 0 {
		d.add(self, object{pgClass, r.OID, 0}, 'a')
	}
	for _, num := range c.Columns {
		d.add(self, object{pgClass, r.OID, num}, 'a')
	}
	for _, num := range c.RefColumns {
		d.add(self, object{pgClass, c.RefTable, num}, 'n')
	}
	if c.Kind == 'f' && c.Index != 0 {
		d.add(self, object{pgClass, c.Index, 0}, 'n')
	}
	d.ofText(self, c.Expr)
}

func (d dependencyRows) ofIndex(r *catalog.Relation, x *catalog.Index) {
	self := object{pgClass, x.OID, 0}
	if c := constraintOf(r, x); c != nil {
		d.add(self, object{pgConstraint, c.OID, 0}, 'i')
		return
	}
	for _, k := range x.Keys {
		d.add(self, object{pgClass, r.OID, k.Column}, 'a')
	}
}

// ofText adds the relations and types that a stored expression names.
func (d dependencyRows) ofText(from object, text string) {
	if text == "" {
		return
	}
	if e, err := sql.ParseExpr(text); err == nil {
		for _, on := range d.named(e) {
			d.add(from, on, 'n')
		}
	}
}

// ofRule adds what the query of a view or materialized view reads: each column, or the whole
// relation if it reads no column of it.
func (d dependencyRows) ofRule(view *catalog.Relation) {
	rule, query := object{pgRewrite, derivedOID(view.OID, 0), 0}, view.ViewQuery()
	d.add(rule, object{pgClass, view.OID, 0}, 'i')
	d.add(rule, object{pgClass, view.OID, 0}, 'n') // PostgreSQL 15 has both rows
	bound, err := plan.Bind(query, d.bindEnv())
	for _, on := range d.named(query) {
		r, ok := d.cat.ByOID(on.oid)
		if on.class != pgClass || !ok || err != nil {
			d.add(rule, on, 'n')
			continue
		}
		read := slices.DeleteFunc(r.Visible(), func(c *catalog.Column) bool { return !bound.Reads(r.OID, c.Num) })
		if len(read) == 0 {
			d.add(rule, on, 'n')
		}
		for _, c := range read {
			d.add(rule, object{pgClass, r.OID, c.Num}, 'n')
		}
		if d.groupsByKey(query, r) {
			d.add(rule, object{pgConstraint, constraintOf(r, r.PrimaryKey).OID, 0}, 'n')
		}
	}
}

// groupsByKey reports whether a query is valid only because GROUP BY has the table's primary
// key, which determines the other columns. It binds the query against the table without the key.
func (d dependencyRows) groupsByKey(query *sql.Select, table *catalog.Relation) bool {
	grouped := false
	sql.Inspect(query, func(n any) bool {
		if s, ok := n.(*sql.Select); ok && len(s.GroupBy) > 0 {
			grouped = true
		}
		return !grouped
	})
	if !grouped || table.PrimaryKey == nil || constraintOf(table, table.PrimaryKey) == nil {
		return false
	}
	keyless, edit := table.Clone(), catalog.NewEdit(d.cat)
	keyless.PrimaryKey.Hidden = true
	if edit.ReplaceRelation(keyless) != nil {
		return false
	}
	env := d.bindEnv()
	env.Catalog = edit.Catalog()
	_, err := plan.Bind(query, env)
	return types.CodeOf(err) == "42803"
}

// named returns the users' relations and the types that a stored expression or query names,
// each once.
func (v *View) named(node any) []object {
	var out []object
	add := func(class, oid types.OID) {
		if o := (object{class, oid, 0}); !slices.Contains(out, o) {
			out = append(out, o)
		}
	}
	relation := func(name sql.Name, path []string) {
		if r, err := v.cat.Resolve(path, name); err == nil && !r.Virtual {
			add(pgClass, r.OID)
		}
	}
	sql.Inspect(node, func(n any) bool {
		switch n := n.(type) {
		case *sql.Table:
			relation(n.Name, nil) // a name without a schema is that of a common table expression
		case *sql.Cast:
			if literal, ok := n.Arg.(*sql.Literal); ok && n.Type.Name[len(n.Type.Name)-1] == "regclass" {
				if name, ok := splitName(literal.Text); ok {
					relation(name, nobody{}.SearchPath())
				}
			}
		case *sql.FuncCall:
			for _, f := range v.cat.Overloads(nil, n.Name) {
				add(pgProc, f.OID)
			}
		case *sql.TypeName:
			if e, ok := v.cat.Enum(nil, n.Name); ok {
				add(pgType, e.OID)
			} else if d, ok := v.cat.Domain(nil, n.Name); ok {
				add(pgType, d.OID)
			} else if len(n.Name) > 0 && extension.OfType(n.Name[len(n.Name)-1]) != "" {
				add(pgType, types.LookupName(n.Name[len(n.Name)-1]).OID)
			} else if r, err := v.cat.Resolve(nil, n.Name); err == nil && r.Kind == catalog.KindComposite {
				add(pgType, r.RowType)
			} else if len(n.Name) > 1 {
				relation(n.Name, nil)
			}
		}
		return true
	})
	return out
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
