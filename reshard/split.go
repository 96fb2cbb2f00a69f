package reshard

// MoveBytes bounds what one move takes along: the source keeps only so much of its log, some GB, and
// the target reads none of it before the copy is complete.
const MoveBytes = 2 << 30

// Cut divides moves of more than MoveBytes; a unit that is larger by itself moves alone. Bytes are of
// each unit, a missing one counts as empty.
func Cut(moves []Move, bytes Weights) []Move {
	var all []Move
	for _, m := range moves {
		var sum int64
		from := 0
		for i, u := range m.Units {
			if sum += bytes[u]; sum > MoveBytes && i > from {
				all = append(all, m.part(len(all)+1, from, i))
				from, sum = i, bytes[u]
			}
		}
		all = append(all, m.part(len(all)+1, from, len(m.Units)))
	}
	return all
}

// part is a move of some units of another, which has not begun.
func (m Move) part(id, from, to int) Move {
	m.ID, m.Units = id, m.Units[from:to:to]
	return m
}
