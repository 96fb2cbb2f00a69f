package catalog

import (
	"encoding/binary"
	"hash/fnv"
	"iter"
	"math"
	"slices"
	"sync"

	"github.com/heliosdb/helios/types"
)

// ScanCount is how often a table was read as a whole, or by an index, and the rows that gave.
type ScanCount struct{ Scans, Rows int64 }

// Statistics is what ANALYZE has found out about the rows of a table, those of all shards
// together. They are a row of the catalog beside the table's own: a change of them makes no
// new version, since no plan becomes wrong by it.
type Statistics struct {
	Table    types.OID           `json:"table"`
	Analyzed int64               `json:"analyzed"` // microseconds since 2000-01-01
	Auto     bool                `json:"auto,omitempty"`
	Rows     float64             `json:"rows"`
	Bytes    int64               `json:"bytes"`
	Columns  []*ColumnStatistics `json:"columns,omitempty"` // in order of their numbers

	// Copied is the first of the border cells in which these rows have got their copies, 0 for none.
	// Tried is a timestamp: searches by cells were found to do for the rows written until then.
	// Noted is above LastAnalyze of the time when either was said.
	Copied uint32 `json:"copied,omitempty"`
	Tried  uint64 `json:"tried,omitempty"`
	Noted  int64  `json:"noted,omitempty"`
}

// ColumnStatistics describe the values of a column.
type ColumnStatistics struct {
	Column   int16      `json:"column"`
	Type     types.Type `json:"type"` // that the column had
	Nulls    float64    `json:"nulls,omitempty"`
	Width    int        `json:"width"`
	Distinct float64    `json:"distinct"` // as pg_stats.n_distinct: negative for a share of the rows
	// Common are the most common values with their shares of all rows, and Bounds divide the
	// others into parts of equal size. Both are stored rows (docs/format/row.md).
	Frequencies []float64 `json:"frequencies,omitempty"`
	Common      []byte    `json:"common,omitempty"`
	Bounds      []byte    `json:"bounds,omitempty"`

	parse  sync.Once
	common []types.Value
	bounds []types.Value
}

// Values gives the most common values and the bounds of the others. Read only.
func (c *ColumnStatistics) Values() (common, bounds []types.Value) {
	c.parse.Do(func() { c.common, c.bounds = c.decode(c.Common), c.decode(c.Bounds) })
	return c.common, c.bounds
}

func (c *ColumnStatistics) decode(b []byte) []types.Value {
	if len(b) < 2 {
		return nil
	}
	n, size := binary.Uvarint(b[1:]) // how many values the row has
	if size <= 0 || n > uint64(len(b))*8 {
		return nil
	}
	row := make(types.Row, n)
	if _, err := types.DecodeRow(row, b, slices.Repeat([]types.Type{c.Type}, int(n)), nil); err != nil {
		return nil // what is not known costs a worse plan alone
	}
	return row
}

// Column gives what is known of a column, nil if nothing is.
func (s *Statistics) Column(c *Column) *ColumnStatistics {
	if s == nil {
		return nil
	}
	for _, x := range s.Columns {
		if x.Column == c.Num && x.Type == c.Type {
			return x
		}
	}
	return nil
}

// Distincts is the number of different values among so many rows.
func (c *ColumnStatistics) Distincts(rows float64) float64 {
	if c.Distinct < 0 {
		return max(1, -c.Distinct*rows)
	}
	return max(1, c.Distinct)
}

// Statistics gives what ANALYZE has found out about a table, nil before the first.
func (c *Catalog) Statistics(table types.OID) *Statistics {
	if c == nil {
		return nil
	}
	s, _ := c.statistics.get(table)
	return s
}

// StatisticsKey is the first byte of the keys of their rows.
const StatisticsKey = statisticsRow

// WithStatistics gives the same catalog with the statistics that these rows hold, and no
// others.
func (c *Catalog) WithStatistics(rows iter.Seq2[[]byte, []byte]) (*Catalog, error) {
	read := empty()
	for key, value := range rows {
		if err := read.loadRow(key, value); err != nil {
			return nil, err
		}
	}
	return c.WithStatisticsOf(read), nil
}

// WithStatisticsOf gives the same catalog with the statistics of another one.
func (c *Catalog) WithStatisticsOf(other *Catalog) *Catalog {
	next := *c
	next.statistics, next.sizes, next.within, next.history = other.statistics, other.sizes, &withins{}, newHistory()
	return &next
}

// LastAnalyze is when ANALYZE ended last for any table, 0 for never: a greater one means
// newer statistics.
func (c *Catalog) LastAnalyze() int64 {
	last := int64(0)
	for _, s := range c.statistics.all() {
		last = max(last, s.Analyzed, s.Noted)
	}
	return last
}

// PlanVersion is the version of everything that a plan is made of. It changes with the
// catalog's version, and when a table has grown or shrunk by half or its columns have become
// different enough to make another plan worth looking for.
func (c *Catalog) PlanVersion() uint64 { return c.version ^ c.sizes }

// setStatistics replaces the statistics of a table, or removes them if s is nil. sizes is a sum, so
// it does not depend on the order of the changes.
func (c *Catalog) setStatistics(table types.OID, s *Statistics) {
	if old, ok := c.statistics.get(table); ok {
		c.sizes -= old.magnitudes()
		c.statistics.delete(table)
	}
	if s != nil {
		c.sizes += s.magnitudes()
		c.statistics.put(table, s)
	}
}

// magnitudes hashes the orders of magnitude in a table's statistics.
func (s *Statistics) magnitudes() uint64 {
	h := fnv.New64a()
	note := func(n float64) {
		v := math.Float64bits(math.Floor(n))
		for range 8 {
			h.Write([]byte{byte(v)}) //nolint:errcheck // never fails
			v >>= 8
		}
	}
	note(float64(s.Table))
	note(math.Log2(1+s.Rows) * 1.7)
	for _, c := range s.Columns {
		note(float64(c.Column))
		note(math.Log2(c.Distincts(s.Rows)) / 2)
		note(c.Nulls * 4)
	}
	return h.Sum64()
}

// PutStatistics adds the statistics of a table, or replaces them.
func (e *Edit) PutStatistics(s *Statistics) {
	e.draft.setStatistics(s.Table, s)
	e.changed[oidKey(statisticsRow, s.Table)] = true
}

// DropStatistics removes the statistics of a table, if it has any.
func (e *Edit) DropStatistics(table types.OID) {
	if e.draft.statistics.has(table) {
		e.draft.setStatistics(table, nil)
		e.changed[oidKey(statisticsRow, table)] = true
	}
}
