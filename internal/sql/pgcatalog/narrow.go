package pgcatalog

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// ownerColumns are the columns of a system relation that identify the relation from which a row is made.
type ownerColumns struct{ oid, schema, name string }

var (
	byTableName = ownerColumns{schema: "table_schema", name: "table_name"}
	byTablename = ownerColumns{schema: "schemaname", name: "tablename"}
)

// owners lists the system relations whose rows RowsFor can make for some relations alone.
var owners = map[string]ownerColumns{
	"information_schema.columns":            byTableName,
	"information_schema.column_privileges":  byTableName,
	"information_schema.key_column_usage":   byTableName,
	"information_schema.role_column_grants": byTableName,
	"information_schema.role_table_grants":  byTableName,
	"information_schema.table_constraints":  byTableName,
	"information_schema.table_privileges":   byTableName,
	"information_schema.tables":             byTableName,
	"information_schema.views":              byTableName,
	"pg_catalog.pg_attrdef":                 {oid: "adrelid"},
	"pg_catalog.pg_attribute":               {oid: "attrelid"},
	"pg_catalog.pg_class":                   {oid: "oid", name: "relname"},
	"pg_catalog.pg_constraint":              {oid: "conrelid"},
	"pg_catalog.pg_index":                   {oid: "indrelid"},
	"pg_catalog.pg_indexes":                 byTablename,
	"pg_catalog.pg_policies":                byTablename,
	"pg_catalog.pg_policy":                  {oid: "polrelid"},
	"pg_catalog.pg_stats":                   byTablename,
	"pg_catalog.pg_tables":                  byTablename,
	"pg_catalog.pg_views":                   {schema: "schemaname", name: "viewname"},
}

// RowsFor is Rows for a scan, which it may reduce to those that the filter can pass. It computes the rows of the
// relations that the filter names alone, because migrations ask for them between definitions, when no rows are kept.
func (v *View) RowsFor(n *ir.Scan, params []types.Value, s Session) ([]types.Row, error) {
	columns, ok := owners[n.Rel.Schema+"."+n.Rel.Name]
	if !ok || v.forDump || dumps(s) {
		return v.Rows(n.Rel, s)
	}
	named, ok := v.namedBy(scanFilter{n, params, s}, columns)
	if !ok {
		return v.Rows(n.Rel, s)
	}
	return v.narrowed(named).Rows(n.Rel, s)
}

// namedBy returns the relations to which a filter confines a scan; ok is false if it permits all.
func (v *View) namedBy(f scanFilter, columns ownerColumns) (found []*catalog.Relation, ok bool) {
	if oid := f.value(columns.oid); oid.Kind() == types.KindInt {
		r, ok := v.cat.ByOID(types.OID(oid.AsInt()))
		if ok && (r.Virtual || v.cat.In(r.Database).Database().OID == v.cat.Database().OID) {
			found = append(found, r)
		}
		return found, true
	}
	schemas, name := f.schemas(columns.schema), f.value(columns.name)
	if name.IsNull() {
		if schemas != nil {
			found = slices.DeleteFunc(slices.Collect(v.cat.Relations()), func(r *catalog.Relation) bool {
				return !slices.Contains(schemas, r.Schema)
			})
		}
		return found, schemas != nil
	}
	if schemas == nil {
		for _, schema := range v.cat.Schemas() {
			schemas = append(schemas, schema.Name)
		}
	}
	for _, schema := range schemas {
		if r, ok := v.cat.Relation(schema, name.AsText()); ok {
			found = append(found, r)
		}
	}
	return found, true
}

// narrowed returns a view that makes rows only from some relations. An index stands for its table.
func (v *View) narrowed(relations []*catalog.Relation) *View {
	only := make([]*catalog.Relation, 0, len(relations))
	for _, r := range relations {
		if only = append(only, r); r.Kind == catalog.KindIndex {
			if table, ok := v.cat.ByOID(r.Parent); ok {
				only = append(only, table)
			}
		}
	}
	slices.SortFunc(only, func(a, b *catalog.Relation) int { return cmp.Compare(a.OID, b.OID) })
	out := &View{
		cat: v.cat, node: v.node, only: slices.Compact(only),
		dumpView: v.dumpView, storedExtensions: v.storedExtensions, foreignKeyed: v.foreignKeyed,
		constraintTables: v.constraintTables, triggersByOID: v.triggersByOID, engineFunctions: v.engineFunctions,
	}
	out.mu.rows = make(map[types.OID][]types.Row)
	return out
}

// scanFilter finds what the filter of a scan equates columns with.
type scanFilter struct {
	scan    *ir.Scan
	params  []types.Value
	session Session
}

// operands returns the expressions that a column must equal bytewise.
func (f scanFilter) operands(column string) (found []ir.Expr) {
	for _, cond := range ir.Conjuncts(f.scan.Filter) {
		equal, ok := cond.(*ir.Call)
		if !ok || equal.Op != "=" || len(equal.Args) != 2 || ir.RoutineOf(equal.Fn) != nil {
			continue
		}
		for i, arg := range equal.Args {
			c, ok := ir.Unrelabel(arg).(*ir.Column)
			if !ok || f.scan.Attrs[c.Index] < 0 || f.scan.Rel.Columns[f.scan.Attrs[c.Index]].Name != column {
				continue
			}
			if other := equal.Args[1-i]; comparesBytewise(other.Type().OID) {
				found = append(found, ir.Unrelabel(other))
			}
		}
	}
	return found
}

func comparesBytewise(oid types.OID) bool {
	return slices.Contains([]types.OID{types.NameOID, types.TextOID, types.VarcharOID, types.OIDOID, types.RegclassOID, types.Int4OID}, oid)
}

// value returns the constant or parameter that a column must equal, or NULL.
func (f scanFilter) value(column string) types.Value {
	for _, e := range f.operands(column) {
		switch e := e.(type) {
		case *ir.Const:
			return e.Value
		case *ir.Param:
			return f.params[e.N-1]
		}
	}
	return types.Null
}

// schemas returns the names that a column of schema names may have, or nil for any.
func (f scanFilter) schemas(column string) []string {
	if name := f.value(column); !name.IsNull() {
		return []string{name.AsText()}
	}
	for _, e := range f.operands(column) {
		if call, ok := e.(*ir.Call); ok && call.Fn.Name == "current_schema" && ir.RoutineOf(call.Fn) == nil {
			if path := f.session.SearchPath(); !slices.Contains(path, "pg_temp") {
				return path
			}
		}
	}
	return nil
}
