package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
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
func (e *estimator) bulky(s *ir.Scan) bool {
	rows, bytes, known := e.tableRows(s.Rel)
	return known && rows >= bulkRowsMin && bytes/rows <= bulkWidthMax &&
		!slices.ContainsFunc(s.Columns, func(c ir.Col) bool { return !ir.Listable(c.Type.OID) && !types.IsArray(c.Type.OID) })
}
