package vecindex

// Adopt gives the next step that prepares the index for rows of another index of the same shape, or
// ok = false when none is left. lists are the stored values of the lists in which those rows lie.
// The first step opens a list with each centre that is new here, so that the rows need no training
// when they arrive; the others review the present rows. The caller must not run Work meanwhile.
func (x *Index) Adopt(lists [][]byte, load Load) (w Work, ok bool, err error) {
	v := x.View()
	var centres [][]float32
	for _, value := range lists {
		centre, open, ok := readCentre(value, v.c.size)
		if !ok || !open {
			continue
		}
		if at, square := v.nearest(centre); at < 0 || square > 0 {
			centres = append(centres, centre)
		}
	}
	if len(centres) > 0 {
		return Work{What: "adopt", Ops: v.opening(centres)}, true, nil
	}
	return x.review(v, load)
}
