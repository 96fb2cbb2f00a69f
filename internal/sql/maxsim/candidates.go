package maxsim

import (
	"cmp"
	"slices"
)

// Candidate is a document with its estimated distance from a query.
type Candidate struct {
	Document
	Estimate float32
}

// Work counts what a search of Lists has read.
type Work struct {
	Centres  int // that it has ranked
	Lists    int // visited, once for each of the query's vectors
	Members  int // of those lists
	Sketches int // of the documents whose distances it has estimated
}

// Candidates yields documents by their estimates: those that the lists nearest to each of a query's
// vectors promise most for. It doubles the number of lists until that hardly changes its best
// candidates, so it needs no calibration. It is not safe for concurrent use.
type Candidates struct {
	Work
	lists     *Lists
	estimator Estimator
	probes    []probe
	missable  float64 // the share of the best candidates that the last doubling may have brought
	wanted    int     // how many of them count if none is rejected

	depth    int // lists visited for each of the query's vectors
	seen     map[uint32]struct{}
	found    []found // ascending by estimate
	next     int     // none before it is left to yield
	yielded  int
	rejected int
	stable   int // for how many of the best candidates the lists are known to suffice
}

type found struct {
	estimate float32
	document uint32
	depth    int32 // at which it was found
	yielded  bool
}

// probe has the products of one query vector with all centres.
type probe struct {
	products []float32 // in levels
	unit     float32   // what a level stands for
	ranked   []uint32  // the centres with the greatest ones, descending
}

const (
	// wantedMin is the least number of best candidates by which a search judges its depth.
	wantedMin = 32
	// latePerMiss times the share that a search may miss may have come with its last doubling, which is
	// what half as many lists missed.
	latePerMiss = 2
	// floorDepth times the depth is the rank of the centre that stands for all lists that are not visited.
	floorDepth = 8
	// estimatesPerList times the depth is the number of documents whose sketches are read.
	estimatesPerList = 96
)

// Search begins a search for the k nearest documents.
func (l *Lists) Search(e Estimator, k int, recall float64) *Candidates {
	c := &Candidates{lists: l, estimator: e, missable: latePerMiss * (1 - recall), wanted: max(k, wantedMin), seen: map[uint32]struct{}{}}
	l.mu.RLock()
	defer l.mu.RUnlock()
	c.Centres = len(l.quantizer.centres)
	for i := range e.groups {
		for lane, products := range e.groups[i].products(l.quantizer.centres, l.mu.longest) {
			if e.groups[i].units[lane] != 0 || i+lane == 0 {
				c.probes = append(c.probes, probe{products: products, unit: e.groups[i].units[lane]})
			}
		}
	}
	return c
}

// products estimates, in levels, the product of each of the group's vectors with each centre.
func (g *group) products(centres []signs, lengths []float32) (out [lanes][]float32) {
	all := make([]float32, lanes*len(centres))
	for i, centre := range centres {
		var sums [2]uint64
		for at := range signBytes {
			levels := &g.levels[at][byte(centre[at/8]>>(at%8*8))]
			sums[0], sums[1] = sums[0]+levels[0], sums[1]+levels[1]
		}
		for lane := range lanes {
			all[lane*len(centres)+i] = lengths[i] * float32(int(byte(sums[lane/8]>>(lane%8*8)))-signBytes*levelMax/2)
		}
	}
	for lane := range out {
		out[lane] = all[lane*len(centres):][:len(centres)]
	}
	return out
}

// nearest returns the n centres with the greatest products, or all. Equal ones keep their order.
func (p *probe) nearest(n int) []uint32 {
	if n = min(n, len(p.products)); n <= len(p.ranked) {
		return p.ranked[:n]
	}
	p.ranked = greatest(p.products, max(4*n, 16*floorDepth)) // ranks ahead, for the next doublings
	return p.ranked[:n]
}

// Next returns the best candidate that is left; false if all documents have been returned. A candidate
// can be better than an earlier one if Reject has made the search go deeper.
func (c *Candidates) Next() (Candidate, bool) {
	for !c.suffices() {
		c.deepen()
	}
	for c.next < len(c.found) && c.found[c.next].yielded {
		c.next++
	}
	if c.next == len(c.found) {
		return Candidate{}, false
	}
	f := &c.found[c.next]
	f.yielded = true
	c.yielded++
	c.lists.mu.RLock()
	defer c.lists.mu.RUnlock()
	return Candidate{c.lists.mu.documents[f.document], f.estimate}, true
}

// Reject says that the last candidate does not count, as when it fails a filter.
func (c *Candidates) Reject() { c.rejected++ }

// suffices reports whether the lists visited so far are likely to have the candidates that count.
func (c *Candidates) suffices() bool {
	best := max(c.wanted*(c.yielded+c.wanted)/(c.yielded-c.rejected+c.wanted), c.yielded/4)
	switch {
	case c.depth >= c.Centres:
		return true
	case len(c.found) <= max(best, c.yielded):
		return false
	case best <= c.stable:
		return true
	}
	late := 0
	for _, f := range c.found[:best] {
		if int(f.depth) == c.depth {
			late++
		}
	}
	if float64(late) > c.missable*float64(best) {
		return false
	}
	c.stable = best + best/8
	return true
}

// deepen doubles the depth, and estimates the documents that gain most from the lists.
func (c *Candidates) deepen() {
	c.depth, c.next, c.stable = max(1, 2*c.depth), 0, 0
	c.lists.mu.RLock()
	defer c.lists.mu.RUnlock()
	t := newTally(len(c.lists.mu.documents))
	defer t.release()
	c.Lists, c.Members = 0, 0
	for i := range c.probes {
		p := &c.probes[i]
		ranked := p.nearest(floorDepth * c.depth)
		floor := p.products[ranked[len(ranked)-1]]
		for _, centre := range ranked[:min(c.depth, len(ranked))] {
			members := c.lists.mu.members[centre]
			t.add(members, i, p.unit*(p.products[centre]-floor))
			c.Lists, c.Members = c.Lists+1, c.Members+len(members)
		}
	}
	most := estimatesPerList * c.depth
	if c.depth >= c.Centres {
		most = len(t.documents)
	}
	for _, at := range t.best(most) {
		if _, ok := c.seen[at]; !ok {
			c.seen[at] = struct{}{}
			c.found = append(c.found, found{estimate: c.estimator.Distance(c.lists.mu.documents[at].Sketch), document: at, depth: int32(c.depth)})
		}
	}
	c.Sketches = len(c.found)
	slices.SortFunc(c.found, func(a, b found) int { return cmp.Compare(a.estimate, b.estimate) })
}
