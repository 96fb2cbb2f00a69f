package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// A staged batch is prepared without intents. The store keeps it whole, as the prepared transaction's
// row, and writes each of its keys once, when it commits. Until then its key ranges stand in for its
// intents: a snapshot asks its Resolver before it reads there. See docs/internals/storage.md.

// Stage makes Prepare keep the batch as one value instead of writing intents. Its keys must ascend,
// and no range deletion may cover one of them before it is resolved.
func (b *Batch) Stage() {
	b.begin()
	b.buf[0] = batchStaged
}

// Staged reports whether Stage was called on the batch, or on the one that it was decoded from.
func (b *Batch) Staged() bool { return len(b.buf) > 0 && b.buf[0] == batchStaged }

// writesKey reports whether an op writes a version at the commit timestamp.
func (op Op) writesKey() bool {
	return op.Kind == OpPut || op.Kind == OpDelete || op.Kind == OpPutMoved || op.Kind == OpDeleteMoved
}

// stagedBatch describes a staged batch that is prepared.
type stagedBatch struct {
	gid        string
	time       hlc.Timestamp
	spans      []keySpan   // one for each table or index
	batchBytes int         // size of its versions in a Pebble batch
	resolved   atomic.Bool // its Resolve is applied, so new cursors see any versions that it wrote
}

// keySpan is a range of keys, both ends included.
type keySpan struct{ first, last []byte }

func describeStaged(gid string, ts hlc.Timestamp, b *Batch) (*stagedBatch, error) {
	table := func(key []byte) []byte { return key[:min(len(key), len(OverlayPrefix{}))] }
	var spans []keySpan
	for op := range b.Ops() {
		n := len(spans)
		switch {
		case op.Kind == OpLock:
		case !op.writesKey() || n > 0 && bytes.Compare(spans[n-1].last, op.Key) >= 0:
			return nil, fmt.Errorf("%w: a staged batch has more than locks and ascending writes", ErrEffect)
		case n > 0 && bytes.Equal(table(spans[n-1].first), table(op.Key)):
			spans[n-1].last = op.Key
		default:
			spans = append(spans, keySpan{op.Key, op.Key})
		}
	}
	for i, s := range spans { // must not pin the batch
		spans[i] = keySpan{bytes.Clone(s.first), bytes.Clone(s.last)}
	}
	return &stagedBatch{gid: gid, time: ts, spans: spans, batchBytes: batchBytesFor([]Effect{Commit(ts, b)})}, nil
}

// writeStaged adds the row of a prepared transaction that holds its whole batch.
func (w *writer) writeStaged(eff Effect) (err error) {
	if w.staged, err = describeStaged(eff.gid, eff.time, eff.batch); err != nil {
		return err
	}
	row, encoded := prefixOf(spacePrepared, []byte(eff.gid)), eff.batch.Encode()
	set := w.SetDeferred(len(row), 8+len(encoded))
	copy(set.Key, row)
	binary.LittleEndian.PutUint64(set.Value, uint64(eff.time))
	copy(set.Value[8:], encoded)
	return set.Finish()
}

// resolveStaged asks the snapshot's resolver about the staged batches that may write keys from lo to before hi. If
// such a batch has committed at or below the snapshot, the cursor may be too old to see the batch's versions, so
// resolveStaged reopens the cursor in place with the options o.
func (sn *Snapshot) resolveStaged(it *cursor, o *pebble.IterOptions, lo, hi []byte) (reopened bool, err error) {
	for _, run := range it.staged {
		saw, err := sn.resolveRun(run.between(lo, hi))
		if err != nil {
			return false, err
		}
		reopened = reopened || saw
	}
	if !reopened {
		return false, nil
	}
	fresh, err := sn.iterator(o) // what was staged since the cursor was opened commits above the snapshot
	if err != nil {
		return false, err
	}
	fresh.layout, fresh.scans = it.layout, it.scans
	*it, *fresh = *fresh, *it
	return true, sn.store.closeIter(fresh)
}

// resolveRun asks the resolver about the batches of some spans of one stagedRun, in order, and reports whether the
// snapshot sees any of them. The versions of such a batch are in the store by then. It stops at the first batch
// that the snapshot does not see, because the later ones belong to the same transaction and share that outcome.
func (sn *Snapshot) resolveRun(spans []stagedSpan) (saw bool, err error) {
	for _, span := range spans {
		b := span.batch
		commit, err := sn.resolve(Intent{Key: span.first, GID: b.gid, Time: b.time, Staged: true})
		switch {
		case err != nil:
			return false, err
		case commit == 0 || commit > sn.at:
			sn.Met(commit)
			return saw, nil
		case b.resolved.Load():
			saw = true
		case sn.store.refs.closing.Load(): // the Resolve went to the store that has replaced this one
			return false, ErrClosed
		default:
			return false, &IntentError{GID: b.gid, Time: b.time}
		}
	}
	return saw, nil
}

// resolveStagedKey is resolveStaged for a point read.
func (sn *Snapshot) resolveStagedKey(it *cursor, key []byte) (reopened bool, err error) {
	if it.staged == nil {
		return false, nil
	}
	return sn.resolveStaged(it, pointRead, key, successor(key))
}

// resolveStaged is Snapshot.resolveStaged for the range that an iterator is about to read.
func (i *Iterator) resolveStaged(lo, hi []byte) {
	if i.err == nil && i.it.staged != nil {
		_, i.err = i.snap.resolveStaged(i.it, &pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)}, lo, hi)
	}
}

// countStaged counts the keys from lo to before hi that the staged batch of gid writes.
func (s *Store) countStaged(gid string, lo, hi []byte) (n uint64, err error) {
	p, _, err := s.PreparedAs(gid)
	for _, key := range p.Keys {
		if bytes.Compare(lo, key) <= 0 && (len(hi) == 0 || bytes.Compare(key, hi) < 0) {
			n++
		}
	}
	return n, err
}

// stagedIntents calls take with copies of the intents that a staged batch stands for.
func stagedIntents(gid string, ts hlc.Timestamp, b *Batch, wanted func(key []byte) bool, take func(Intent)) {
	for op := range b.Ops() {
		if op.writesKey() && wanted(op.Key) {
			take(Intent{Key: bytes.Clone(op.Key), Value: bytes.Clone(op.Value), GID: gid, Time: ts, Tombstone: op.Tombstone, written: op.WriteTime})
		}
	}
}
