package storage

import (
	"bytes"
	"errors"

	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
)

var (
	// spanBytesMin is roughly the least total size of intents that is worth a range tombstone.
	spanBytesMin = threshold.Of("storage.spanBytesMin", 1<<20, 64, 4<<10)
	// spanBreaksMax is the number of interruptions by other keys after which the search for spans gives up.
	spanBreaksMax = threshold.Of("storage.spanBreaksMax", 16, 2, 8)
)

// intentSpan is a range that holds nothing but intents of one transaction, as a bulk load leaves them.
// One range tombstone removes them. Reads then skip their blocks, and Pebble drops whole files of them
// unread; under point tombstones both would read every row twice.
type intentSpan struct {
	lo, hi   []byte // physical prefixes
	from, to int    // index of the first intent and one past the last, among the transaction's
	bytes    int
}

// intentSpans returns, in key order, the ranges of a prepared transaction's intents that are large enough to delete
// with a range tombstone. kept is the batch from the transaction's stored row, which lists the intents. If the
// search fails it returns none, and the intents are deleted one by one.
func (s *Store) intentSpans(kept *Batch) (spans []intentSpan) {
	if kept.Count() <= fewIntents {
		return nil
	}
	err := optional.Step(s.logger, "intent spans", func() (err error) {
		spans, err = s.findSpans(kept)
		return err
	})
	if err != nil {
		s.logger.Warn("could not find spans of intents", "err", err)
		return nil
	}
	if threshold.Checks {
		s.checkSpans(spans)
	}
	return spans
}

func (s *Store) findSpans(kept *Batch) (spans []intentSpan, err error) {
	it, err := s.newIter(nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Error(), s.closeIter(it)) }()
	f := spanFinder{it: it}
	for op := range kept.Ops() {
		if op.Kind != opIntent {
			continue
		}
		if f.add(op.Key); it.Error() != nil { // the next seek would clear it
			return nil, nil
		}
		if f.breaks > spanBreaksMax || f.next == 1 && f.open.bytes*kept.Count() < spanBytesMin/4 {
			break
		}
	}
	f.end()
	return f.spans, nil
}

// spanFinder groups the intents of a transaction, which it receives in key order, into intentSpans.
type spanFinder struct {
	it     *cursor // while a span is open, on the physical key behind it
	spans  []intentSpan
	open   intentSpan // lo is nil if there is none
	last   []byte     // the prefix of its last intent
	key    []byte     // buffer
	next   int        // position of the next intent
	breaks int
}

func (f *spanFinder) add(key []byte) {
	at := f.next
	f.next++
	f.key = appendIntent(appendPrefix(f.key[:0], spaceData, key))
	here := func() bool { return f.it.Valid() && bytes.Equal(f.it.Key(), f.key) }
	if f.open.lo == nil || !here() {
		f.end()
		if f.it.SeekGE(f.key); !here() {
			return
		}
	}
	value, prefix := f.it.LazyValue(), f.key[:len(f.key)-suffixBytes]
	size := len(f.key) + value.Len()
	if f.it.Next() && samePrefix(f.it.Key(), prefix) { // the key also has a version
		f.end()
		return
	}
	if f.open.lo == nil {
		f.open = intentSpan{lo: bytes.Clone(prefix), from: at}
	}
	f.last, f.open.to, f.open.bytes = append(f.last[:0], prefix...), at+1, f.open.bytes+size
}

// end closes the open span, and adds it to f.spans if it has at least spanBytesMin bytes. If the next key in the
// store is an intent, the span extends up to that key, so that the range tombstones of a transaction's parts abut
// and can cover whole files.
func (f *spanFinder) end() {
	span := f.open
	f.open, f.breaks = intentSpan{}, f.breaks+1
	if span.bytes < spanBytesMin {
		return
	}
	if span.hi = comparer.ImmediateSuccessor(nil, f.last); f.it.SeekGE(span.hi) {
		if next := f.it.Key(); isIntentKey(next) {
			span.hi = bytes.Clone(next[:split(next)])
		}
	}
	f.spans = append(f.spans, span)
}
