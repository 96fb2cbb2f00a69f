package reshard

// MoveBytes bounds the size of one move. The target starts reading the source's log only when it has fetched all
// rows, and the source retains only a few GB of log, so the fetch must not take long.
const MoveBytes = 2 << 30

// Cut splits moves of more than MoveBytes, and renumbers all moves. A unit that is larger by itself moves
// alone. bytes has the size of each unit; a missing one counts as empty.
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

// part returns a move with the given ID for m.Units[from:to]. m must not have begun.
func (m Move) part(id, from, to int) Move {
	m.ID, m.Units = id, m.Units[from:to:to]
	return m
}
