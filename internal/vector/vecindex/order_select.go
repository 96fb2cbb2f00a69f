package vecindex

import (
	"bytes"
	"slices"
	"sort"

	"github.com/heliosdb/helios/distance"
)

// KeyRange is the half-open range of keys [Lo, Hi). A nil Hi means no upper bound.
type KeyRange struct{ Lo, Hi []byte }

func (r KeyRange) endsBy(key string) bool { return r.Hi != nil && string(r.Hi) <= key }

// Selection is the members that an Ordered had in some ranges at one moment. It serves one search.
type Selection struct {
	// Rows estimates the number of selected members. It counts only the chunks that lie entirely within a range, so
	// it is up to about a thousand too low for each range.
	Rows int

	o     *Ordered
	floor uint64
	parts []part
}

// part is a chunk that overlaps the ranges of a Selection.
type part struct {
	*chunk
	ranges  []KeyRange // the ranges that overlap the chunk
	covered bool       // one range contains the whole chunk
	added   *run       // chunk.recent at the time; nil if that was empty
	amended bool       // the chunk had ends or renewals
}

// Select returns the members whose keys are in any of the ranges. It may reorder and overwrite the slice ranges.
func (o *Ordered) Select(ranges []KeyRange) *Selection {
	ranges = disjoint(ranges)
	sel := &Selection{o: o}
	o.mu.RLock()
	defer o.mu.RUnlock()
	chunks := o.mu.chunks
	sel.floor, sel.parts = o.mu.floor, make([]part, 0, min(len(ranges), len(chunks))+1)
	for i, r := range ranges {
		lo, hi := keyHead(r.Lo), keyHead(r.Hi)
		for at := o.position(r.Lo); at < len(chunks) && (r.Hi == nil || o.compareStart(at, hi, r.Hi) < 0); at++ {
			c := chunks[at]
			if last := len(sel.parts) - 1; last >= 0 && sel.parts[last].chunk == c {
				sel.parts[last].ranges = sel.parts[last].ranges[:len(sel.parts[last].ranges)+1]
				continue
			}
			reachesEnd := r.Hi == nil || at+1 < len(chunks) && o.compareStart(at+1, hi, r.Hi) <= 0
			covered := reachesEnd && o.compareStart(at, lo, r.Lo) >= 0
			p := part{chunk: c, ranges: ranges[i : i+1], covered: covered, amended: len(c.ends)+len(c.renewals) > 0}
			if c.recent.len() > 0 {
				p.added = new(c.recent)
			}
			if sel.parts = append(sel.parts, p); covered {
				sel.Rows += c.len()
			}
		}
	}
	return sel
}

// disjoint sorts ranges, drops the empty ones and merges those that overlap.
func disjoint(ranges []KeyRange) []KeyRange {
	slices.SortFunc(ranges, func(a, b KeyRange) int { return bytes.Compare(a.Lo, b.Lo) })
	out := ranges[:0]
	for _, r := range ranges {
		switch last := len(out) - 1; {
		case r.Hi != nil && bytes.Compare(r.Hi, r.Lo) <= 0:
		case last < 0 || out[last].Hi != nil && bytes.Compare(out[last].Hi, r.Lo) < 0:
			out = append(out, r)
		case r.Hi == nil || out[last].Hi != nil && bytes.Compare(out[last].Hi, r.Hi) < 0:
			out[last].Hi = r.Hi
		}
	}
	return out
}

// has reports whether a key of the part's chunk is in one of its ranges.
func (p *part) has(key string) bool {
	i := sort.Search(len(p.ranges), func(i int) bool { return !p.ranges[i].endsBy(key) })
	return i < len(p.ranges) && string(p.ranges[i].Lo) <= key
}

// prefetch issues a CPU prefetch for the start of each memory page of the part's packed one-bit codes, if they are
// cached and the whole chunk is selected. A long scan is bound by memory latency, and the hardware prefetcher stops
// at the end of a page.
func (p *part) prefetch(c *coder) {
	const pageBytes, startBytes = 4096, 256
	if !p.covered || p.packed == nil {
		return
	}
	data := p.packed.coarse.cached()
	for at := 0; at < min(len(data), p.packed.codeBytes(c)); at += pageBytes {
		distance.Prefetch(&data[at], min(startBytes, len(data)-at))
	}
}

// infoAt returns the current info of a member of a part, and whether it is known to be replaced or deleted at a snapshot.
func (sel *Selection) infoAt(p *part, m place, at uint64) (info memberInfo, ended bool) {
	if !p.amended {
		return m.infos[m.at], false
	}
	sel.o.mu.RLock()
	defer sel.o.mu.RUnlock()
	info = p.current(m)
	end, ok := p.ends[memberID{m.key(m.at), info.created}]
	return info, ok && end <= at
}
