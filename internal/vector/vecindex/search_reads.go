package vecindex

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/vector/deferral"
)

// Where rows must come from the store, reads are most of a search's cost. It then reads only as many as its recall target
// needs (spares), and overlaps the waits for a slow disk (prefetchRows, prefetchLists).

// Shares of the misses that a recall target allows, which a search may spend on rows that it does not read. A search of
// lists leaves the rest to its effort. One of an order has no other misses.
const (
	listSlackShare  = 0.4
	orderSlackShare = 0.7
)

// slackMax keeps a row whose vector equals the query from being spared: its estimate would have to be too high by 1.6
// standard deviations, and errs only by the query's rounding, which is a fifth of one.
const slackMax = 0.05

// Plan returns the Query.Effort and the Query.Slack with which a search of the lists for k rows reaches a recall. The slack
// is 0 if the cache has space for fine codes, which spare more reads at no loss.
func (v *View) Plan(recall float64, k int) (effort, slack float64) {
	if v.c.packedFineBytes() == 0 && !v.rowsFit(v.c.fineBytes()) {
		slack = v.slack(recall, listSlackShare)
	}
	return v.Effort(recall+slack, k), slack
}

// ReadsRows reports whether the vectors exceed the cache, so that searches read most rows that they compare.
func (v *View) ReadsRows() bool { return v.exceedsCache() }

// OrderedSlack returns the Query.Slack with which SearchOrdered reaches a recall.
func (v *View) OrderedSlack(recall float64) float64 { return v.slack(recall, orderSlackShare) }

func (v *View) slack(recall, share float64) float64 {
	if v.c.exact || v.c.Order != Own || recall > 0.99 || !v.exceedsCache() {
		return 0
	}
	return min(slackMax, share*(1-recall))
}

// hitsSampled is the most hits by which spares judges a candidate.
const hitsSampled = 32

// spares reports whether the search may leave a candidate unread. margin is what its bound has subtracted from the estimate
// of its one-bit code, whose error is normal.
//
// The hits so far stand for the true neighbours, so each search calibrates its own margin: it computes the share of them
// whose estimates would be as high as the candidate's, and spares it if that is within Query.Slack. A nearer hit only lowers
// that share, so no candidate needs a second look.
func (s *search) spares(c bounded, margin float32) bool {
	hits, coded := s.nearest.heap, deferral.Candidate{Bound: float32(c.bound()), Margin: margin}
	if s.Slack == 0 || len(hits) < s.K || !(margin > 0 && coded.Estimate() > s.worst) {
		return false
	}
	missed, sampled := 0.0, 0.0
	for i := 0; i < len(hits); i += 1 + len(hits)/hitsSampled {
		missed, sampled = missed+s.rule().Overestimates(hits[i].distance, coded), sampled+1
	}
	return missed <= s.Slack*sampled
}

// slowRead is the time from which a read counts as having waited for a disk.
var slowRead = threshold.Of("vecindex.slowRead", 200*time.Microsecond, time.Microsecond, 400*time.Microsecond)

// readPace tells from recent reads whether concurrent ones pay. A read from the page cache costs less than a goroutine.
type readPace struct {
	slowShare atomic.Int32 // a moving average, in units of 1/paceUnit; concurrent updates may be lost

	// dear says that reads have long been slow. It changes which rows a search may miss, and the pages of a result rely on a
	// search that finds the same rows again. So it follows a longer average, and the share must fall far before it ends.
	dear         atomic.Bool
	lastingShare atomic.Int32
}

// lastingReads is about how many reads readPace.lastingShare covers.
var lastingReads = threshold.Of("vecindex.lastingReads", 1024, 2, 64)

const (
	paceUnit  = 1 << 20
	paceReads = 64 // about how many reads the average covers
)

func (p *readPace) isSlow() bool { return 8*p.slowShare.Load() > paceUnit }

// note records a read that began at a time and has just ended.
func (p *readPace) note(began time.Time) {
	slow := time.Since(began) >= slowRead
	average(&p.slowShare, paceReads, slow)
	share, dear := average(&p.lastingShare, int32(lastingReads), slow), p.dear.Load()
	if dear && 16*share < paceUnit || !dear && 4*share > paceUnit {
		p.dear.Store(!dear)
	}
}

// average adds a read to the share of slow ones among about so many, and returns the new share.
func average(of *atomic.Int32, reads int32, slow bool) int32 {
	was := of.Load()
	share := was - (was+reads-1)/reads
	if slow {
		share += paceUnit / reads
	}
	if share != was {
		of.Store(share)
	}
	return share
}

// roundMax is the most reads that a search has under way.
var roundMax = threshold.Of("vecindex.roundMax", 64, 2, 16)

// each calls read with 0 to n-1: in concurrent rounds if reads are slow, and otherwise one by one.
func (p *readPace) each(n int, read func(i int)) {
	timed := func(i int) {
		defer p.note(time.Now())
		read(i)
	}
	for first := 0; first < n; {
		if !p.isSlow() {
			timed(first)
			first++
			continue
		}
		optional.Parallel(min(roundMax, n-first), func(i int) { timed(first + i) })
		first += roundMax
	}
}

// ReadsAreSlow reports whether many recent reads of searches have waited for a disk.
func (v *View) ReadsAreSlow() bool { return v.x.cache.budget.pace.isSlow() }

// Prefetch calls read for the hits concurrently if reads are slow, and otherwise does nothing. See Rows.Prefetch.
func (v *View) Prefetch(hits []Hit, read func(Hit)) {
	if pace := &v.x.cache.budget.pace; len(hits) > 1 && pace.isSlow() {
		pace.each(len(hits), func(i int) { read(hits[i]) })
	}
}

// rangeRound is the most reads that ReadRanges has under way. On a busy machine all reads seem slow, and more threads would
// take the processors from other work.
var rangeRound = threshold.Of("vecindex.rangeRound", 10, 2, 4)

// ReadRanges calls read for parts of the range from 0 to before n: concurrently for single numbers while reads are slow, and
// then once for the rest.
func (m *Room) ReadRanges(n int, read func(from, to int)) {
	first := 0
	for ; first < n && m.pace.isSlow(); first += rangeRound {
		m.pace.each(min(rangeRound, n-first), func(i int) { read(first+i, first+i+1) })
	}
	if first < n {
		read(first, n)
	}
}

// candidates is where the candidates of a search come from: its backlog, or a flat scan.
type candidates interface {
	// unread returns the version that comparing a candidate would read. ok is false if that would read nothing, or the
	// search spares it.
	unread(c bounded) (_ Hit, ok bool)
}

// prefetchRows reads in one round the rows that the search is likely to load next, if reads are slow and it is about to load
// the first of near, its sorted candidates. The first round is to fill the hits. The second has all that still qualify.
func (s *search) prefetchRows(from candidates, near []bounded) {
	if !s.prefetches || !s.v.ReadsAreSlow() {
		return
	}
	if h, ok := from.unread(near[0]); !ok || s.prefetched[h.Key] {
		return
	}
	wanted := roundMax
	if missing := s.K - len(s.nearest.heap); missing > 0 {
		if wanted = missing * (s.passed + s.refused + 1) / (s.passed + 1); s.Slack > 0 {
			wanted += s.K / 2
		}
		wanted = min(wanted+s.K/8+1, roundMax)
	}
	if s.prefetched == nil {
		s.prefetched = map[string]bool{}
	}
	var round []Hit
	for _, c := range near {
		if c.bound() > s.worst || len(round) == wanted {
			break
		}
		if h, ok := from.unread(c); ok && !s.prefetched[h.Key] && !s.Rows.Skip(h.Key) {
			s.prefetched[h.Key], round = true, append(round, h)
		}
	}
	s.v.Prefetch(round, s.Rows.Prefetch)
}

// isMissing reports whether a visit of a list reads the store.
func (l *list) isMissing() bool { return l.evicted && l.compact == nil && l.unread > 0 }

// firstReach is the squared distance of the last hit that a search expects before it has scanned a list, relative to that of
// the nearest centre.
const firstReach = 1.4

// prefetchLists reads in one round the missing lists that the search expects to visit, if reads are slow and next, the i-th
// that counts towards its effort, is missing. The store's cache keeps them for their visits.
func (s *search) prefetchLists(i int, next ranked) {
	pace, state := &s.v.x.cache.budget.pace, &s.states[next.at-int(FirstList)]
	if !s.prefetches || state.prefetched || !s.v.lists.at(next.at).isMissing() || !pace.isSlow() {
		return
	}
	reach := min(s.reach(), firstReach*float64(next.square))
	if best := s.backlog.expected.heap; len(s.backlog.lists) > 0 && len(best) == s.K {
		reach = s.reachOf(best[0].distance)
	}
	var ahead []ranked
	round := []*list{s.v.lists.at(next.at)}
	for len(round) < roundMax && len(ahead) < 4*roundMax {
		at, ok := s.order.next(s)
		if !ok {
			break
		}
		if ahead = append(ahead, at); !s.expectsVisit(i+len(ahead), at, reach) {
			break
		}
		if l := s.v.lists.at(at.at); l.isMissing() && !s.states[at.at-int(FirstList)].prefetched {
			s.states[at.at-int(FirstList)].prefetched, round = true, append(round, l)
		}
	}
	for _, at := range slices.Backward(ahead) {
		s.order.push(at)
	}
	if len(round) > 1 {
		pace.each(len(round), func(i int) { s.v.prefetchList(round[i]) })
	}
}

// expectsVisit reports whether the i-th list is within the effort, for a last hit at a reach. By inner product, which has
// no such forecast, each round doubles the lists.
func (s *search) expectsVisit(i int, at ranked, reach float64) bool {
	if s.v.c.Metric == distance.InnerProduct {
		return i <= 2*s.Lists+4
	}
	return !(s.listDistance(i, at) > s.Effort*reach*s.filterFactor())
}

// prefetchList reads the stored pairs of a list. The visit reports their errors.
func (v *View) prefetchList(l *list) {
	discard := func(_, _ []byte) error { return nil }
	_ = v.disk.Scan(listPrefix(nil, tagMember, l.number), discard)
}
