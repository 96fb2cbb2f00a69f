package router

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// TestInsertOfLongRows holds that long rows go to a shard in messages of their own, however many
// there are, and short ones together.
func TestInsertOfLongRows(t *testing.T) {
	rel := &catalog.Relation{Schema: "public", Name: "t", Columns: []catalog.Column{{Num: 1, Name: "x", Type: types.T(types.TextOID)}}}
	long := strings.Repeat("x", 1<<20)
	for length, want := range map[int]int{10: 1, 1 << 20: 64} {
		rows := make([]types.Row, 256)
		for i := range rows {
			rows[i] = types.Row{types.Text(long[:length])}
		}
		statements, sent := sqlOf(rel).insert(rows, "", remote.Text), 0
		for _, st := range statements {
			sent += len(st.Params)
		}
		if len(statements) != want || sent != len(rows) {
			t.Errorf("%d rows of %d bytes are %d statements with %d rows, want %d", len(rows), length, len(statements), sent, want)
		}
	}
}
