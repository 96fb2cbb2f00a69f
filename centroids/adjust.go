package centroids

import (
	"cmp"
	"errors"
	"slices"
)

// adjustRounds bounds the rounds of splitting in Adjust. By then each cell is as small as it can be.
const adjustRounds = 12

// Adjust returns the next generation of the set, with cells resized to suit a sample. least and most are the limits
// on the sample's rows in a cell. If some cell exceeds most, large cells are split repeatedly; if some cell is
// below least, small cells are merged with a neighbour. Both steps aim well inside the limits. Other cells stay, so
// only rows in or near the changed cells get a new cell. Rows, radius and spread are measured on the sample. If no
// cell changes, it returns s itself.
func (s *Set) Adjust(sample [][]float32, least, most int) (*Set, error) {
	oversized, undersized, members := false, false, s.members(sample)
	for _, c := range s.Cells {
		n := len(members[c.ID])
		oversized, undersized = oversized || n > most, undersized || n < least
	}
	// Aim well inside the limits, or another sample would find some cells outside them again.
	next := s
	var err error
	if oversized {
		if next, err = next.splitLarge(sample, 2*least, most*2/3); err != nil {
			return nil, err
		}
	}
	if undersized {
		if next, err = next.mergeSmall(sample, 2*least, most); err != nil {
			return nil, err
		}
	}
	if next == s {
		return s, nil
	}
	return s.nextGeneration(next, sample)
}

// Again returns the next generation with the same centroids. Rows, radius and spread are measured on the
// sample.
func (s *Set) Again(sample [][]float32) (*Set, error) { return s.nextGeneration(s, sample) }

// nextGeneration returns the generation after s with the cells of next, measured on the sample.
func (s *Set) nextGeneration(next *Set, sample [][]float32) (*Set, error) {
	out := &Set{Dims: s.Dims, Metric: s.Metric, Generation: s.Generation + 1, NextID: next.NextID, Cells: slices.Clone(next.Cells)}
	for i := range out.Cells {
		out.Cells[i].Rows, out.Cells[i].Radius = 0, 0
	}
	if err := out.prepare(); err != nil {
		return nil, err
	}
	out.measure(sample)
	return out, nil
}

// members groups the vectors of a sample by the ID of their cell.
func (s *Set) members(sample [][]float32) map[uint32][][]float32 {
	members := make(map[uint32][][]float32, len(s.Cells))
	for i, n := range s.place(sample) {
		if n.Cell != NoCell {
			members[n.Cell] = append(members[n.Cell], sample[i])
		}
	}
	return members
}

// splitLarge splits cells until none has more than most rows of the sample. It spares a cell whose rows are
// so alike that one part would have fewer than least.
func (s *Set) splitLarge(sample [][]float32, least, most int) (*Set, error) {
	whole := map[uint32]bool{}
	for range adjustRounds {
		members, before := s.members(sample), s
		for _, c := range before.Cells {
			if len(members[c.ID]) <= most || whole[c.ID] {
				continue
			}
			next, err := s.splitEvenly(c.ID, members[c.ID], least)
			if err != nil {
				return nil, err
			}
			whole[c.ID] = next == s
			s = next
		}
		if s == before {
			break
		}
	}
	return s, nil
}

// splitEvenly splits a cell into two with at least least members each, or returns s itself if it cannot. If a split
// only separates a few outliers, it tries again without them: their cell would be merged, and split off again by
// the next adjustment.
func (s *Set) splitEvenly(cell uint32, members [][]float32, least int) (*Set, error) {
	for range 4 {
		next, parts, err := s.Split(cell, members)
		if errors.Is(err, ErrInvalid) {
			break
		}
		if err != nil {
			return nil, err
		}
		one, _ := next.Cell(parts[0])
		two, _ := next.Cell(parts[1])
		if min(one.Rows, two.Rows) >= uint64(least) {
			return next, nil
		}
		far := one.ID
		if one.Rows > two.Rows {
			far = two.ID
		}
		members = slices.DeleteFunc(slices.Clone(members), func(v []float32) bool {
			near, err := next.Nearest(v)
			return err != nil || near.Cell == far
		})
	}
	return s, nil
}

// mergeSmall merges each cell with fewer than least rows of the sample, smallest first, with the nearest cell such
// that the two together have at most most/2 rows. A cell without such a partner stays.
func (s *Set) mergeSmall(sample [][]float32, least, most int) (*Set, error) {
	rows := map[uint32]int{}
	for id, members := range s.members(sample) {
		rows[id] = len(members)
	}
	small := slices.DeleteFunc(slices.Clone(s.Cells), func(c Cell) bool { return rows[c.ID] >= least })
	slices.SortStableFunc(small, func(a, b Cell) int { return cmp.Compare(rows[a.ID], rows[b.ID]) })
	for _, c := range small {
		if _, there := s.Cell(c.ID); !there { // it was merged with a smaller one
			continue
		}
		near, err := s.Ranked(c.Centroid, len(s.Cells))
		if err != nil {
			return nil, err
		}
		to := slices.IndexFunc(near, func(n Neighbour) bool { return n.Cell != c.ID && rows[n.Cell]+rows[c.ID] <= most/2 })
		if to < 0 {
			continue
		}
		next, merged, err := s.Merge(c.ID, near[to].Cell)
		if err != nil {
			return nil, err
		}
		s, rows[merged] = next, rows[c.ID]+rows[near[to].Cell]
	}
	return s, nil
}
