package samplesize

import (
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/types"
)

// TestSampleFitsItsReservation fills samples of narrow and wide tables with long values.
func TestSampleFitsItsReservation(t *testing.T) {
	const want, limit = 3000, 8 << 20
	for columns, whole := range map[int]bool{1: true, 10: false, 100: false} {
		work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: limit})
		rel := &catalog.Relation{Kind: catalog.KindTable, Columns: slices.Repeat([]catalog.Column{{Type: types.T(types.TextOID)}}, columns)}
		r, err := Reserve(workmem.NewContext(t.Context(), exec.Memory{Work: work}), nil, rel, want)
		if err != nil || (r.Rows(want) == want) != whole {
			t.Fatalf("%d columns: %d rows, %v", columns, r.Rows(want), err)
		}
		var sample catalog.Sample
		row, taken := slices.Repeat(types.Row{types.Text(strings.Repeat("x", 5000))}, columns), int64(0)
		for i := range r.Rows(want) {
			sample.Add(rel, row, i)
			taken += exec.RowSize(sample.Rows[i])
		}
		if held, _, _ := work.Usage(); taken > held || held > limit/2 {
			t.Errorf("%d columns take %d bytes, and %d are reserved", columns, taken, held)
		}
		r.Release()
		if held, _, _ := work.Usage(); held != 0 {
			t.Errorf("%d bytes are left", held)
		}
	}
}
