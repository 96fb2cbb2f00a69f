package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// warmStepKeys is the number of references that WarmValues reads with one iterator.
var warmStepKeys = threshold.Of("storage.warmStepKeys", 16<<10, 16, 256)

// inPlaceBytesMax is by how much the values that WarmValues finds in tables may exceed the references.
var inPlaceBytesMax = threshold.Of[int64]("storage.inPlaceBytesMax", 1<<20, 4<<10, 64<<10)

// WarmValues prepares Lookup.Committed to read the out-of-line values of the keys from lo to before hi with one read each.
// Otherwise the first lookups after a start also read a reference, the index of a value file, and a stub. It reads the
// references in order, which leaves them in the caches, and one value of each value file and each prepare. It stops after
// about limit bytes of references, and where tables hold their values, as after a bulk load. worker paces it.
func (s *Store) WarmValues(ctx context.Context, lo, hi []byte, limit int64, worker *throttle.Worker) error {
	w := valueWarming{store: s, from: prefixOf(spaceValues, lo), end: endOf(spaceValues, hi)}
	w.files, w.refs = map[uint64]bool{}, map[valueRef]bool{}
	for w.from != nil && w.referenceBytes < limit && s.HasOutOfLine() {
		began := time.Now()
		read, err := w.step()
		if err != nil {
			return err
		}
		if err := errors.Join(worker.Pace(ctx, throttle.Cost{Time: time.Since(began), Bytes: read}), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// valueWarming is the progress of WarmValues.
type valueWarming struct {
	store     *Store
	from, end []byte // physical keys; from is nil after the last step

	files map[uint64]bool   // that it has opened
	refs  map[valueRef]bool // the prepares whose commit times it has looked for

	referenceBytes, inPlaceBytes int64
}

// step reads the next references, and returns about how many bytes it has read from files.
func (w *valueWarming) step() (read int64, err error) {
	s := w.store
	c, err := s.newIter(&pebble.IterOptions{LowerBound: w.from, UpperBound: w.end, OnlyReadGuaranteedDurable: true})
	if err != nil {
		return 0, err
	}
	it := &valueIter{watchedIter: c.watchedIter}
	defer func() { err = errors.Join(err, s.closeIter(c)) }()
	w.from = nil
	for keys, ok := 0, it.First(); ok && w.inPlaceBytes <= w.referenceBytes+inPlaceBytesMax; keys, ok = keys+1, it.Next() {
		if keys == warmStepKeys {
			w.from = bytes.Clone(it.Key())
			break
		}
		lazy, n := it.LazyValue(), split(it.Key())
		number, inFile := valueFileOf(lazy)
		if !inFile {
			w.inPlaceBytes += int64(lazy.Len())
			continue
		}
		if w.referenceBytes += int64(len(it.Key()) + len(lazy.ValueOrHandle)); !w.files[number] {
			if w.files[number], read = true, read+int64(smallBlockBytes); !w.openFile(it, number) {
				return read, it.Error()
			}
		}
		if ref := valueRef(binary.BigEndian.Uint64(it.Key()[n:])); w.lacksCommit(ref) {
			w.refs[ref], read = true, read+int64(blockBytes)
			if err := w.findCommit(userKey(it.Key()[:n])); err != nil {
				return read, err
			}
		}
	}
	return read + uncachedBytes(it.Stats()), it.Error()
}

// openFile has Pebble open the file of the value at the iterator, and keeps its index.
func (w *valueWarming) openFile(it *valueIter, number uint64) (ok bool) {
	_, err := it.ValueAndErr()
	if f := w.store.valueFiles.acquire(number); f != nil {
		f.keptIndex()
		_ = f.Close() // it was only read
	}
	return err == nil
}

// lacksCommit reports whether ref is that of a prepare whose commit time is worth looking for.
func (w *valueWarming) lacksCommit(ref valueRef) bool {
	if !ref.isPrepared() || w.refs[ref] || len(w.refs) >= commitsMax/2 {
		return false
	}
	o := &w.store.outOfLine
	o.mu.RLock()
	defer o.mu.RUnlock()
	_, known := o.mu.commits[ref]
	return !known
}

// findCommit reads the newest version of a key as a search would, which caches its commit time.
func (w *valueWarming) findCommit(key []byte) error {
	stubs, err := w.store.Lookup()
	if err != nil {
		return err
	}
	defer stubs.Close() // its reads report their errors
	stubs.ExpectScattered()
	newest, ok, err := stubs.At(key, hlc.Max)
	if ok {
		_, _, err = stubs.Committed(key, newest.Time)
	}
	return err
}
