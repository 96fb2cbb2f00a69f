package vecindex

import (
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A list of keys selects about one member in each of many chunks. In a large order, every step of the binary search for
// such a member misses the CPU cache twice, and waits for the step before. So a flatScan first runs the searches of several
// parts in lockstep, which overlaps their misses, and then scans those parts in the warm cache. No result depends on that.

// prefetchParts is the number of parts whose searches run together. What they touch fits the second-level cache.
const prefetchParts = 32

// rangeProbe is a binary search for the start of a range, which is among the members [lo, hi] of a sorted run.
type rangeProbe struct {
	run
	start  []byte
	lo, hi int
}

func (p *rangeProbe) middle() int { return (p.lo + p.hi) / 2 }

func (p *rangeProbe) ended() bool { return p.lo >= p.hi }

// prefetchRanges loads into the CPU cache what scanPart reads of partly selected parts, if their codes are in memory.
func (f *flatScan) prefetchRanges(parts []part) {
	probes, c := f.probes[:0], f.v.c
	for i := range parts {
		p := &parts[i]
		if p.covered || p.packed == nil {
			continue
		}
		if data := p.packed.coarse.cached(); data != nil {
			sorted := p.packed.layOver(data, c)
			for _, r := range p.ranges[:min(len(p.ranges), prefetchRangesMax)] {
				probes = append(probes, rangeProbe{run: sorted, start: r.Lo, hi: sorted.len()})
			}
		}
	}
	for slices.ContainsFunc(probes, func(p rangeProbe) bool { return !p.ended() }) {
		stepProbes(probes)
	}
	for i := range probes {
		probes[i].prefetchCodes(c)
	}
	clear(probes)
	f.probes = probes
}

// prefetchRangesMax bounds the probes of a part. Its further ranges find most of their steps in the cache.
const prefetchRangesMax = 4

// stepProbes halves each probe that has not ended. Each loop starts the loads that the next one needs.
func stepProbes(probes []rangeProbe) {
	for i := range probes {
		if p := &probes[i]; !p.ended() {
			distance.Prefetch(&p.infos[max(p.middle()-1, 0)], 2*int(unsafe.Sizeof(memberInfo{})))
		}
	}
	for i := range probes {
		if p := &probes[i]; !p.ended() {
			key := p.key(p.middle())
			distance.Prefetch(unsafe.StringData(key), len(key))
		}
	}
	for i := range probes {
		switch p := &probes[i]; {
		case p.ended():
		case p.key(p.middle()) < string(p.start):
			p.lo = p.middle() + 1
		default:
			p.hi = p.middle()
		}
	}
}

// prefetchCodes fetches the one-bit codes and the factors of the group at which a probe has ended.
func (p *rangeProbe) prefetchCodes(c *coder) {
	first := p.lo &^ (distance.CodeGroup - 1)
	if at := first * c.size / 64; at < len(p.codes) {
		distance.Prefetch(&p.codes[at], distance.CodeGroup*c.size/8)
		distance.Prefetch(&p.factors[first*int(distance.Factors)], distance.CodeGroup*4*int(distance.Factors))
	}
}
