package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// withPartitioning adds to a table's row of pg_class what its partition tree says.
func (v *View) withPartitioning(f fields, r *catalog.Relation) fields {
	if r.Partitioned() {
		f["relkind"], f["relam"], f["relfilenode"] = byte('p'), types.OID(0), types.OID(0)
		f["relhassubclass"] = len(v.cat.Partitions(r)) > 0
		if v.cat.Statistics(r.OID) != nil {
			f["relpages"] = -1
		}
	}
	if r.Partition != nil {
		f["relispartition"], f["relpartbound"] = true, v.partitionBound(r, nil)
	}
	return f
}

// indexKind is the relkind of a table's indexes.
func indexKind(table *catalog.Relation) byte {
	if table.Partitioned() {
		return 'I'
	}
	return catalog.KindIndex
}

// partitionBound prints FOR VALUES. With nil settings, times are in UTC.
func (v *View) partitionBound(r *catalog.Relation, output *types.Settings) string {
	p, by := r.Partition, v.cat.Ancestors(r)[0].Partitioning
	values := func(b catalog.Bound) string { return strings.Join(v.boundValues(by, b, output), ", ") }
	switch {
	case p.Default:
		return "DEFAULT"
	case p.Modulus != 0:
		return fmt.Sprintf("FOR VALUES WITH (modulus %d, remainder %d)", p.Modulus, p.Remainder)
	case p.From != nil:
		return "FOR VALUES FROM (" + values(p.From) + ") TO (" + values(p.To) + ")"
	}
	list := make([]string, len(p.In))
	for i, b := range p.In {
		list[i] = values(b)
	}
	return "FOR VALUES IN (" + strings.Join(list, ", ") + ")"
}

// boundValues prints the columns of a bound as constants.
func (v *View) boundValues(by *catalog.Partitioning, b catalog.Bound, output *types.Settings) (out []string) {
	for _, t := range by.Types {
		if b[0] != catalog.BoundValue {
			out, b = append(out, map[byte]string{catalog.BoundMin: "MINVALUE", catalog.BoundMax: "MAXVALUE"}[b[0]]), b[1:]
			continue
		}
		value, rest, err := types.DecodeKey(b[1:], t, false)
		if b = rest; err != nil {
			return append(out, "?") // the key of a damaged catalog row
		}
		if value.IsNull() {
			out = append(out, "NULL")
			continue
		}
		switch text := string(types.AppendText(nil, t, types.Relabel(t, value, v.cat), output)); {
		case t.OID == types.BoolOID:
			out = append(out, fmt.Sprint(value.AsBool()))
		case text[:min(1, len(text))] != "-" && (t.OID == types.Int4OID || t.OID == types.NumericOID && strings.Contains(text, ".")):
			out = append(out, text)
		default:
			out = append(out, "'"+strings.ReplaceAll(text, "'", "''")+"'")
		}
	}
	return out
}

// partitionKeyDef is pg_get_partkeydef.
func (v *View) partitionKeyDef(r *catalog.Relation, path []string) string {
	x, keys := &catalog.Index{Method: "btree", Keys: r.Partitioning.Keys}, []string(nil)
	for i := range x.Keys {
		keys = append(keys, v.indexKey(r, x, i, v.printer(onPath{path: path}, false)))
	}
	return strings.ToUpper(r.Partitioning.Strategy.String()) + " (" + strings.Join(keys, ", ") + ")"
}

func (v *View) inheritance(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if r.Partition != nil {
			emit(fields{"inhrelid": r.OID, "inhparent": r.Partition.Parent, "inhseqno": 1})
		}
	})
	v.eachIndex(func(_ *catalog.Relation, x *catalog.Index) {
		if x.Parent != 0 {
			emit(fields{"inhrelid": x.OID, "inhparent": x.Parent, "inhseqno": 1})
		}
	})
}

func (v *View) partitionedTables(emit func(fields)) {
	v.relations(func(r *catalog.Relation) {
		if !r.Partitioned() {
			return
		}
		by := r.Partitioning
		var attrs []int16
		var classes, collations []types.OID
		var exprs []string
		for i, k := range by.Keys {
			attrs, classes = append(attrs, k.Column), append(classes, opclassOID("btree", k.OpClass, by.Types[i].OID))
			if collations = append(collations, v.keyCollation(k, partitionColumn(r, i))); k.Column == 0 {
				exprs = append(exprs, k.Expr)
			}
		}
		row := fields{"partrelid": r.OID, "partstrat": byte(by.Strategy), "partnatts": len(attrs), "partattrs": attrs, "partclass": classes, "partcollation": collations}
		if other := v.cat.DefaultPartition(r); other != nil {
			row["partdefid"] = other.OID
		}
		if exprs != nil {
			row["partexprs"] = strings.Join(exprs, ", ")
		}
		emit(row)
	})
}

// parentConstraint returns the OID of the constraint that a partition's constraint copies, or 0.
func (v *View) parentConstraint(r *catalog.Relation, c *catalog.Constraint) types.OID {
	if x, ok := r.IndexByOID(c.Index); ok && c.Unique() && x.Parent != 0 {
		parent := v.cat.Ancestors(r)[0]
		above, _ := parent.IndexByOID(x.Parent)
		if k := constraintOf(parent, above); k != nil {
			return k.OID
		}
	}
	return c.Parent
}

// partitionCall answers the functions about partition trees. An index stands in the tree of its table.
func (l *lookup) partitionCall(function string, arg types.Value) (rows []types.Row) {
	r, ok := l.relationArg(arg)
	if !ok {
		return nil
	}
	cat, oid := l.view.cat, func(o types.OID) types.Value { return types.Int(int64(o)) }
	table, index := r, types.OID(0)
	if r.Kind == catalog.KindIndex {
		table, _ = cat.ByOID(r.Parent)
		index = r.OID
	}
	line := []types.OID{r.OID} // r and its ancestors
	for _, at := range append([]*catalog.Relation{table}, cat.Ancestors(table)...) {
		if x, ok := at.IndexByOID(line[len(line)-1]); ok && x.Parent != 0 {
			line = append(line, x.Parent)
		} else if index == 0 && at.Partition != nil {
			line = append(line, at.Partition.Parent)
		}
	}
	switch {
	case len(line) == 1 && !table.Partitioned():
	case function == "pg_partition_root":
		rows = []types.Row{{oid(line[len(line)-1])}}
	case function == "pg_partition_ancestors":
		for _, each := range line {
			rows = append(rows, types.Row{oid(each)})
		}
	default:
		rows, tables := []types.Row{{oid(r.OID), types.Null, types.Bool(!table.Partitioned()), types.Int(0)}}, []*catalog.Relation{table}
		if len(line) > 1 {
			rows[0][1] = oid(line[1])
		}
		for i := 0; i < len(tables); i++ {
			for _, child := range cat.Partitions(tables[i]) {
				member := child.OID
				if index != 0 {
					at := slices.IndexFunc(child.AllIndexes(), func(x *catalog.Index) bool { return x.Parent == types.OID(rows[i][0].AsInt()) })
					if at < 0 {
						continue
					}
					member = child.AllIndexes()[at].OID
				}
				tables = append(tables, child)
				rows = append(rows, types.Row{oid(member), rows[i][0], types.Bool(!child.Partitioned()), types.Int(rows[i][3].AsInt() + 1)})
			}
		}
		return rows
	}
	return rows
}

// partitionDefinition answers the functions that print a partition's or a partitioned table's definition.
func (l *lookup) partitionDefinition(function string, arg types.Value) (string, bool) {
	r, ok := l.relationArg(arg)
	switch {
	case ok && function == "pg_get_partkeydef" && r.Partitioned():
		return l.view.partitionKeyDef(r, l.session.SearchPath()), true
	case ok && function == "pg_get_partition_constraintdef" && r.Partition != nil:
		text := boundPrinter{l.view, l.session.SearchPath()}.constraint(r)
		return text, text != ""
	}
	return "", false
}

// partitionColumn returns key i of a partitioned table as a column.
func partitionColumn(r *catalog.Relation, i int) *catalog.Column {
	if num := r.Partitioning.Keys[i].Column; num != 0 {
		return &r.Columns[num-1]
	}
	return &catalog.Column{Type: r.Partitioning.Types[i]}
}
