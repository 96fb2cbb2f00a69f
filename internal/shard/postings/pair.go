package postings

import "bytes"

// listPair intersects two terms whose postings are in memory. It finds matches in batches: each costs
// several cache misses, which overlap only if they occur in short loops of their own.
type listPair struct {
	short, long *termCursor
	i, j        int     // where the next batch begins in their lists
	matches     []match // the rest of the current batch
	batch       [64]match
}

// match holds the positions of a row in both lists.
type match struct{ i, j int }

func (p *listPair) seek(target []byte) []byte {
	for {
		for ; len(p.matches) > 0; p.matches = p.matches[1:] {
			if m := p.matches[0]; bytes.Compare(p.short.moveTo(m.i), target) >= 0 {
				return p.long.moveTo(m.j)
			}
		}
		if p.i = p.short.list.Search(p.i, target); p.i == p.short.list.Len() || p.j == p.long.list.Len() {
			return nil
		}
		p.matches = p.verified(p.candidates())
	}
}

// candidates returns the next positions at which the rows begin alike.
func (p *listPair) candidates() []match {
	a, b, found := p.short.list, p.long.list, p.batch[:0]
	for ; len(found) < cap(found); p.i++ {
		if p.i, p.j = a.SkipDisjoint(p.i, b, p.j); p.i == a.Len() || p.j == b.Len() {
			break
		}
		found = append(found, match{p.i, p.j})
	}
	return found
}

// verified keeps the candidates whose row both lists have, and corrects their positions.
func (p *listPair) verified(candidates []match) []match {
	a, b := p.short.list, p.long.list
	var rows, others [len(p.batch)][]byte
	for n, m := range candidates {
		rows[n], _ = a.Row(m.i)
		others[n], _ = b.Row(m.j)
	}
	found, j := candidates[:0], 0
	for n, m := range candidates {
		if !bytes.Equal(rows[n], others[n]) {
			if j = b.Search(max(j, m.j), rows[n]); j == b.Len() {
				break
			}
			if other, _ := b.Row(j); !bytes.Equal(rows[n], other) {
				continue
			}
			m.j = j
		}
		found = append(found, m)
	}
	p.j = max(p.j, j)
	return found
}
