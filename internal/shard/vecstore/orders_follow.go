package vecstore

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/vecindex"
)

// The applier only notes which versions it has applied, so commits do not wait for an order. The order's
// goroutine reads and codes them, or the next search if it comes first.

var (
	// notesPerBatch is the number of notes that wakes an order's goroutine, and that it resolves at a time.
	notesPerBatch = threshold.Of("vecstore.notesPerBatch", 64, 2, 16)
	// notesAwaited is the most notes that a search resolves. With more it does without the order.
	notesAwaited = threshold.Of("vecstore.notesAwaited", 2048, 16, 256)
	// notesMax is the number of notes at which an order is given up, because it does not keep up with a load.
	notesMax = threshold.Of("vecstore.notesMax", 1<<20, 1<<10, 1<<14)
)

// note names a row version or a deletion.
type note struct {
	seq  uint64 // tells apart two notes of one version, which a unit that returns has
	key  string // without the table's prefix
	time hlc.Timestamp
}

// noteQueue has the notes that an order has not resolved.
type noteQueue struct {
	count  atomic.Int64 // includes those that are being resolved
	erased atomic.Int64 // rows that have left the shard, whose members stay
	lost   atomic.Bool  // the order lacks a version, and serves no more searches
	wake   chan struct{}

	resolving syncutil.Mutex // held from take until done
	mu        struct {
		syncutil.Mutex
		notes []note
		seq   uint64
	}
}

// note queues the versions that ops write to a vector index for all its orders. Only the applier calls it.
func (s *orderSet) note(ops []vecindex.Op) {
	for _, r := range s.list() {
		if r.notes.count.Load() > int64(notesMax) {
			r.lose(errOrderObsolete)
		} else {
			r.notes.add(ops)
		}
	}
}

// lose gives up all orders.
func (s *orderSet) lose() {
	for _, r := range s.list() {
		r.lose(errOrderObsolete)
	}
}

// lose gives up an order that may lack a version.
func (r *order) lose(cause error) {
	r.notes.lost.Store(true)
	r.stop(cause)
}

func (q *noteQueue) add(ops []vecindex.Op) {
	q.mu.Lock()
	defer q.mu.Unlock()
	before := len(q.mu.notes)
	for _, op := range ops {
		if op.Erase {
			q.erased.Add(1)
		} else if !vecindex.IsMeta(op.Key) {
			q.mu.seq++
			q.mu.notes = append(q.mu.notes, note{q.mu.seq, string(op.Key), hlc.Timestamp(op.Time)})
		}
	}
	if q.count.Add(int64(len(q.mu.notes)-before)) >= int64(notesPerBatch) {
		select {
		case q.wake <- struct{}{}:
		default:
		}
	}
}

// take removes up to n of the oldest notes.
func (q *noteQueue) take(n int) []note {
	q.mu.Lock()
	defer q.mu.Unlock()
	n = min(n, len(q.mu.notes))
	taken := q.mu.notes[:n:n]
	if q.mu.notes = q.mu.notes[n:]; len(q.mu.notes) == 0 {
		q.mu.notes = nil
	}
	return taken
}

// done ends the resolution of some notes, and puts back those that are left.
func (q *noteQueue) done(taken int, left []note) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.notes = append(q.mu.notes, left...)
	q.count.Add(int64(len(left) - taken))
}

// withoutReassigned returns the ops of a batch, or none if it only assigns the entries of unchanged rows to lists.
func withoutReassigned(ops []vecindex.Op, b *storage.Batch, ts hlc.Timestamp) []vecindex.Op {
	if slices.ContainsFunc(ops, func(op vecindex.Op) bool { return op.Time == uint64(ts) && !vecindex.IsMeta(op.Key) }) {
		return ops
	}
	for op := range b.Ops() { // a move copies entries together with their rows
		if len(op.Key) > 0 && op.Key[0] == tablecodec.RowTag {
			return ops
		}
	}
	return nil
}

// catchUp resolves all notes for a search, and returns the keys of those up to a time that the store cannot
// resolve yet. ok is false if the order cannot serve the search.
func (r *order) catchUp(upTo hlc.Timestamp) (uncertain []string, ok bool) {
	if n := r.notes.count.Load(); n > int64(notesAwaited) {
		return nil, false
	} else if n > 0 {
		left, err := r.resolve(math.MaxInt, nil)
		if err != nil {
			return nil, false
		}
		for _, n := range left {
			if n.time <= upTo {
				uncertain = append(uncertain, n.key)
			}
		}
	}
	return uncertain, !r.notes.lost.Load()
}

// drain resolves as many notes as there are now, in batches between which searches get their turn.
func (r *order) drain(ctx context.Context) error {
	for n, count := 0, int(r.notes.count.Load()); n < count && ctx.Err() == nil; {
		if _, err := r.resolve(notesPerBatch, nil); err != nil {
			return err
		}
		if n += notesPerBatch; n%orderStepRows < notesPerBatch {
			if err := r.tidy(); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// settle resolves the notes, and drops those of versions that were collected or erased before they were read.
// The store may still get a version while its record is being applied, or while a transaction that was prepared
// by its time is unresolved, since a large one is resolved part by part.
func (r *order) settle(ctx context.Context, host Host) error {
	if err := r.drain(ctx); err != nil {
		return err
	}
	missing, err := r.resolve(notesAwaited, nil)
	if len(missing) == 0 || err != nil {
		return err
	}
	host.PauseApply()()
	oldest, settled := host.OldestPrepared(), map[note]bool{}
	for _, n := range missing {
		settled[n] = n.time < oldest
	}
	_, err = r.resolve(notesAwaited, settled)
	return err
}

// resolve makes members of the versions of up to n notes, and returns the notes that remain of those: the ones
// whose versions the store lacks, unless they are settled. After an error the order is lost.
func (r *order) resolve(n int, settled map[note]bool) (left []note, err error) {
	r.notes.resolving.Lock()
	defer r.notes.resolving.Unlock()
	notes, complete := r.notes.take(n), false
	defer func() { // also after a panic
		if !complete {
			r.lose(cmp.Or(err, errOrderObsolete))
		}
		r.notes.done(len(notes), left)
	}()
	left, err = r.read(notes)
	complete = err == nil
	return slices.DeleteFunc(left, func(n note) bool { return settled[n] }), err
}

// read makes members of the noted versions, and ends the members that they replace. It returns the notes whose
// versions the store does not have.
func (r *order) read(notes []note) (missing []note, err error) {
	if len(notes) == 0 {
		return nil, nil
	}
	rows, err := r.store.Lookup()
	if err != nil {
		return nil, err
	}
	defer rows.Close() // its reads report their errors
	formers, err := r.store.Lookup()
	if err != nil {
		return nil, err
	}
	defer formers.Close()
	formers.Summaries(r.layout.t.SummariesFor(r.layout.need))
	slices.SortFunc(notes, func(a, b note) int { return strings.Compare(a.key, b.key) })
	key, buf := tablecodec.TablePrefix(r.layout.t.Rel.StorageID()), make([]float32, r.layout.x.Shape.Dims)
	for _, n := range notes {
		key = append(key[:tablecodec.IndexPrefixBytes], n.key...)
		v, ok, err := rows.At(key, n.time)
		if err == nil && (!ok || v.Time != n.time) {
			missing = append(missing, n)
			continue
		}
		if err == nil && !v.Tombstone {
			err = r.add(v, buf)
		}
		if err != nil {
			return nil, err
		}
		if v, ok, _ = formers.At(key, n.time-1); ok && !v.Tombstone { // without it, the former member only stays longer
			if position, _ := r.layout.position(v); position != nil {
				r.codes.End(position, uint64(v.Time), uint64(n.time))
			}
		}
	}
	return missing, nil
}
