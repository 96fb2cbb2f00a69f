package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// regionConversions bounds the conversions that a table of a region remembers. A write that is
// older than all of them is recorded as a conflict.
const regionConversions = 16

// recordConversions adds the conversions among fills to the tables of a branch or a region.
func recordConversions(before *catalog.Catalog, edit *catalog.Edit, fills []Fill) error {
	d := edit.Catalog().Database()
	if d.Branch == nil && d.Region == nil {
		return nil
	}
	for _, f := range fills {
		old, existed := before.ByOID(f.Table)
		rel, exists := edit.Catalog().ByOID(f.Table)
		if f.Kind != FillConvert || !existed || !exists || rel.Local() {
			continue
		}
		c := catalog.Conversion{Generation: old.Region.Generation}
		key, _ := old.PrimaryKey.Columns()
		for _, x := range f.Convert {
			from, to := old.Columns[x.Column-1], rel.Columns[x.Column-1].Type
			ref, plain := x.Expr.(*sql.ColumnRef)
			same := plain && ref.Parts[len(ref.Parts)-1] == from.Name && sameValues(from.Type, to, nil)
			c.Rekeys = c.Rekeys || !same && slices.Contains(key, x.Column)
			c.Columns = append(c.Columns, convertedColumn(edit.Catalog(), old, x, to))
		}
		next := rel.Clone()
		next.Conversions = append(slices.Clone(rel.Conversions), c)
		if d.Branch == nil {
			next.Conversions = next.Conversions[max(0, len(next.Conversions)-regionConversions):]
		}
		if err := edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

func convertedColumn(cat *catalog.Catalog, old *catalog.Relation, x binder.Conversion, to types.Type) catalog.ConvertedColumn {
	typeText := func(t types.Type) string {
		switch {
		case types.IsUserDefined(t.OID):
			return cat.TypeText(catalog.TypeRef{Type: t}, nil)
		case t.OID == types.VarcharOID: // a cast would truncate what the assignment refuses
			return "varchar"
		}
		return types.FormatType(t)
	}
	text := sql.PrintExpr(x.Expr)
	c := catalog.ConvertedColumn{Num: x.Column, Reads: columnNums(old, text)}
	inputs := make([]string, len(c.Reads))
	for i, num := range c.Reads {
		inputs[i] = fmt.Sprintf("$%d::%s AS %s", i+1, typeText(old.Columns[num-1].Type), sql.QuoteIdent(old.Columns[num-1].Name))
	}
	c.Query = fmt.Sprintf("SELECT (%s)::%s FROM (SELECT %s) AS %s", text, typeText(to), strings.Join(inputs, ", "), sql.QuoteIdent(old.Name))
	return c
}
