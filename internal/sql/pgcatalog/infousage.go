package pgcatalog

import (
	"maps"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// infoColumnPrivileges lists the privileges on columns, including those granted on their whole table.
func (v *View) infoColumnPrivileges(s Session, emit func(fields)) {
	user := v.roleOID(s.User())
	v.readable(s, "rv", func(r *catalog.Relation) {
		for _, c := range r.Visible() {
			seen := map[[3]string]bool{}
			for _, g := range append(v.cat.Access(r).List(), c.ACL...) {
				if g.Grantee == r.Owner {
					g.WithGrant = g.Privileges
				}
				if g.Grantee != 0 && !v.cat.Acts(user, g.Grantee) && !v.cat.Acts(user, g.Grantor) {
					continue
				}
				g.Privileges = strings.NewReplacer("d", "", "D", "", "t", "").Replace(g.Privileges)
				v.grantRows(r, g, func(row fields) {
					key := [3]string{row["grantor"].(string), row["grantee"].(string), row["privilege_type"].(string)}
					if delete(row, "with_hierarchy"); !seen[key] {
						seen[key], row["column_name"] = true, c.Name
						emit(row)
					}
				})
			}
		}
	})
}

// eachViewSource calls f for each relation that a view names, if the user acts for that relation's owner.
func (v *View) eachViewSource(s Session, f func(view, source *catalog.Relation, row fields)) {
	user, db := v.roleOID(s.User()), v.cat.Database().Name
	v.relations(func(view *catalog.Relation) {
		if view.Kind != catalog.KindView || view.ViewQuery() == nil {
			return
		}
		seen := map[depend.Object]bool{}
		for _, e := range depend.New(v.bindEnv()).Edges(depend.OfRelation(view)) {
			if e.Text != catalog.QueryText || e.To.Kind != depend.Relation || e.Type != 0 || seen[e.To] {
				continue
			}
			seen[e.To] = true
			if r, ok := v.cat.ByOID(e.To.OID); ok && r.Sequence == nil && !r.Materialized() && v.cat.Acts(user, r.Owner) {
				f(view, r, fields{
					"view_catalog": db, "view_schema": view.Schema, "view_name": view.Name,
					"table_catalog": db, "table_schema": r.Schema, "table_name": r.Name,
				})
			}
		}
	})
}

func (v *View) infoViewTables(s Session, emit func(fields)) {
	v.eachViewSource(s, func(_, _ *catalog.Relation, row fields) { emit(row) })
}

func (v *View) infoViewColumns(s Session, emit func(fields)) {
	v.eachViewSource(s, func(view, source *catalog.Relation, row fields) {
		bound, err := plan.Bind(view.ViewQuery(), v.bindEnv())
		for _, c := range source.Visible() {
			if err == nil && bound.Reads(source.OID, c.Num) {
				row["column_name"] = c.Name
				emit(row)
			}
		}
	})
}

// infoElementTypes lists the element types of the array columns of tables and views.
func (v *View) infoElementTypes(s Session, emit func(fields)) {
	db := v.cat.Database().Name
	v.readable(s, "rv", func(r *catalog.Relation) {
		for _, c := range r.Visible() {
			elem := types.ElemOf(c.Type.OID)
			if elem == 0 || c.Domain != 0 {
				continue
			}
			id, described := strconv.Itoa(int(r.AttNum(c.Num))), fields{}
			v.describeType(described, types.T(elem))
			maps.DeleteFunc(described, func(column string, _ any) bool { return column != "data_type" && !strings.HasPrefix(column, "udt_") })
			maps.Copy(described, fields{
				"object_catalog": db, "object_schema": r.Schema, "object_name": r.Name, "object_type": "TABLE",
				"collection_type_identifier": id, "udt_catalog": db, "dtd_identifier": "a" + id,
			})
			emit(described)
		}
	})
}

// typeHelpers maps information_schema's functions of a type and a modifier to the columns that they compute.
var typeHelpers = map[string]string{
	"_pg_char_max_length": "character_maximum_length", "_pg_char_octet_length": "character_octet_length",
	"_pg_numeric_precision": "numeric_precision", "_pg_numeric_precision_radix": "numeric_precision_radix",
	"_pg_numeric_scale": "numeric_scale", "_pg_datetime_precision": "datetime_precision",
}

// infoHelper answers the helper functions of information_schema.
func (v *View) infoHelper(function string, args []types.Value) (types.Value, error) {
	if column := typeHelpers[function]; column != "" {
		described := fields{}
		v.describeType(described, types.Type{OID: types.OID(args[0].AsInt()), Mod: int32(args[1].AsInt())})
		value, _ := valueOf(described[column], &catalog.Column{})
		return value, nil
	}
	field := func(arg int, table, column string) (types.Value, bool) {
		r, _ := v.cat.Relation("pg_catalog", table)
		c, _ := r.Column(column)
		if row := args[arg].AsRecord(); len(row) == len(r.Columns) {
			return row[c.Num-1], true
		}
		return types.Null, false
	}
	own, base := "atttypid", "typbasetype"
	if function == "_pg_truetypmod" {
		own, base = "atttypmod", "typtypmod"
	}
	kind, isType := field(1, "pg_type", "typtype")
	value, isAttribute := field(0, "pg_attribute", own)
	switch {
	case !isType || !isAttribute:
		return types.Null, types.Errorf("42804", "%s takes a row of pg_attribute and one of pg_type", function)
	case !kind.IsNull() && kind.AsInt() == 'd':
		value, _ = field(1, "pg_type", base)
	}
	return value, nil
}
