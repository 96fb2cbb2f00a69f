package vecstore

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// orderDefinition is the stored form of what an order has codes of, and is sorted by.
type orderDefinition struct {
	Table  catalog.StorageID  `json:"table"`
	Index  catalog.StorageID  `json:"index,omitempty"`
	Column int16              `json:"column,omitempty"`
	Metric distance.Metric    `json:"metric"`
	Order  vecindex.Order     `json:"order,omitempty"`
	Dims   int                `json:"dims"`
	Tree   catalog.StorageID  `json:"tree,omitempty"`
	Fields []filterterm.Field `json:"fields,omitempty"`
}

func (l *orderLayout) definition() orderDefinition {
	s := l.subject
	return orderDefinition{s.table, s.index, s.column, s.shape.Metric, s.shape.Order, s.shape.Dims, l.tree(), l.Fields}
}

func (d orderDefinition) encode() []byte {
	text, _ := json.Marshal(d) // none of its types can fail
	return text
}

var operators = map[distance.Metric]string{distance.L2: "<->", distance.InnerProduct: "<#>", distance.Cosine: "<=>"}

// layout returns the layout of such an order in a catalog. ok is false if that lacks something which it names.
func (d orderDefinition) layout(ctx context.Context, host Host, cat *catalog.Catalog) (_ orderLayout, ok bool) {
	rel, ok := cat.ByStorage(d.Table)
	if !ok {
		return orderLayout{}, false
	}
	t, err := host.Table(ctx, cat, rel)
	if err != nil { // its searches report that
		return orderLayout{}, false
	}
	missing := func(column int) bool { return column < 0 || column >= len(rel.Columns) || rel.Columns[column].Dropped }
	compiled := func(id catalog.StorageID) *tablecodec.Index {
		if x := storedIndex(rel, id); x != nil {
			return t.Index(x.OID)
		}
		return nil
	}
	x, by := compiled(d.Index), Sorting{Tree: compiled(d.Tree), Fields: d.Fields}
	if d.Index == 0 && !missing(int(d.Column)-1) {
		x = t.Unindexed(d.Column, operators[d.Metric], d.Dims)
	}
	if x == nil || by.tree() != d.Tree || slices.ContainsFunc(d.Fields, func(f filterterm.Field) bool { return missing(f.Column) }) {
		return orderLayout{}, false
	}
	return newOrderLayout(cat, t, x, by), x.Shape == vecindex.Shape{Metric: d.Metric, Order: d.Order, Dims: d.Dims}
}

// fingerprint is a digest of what order.fits compares, for a table's first columns. It tells after a restart whether
// the table still gives its rows the keys and vectors that a checkpoint has.
func (l *orderLayout) fingerprint(columns int) []byte {
	h, rel := sha256.New(), l.t.Rel
	for _, c := range rel.Columns[:min(columns, len(rel.Columns))] {
		fmt.Fprintf(h, "%v %v %q;", c.Type, c.Collation, c.Missing)
	}
	indexes := []*catalog.Index{rel.PrimaryKey, l.x.Index}
	if l.Tree != nil {
		indexes = append(indexes, l.Tree.Index)
	}
	for _, x := range indexes {
		fmt.Fprintf(h, "%q", x.Where)
		for _, k := range x.Keys {
			fmt.Fprintf(h, "%v %q %v %v %v %v;", k.Column, k.Expr, k.OpClass, k.Collation, k.Desc, k.NullsFirst)
		}
	}
	if len(l.Fields) > 0 {
		fmt.Fprint(h, "postings", copiesMax)
	}
	return h.Sum(nil)
}
