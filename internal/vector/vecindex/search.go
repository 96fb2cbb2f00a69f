package vecindex

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Exact is the effort that finds what comparing all rows would. The effort thorough also visits all lists,
// but still rules rows out by their codes, with a wide margin.
var Exact = math.Inf(1)

const thorough = math.MaxFloat64

// sigmasMin is the least margin of a code's bound, in standard deviations of its error. sigmasMax is the
// margin of a search that may miss only one row in thousands.
const (
	sigmasMin = 2.0
	sigmasMax = 5.0
)

// sigmasFor returns the error margin of the codes' bounds for a recall target, in standard deviations, so that a
// bound is too high with a probability of at most 1 - recall. Such a bound loses a neighbour only if that neighbour
// is nearly as far as the last hit: for word vectors, one time in seven.
func sigmasFor(recall float64) float32 {
	return float32(min(max(sigmasMin, math.Sqrt2*math.Erfinv(2*recall-1)), sigmasMax))
}

// search is the state of a running search.
type search struct {
	v *View
	Query
	Found
	tally
	asked   int     // rows that Accept was asked about
	loaded  int     // rows that Load was asked for
	turns   int     // rows that were looked at one by one
	idle    int     // lists that do not count towards the effort, since their rows are filtered out or deleted; see also ranked.counts
	barred  int     // rows that the filter has rejected in lists where it passed none
	worst   float64 // distance of the K-th hit, infinity before there is one
	far     float64 // the listDistance of the current list
	widest  float32 // the greatest spread of a list; by inner product only
	dense   float64 // greatest reach of a search that is not in an empty region
	sigmas  float32 // margin of the codes' bounds, in standard deviations
	nearest topK    // distances of the K nearest hits; Hits also has superseded ones
	rejects topK    // for Found.Refused
	trimAt  int     // the length of Hits at which it is trimmed
	rotated []float32
	*scratch
	length      float32 // of the query, where the metric is the inner product
	square      float32 // the query's squared length
	coded       distance.CodeQuery
	codes       bool // the query could be rotated, so codes bound its distances
	excludeSelf bool // skip rows whose vector equals the query
	postpones   bool // candidates go to the backlog
	defers      bool // candidates that Query.Rivals beat stay unread
	skips       bool // Skip has passed over a row
	omits       bool // it has passed over an unpromising list
	loadVersion Load // replaces Rows.Load in a search without a snapshot of the store

	filters, prefetches bool // of Query.Rows

	prefetched map[string]bool // the keys that Rows.Prefetch has got

	undefined []*row // rows with a distance of NaN, found while wantsVoid was true
}

// scratch is memory that a search needs for one list, or for one pass over the lists.
type scratch struct {
	bounds  []float32 // of the rows of the list whose codes were scanned last
	places  []int32
	near    []bounded
	dots    []float32
	order   ranking
	backlog backlog
	buffers listBuffers // of the backlog's lists and the current one
	levels  []float32   // of one fine code

	prefilter prefilter
	states    []listState // by centre, like dots
	flat      flatMemory
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Search returns the rows nearest to q.Vector, which must have the index's dimensions.
func (v *View) Search(q Query) (Found, error) {
	memory := scratches.Get().(*scratch)
	defer scratches.Put(memory)
	defer memory.prefilter.release()
	s := v.begin(q, memory)
	s.defers = s.mayDefer()
	s.Hits = make([]Hit, 0, fewHits/2)
	if err := s.plain(v.lists.at(int(Plain))); err != nil {
		return Found{}, err
	}
	if len(v.norms) > 0 {
		if err := s.lists(); err != nil {
			return Found{}, err
		}
	} else {
		s.All = true
	}
	s.sortHits()
	s.reportDeferred()
	s.noteDeletedHits()
	s.hasRadius, s.radius, s.Refused = true, s.worst, s.refusedDistances()
	prefetchPayloads(s.Hits)
	if s.wantsVoid() {
		l := v.lists.at(int(Void))
		if s.Most > 0 && l.len() > s.Most {
			return Found{}, ErrMany
		}
		l, err := s.resident(l)
		if err == nil {
			err = s.void(slices.Concat(s.undefined, l.rows))
		}
		if err != nil {
			return Found{}, err
		}
	}
	return s.Found, nil
}

// begin initializes a search, which has visited no list yet.
func (v *View) begin(q Query, memory *scratch) *search {
	s := &search{v: v, Query: q, scratch: memory, rotated: make([]float32, v.c.size)}
	if q.Rows != nil {
		s.filters, s.prefetches = q.Rows.Filters(), q.Rows.Prefetches()
	}
	s.worst = s.bound()
	switch {
	case q.Effort == Exact: // more than any error can be
		s.sigmas = float32(math.Sqrt(float64(v.c.size))) + 1
	case q.Effort == thorough || !math.IsInf(s.worst, 1): // there may be fewer than K: all are wanted
		s.sigmas = sigmasMax
	default:
		s.sigmas = sigmasFor(q.Recall)
	}
	if s.sigmas >= sigmasMax || q.Refusals > 0 {
		s.Slack = 0
	}
	if q.Bound > 0 {
		s.assumeHits(v.c.measured(q.Bound))
	}
	if s.codes = v.c.rotate(s.rotated, q.Vector); !s.codes {
		s.Effort = Exact
	}
	s.square = distance.Dot(s.rotated, s.rotated)
	if v.c.Metric == distance.InnerProduct {
		s.coded.Set(s.rotated, make([]float32, v.c.size))
		s.length = float32(distance.Norm(s.rotated))
	}
	return s
}

// bound returns Query.Within on the scale of Hit.Distance, or infinity if there is no limit.
func (s *search) bound() float64 {
	if s.Within == 0 {
		return math.Inf(1)
	}
	d := s.v.c.measured(s.Within)
	return d + 1e-9*math.Abs(d) // the caller makes the exact comparison
}

// lists visits the lists with a centre, the most promising first, until the effort is spent.
func (s *search) lists() error {
	order := s.rank()
	s.postpones = s.Effort < thorough && s.v.exceedsCache()
	s.backlog.forecasts = s.Slack > 0 || s.prefetches && s.v.ReadsAreSlow()
	defer s.backlog.reset()
	for i := 0; ; i++ {
		next, ok := order.next(s)
		if !ok {
			return s.exhausted()
		}
		l := s.v.lists.at(next.at)
		if mostlyDeleted := s.v.c.Metric == distance.InnerProduct && l.dead > l.len()/2; mostlyDeleted || !next.counts(l) {
			s.idle++
		}
		if l.len() == 0 {
			continue
		}
		if s.far = s.minListDistance(i-s.idle, next); s.postpones && (s.mayEnd(next) || len(s.backlog.rows) >= backlogMax || s.buffers.rows >= bufferedMax) {
			if err := s.drain(); err != nil {
				return err
			}
			s.far = s.minListDistance(i-s.idle, next)
		}
		if len(s.backlog.lists) == 0 && s.enough() {
			return s.finish(next, order)
		}
		if s.unpromising(i-s.idle, next) {
			s.omits = true
			continue
		}
		s.states[next.at-int(FirstList)].taken = true
		if s.beyond(l, next) {
			continue
		}
		s.prefetchLists(i-s.idle, next)
		before, waiting := s.tally, len(s.backlog.lists)
		if err := s.checkAndVisit(l, next); err != nil {
			return err
		}
		if len(s.backlog.lists) == waiting {
			s.account(l, s.minus(before))
		}
	}
}

// exhausted completes a search that has reached the end of its ranking, by comparing its backlog. If it has skipped
// lists as unpromising, it also runs searchBoundaries.
func (s *search) exhausted() error {
	if err := s.drain(); err != nil || !s.omits {
		s.All = true
		return err
	}
	s.postpones = false
	return s.searchBoundaries()
}

// account updates the stopping rules with a visited list's tally. A list with hits sets the scale of an empty
// region. One in which the filter rejected many rows and passed none does not count towards the effort.
func (s *search) account(l *list, t tally) {
	if t.hits > 0 || s.Bound > 0 && s.dense == 0 { // assumed hits count as those of the nearest list
		s.noteHits(l)
	}
	if t.passed <= 0 && t.refused > l.len()/4 {
		s.idle++
		s.barred += t.refused
	}
}

// finish completes a search whose effort is spent before the list next. It visits the lists that may still have
// near rows, because the query is in an empty region (inEmptyRegion) or near their boundary (searchBoundaries).
func (s *search) finish(next ranked, order *ranking) error {
	if s.postpones = false; s.inEmptyRegion() {
		if err := s.remaining(next, order); err != nil {
			return err
		}
	}
	return s.searchBoundaries()
}

// checkAndVisit calls Rows.Check, and then counts and visits a list.
func (s *search) checkAndVisit(l *list, at ranked) error {
	if err := s.check(); err != nil {
		return err
	}
	s.Lists++
	return s.visit(l, at)
}

// check calls Rows.Check.
func (s *search) check() error {
	if s.Rows == nil { // a probe of the calibration
		return nil
	}
	return s.Rows.Check()
}

// checkRows is the number of rows examined between two calls of Rows.Check.
var checkRows = threshold.Of("vecindex.checkRows", 256, 2, 32)

// countRow counts an examined row, and periodically calls Rows.Check.
func (s *search) countRow() error {
	if s.turns++; s.turns%checkRows != 0 {
		return nil
	}
	return s.check()
}

// visit searches a list with a centre, reading it if it is evicted. Its candidates are compared at once or
// added to the backlog.
func (s *search) visit(l *list, at ranked) error {
	if !s.codes || !(at.rank > -math.MaxFloat32) {
		return s.plain(l)
	}
	if len(s.backlog.lists) == 0 {
		s.buffers.recycle()
	}
	full, read, err := s.v.scannable(l, s.buffers.take(l))
	if err != nil {
		return err
	}
	if read {
		s.Read++
	}
	if s.postpones {
		s.postpone(full, at)
		return nil
	}
	return s.scan(full, at)
}

// uncalibratedFactor multiplies the effort if most hits were written after calibration. Their region may have
// only the lists of distant rows, or lists that were just split, so their neighbours are spread over more
// lists than they will be.
const uncalibratedFactor = 2

// enough reports whether the search may stop, because the current list is too far away for the effort.
func (s *search) enough() bool { return s.enoughAt(s.far) }

func (s *search) enoughAt(far float64) bool {
	effort := s.Effort * s.reach() * s.filterFactor()
	if len(s.nearest.heap) < s.K || !(far > effort) {
		return false
	}
	return 2*s.nearest.uncalibrated <= s.K || far > uncalibratedFactor*effort
}

// listDistance returns the distance that is compared with the effort for the i-th list in rank order: its
// centre's squared distance times the square root of i+1. Of the rules that were tried, this one needs the
// fewest lists for a recall on all kinds of data. The inner product uses productDistance.
func (s *search) listDistance(i int, at ranked) float64 {
	if s.v.c.Metric == distance.InnerProduct {
		return productDistance(i, s.gap(at))
	}
	return math.Sqrt(float64(i+1)) * float64(at.square)
}

// reach returns the squared distance of the K-th hit, which is the unit of listDistance. It is 1 for the
// inner product.
func (s *search) reach() float64 { return s.reachOf(s.worst) }

func (s *search) reachOf(worst float64) float64 {
	switch s.v.c.Metric {
	case distance.InnerProduct:
		return 1
	case distance.Cosine:
		return 2 * worst
	}
	return worst
}

// filterFactor returns the factor by which a filter raises the effort: the K nearest of one row in a hundred
// are as far apart as the K × 100 nearest of all.
func (s *search) filterFactor() float64 {
	return effortFactor(float64(s.passed+s.refused+1) / float64(s.passed+1))
}

// effortFactor is filterFactor for a filter that passes one in so many rows.
func effortFactor(each float64) float64 { return 1 + (math.Sqrt(each)-1)/4 }

// resident returns a list with all its rows.
func (s *search) resident(l *list) (*list, error) {
	if l.len() == 0 {
		return l, nil
	}
	l, read, err := s.v.resident(l)
	if read {
		s.Read++
	}
	return l, err
}

// plain compares all rows of a list exactly, without codes.
func (s *search) plain(l *list) error {
	s.v.x.touch(l)
	l, err := s.resident(l)
	if err != nil {
		return err
	}
	for i := range l.rows {
		if err := s.countRow(); err != nil {
			return err
		}
		known, holds := s.memoized(s.memoID(l, i))
		if known && !holds && s.Refusals == 0 {
			continue
		}
		if err := s.consider(l, i, holds); err != nil {
			return err
		}
	}
	return nil
}

// rounding bounds the rounding error of the query's squared distance from a centre, which is a difference of
// numbers that may be far greater.
func (s *search) rounding(at ranked) float32 { return s.roundingFor(s.v.norms[at.at-int(FirstList)]) }

// roundingFor is like rounding, for a centre whose squared length is norm.
func (s *search) roundingFor(norm float32) float32 { return 1e-5 * (s.square + norm) }

// terms returns the coefficients that turn a code of the list into a lower bound of its row's distance. They
// include a margin for rounding.
func (s *search) terms(at ranked) distance.CodeTerms { return s.termsWith(at, s.rounding(at)) }

// termsWith is terms for any centre. Of at it uses only the square and the dot.
func (s *search) termsWith(at ranked, rounding float32) distance.CodeTerms {
	away := float32(math.Sqrt(float64(at.square + rounding)))
	switch s.v.c.Metric {
	case distance.InnerProduct:
		slack := 1e-5 * s.length * s.length
		return distance.CodeTerms{Base: -at.dot - slack, Product: 1, Error: s.sigmas * s.length}
	case distance.Cosine: // half the squared distance of the directions
		return distance.CodeTerms{Square: 0.5, Base: 0.5 * (at.square - rounding), Product: 1, Error: s.sigmas * away}
	}
	return distance.CodeTerms{Square: 1, Base: at.square - rounding, Product: 2, Error: 2 * s.sigmas * away}
}

// consider computes the exact distance of the i-th row of a list, and adds it to the hits if it is visible,
// near enough and passes the filter. accepted says that it is known to pass.
func (s *search) consider(l *list, i int, accepted bool) error {
	r := l.row(i)
	v, ok := r.cachedVector(s.v.c.Dims)
	// Reading the key is one more cache miss. So until Skip has excluded a row, it is asked only about rows
	// that are near enough or must be loaded.
	ask := s.skips || !ok
	if !s.sees(r) {
		return nil
	}
	if r = r.detached(); ask && s.skip(r) {
		return nil
	}
	since := r.since()
	if r.created > s.At {
		r = r.standIn()
	}
	if !ok {
		var err error
		if v, ok, err = s.load(r); !ok || err != nil {
			return err
		}
		if s.postpones && l.packedFine(i, s.v.c) == nil {
			s.v.keepFine(r, v)
		}
	}
	s.Compared++
	if s.excludeSelf && slices.Equal(s.Vector, v) {
		return nil
	}
	d := s.v.c.measure(s.Vector, v)
	if d > s.worst || !ask && s.skip(r) {
		return nil
	}
	if d != d {
		if s.wantsVoid() {
			s.undefined = append(s.undefined, r)
		}
		return nil
	}
	kept, _ := r.cachedVector(s.v.c.Dims)
	h := Hit{r.key, d, kept, r.created, s.far, s.v.state.measured != 0 && since > s.v.state.measured, r}
	if !accepted && s.filters {
		if ok, err := s.evaluate(h, s.memoID(l, i)); !ok || err != nil {
			return err
		}
	}
	s.hit(h)
	return nil
}

// load reads the vector of a row, and caches it if there is space. ok is false if the store has another
// version of the row.
func (s *search) load(r *row) (v []float32, ok bool, err error) {
	if s.loadVersion != nil {
		return s.v.vector(r, s.loadVersion)
	}
	if s.loaded++; s.Loads > 0 && s.loaded > s.Loads {
		return nil, false, ErrMany
	}
	if s.prefetches && !s.prefetched[r.key] {
		defer s.v.x.cache.budget.pace.note(time.Now())
	}
	v, err = s.Rows.Load(Hit{Key: r.key, Created: r.created, row: r})
	if err != nil || v == nil && (r.created == 0 || r.presumed) { // see SearchOrdered
		return nil, false, err
	}
	if len(v) != s.v.c.Dims {
		return nil, false, ErrCorrupt
	}
	if r.list == Plain && !r.transient && s.v.x.keepsLast(s.v.lists.at(int(Plain))) {
		s.v.x.cache.budget.evictFor(s.v.x.cache.heap.bytes)
	}
	s.v.x.cache.cacheVector(r, v)
	return v, true, nil
}

// skip reports whether Rows.Skip excludes a row.
func (s *search) skip(r *row) bool {
	if s.Rows == nil || !s.Rows.Skip(r.key) {
		return false
	}
	s.skips = true
	return true
}

// wantsVoid reports whether the result needs the rows without a distance, given the hits so far.
func (s *search) wantsVoid() bool {
	if s.v.c.Order == Jaccard && s.worst >= 1 { // a bit vector without ones is at this distance from all others
		return true
	}
	counts := s.VoidWithin || math.IsInf(s.bound(), 1)
	return counts && (s.VoidAlways || len(s.nearest.heap) < s.K)
}

// void adds to Found.Void those of the rows, which have no distance, that are visible and pass the filter.
func (s *search) void(rows []*row) error {
	if s.Most > 0 && len(rows) > s.Most {
		return ErrMany
	}
	for _, r := range rows {
		if err := s.countRow(); err != nil {
			return err
		}
		if !s.sees(r) || s.skip(r) {
			continue
		}
		if s.filters {
			if ok, err := s.Rows.Accept(Hit{Key: r.key}); err != nil {
				return err
			} else if !ok {
				continue
			}
		}
		s.Void = append(s.Void, r.key)
		s.noteNewer(r.deleted.Load())
	}
	return nil
}
