package vecindex

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Warming caches the rows of an index before searches ask for them: on a standby, so that it is fast when it is
// promoted, and after writes. It works in passes, each of which takes several calls of Step and visits the lists
// that have changed since the previous pass. It uses only free space, except that codes displace vectors. The zero value is ready
// for its first pass. It is not safe for concurrent use.
type Warming struct {
	// Since excludes the rows committed at or before this time, which are cached only when a search reads them.
	Since uint64
	// Fine makes Step cache fine codes instead of vectors even while the vectors fit, for an index that is expected
	// to outgrow the cache.
	Fine bool

	done    uint64 // the lists of all changes up to this one are warm
	running uint64 // the last change before the pass that is under way; 0 between passes
	next    uint32 // the next list that the pass examines; Void after the last
	queue   []*row // uncached rows of the lists before next
	sorted  bool   // the queue is in key order, and is being read
}

// LoadRow is a Load that also returns a function which encodes the row's payload. Its results are valid
// until its next call.
type LoadRow func(key string, since uint64) (v []float32, payload func() []byte, ok bool, err error)

var (
	// warmRows is about how many rows a step reads.
	warmRows = threshold.Of("vecindex.warmRows", 2048, 8, 128)
	// warmQueueMax bounds the rows that are sorted together.
	warmQueueMax = threshold.Of("vecindex.warmQueueMax", 1<<19, 64, 1<<10)
	// compactedAtOnce bounds the lists that a step compacts, for which the applier waits.
	compactedAtOnce = threshold.Of("vecindex.compactedAtOnce", 64, 1, 8)
)

// Step advances the current pass, or begins one, by caching a batch of rows. It reports whether the pass has more
// to do. If the index's vectors exceed the cache, it caches fine codes instead. It reads the rows of many lists in
// key order, since adjacent keys share a block of the store. If not even the fine codes fit, it reads only the lists.
func (w *Warming) Step(x *Index, load LoadRow) (more bool, err error) {
	if w.running == 0 {
		w.running, w.next = x.latestChange(), Plain
	}
	v := x.published()
	if v.disk != nil && !v.rowsFit(v.c.fineBytes()-v.c.packedFineBytes()) && !w.Fine {
		return w.readCodes(v)
	}
	if !w.sorted {
		if err := w.enqueue(v); err != nil || !w.sorted {
			return err == nil, err
		}
	}
	if err := w.read(v, load); err != nil || len(w.queue) > 0 {
		return err == nil, err
	}
	if w.queue, w.sorted = nil, false; w.next != Void && v.x.cache.budget.spare() > 0 {
		return true, nil
	}
	w.done, w.running = w.running, 0
	return false, nil
}

// readCodes is Step for an index whose fine codes exceed the cache. It reads the next stored lists in their
// order, and no row. It also compacts the resident lists that are not to stay so.
func (w *Warming) readCodes(v *View) (more bool, err error) {
	m, buffer, read := v.x.cache.budget, new(listBuffer), 0
	at, _ := v.position(w.next)
	w.queue, w.sorted = nil, false
	var resident []uint32
	defer func() { v.x.compactLists(resident) }()
	for _, l := range v.lists.from(at) {
		if w.next = l.number; read >= 8*warmRows || len(resident) >= compactedAtOnce {
			return true, nil
		}
		if l.coded() && v.mayCompact(l) {
			resident = append(resident, l.number)
		} else if l.isMissing() && !v.isTooLong(l) && m.spare()+m.vectors.Load() > 0 {
			if _, _, err := v.residentIn(l, buffer); err != nil {
				return false, err
			}
			read += l.len()
		}
	}
	w.running = 0
	return false, nil
}

// spare returns how many bytes warming may still take.
func (m *Room) spare() int64 { return m.capacity() - 2*m.slack() - m.Used() }

// enqueue adds the uncached rows of the next lists to the queue. Once the queue has the rows of all lists, or as
// many as the cache or warmQueueMax allows, it sorts the queue and sets w.sorted. It returns earlier, with the
// queue unsorted, after reading many evicted lists.
func (w *Warming) enqueue(v *View) (err error) {
	p, fine, read := v.x.cache, w.Fine || v.exceedsCache(), 0
	each := p.heap.bytes
	if fine {
		each = p.fineBytes
	}
	at, _ := v.position(w.next)
	for w.next = Void; at < v.lists.len(); at++ {
		l := v.lists.at(at)
		if len(w.queue) >= warmQueueMax || int64(len(w.queue))*each >= p.budget.spare() {
			w.next = l.number
			break
		}
		if v.isTooLong(l) {
			continue
		}
		if read >= 8*warmRows { // entries are far cheaper to read than rows
			w.next = l.number
			return nil
		}
		if l.batch <= w.done || l.evicted && w.Since > 0 || fine && l.number < FirstList {
			continue
		}
		if l.evicted {
			read += l.len()
			if l, _, err = v.resident(l); err != nil {
				w.next = v.lists.numbers[at]
				return err
			}
		}
		for i, r := range l.rows {
			if r.created > w.Since && !r.transient && cold(r, fine) && !(fine && l.packedFine(i, v.c) != nil) {
				w.queue = append(w.queue, r)
			}
		}
	}
	slices.SortFunc(w.queue, func(a, b *row) int { return strings.Compare(a.key, b.key) })
	w.sorted = true
	return nil
}

// cold reports whether a row is live and uncached: it has no vector in the cache nor, if fine is set, a fine
// code.
func cold(r *row, fine bool) bool {
	return r.deleted.Load() == Never && r.vector.Load() == nil && !(fine && r.fine.Load() != nil)
}

// read loads and caches the next rows of the queue. It empties the queue if the cache is full.
func (w *Warming) read(v *View, load LoadRow) error {
	rows, fine := w.queue[:min(warmRows, len(w.queue))], w.Fine || v.exceedsCache()
	w.queue = w.queue[len(rows):]
	for _, r := range rows {
		if v.x.cache.budget.spare() <= 0 {
			w.queue = nil
			break
		}
		if !cold(r, fine) {
			continue
		}
		switch vector, payload, ok, err := load(r.key, r.created); {
		case err != nil:
			return err
		case !ok || len(vector) != v.c.Dims:
		case fine:
			v.keepFine(r, vector)
		default:
			v.x.cache.cacheVector(r, vector)
			v.KeepPayload(Hit{row: r}, payload)
		}
	}
	return nil
}

// latestChange publishes the coalesced commits, and returns the number of the latest change.
func (x *Index) latestChange() uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.publishCoalescedLocked()
	return x.mu.batch
}
