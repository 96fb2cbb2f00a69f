// Package recall measures the recall of live vector searches and keeps it at its target.
//
// Calibration uses a table's rows as queries, and users may ask other questions. So a Monitor keeps
// some of their searches, repeats each in the background both approximately and exactly, and raises
// the target that the searches of its table and shape aim at while they fall short.
package recall

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/types"
)

// Key names the searches that share an estimate.
type Key struct {
	Table  types.OID
	Target float64
	// Shape describes the searches without their values. Those that fall short then cost the others nothing.
	Shape string
	// Parent is the partitioned table of which Table is a partition, or 0. Its partitions share one table's time.
	Parent types.OID
}

// owner is the table whose share of the time the key's checks take.
func (k Key) owner() types.OID { return cmp.Or(k.Parent, k.Table) }

// Sample is a search that can be repeated.
type Sample struct {
	// Check returns the share of the exact result that the search finds now. ok is false if that is
	// empty, or the search can no longer run.
	Check func(ctx context.Context) (recall float64, ok bool)
	Bytes int // of memory that Check retains

	// CheckAll, unless it is nil, checks the searches of several samples of one key and Kind for about the
	// cost of one. It omits those that Check would not count.
	CheckAll func(ctx context.Context, searches []Search) (recalls []float64)
	Kind     string
	Search   Search
}

// Search has the values in which samples of one kind differ.
type Search struct {
	Text  string // of its query
	Args  []*string
	Query string // the vector
	K     int
}

const (
	// warmUp is the number of a key's first searches that are not sampled. A few ad-hoc queries are
	// not worth a table scan each.
	warmUp = 20
	// A key has at most queueMax waiting samples, of queueBytes; all keys together have totalBytes.
	queueMax, queueBytes, totalBytes = 256, 4 << 20, 32 << 20
	// refreshEvery is one in how many searches replaces a sample of a full queue.
	refreshEvery = 256
	keysMax      = 4096
	// lull is how long a new sample keeps checks going. Samples that are left wait for the next search.
	lull = 5 * time.Second
	// lullChecks is the least number of checks in a lull, so that a few slow searches get an estimate too.
	lullChecks = 5
	// forgetAfter is how long a key without searches is remembered.
	forgetAfter = 24 * time.Hour
)

// Monitor holds the samples and estimates of one process. It is safe for concurrent use. The goroutine
// of Run does all checks. A nil Monitor takes no samples.
type Monitor struct {
	keys sync.Map // Key → *series, so that a search takes no lock
	wake chan struct{}

	mu struct {
		sync.Mutex
		all   []*series
		bytes int
		turn  time.Duration // that of the last check
		// turns has each table's next check in virtual time: that of its last one plus its duration.
		turns map[types.OID]time.Duration
	}
}

// series is the state of one key.
type series struct {
	key      Key
	aim      atomic.Pointer[float64]
	searches atomic.Uint64
	full     atomic.Bool

	// Guarded by Monitor.mu.
	queue   []Sample
	bytes   int
	control controller
	checked int64
	turn    time.Duration // its table's, after its last check
	counted uint64        // searches, when the monitor last looked
	active  time.Time     // when they had last risen
	last    time.Time     // of the last check
	offered time.Time     // of the last sample, or of the first search
}

// NewMonitor returns a monitor without samples.
func NewMonitor() *Monitor {
	m := &Monitor{wake: make(chan struct{}, 1)}
	m.mu.turns = map[types.OID]time.Duration{}
	return m
}

// Aim returns the recall that a search must plan for to reach its target.
func (m *Monitor) Aim(key Key) float64 {
	if m != nil {
		if s, ok := m.keys.Load(key); ok {
			return *s.(*series).aim.Load()
		}
	}
	return key.Target
}

// Wants counts a search, and reports whether the caller should Offer it.
func (m *Monitor) Wants(key Key) bool {
	if m == nil {
		return false
	}
	s := m.series(key)
	return s != nil && s.searches.Add(1) > warmUp && (!s.full.Load() || rand.IntN(refreshEvery) == 0)
}

// series returns nil if there are too many keys for a new one.
func (m *Monitor) series(key Key) *series {
	if s, ok := m.keys.Load(key); ok {
		return s.(*series)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.mu.all) >= keysMax && !m.dropStalestLocked() {
		return nil
	}
	s := &series{key: key, control: newController(key.Target), offered: time.Now()}
	s.aim.Store(&key.Target)
	if other, ok := m.keys.LoadOrStore(key, s); ok {
		return other.(*series)
	}
	m.mu.all = append(m.mu.all, s)
	return s
}

// dropStalestLocked makes room for a key, so that ad-hoc shapes cannot keep out a new table. A key whose aim
// has been raised stays.
func (m *Monitor) dropStalestLocked() bool {
	at := -1
	for i, s := range m.mu.all {
		if s.control.aim == s.key.Target && (at < 0 || s.offered.Before(m.mu.all[at].offered)) {
			at = i
		}
	}
	if at < 0 || time.Since(m.mu.all[at].offered) < lull {
		return false
	}
	m.forgetLocked(m.mu.all[at])
	m.mu.all = slices.Delete(m.mu.all, at, at+1)
	return true
}

// forgetLocked drops a key's samples. The caller removes it from mu.all.
func (m *Monitor) forgetLocked(s *series) {
	m.keys.Delete(s.key)
	delete(m.mu.turns, s.key.owner())
	for len(s.queue) > 0 {
		m.takeLocked(s, 0)
	}
}

// Offer queues a search. In a full queue it replaces the oldest. The zero Sample stands for a search that
// cannot be repeated, and takes a place so that Wants does not ask for every such search.
func (m *Monitor) Offer(key Key, sample Sample) {
	s := m.series(key)
	if s == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if current, _ := m.keys.Load(key); current != s { // forgetIdle has just dropped it
		return
	}
	s.queue, s.offered, s.active = append(s.queue, sample), time.Now(), time.Now()
	s.bytes, m.mu.bytes = s.bytes+sample.Bytes, m.mu.bytes+sample.Bytes
	full := false
	for len(s.queue) > queueMax || s.bytes > queueBytes || m.mu.bytes > totalBytes && len(s.queue) > 0 {
		m.takeLocked(s, 0)
		full = true
	}
	s.full.Store(full)
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *Monitor) takeLocked(s *series, i int) Sample {
	sample := s.queue[i]
	s.queue = slices.Delete(s.queue, i, i+1)
	s.bytes, m.mu.bytes = s.bytes-sample.Bytes, m.mu.bytes-sample.Bytes
	return sample
}

// Run checks samples until ctx ends, but only while searches arrive. The scheduler paces the checks, each
// of which involves one processor on every shard.
func (m *Monitor) Run(ctx context.Context, scheduler *throttle.Scheduler) {
	worker := scheduler.Worker("recall monitor", throttle.Check)
	hourly := time.NewTicker(time.Hour)
	defer hourly.Stop()
	for {
		select {
		case <-m.wake:
			m.checkFor(ctx, worker, lull)
		case <-hourly.C:
			m.forgetIdle()
		case <-ctx.Done():
			return
		}
	}
}

// checkFor begins checks for some time, or until no sample is left. Each makes room for a new sample,
// whose Offer wakes Run again.
func (m *Monitor) checkFor(ctx context.Context, worker *throttle.Worker, d time.Duration) {
	for n, end := 0, time.Now().Add(d); ctx.Err() == nil; n++ {
		began := time.Now()
		if n >= lullChecks && !began.Before(end) || !m.checkSome(ctx, decideEvery) {
			return
		}
		worker.Pace(ctx, throttle.Cost{Time: time.Since(began)}) //nolint:errcheck // the loop looks
	}
}

// forgetIdle drops the keys that are no longer searched, with their samples.
func (m *Monitor) forgetIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.all = slices.DeleteFunc(m.mu.all, func(s *series) bool {
		idle := time.Since(s.offered) > forgetAfter
		if idle {
			m.forgetLocked(s)
		}
		return idle
	})
}

// CheckNext checks one sample, and reports whether there was one. It must not
// run beside Run or itself.
func (m *Monitor) CheckNext(ctx context.Context) bool { return m.checkSome(ctx, 1) }

// checkSome is CheckNext with further samples that can be checked together, up to most in all.
func (m *Monitor) checkSome(ctx context.Context, most int) bool {
	s, sample := m.next()
	if s == nil {
		return false
	}
	began := time.Now()
	var recalls []float64
	if others := m.takeAlike(s, sample, most); len(others) > 0 {
		recalls = sample.CheckAll(ctx, append(others, sample.Search))
	} else if recall, ok := sample.Check(ctx); ok {
		recalls = append(recalls, recall)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.turn = m.mu.turn + max(time.Since(began), time.Microsecond)
	m.mu.turns[s.key.owner()] = s.turn
	for _, recall := range recalls {
		s.control.observe(recall)
		s.checked, s.last = s.checked+1, time.Now()
	}
	s.aim.Store(new(s.control.aim))
	return true
}

// takeAlike takes random samples that can be checked together with one, so that they are at most most. It takes
// no more than the controller needs for its next decision, since all run with the present aim.
func (m *Monitor) takeAlike(s *series, sample Sample, most int) (others []Search) {
	m.mu.Lock()
	defer m.mu.Unlock()
	most = min(most, decideEvery-s.control.seen%decideEvery)
	for tries := 0; sample.CheckAll != nil && len(others)+1 < most && len(s.queue) > 0 && tries < 4*most; tries++ {
		if i := rand.IntN(len(s.queue)); s.queue[i].CheckAll != nil && s.queue[i].Kind == sample.Kind {
			others = append(others, m.takeLocked(s, i).Search)
		}
	}
	return others
}

// next takes a sample of the key whose turn it is. Tables get equal time (start-time fair queueing),
// since a large table's checks would otherwise leave a small one few, and a table's keys take turns. Keys
// that are no longer searched come last. The sample is random, so that a burst of similar searches is not
// checked in a row.
func (m *Monitor) next() (*series, Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for _, s := range m.mu.all {
		if n := s.searches.Load(); n != s.counted {
			s.counted, s.active = n, now
		}
	}
	lulls := func(s *series) time.Duration { return min(now.Sub(s.active)/lull, 1) }
	slices.SortStableFunc(m.mu.all, func(a, b *series) int {
		return cmp.Or(cmp.Compare(lulls(a), lulls(b)), cmp.Compare(m.mu.turns[a.key.owner()], m.mu.turns[b.key.owner()]), cmp.Compare(a.turn, b.turn))
	})
	for _, s := range m.mu.all {
		for len(s.queue) > 0 {
			sample := m.takeLocked(s, rand.IntN(len(s.queue)))
			if s.full.Store(false); sample.Check != nil {
				m.mu.turn = max(m.mu.turn, m.mu.turns[s.key.owner()])
				return s, sample
			}
		}
	}
	return nil, Sample{}
}

// Status is what is known of one key.
type Status struct {
	Key
	Estimate          // of the latest searches with the present Aim
	Aim       float64 // see Monitor.Aim
	Checked   int64   // samples in all
	CheckedAt time.Time
}

// Statuses describes the keys that have been checked, in order.
func (m *Monitor) Statuses() (out []Status) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.mu.all {
		if s.checked > 0 {
			out = append(out, Status{s.key, s.control.estimate(), s.control.aim, s.checked, s.last})
		}
	}
	slices.SortFunc(out, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Target, b.Target), cmp.Compare(a.Shape, b.Shape))
	})
	return out
}
