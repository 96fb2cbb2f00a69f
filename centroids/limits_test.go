package centroids

import (
	"bytes"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestLargestSetsAreRead checks that Decode accepts the sets around the limits that New does.
func TestLargestSetsAreRead(t *testing.T) {
	for _, size := range []struct{ cells, dims int }{{MaxCells, 1}, {MaxCells + 1, 1}, {1, MaxDims}, {1, MaxDims + 1}} {
		cells := make([]Cell, size.cells)
		for i := range cells {
			cells[i] = Cell{ID: uint32(i + 1), Centroid: make([]float32, size.dims)}
		}
		set, err := New(size.dims, distance.L2, 1, cells)
		if fits := size.cells <= MaxCells && size.dims <= MaxDims; (err == nil) != fits {
			t.Errorf("%+v: %v", size, err)
		}
		if err != nil {
			continue
		}
		if read, err := Decode(set.Encode()); err != nil || !bytes.Equal(read.Encode(), set.Encode()) {
			t.Errorf("%+v is not read back: %v", size, err)
		}
	}
}
