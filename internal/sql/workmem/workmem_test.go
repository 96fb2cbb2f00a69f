package workmem

import (
	"os"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// TestResultsShareTheMemory holds back ten times as many rows as fit.
func TestResultsShareTheMemory(t *testing.T) {
	const limit, results, rows = 4 << 20, 20, 200
	dir := t.TempDir()
	work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: limit, Create: func() (exec.TempFile, error) { return os.CreateTemp(dir, "") }})
	ctx, held := NewContext(t.Context(), exec.Memory{Work: work}), make([]Overflow, results)
	for i := range results * rows {
		if err := held[i/rows].Add(ctx, []types.Row{{types.Int(int64(i)), types.Text(strings.Repeat("x", 10_000))}}); err != nil {
			t.Fatal(err)
		}
	}
	if memory, files, _ := work.Usage(); memory < limit/2 || files < results/2 {
		t.Errorf("%d bytes are in memory, and %d files were made", memory, files)
	}
	next := int64(0)
	for i := 0; i < results; {
		batch, err := held[i].Next(ctx)
		if err != nil {
			t.Fatal(err)
		} else if len(batch) == 0 {
			i++
		}
		for _, row := range batch {
			if next++; row[0].AsInt() != next-1 {
				t.Fatalf("row %d is %d", next-1, row[0].AsInt())
			}
		}
	}
	if memory, _, _ := work.Usage(); memory != 0 || next != results*rows {
		t.Errorf("%d bytes are left after %d rows", memory, next)
	}
}

func TestGrowing(t *testing.T) {
	work := exec.NewWorkspace(exec.WorkspaceOptions{Memory: 8 << 20})
	ctx, g := NewContext(t.Context(), exec.Memory{Work: work}), Growing{Most: 32 << 20}
	for _, x := range [][2]int64{{100, 0}, {1 << 20, 4 << 20}, {2 << 20, 4 << 20}} {
		err := g.Grow(ctx, x[0])
		if memory, _, _ := work.Usage(); err != nil || memory != x[1] {
			t.Errorf("%d bytes are charged %d, want %d: %v", x[0], memory, x[1], err)
		}
	}
	g.Release()
	if memory, _, _ := work.Usage(); memory != 0 {
		t.Errorf("%d bytes are left", memory)
	}
}
