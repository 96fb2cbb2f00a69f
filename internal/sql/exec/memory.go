package exec

import "github.com/heliosdb/helios/types"

// grow counts memory that is held until the statement's end.
func (env *Env) grow(bytes int64) error { return env.run.ledger.take(bytes) }

// Grow counts what a Source holds until the statement's end: 53200 if that is too much.
func (env *Env) Grow(bytes int64) error { return env.grow(bytes) }

// NewSpool makes a spool that lasts as long as the statement.
func (env *Env) NewSpool() *Spool { return env.run.ledger.newSpool() }

const (
	valueBytes = types.ValueBytes
	rowBytes   = 24
)

func rowsSize(rows []types.Row) int64 {
	var n int64
	for _, r := range rows {
		n += rowSize(r)
	}
	return n
}

// RowSize estimates the bytes that a row takes in memory.
func RowSize(row types.Row) int64 { return rowSize(row) }

func rowSize(row types.Row) int64 {
	n := int64(rowBytes + valueBytes*len(row))
	for _, v := range row {
		n += types.Footprint(v)
	}
	return n
}

// largeIn gives the bytes of those values of a row that are counted even if they only pass.
func largeIn(row types.Row) (bytes int64) {
	for _, v := range row {
		if n := types.Footprint(v); n > largeValue {
			bytes += n
		}
	}
	return bytes
}
