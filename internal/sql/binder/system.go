package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// systemColumn finds a system column of a FROM item; nil when it has none of that name,
// 0A000 for those of PostgreSQL's that would need its storage.
func (t *scopeTable) systemColumn(name string) (*scopeCol, error) {
	if c, ok := t.system[name]; ok {
		return &c, nil
	}
	if t.rel == nil || t.rel.Kind == catalog.KindView && !t.rel.Virtual {
		return nil, nil
	}
	switch name {
	case "ctid":
		if _, stored := t.system["helios_slot"]; stored && t.rel.PrimaryKey != nil {
			return t.rowID()
		}
	case "xmin", "xmax", "cmin", "cmax":
	default:
		return nil, nil
	}
	err := types.Errorf("0A000", "system column %q is not supported", name)
	if name == "xmax" {
		return nil, err.WithHint("It is available only in the RETURNING clause of INSERT.")
	}
	return nil, err.WithHint("Keep a version or a time in a column of your own.")
}

// rowID is ctid: the primary key as one value, so that it is the same on every node and
// stays when the row changes.
func (t *scopeTable) rowID() (_ *scopeCol, err error) {
	id := t.rowIDBy(ir.KeyPositions(t.rel))
	if t.rel.Partitioned() && t.rel.PrimaryKey.Hidden {
		if id, err = t.leafRowID(id); err != nil {
			return nil, err
		}
	}
	return &scopeCol{name: "ctid", expr: id, from: ir.Col{Name: "ctid", Type: id.Type(), Table: t.rel.OID, Num: -1}, asks: t.system["helios_slot"].asks}, nil
}

// rowIDBy returns the ctid that the columns at some positions make up.
func (t *scopeTable) rowIDBy(attrs []int) ir.Expr {
	first := t.system["helios_slot"].expr.(*ir.Column).Index - len(t.rel.Columns)
	call := &ir.Call{Fn: builtin.RowID(), Typ: types.T(types.TIDOID)}
	for _, attr := range attrs {
		c := t.rel.Columns[attr]
		call.Args = append(call.Args, &ir.Column{Index: first + attr, Typ: c.Type, Name: c.Name})
	}
	return call
}

// leafRowID returns the ctid that a row has in its partition, where the partitions choose their own keys.
// It returns own if there are none.
func (t *scopeTable) leafRowID(own ir.Expr) (ir.Expr, error) {
	if t.catalog == nil {
		return nil, types.Errorf("0A000", "ctid of a partitioned table without a primary key is not supported here").WithHint("Name the partition.")
	}
	var keys [][]int
	var leaves [][]types.Value // by key
	for _, leaf := range t.catalog.Descendants(t.rel) {
		if leaf.Partitioned() {
			continue
		}
		key, attrs := ir.KeyPositions(leaf), leaf.ColumnsIn(t.rel)
		for i := range key {
			key[i] = attrs[key[i]]
		}
		i := slices.IndexFunc(keys, func(known []int) bool { return slices.Equal(known, key) })
		if i < 0 {
			i, keys, leaves = len(keys), append(keys, key), append(leaves, nil)
		}
		leaves[i] = append(leaves[i], types.Int(int64(leaf.OID)))
	}
	if len(keys) == 0 {
		return own, nil
	}
	choice := &ir.Case{Else: t.rowIDBy(keys[0]), Typ: own.Type()}
	if len(keys) == 1 {
		return choice.Else, nil
	}
	equal, _, err := builtin.ResolveOperator("=", types.OIDOID, types.OIDOID)
	if err != nil {
		return nil, err
	}
	for i := 1; i < len(keys); i++ {
		list := &ir.Const{Value: types.NewArray(types.OIDOID, leaves[i]), Typ: types.T(types.ArrayOf(types.OIDOID))}
		among := &ir.AnyAll{Op: "=", Fn: equal.Fn, Left: t.system["tableoid"].expr, Array: list}
		choice.Whens = append(choice.Whens, ir.When{Cond: among, Result: t.rowIDBy(keys[i])})
	}
	return choice, nil
}

// rowIDBehind is the column by which a subquery gives the ctid of its table.
const rowIDBehind = "*ctid*"

// withRowID is withLocks, and has a simple query give its table's ctid, too, where Env.RowIDs
// wants it.
func (b *binder) withRowID(q *sql.Select, locks []sql.Locking) *sql.Select {
	if !b.env.RowIDs || len(locks) == 0 || NotSimple(q) != "" {
		return withLocks(q, locks)
	}
	out := *withLocks(q, locks)
	out.Targets = append(slices.Clone(q.Targets), sql.Target{Expr: RowIDOf(q.From[0].(*sql.Table)), Alias: rowIDBehind})
	return &out
}

// RowIDOf names the ctid of a table in FROM.
func RowIDOf(t *sql.Table) *sql.ColumnRef {
	name := t.Name[len(t.Name)-1]
	if t.Alias != nil {
		name = t.Alias.Name
	}
	return &sql.ColumnRef{Parts: sql.Name{name, "ctid"}, At: -1}
}

// hideRowID makes the column of withRowID, if it is there, one that no star shows.
func (s *scope) hideRowID() *scope {
	t := s.tables[0]
	last := len(t.cols) - 1
	if last < 0 || t.cols[last].name != rowIDBehind {
		return s
	}
	id := t.cols[last]
	id.name = "ctid"
	t.system, t.cols = map[string]scopeCol{"ctid": id}, t.cols[:last]
	s.visible = t.cols
	return s
}

// withXmax gives RETURNING of an Insert its xmax, which SystemRow puts behind the row: 0 for
// a new row, another number for one that ON CONFLICT has changed.
func (s *scope) withXmax() *scope {
	t := s.tables[0]
	xid := types.T(types.XIDOID)
	t.system["xmax"] = scopeCol{name: "xmax", expr: &ir.Column{Index: s.width, Typ: xid, Name: "xmax"}, asks: t.system["tableoid"].asks}
	s.width++
	return s
}

// withCatalogXmin gives a system catalog its xmin. Tools compare it to notice changed objects, so it is
// the same for all rows and changes with each definition.
func (s *scope) withCatalogXmin(cat *catalog.Catalog) {
	const firstNormalXID = 3
	xid := firstNormalXID + int64((cat.Version()>>16+cat.Version()&0xFFFF)%(1<<31))
	s.tables[0].system["xmin"] = scopeCol{name: "xmin", expr: &ir.Const{Value: types.Int(xid), Typ: types.T(types.XIDOID)}}
}

// HasWritten tells whether a relation has helios_written: a column of its own may have taken the name.
func HasWritten(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Vector && mayHaveWritten(rel)
}

func mayHaveWritten(rel *catalog.Relation) bool {
	return !rel.Local() && !slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return c.Name == ir.WrittenCol.Name })
}

// withWritten puts helios_written behind the row of a scan and of its scope, if the table has it.
// For a router, which moves rows with their write times, every table has.
func (s *scope) withWritten(scan *ir.Scan, router bool) *scope {
	if HasWritten(scan.Rel) || router && mayHaveWritten(scan.Rel) {
		scan.Attrs, scan.Columns = append(scan.Attrs, ir.AttrWritten), append(scan.Columns, ir.WrittenCol)
		s.tables[0].system[ir.WrittenCol.Name] = scopeCol{name: ir.WrittenCol.Name, expr: &ir.Column{Index: s.width, Typ: ir.WrittenCol.Type, Name: ir.WrittenCol.Name}}
		s.width++
	}
	return s
}
