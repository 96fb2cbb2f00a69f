package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// These limits refuse a statement whose plan would multiply what its text says once.
const (
	// Operands may be repeated by repeatsFree nodes for each that is written, and by repeatsMax more
	// in a statement.
	repeatsFree, repeatsMax = 64, 200_000
	// viewsMax is how often a statement may read views, those within views counted.
	viewsMax = 10_000
	// writtenMax bounds the expressions that are bound, some of them twice: more than any text has.
	writtenMax = 5 << 20
)

// repeats tells the expressions whose plan has an operand more than once.
func repeats(e sql.Expr) bool {
	switch e := e.(type) {
	case *sql.Between:
		return true
	case *sql.Case:
		return e.Arg != nil
	case *sql.In:
		_, column := e.Left.(*sql.ColumnRef)
		return !column
	case *sql.Op:
		_, row := e.Left.(*sql.RowExpr)
		return row
	}
	return false
}

// repeated counts by how much an expression has grown beyond the nodes that were written for it.
func (b *binder) repeated(e ir.Expr, written int) error {
	free := repeatsFree * written
	if b.repeats += max(0, ir.SizeOf(e, free+repeatsMax)-free); b.repeats > repeatsMax {
		return ir.TooComplex("BETWEEN, IN, CASE and comparisons of rows are nested too deeply in their operands.")
	}
	return nil
}
