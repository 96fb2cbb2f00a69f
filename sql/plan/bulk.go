package plan

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// A table is read as columns if it has so many rows, of at most so many bytes.
const (
	bulkRowsMin  = 4096
	bulkWidthMax = 512
)

// bulkShare is what reading a table as columns costs, relative to reading it as rows.
const bulkShare = 0.6

// bulky reports whether a table is worth the buffers of a scan by columns.
func (e *estimator) bulky(s *Scan) bool {
	rows, bytes, known := e.tableRows(s.Rel)
	return known && rows >= bulkRowsMin && bytes/rows <= bulkWidthMax &&
		!slices.ContainsFunc(s.Columns, func(c Col) bool { return !listable(c.Type.OID) && !types.IsArray(c.Type.OID) })
}

// FilterStages divides the filter into conditions to test first, and the rest. The first cannot fail,
// and read no numeric, which is costly to decode. If there are no such conditions, all come first.
func (s *Scan) FilterStages() (early, late Expr) {
	cheap, rest := split(conjuncts(s.Filter), func(cond Expr) bool {
		return leakproof(cond) && !anyExpr(cond, func(e Expr) bool {
			c, ok := e.(*Column)
			return ok && c.Typ.OID == types.NumericOID
		})
	})
	if len(cheap) == 0 || len(rest) == 0 {
		return s.Filter, nil
	}
	return conjoin(cheap), conjoin(rest)
}
