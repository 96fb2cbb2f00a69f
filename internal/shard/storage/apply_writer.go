package storage

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/optional"
)

// writer builds the Pebble batch of one Apply. The store's apply lock must be held.
type writer struct {
	*pebble.Batch
	store      *Store
	summarizer Summarizer   // of the current effect; nil keeps its values in line
	summary    []byte       // buffer
	prepared   *pendingTx   // what the batch prepares, if anything
	staged     *stagedBatch // the same for a staged batch
	unstaged   *Batch       // the staged batch that it resolves, if any
	intents    *Batch       // lists the keys whose intents it writes or removes, if any
	replaced   string       // the last abandoned transaction whose intent it replaces, if any

	bulk bool        // out-of-line values go to held instead of the batch
	held []heldValue // they alias the effect's batch
}

// heldValue is an out-of-line value that is not written yet.
type heldValue struct {
	ref        valueRef
	written    hlc.Timestamp
	key, value []byte
}

// setVersion adds a version, out of line if the summarizer chooses so.
func (w *writer) setVersion(key []byte, ts hlc.Timestamp, tombstone bool, written hlc.Timestamp, value []byte) (err error) {
	var s stub
	if !tombstone {
		if s, value, err = w.separate(heldValue{committedRef(ts), written, key, value}); err != nil {
			return err
		}
	}
	return setVersion(w.Batch, s, key, ts, tombstone, written, value)
}

// separate stores a value out of line, and returns its stub and summary. If the value stays in line
// it returns the zero stub and the value.
func (w *writer) separate(v heldValue) (s stub, inLine []byte, err error) {
	if w.summarizer == nil || len(v.value) < OutOfLineBytesMin {
		return stub{}, v.value, nil
	}
	err = optional.Step(w.store.logger, "row summaries", func() error {
		w.summary, s.layout = w.summarizer.Summarize(w.summary[:0], v.key, v.value)
		return nil
	})
	if err != nil || s.layout == 0 || len(w.summary) >= len(v.value) {
		return stub{}, v.value, nil
	}
	s.ref, s.length = v.ref, uint32(len(v.value))
	if w.store.outOfLine.include(v.key); w.bulk {
		w.held = append(w.held, v)
		return s, w.summary, nil
	}
	return s, w.summary, w.setValue(v)
}

func (w *writer) setValue(v heldValue) error {
	var buf [9]byte
	head := appendVersionHead(buf[:0], false, v.written)
	op := w.SetDeferred(len(v.key)+2+suffixBytes, len(head)+len(v.value))
	v.ref.appendKey(op.Key[:0], v.key)
	copy(op.Value[copy(op.Value, head):], v.value)
	return op.Finish()
}

// endBulk writes the out-of-line values that were held back for ingestion into the Pebble batch instead, and makes
// the writer put later values there directly.
func (w *writer) endBulk() error {
	for _, v := range w.held {
		if err := w.setValue(v); err != nil {
			return err
		}
	}
	w.bulk, w.held = false, nil
	return nil
}

// deleteRange removes all versions, intents and out-of-line values of the keys from lo to before hi.
func (w *writer) deleteRange(ranges *rangeDeleter, lo, hi []byte) error {
	w.store.dead.epoch.Add(1)
	w.store.pending.Store(w.store.pending.Load().uncopied())
	if err := w.endBulk(); err != nil { // an ingested table would precede the whole batch
		return err
	}
	return ranges.deleteRows(lo, hi)
}

// finish writes the held out-of-line values, as an ingested table if it can. It also raises the format
// version in the first batch that has a stub.
func (w *writer) finish() error {
	if o := &w.store.outOfLine; !o.formatted && (o.used.Load() || o.patched.Load()) {
		if err := o.raiseFormat(w.Batch); err != nil {
			return err
		}
		o.formatted = true
	}
	switch done, err := w.store.ingest(w.held); {
	case done:
		return nil
	case err != nil: // if the disk is at fault, the next flush ends the process
		w.store.logger.Warn("could not ingest a sorted table, writing through the memtable", "err", err)
	}
	return w.endBulk()
}

// deleteValue adds to b the deletion of the out-of-line value that s refers to, if any. The deletion carries the
// value's size, so that Pebble gives priority to the compaction that frees the space.
func deleteValue(b *pebble.Batch, key []byte, s stub) error {
	if s.ref == 0 {
		return nil
	}
	return b.DeleteSized(s.ref.appendKey(nil, key), 1+s.length, nil)
}
