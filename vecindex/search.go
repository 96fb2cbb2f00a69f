package vecindex

import (
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/threshold"
)

// Query asks for the rows nearest to a vector.
type Query struct {
	Vector []float32
	K      int
	Within float64 // rows that are farther do not count; 0 or infinite: all do
	At     uint64  // the snapshot's timestamp
	// Bound, when positive, is a distance within which the caller has K rows from elsewhere. The search
	// proceeds as if it had found those itself, and returns only rows that are no farther.
	Bound float64
	// VoidAlways asks for the rows without a distance however many others there are; VoidWithin says
	// that they count whatever Within is.
	VoidAlways, VoidWithin bool
	// Effort is how far to go through the lists, of [View.Effort], or Exact.
	Effort float64
	// Recall is what the effort is for: the higher, the less codes are believed.
	Recall float64
	// Skip, when set, passes over rows that the caller knows better.
	Skip func(key string) bool
	// Accept, when set, tells whether a row counts. Its vector is given as in a Hit.
	Accept func(key string, vector []float32) (bool, error)
	// AcceptHit, when set, replaces Accept for rows with a distance, and can use their payloads.
	AcceptHit func(Hit) (bool, error)
	// Memo, when set, remembers what Accept says.
	Memo *Memo
	// Narrow, when set, is called after each row that Accept refuses, until it returns a set of all keys
	// that Accept may pass at the snapshot. Found.Refused then lacks the others.
	Narrow func() (*KeySet, error)
	// Refusals, when not 0, asks for Found.Refused.
	Refusals int
	// Most, when not 0, bounds how many rows Accept is asked about: ErrMany beyond.
	Most int
	// Loads, when not 0, bounds how many rows Load is asked for: ErrMany beyond.
	Loads int
	// Load reads a row's vector as of At. It may use it again after the call.
	Load func(key string) ([]float32, error)
	// LoadHit, when set, replaces Load. Its argument has the key and the timestamp of the version.
	LoadHit func(Hit) ([]float32, error)
	// Check, when set, is asked for each list and now and then within one; its error ends the search.
	Check func() error
}

// Hit is a row that was found.
type Hit struct {
	Key      string
	Distance float64   // in the order of the true one; for L2 it is squared
	Vector   []float32 // if the index has it in memory, where nobody changes it
	Created  uint64    // the timestamp of the row's version

	far          float64 // how far the list was that had it, as enough counts
	uncalibrated bool    // it came after efforts were measured
	row          *row
}

// Found is what a search gives: the K nearest rows, in the order of their distances and
// then of their keys, and those as far away as the last of them.
type Found struct {
	Hits []Hit
	// Void are rows without a distance, which come after all others; they are looked for
	// when there are fewer than K others, or when the query says so.
	Void []string
	// Newer is the time of a change in the view, after the snapshot, that may alter the result: a row that
	// has come near enough, or a hit that has gone. It is 0 if a search of the newest rows would find the same.
	Newer uint64
	// Refused has the true distances of the Query.Refusals nearest rows that Accept has rejected, in no
	// order. It may lack those beyond the last hit.
	Refused []float64
	Stats

	hasRadius bool
	radius    float64 // no row that is farther could be a hit
}

// Excludes reports whether a row with a vector is too far from the query to change what a search of
// this view has found.
func (v *View) Excludes(f Found, query, vector []float32) bool {
	return f.hasRadius && len(vector) == v.c.Dims && v.c.measure(query, vector) > f.radius
}

// Stats tell what a search did.
type Stats struct {
	Lists, Codes, Compared int
	Read                   int  // lists whose rows or codes were not in memory
	All                    bool // it went through all lists
}

// ErrMany says that a search asks for more rows than it may: to look at all in order is quicker.
var ErrMany = errors.New("vecindex: too many rows have to be looked at")

// Exact is the effort that finds what comparing all rows would. Through all lists goes also
// thorough, which hardly believes the codes.
var Exact = math.Inf(1)

const thorough = math.MaxFloat64

// believed is how many standard deviations of a code's error are allowed for, doubted the
// same for a search that is to find all but one in thousands.
const (
	sigmasMin = 2.0
	sigmasMax = 5.0
)

// sigmasFor is how many are allowed for at a recall: a code is to mislead no more often than a search may
// miss. It loses a neighbour only if that is one of the last: of word vectors, one time in seven.
func sigmasFor(recall float64) float32 {
	return float32(min(max(sigmasMin, math.Sqrt2*math.Erfinv(2*recall-1)), sigmasMax))
}

// search is a search under way.
type search struct {
	v *View
	Query
	Found
	tally
	asked   int     // rows that Accept was asked about
	loaded  int     // rows that Load was asked for
	turns   int     // rows that were looked at one by one
	idle    int     // lists of rows that are near and do not count: as if they were not there
	worst   float64 // distance of the K-th hit, infinity before there is one
	far     float64 // of the list at hand
	widest  float32 // the greatest spread of a list; by inner product only
	dense   float64 // greatest reach of a search that is not in an empty region
	sigmas  float32 // of a code's error that are allowed for
	nearest topK    // of the K nearest hits; Hits has them and those that were near enough once
	rejects topK    // for Found.Refused
	trimAt  int     // how many hits there may be before some go
	rotated []float32
	keys    *KeySet // from Narrow
	*scratch
	length      float32 // of the query, where the metric is the inner product
	square      float32 // of the query's length
	coded       distance.CodeQuery
	codes       bool // they say something about the query
	excludeSelf bool // rows with the query's own vector do not count
	postpones   bool // candidates go to the backlog
	skips       bool // Skip has passed over a row
	omits       bool // it has passed over an unpromising list
	loadVersion Load // in the place of Query.Load, for a search that has no snapshot of the store

	undefined []*row // whose distance is not a number, found while such were wanted
}

// scratch is memory that a search needs for one list, or for one pass over the lists.
type scratch struct {
	bounds  []float32 // of the rows of the list that was sifted last
	places  []int32
	near    []bounded
	dots    []float32
	order   ranking
	backlog backlog
	buffers listBuffers // of the backlog's lists, and of the one at hand
	levels  []float32   // of one fine code

	prefilter prefilter
	states    []listState // by centre, like dots
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Search finds the rows nearest to a vector, whose length is that of the index.
func (v *View) Search(q Query) (Found, error) {
	memory := scratches.Get().(*scratch)
	defer scratches.Put(memory)
	defer memory.prefilter.release()
	s := v.begin(q, memory)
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

// begin makes a search that has looked at nothing yet.
func (v *View) begin(q Query, memory *scratch) *search {
	s := &search{v: v, Query: q, scratch: memory, rotated: make([]float32, v.c.size)}
	s.worst = s.bound()
	switch {
	case q.Effort == Exact: // more than any error can be
		s.sigmas = float32(math.Sqrt(float64(v.c.size))) + 1
	case q.Effort == thorough || !math.IsInf(s.worst, 1): // there may be fewer than K: all are wanted
		s.sigmas = sigmasMax
	default:
		s.sigmas = sigmasFor(q.Recall)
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

// bound is the distance, as hits are ordered by it, beyond which no row counts.
func (s *search) bound() float64 {
	if s.Within == 0 {
		return math.Inf(1)
	}
	d := s.v.c.measured(s.Within)
	return d + 1e-9*math.Abs(d) // the caller looks at the last digits
}

// lists goes through the lists with a centre, the most promising first.
func (s *search) lists() error {
	order := s.rank()
	s.postpones = s.Effort < thorough && s.v.exceedsCache()
	defer s.backlog.reset()
	for i := 0; ; i++ {
		next, ok := order.next(s)
		if !ok {
			return s.exhausted()
		}
		l := s.v.lists.at(next.at)
		if s.v.c.Metric == distance.InnerProduct && l.dead > l.len()/2 { // mostly deleted: it takes no turn from the others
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
		before, waiting := s.tally, len(s.backlog.lists)
		if err := s.checkAndVisit(l, next); err != nil {
			return err
		}
		if len(s.backlog.lists) == waiting {
			s.account(l, s.minus(before))
		}
	}
}

// exhausted ends a search that has considered every list.
func (s *search) exhausted() error {
	if err := s.drain(); err != nil || !s.omits {
		s.All = true
		return err
	}
	s.postpones = false
	return s.searchBoundaries()
}

// account records what a list has yielded.
func (s *search) account(l *list, t tally) {
	if t.hits > 0 || s.Bound > 0 && s.dense == 0 { // assumed hits count as those of the nearest list
		s.noteHits(l)
	}
	if t.passed+t.inside <= 0 && t.refused+t.outside > l.len()/4 {
		s.idle++
	}
}

// finish visits those lists from next on that may have near rows although the effort is spent.
func (s *search) finish(next ranked, order *ranking) error {
	if s.postpones = false; s.inEmptyRegion() {
		if err := s.remaining(next, order); err != nil {
			return err
		}
	}
	return s.searchBoundaries()
}

// checkAndVisit visits one list more, if the search is to go on.
func (s *search) checkAndVisit(l *list, at ranked) error {
	if err := s.check(); err != nil {
		return err
	}
	s.Lists++
	return s.visit(l, at)
}

// check asks whether the search is to go on.
func (s *search) check() error {
	if s.Check == nil {
		return nil
	}
	return s.Check()
}

// checkRows is how many rows are looked at one by one before Check is asked again.
var checkRows = threshold.Of("vecindex.checkRows", 256, 2, 32)

// countRow is for one row more.
func (s *search) countRow() error {
	if s.turns++; s.turns%checkRows != 0 {
		return nil
	}
	return s.check()
}

// visit looks at the rows of a list with a centre.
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

// uncalibratedFactor is how many times as far a search goes among rows that came after efforts were
// measured. Where they lie there may be no lists yet but those of far-away rows, or lists that
// have just been split: neighbours are in more of them than they will be.
const uncalibratedFactor = 2

// enough tells whether the list at hand is too far away to have any of the K nearest rows.
func (s *search) enough() bool { return s.enoughAt(s.far) }

func (s *search) enoughAt(far float64) bool {
	effort := s.Effort * s.reach() * s.filterFactor()
	if len(s.nearest.heap) < s.K || !(far > effort) {
		return false
	}
	return 2*s.nearest.uncalibrated <= s.K || far > uncalibratedFactor*effort
}

// listDistance says how far away the i-th list is: by its centre, and by the root of how many are
// nearer. Of the rules that were tried this one needs the fewest lists for a recall on data
// of all kinds.
func (s *search) listDistance(i int, at ranked) float64 {
	if s.v.c.Metric == distance.InnerProduct {
		return productDistance(i, s.gap(at))
	}
	return math.Sqrt(float64(i+1)) * float64(at.square)
}

// reach is the squared distance of the K-th hit, by which distant lists are measured.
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

// filterFactor is how much more effort a condition asks for: the K nearest of one row in a hundred
// lie as far apart as the K × 100 nearest of all.
func (s *search) filterFactor() float64 {
	each := float64(s.passed+s.refused+1) / float64(s.passed+1) * float64(s.inside+s.outside+1) / float64(s.inside+1)
	return 1 + (math.Sqrt(each)-1)/4
}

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

// plain compares the rows of a list one by one.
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
		known, holds := s.memoized(l.ids[i])
		if known && !holds && s.Refusals == 0 {
			continue
		}
		if err := s.consider(l, i, holds); err != nil {
			return err
		}
	}
	return nil
}

// rounding bounds the error of a squared distance from a centre: it is the difference of numbers
// that may be far greater.
func (s *search) rounding(at ranked) float32 {
	return 1e-5 * (s.square + s.v.norms[at.at-int(FirstList)])
}

// terms says how a row's distance follows from its code. Rounding has its own small part.
func (s *search) terms(at ranked) distance.CodeTerms {
	rounding := s.rounding(at)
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

// consider compares the i-th row of a list with the query and keeps it if it is near enough and
// counts, which may be known already.
func (s *search) consider(l *list, i int, accepted bool) error {
	r := l.row(i)
	if s.keys != nil && !accepted && !s.keys.has(r.key) { // it was sifted before there was a set
		s.outside++
		return nil
	}
	v, ok := r.cachedVector(s.v.c.Dims)
	// The key is one more place in memory to wait for. While no row is passed over, only those
	// that are near enough are asked about.
	ask := s.skips || !ok
	if !s.sees(r) {
		return nil
	}
	if r = r.detached(); ask && s.skip(r) {
		return nil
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
	h := Hit{r.key, d, kept, r.created, s.far, s.v.state.measured != 0 && r.created > s.v.state.measured, r}
	if !accepted && s.Accept != nil {
		if ok, err := s.evaluate(h, l.ids[i]); !ok || err != nil {
			return err
		}
	}
	s.hit(h)
	return nil
}

// load reads the vector of a row, and keeps it if there is room; ok is false if the store has
// another version by now, or still.
func (s *search) load(r *row) (v []float32, ok bool, err error) {
	if s.loadVersion != nil {
		return s.v.vector(r, s.loadVersion)
	}
	if s.loaded++; s.Loads > 0 && s.loaded > s.Loads {
		return nil, false, ErrMany
	}
	if s.LoadHit != nil {
		v, err = s.LoadHit(Hit{Key: r.key, Created: r.created})
	} else {
		v, err = s.Load(r.key)
	}
	if err != nil {
		return nil, false, err
	}
	if len(v) != s.v.c.Dims {
		return nil, false, ErrCorrupt
	}
	s.v.x.cache.cacheVector(r, v)
	return v, true, nil
}

// skip tells whether the caller passes over a row.
func (s *search) skip(r *row) bool {
	if s.Skip == nil || !s.Skip(r.key) {
		return false
	}
	s.skips = true
	return true
}

// wantsVoid tells whether rows without a distance are of use beside the hits that there are.
func (s *search) wantsVoid() bool {
	if s.v.c.Order == Jaccard && s.worst >= 1 { // that is how far bits without a one are from all
		return true
	}
	counts := s.VoidWithin || math.IsInf(s.bound(), 1)
	return counts && (s.VoidAlways || len(s.nearest.heap) < s.K)
}

// void takes rows that have no distance.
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
		if s.Accept != nil {
			if ok, err := s.Accept(r.key, nil); err != nil {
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
