package centroids

import (
	"cmp"
	"errors"
	"slices"
)

// adjustRounds bounds how often cells are halved: by then each is as small as it can be.
const adjustRounds = 12

// Adjust returns the next generation, in which the cells that hold more than most rows of a
// sample are split, again and again, and those with fewer than least are merged with a
// neighbour. All others stay, so only rows near those that changed belong elsewhere now. Rows,
// radius and spread are those of the sample. It returns the set itself if every cell fits.
func (s *Set) Adjust(sample [][]float32, least, most int) (*Set, error) {
	oversized, undersized, members := false, false, s.members(sample)
	for _, c := range s.Cells {
		n := len(members[c.ID])
		oversized, undersized = oversized || n > most, undersized || n < least
	}
	// What changes goes well beyond the limits, or another sample would find some beyond them again.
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

// Again returns the next generation with the same cells. Rows, radius and spread are those of the sample.
func (s *Set) Again(sample [][]float32) (*Set, error) { return s.nextGeneration(s, sample) }

// nextGeneration makes the cells of next the generation after s.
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

// members deals a sample to the cells, by their ids.
func (s *Set) members(sample [][]float32) map[uint32][][]float32 {
	members := make(map[uint32][][]float32, len(s.Cells))
	for i, n := range s.place(sample) {
		if n.Cell != NoCell {
			members[n.Cell] = append(members[n.Cell], sample[i])
		}
	}
	return members
}

// splitLarge splits cells until none has more than most members, but for those whose members are all
// alike, or so nearly that fewer than least would part from the others.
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

// splitEvenly splits a cell in parts of no fewer than least members, if there are such; else it
// returns the set itself. A few rows far from all others get no cell of their own: it would be
// merged with the next one, and be there again at the next look.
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

// mergeSmall merges cells that have fewer than least members with the nearest cell that has room,
// small ones first.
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
