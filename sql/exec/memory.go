package exec

import "github.com/heliosdb/helios/types"

// grow counts memory that is held until the statement's end.
func (env *Env) grow(bytes int64) error { return env.run.ledger.take(bytes) }

// Grow counts what a Source holds until the statement's end: 53200 if that is too much.
func (env *Env) Grow(bytes int64) error { return env.grow(bytes) }

// NewSpool makes a spool that lasts as long as the statement.
func (env *Env) NewSpool() *Spool { return env.run.ledger.newSpool() }

const (
	valueBytes = 24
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
		n += payload(v)
	}
	return n
}

// largeIn gives the bytes of those values of a row that are counted even if they only pass.
func largeIn(row types.Row) (bytes int64) {
	for _, v := range row {
		if n := payload(v); n > largeValue {
			bytes += n
		}
	}
	return bytes
}

// payload estimates the bytes that a value points at.
func payload(v types.Value) int64 {
	switch v.Kind() {
	case types.KindText, types.KindCIText, types.KindJSONB:
		return int64(len(v.AsText()))
	case types.KindBytes:
		return int64(len(v.AsBytes()))
	case types.KindVector:
		return int64(4 * len(v.AsVector()))
	case types.KindSparse:
		return int64(80 + 8*len(v.AsSparse().Values))
	case types.KindNumeric:
		return 56
	case types.KindInterval:
		return 16
	case types.KindArray:
		n := int64(80)
		for _, e := range v.AsArray().Elems {
			n += valueBytes + payload(e)
		}
		return n
	case types.KindRecord:
		return rowSize(v.AsRecord())
	}
	return 0
}
