package tablecodec

import (
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Summarizer has rows that consist mostly of large vectors stored out of line. A row's summary is
// the row with those vectors empty.
//
// The catalog may be older than the row, as when a transaction changes a column's type. The summary
// is then meaningless, but no reader gets it, because the table's layout has changed too.
type Summarizer struct{ Catalog *catalog.Catalog }

// Summarize implements storage.Summarizer.
func (s Summarizer) Summarize(dst, key, value []byte) ([]byte, storage.Layout) {
	if len(key) < UnitPrefixBytes || key[0] != RowTag {
		return dst, 0
	}
	rel, ok := s.Catalog.ByStorage(TableOfRowKey(key))
	if !ok {
		return dst, 0
	}
	columns := make([]types.Type, 0, 32)
	for i := range rel.Columns {
		columns = append(columns, rel.Columns[i].Type)
	}
	if columns = summarized(columns); len(columns) == 0 {
		return dst, 0
	}
	out, err := types.AppendEmptied(dst, value, columns, isLargeVector)
	if err != nil || 2*(len(out)-len(dst)) > len(value) { // the summary is stored besides the whole row
		return dst, 0
	}
	return out, layoutOf(columns)
}

// isLargeVector reports whether summaries omit the values of a type. It is part of the stored format.
func isLargeVector(t types.Type) bool {
	return t.OID == types.VectorOID && (t.Mod <= 0 || t.Mod >= 256) || t.OID == types.HalfvecOID && (t.Mod <= 0 || t.Mod >= 512)
}

// HasLargeVectors reports whether rows of a relation may be stored out of line.
func HasLargeVectors(rel *catalog.Relation) bool {
	for i := range rel.Columns {
		if isLargeVector(rel.Columns[i].Type) {
			return true
		}
	}
	return false
}

// summarized returns the columns up to the last large vector. Later ones do not affect a summary.
func summarized(columns []types.Type) []types.Type {
	for i, t := range slices.Backward(columns) {
		if isLargeVector(t) {
			return columns[:i+1]
		}
	}
	return nil
}

// layoutOf hashes the summarized columns in the manner of FNV-1a. It returns 0 if there are none.
func layoutOf(columns []types.Type) storage.Layout {
	if len(columns) == 0 {
		return 0
	}
	hash := uint64(0xcbf29ce484222325)
	for _, t := range columns {
		word := uint64(t.OID) << 1
		if isLargeVector(t) {
			word++
		}
		hash = (hash ^ word) * 0x100000001b3
	}
	return storage.Layout(hash>>2 + 1)
}

// readerLayout returns the layout of a table's summaries. Its readers also get the summaries of rows that were written
// before a large vector column was added, because such a row has nothing more to omit.
func readerLayout(columns []types.Type) (layout storage.Layout) {
	for i, t := range columns {
		if !isLargeVector(t) {
			continue
		}
		earlier := layout
		if layout = layoutOf(columns[:i+1]); earlier != 0 {
			layout.Extends(earlier)
		}
	}
	return layout
}

// HasSummaries reports whether rows of the table may be stored out of line.
func (t *Table) HasSummaries() bool { return t.layout != 0 }

// SummariesFor returns the layout of the table's summaries if they have all needed columns, and
// otherwise 0. A nil need stands for all columns.
func (t *Table) SummariesFor(need []bool) storage.Layout {
	if t.layout == 0 || need == nil {
		return 0
	}
	for i, needed := range need {
		if needed && isLargeVector(t.Types[i]) {
			return 0
		}
	}
	return t.layout
}

// SummariesWith is SummariesFor with the positions of the needed columns.
func (t *Table) SummariesWith(attrs []int) storage.Layout {
	if t.layout == 0 {
		return 0
	}
	return t.SummariesFor(t.ColumnsOf(nil, attrs))
}

// Omits reports whether a decoded summary lacks the value of the column at a position.
func (t *Table) Omits(summary types.Row, column int) bool {
	return isLargeVector(t.Types[column]) && !summary[column].IsNull() && len(summary[column].AsVector()) == 0
}

// FillOmitted replaces the vectors that a decoded summary lacks by parts of zeros, which it returns, grown if necessary.
// Those without declared dimensions get equal shares of what the others leave of the omitted bytes.
func (t *Table) FillOmitted(summary types.Row, omittedBytes int, zeros []float32) []float32 {
	elementBytes := func(column int) int {
		if t.Types[column].OID == types.HalfvecOID {
			return 2
		}
		return 4
	}
	undeclared := 0
	for i, typ := range t.Types {
		if !t.Omits(summary, i) {
			continue
		}
		if omittedBytes -= max(0, int(typ.Mod)) * elementBytes(i); typ.Mod <= 0 {
			undeclared++
		}
	}
	for i, typ := range t.Types {
		if !t.Omits(summary, i) {
			continue
		}
		dims := int(typ.Mod)
		if dims <= 0 {
			dims = max(1, omittedBytes/undeclared/elementBytes(i))
		}
		if len(zeros) < dims {
			zeros = make([]float32, dims)
		}
		summary[i] = types.Vector(zeros[:dims])
	}
	return zeros
}

// SummariesOfKeys is SummariesFor with the columns that SameKeys compares.
func (t *Table) SummariesOfKeys() storage.Layout { return t.SummariesWith(t.referable) }
