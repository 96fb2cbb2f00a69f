package stmtstats

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// Rows returns the rows of pg_stat_statements. visible reports whether the reader may see the
// text and the query ID of a role's statements.
func (s *Snapshot) Rows(visible func(user types.OID) bool) []types.Row {
	rows := make([]types.Row, len(s.Entries))
	for i := range s.Entries {
		rows[i] = s.Entries[i].row(visible(s.Entries[i].Key.User))
	}
	return rows
}

// unmeasured holds the columns shared_blks_hit to jit_emission_time. They are zero, as they are in
// PostgreSQL when their tracking is off, so that monitoring tools can read them.
var unmeasured = func() types.Row {
	n, ms := types.Int(0), types.Float(0)
	walBytes, err := types.ParseText(types.T(types.NumericOID), "0", nil)
	if err != nil {
		panic(err) // a constant
	}
	return types.Row{n, n, n, n, n, n, n, n, n, n, ms, ms, ms, ms, n, n, walBytes, n, ms, n, ms, n, ms, n, ms}
}()

func (e *Entry) row(visible bool) types.Row {
	id, text := types.Int(e.Key.Query), types.Text(e.Text)
	if !visible {
		id, text = types.Null, types.Text("<insufficient privilege>")
	}
	calls, zero := float64(e.Calls), types.Float(0)
	mean := e.Total / calls
	deviation := math.Sqrt(max(0, e.Squares/calls-mean*mean))
	row := types.Row{
		types.Int(int64(e.Key.User)), types.Int(int64(e.Key.Database)), types.Bool(true), id, text,
		types.Int(0), zero, zero, zero, zero, zero, // planning counts as execution
		types.Int(e.Calls), types.Float(e.Total), types.Float(e.Min), types.Float(e.Max), types.Float(mean), types.Float(deviation),
		types.Int(e.Rows),
	}
	return append(append(row, unmeasured...), types.Float(float64(e.Shards)/calls), types.Int(e.MaxShards))
}

// InfoRow returns the row of pg_stat_statements_info.
func (s *Snapshot) InfoRow() types.Row {
	return types.Row{types.Int(s.Evictions), types.FromTime(s.Reset)}
}
