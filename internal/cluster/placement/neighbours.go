package placement

const (
	// neighboursEach is the number of other cells that Neighbours lists for each.
	neighboursEach = 8
	// neighbourCellsMax bounds the work, which grows with the square of the cells.
	neighbourCellsMax = 8192
)

// Neighbours returns the nearest other cells of each trained cell, nearest first. It is empty for a
// table without such cells, or with more than 8,192.
func (p *Placer) Neighbours() map[uint32][]uint32 {
	if p.set == nil || len(p.set.Cells) > neighbourCellsMax {
		return nil
	}
	out := map[uint32][]uint32{}
	for _, c := range p.set.Cells {
		near, _ := p.set.Ranked(c.Centroid, neighboursEach+1) // a centroid is a valid query
		for _, n := range near {
			if n.Cell != c.ID {
				out[c.ID] = append(out[c.ID], n.Cell)
			}
		}
	}
	return out
}
