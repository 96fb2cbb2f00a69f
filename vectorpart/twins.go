package vectorpart

import (
	"sync/atomic"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// Calibration counts nearly equal rows once, so it cannot tell how a cluster of them is divided among cells. Other metrics
// have a second pass for that. By inner product, a search asks all those cells whenever one of them is its nearest.

// twinShare is the share of the cells' spread within which two centroids are twins.
const twinShare = 2 * duplicateShare

// twins finds the twins of a cell when a search first needs them. It is safe for concurrent use. The zero value has none.
type twins struct {
	set    *centroids.Set
	byCell []atomic.Pointer[[]uint32] // by index in the set
}

func newTwins(set *centroids.Set) twins {
	if set.Metric != distance.InnerProduct || set.Dims < duplicateDims {
		return twins{}
	}
	return twins{set, make([]atomic.Pointer[[]uint32], len(set.Cells))}
}

// of returns the other cells whose centroids nearly equal that of a cell. The caller must not change them.
func (t twins) of(cell uint32) ([]uint32, error) {
	if t.set == nil {
		return nil, nil
	}
	i := indexOf(t.set, cell)
	if known := t.byCell[i].Load(); known != nil {
		return *known, nil
	}
	near, err := t.set.Ranked(t.set.Cells[i].Centroid, len(t.set.Cells))
	if err != nil {
		return nil, err
	}
	var found []uint32
	for _, n := range near {
		if n.Cell != cell && n.Distance <= twinShare*t.set.Spread {
			found = append(found, n.Cell)
		}
	}
	t.byCell[i].Store(&found)
	return found, nil
}
