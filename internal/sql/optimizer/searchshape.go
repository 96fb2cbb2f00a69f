package optimizer

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// shapeOfSearch returns KNN.Shape, such as "embedding <=> ? WHERE kind = ?". Neither the values nor the
// order of the conditions matter.
func shapeOfSearch(scan *ir.Scan, k *ir.KNN) string {
	shape := skeleton(scan, k.Key) + " " + k.Op + " ?"
	if scan.Filter != nil {
		shape += " WHERE " + skeletons(scan, ir.Conjuncts(scan.Filter), " AND ")
	}
	return shape
}

// skeleton prints the columns, operators and functions of an expression.
func skeleton(scan *ir.Scan, e ir.Expr) string {
	if !ir.ReadsColumn(e) {
		return "?"
	}
	switch e := e.(type) {
	case *ir.Column:
		return scan.Columns[e.Index].Name
	case *ir.And:
		return "(" + skeletons(scan, e.Args, " AND ") + ")"
	case *ir.Or:
		return "(" + skeletons(scan, e.Args, " OR ") + ")"
	case *ir.Not:
		return "NOT " + skeleton(scan, e.Arg)
	case *ir.IsNull:
		return skeleton(scan, e.Arg) + map[bool]string{false: " IS NULL", true: " IS NOT NULL"}[e.Not]
	case *ir.AnyAll:
		return skeleton(scan, e.Left) + " " + e.Op + map[bool]string{false: " ANY (", true: " ALL ("}[e.All] + skeleton(scan, e.Array) + ")"
	case *ir.Cast:
		return skeleton(scan, e.Arg)
	case *ir.Call:
		if e.Op != "" && len(e.Args) == 2 {
			return skeleton(scan, e.Args[0]) + " " + e.Op + " " + skeleton(scan, e.Args[1])
		}
		return e.Fn.Name + "(" + skeletons(scan, e.Args, ", ") + ")"
	}
	var args []ir.Expr
	ir.MapArgs(e, func(arg ir.Expr) ir.Expr { args = append(args, arg); return arg })
	return "(" + skeletons(scan, args, ", ") + ")"
}

// skeletons joins the distinct skeletons of a list, in alphabetical order.
func skeletons(scan *ir.Scan, list []ir.Expr, separator string) string {
	out := make([]string, len(list))
	for i, e := range list {
		out[i] = skeleton(scan, e)
	}
	slices.Sort(out)
	return strings.Join(slices.Compact(out), separator)
}
