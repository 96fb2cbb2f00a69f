package vecindex

// The rows of a list are scattered over their table, so packing list by list reads a block of the store for
// each row. When many rows lack fine codes, the owner instead computes all codes in one scan of the table,
// sorts them by list, and passes them to the packing.

// PresortedCodes calls f with the results of [View.FineCode] for a list's rows, each with its key and commit time.
// It may omit rows. Ask for lists in ascending order: it yields nothing for a lower number than an earlier call's.
type PresortedCodes func(list uint32, f func(key string, created uint64, code []byte)) error

// UncodedRows estimates how many rows packing into blocks would now read for their fine codes.
func (v *View) UncodedRows() (rows int) {
	if v.c.packedFineBytes() == 0 {
		return 0
	}
	for l := range v.dueForPacking(true) {
		if l.packed {
			rows += min(l.delta, l.size())
		} else {
			rows += l.size()
		}
	}
	p := v.x.cache
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, rows-int(p.mu.fine/p.fineBytes))
}

// FineCode returns the list of a row's entry and the row's fine code in it, or a nil code if it has none.
func (v *View) FineCode(entry []byte, vector []float32) (list uint32, code []byte) {
	list, _, ok := v.c.splitEntry(entry)
	at, exists := v.position(list)
	if !ok || !exists || list < FirstList || !v.hasCentre(v.lists.at(at)) || len(vector) != v.c.Dims {
		return list, nil
	}
	b := v.c.buffer()
	defer v.c.buffers.Put(b)
	if b.floats = grow(b.floats[:0], v.c.size); !v.c.rotate(b.floats, vector) {
		return list, nil
	}
	return list, v.c.encodeFine(b.floats, v.centre(at))
}

// takePresorted copies into p.fine those of a list's missing fine codes that presorted supplies.
func (p *Packing) takePresorted(presorted PresortedCodes, list uint32) error {
	return presorted(list, func(key string, created uint64, code []byte) {
		r := rowVersion{key, created, list}
		if _, missing := p.fine[r]; missing {
			p.fine[r] = code
		}
	})
}
