package storage

import (
	"bytes"
	"slices"
	"sort"
	"sync/atomic"
)

// stagedBatches lists the store's staged batches, each from its Prepare until its Resolve is applied. Callers must
// hold the apply lock for every method except stagedBatches.now.
type stagedBatches struct {
	transaction func(gid string) string // Options.Transaction
	named       map[string]*stagedBatch
	runs        atomic.Pointer[stagedRuns]
}

// stagedRuns is the readers' index of the key ranges that staged batches will write. It is immutable, and nil when
// empty. A transaction whose batches come in key order has one run, whatever its size.
type stagedRuns []stagedRun

// stagedRun is a sequence of disjoint key ranges that the staged batches of one transaction will write. The ranges
// ascend by key, and their prepare timestamps never decrease.
type stagedRun struct {
	transaction string
	spans       []stagedSpan // never empty
}

type stagedSpan struct {
	keySpan
	batch *stagedBatch
}

// between returns the spans that overlap the range from lo to before hi. An empty hi means no end.
func (r stagedRun) between(lo, hi []byte) []stagedSpan {
	spans := r.spans[sort.Search(len(r.spans), func(i int) bool { return bytes.Compare(r.spans[i].last, lo) >= 0 }):]
	if len(hi) == 0 {
		return spans
	}
	return spans[:sort.Search(len(spans), func(i int) bool { return bytes.Compare(spans[i].first, hi) >= 0 })]
}

func (l stagedRuns) overlaps(lo, hi []byte) bool {
	return slices.ContainsFunc(l, func(r stagedRun) bool { return len(r.between(lo, hi)) > 0 })
}

func (s *stagedBatches) now() stagedRuns {
	if runs := s.runs.Load(); runs != nil {
		return *runs
	}
	return nil
}

func (s *stagedBatches) add(b *stagedBatch) {
	if s.named == nil {
		s.named = map[string]*stagedBatch{}
	}
	if s.named[b.gid] = b; len(b.spans) == 0 {
		return
	}
	transaction := b.gid
	if s.transaction != nil {
		transaction = s.transaction(b.gid)
	}
	runs := slices.Clone(s.now())
	i := slices.IndexFunc(runs, func(r stagedRun) bool {
		end := r.spans[len(r.spans)-1]
		return r.transaction == transaction && end.batch.time <= b.time && bytes.Compare(end.last, b.spans[0].first) < 0
	})
	if i < 0 {
		i, runs = len(runs), append(runs, stagedRun{transaction: transaction})
	}
	for _, span := range b.spans { // readers of the shorter slice do not see what is appended
		runs[i].spans = append(runs[i].spans, stagedSpan{span, b})
	}
	s.runs.Store(&runs)
}

func (s *stagedBatches) remove(gid string) {
	b := s.named[gid]
	delete(s.named, gid)
	ofBatch := func(span stagedSpan) bool { return span.batch == b }
	var runs stagedRuns
	for _, r := range s.now() {
		if at := slices.IndexFunc(r.spans, ofBatch); at == 0 {
			r.spans = r.spans[len(b.spans):]
		} else if at > 0 {
			r.spans = slices.Concat(r.spans[:at], r.spans[at+len(b.spans):])
		}
		if len(r.spans) > 0 {
			runs = append(runs, r)
		}
	}
	s.runs.Store(&runs)
	b.resolved.Store(true)
}

// commitBytes returns the size in a Pebble batch of the staged batch that effects commit, or 0 if they commit
// none.
func (s *stagedBatches) commitBytes(effects []Effect) int {
	if len(effects) == 1 && effects[0].kind == effectResolve && effects[0].time != 0 {
		if b := s.named[effects[0].gid]; b != nil {
			return b.batchBytes
		}
	}
	return 0
}
