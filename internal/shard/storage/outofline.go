package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// outOfLine is a store's in-memory state about its out-of-line values.
type outOfLine struct {
	used      atomic.Bool // the store has such values, or has had some since Open
	patched   atomic.Bool // the store has the format that permits patches
	bulkBytes int         // bulkBytesMin, but for tests

	// Guarded by Store.apply.
	first, last  []byte // bounds of their keys, inclusive
	formatted    bool   // the format version has been raised since Open
	formatSynced bool   // and flushed

	mu struct {
		syncutil.RWMutex
		commits map[valueRef]hlc.Timestamp // cache of the commit times of prepared values
	}
}

// commitsMax is the most entries in outOfLine's cache of commit times. One entry serves all values that one prepare
// record wrote.
var commitsMax = threshold.Of("storage.commitsMax", 1<<16, 2, 32)

// HasOutOfLine reports whether the store has values out of line, or has had some since Open.
func (s *Store) HasOutOfLine() bool { return s.outOfLine.used.Load() }

func (o *outOfLine) load(db *pebble.DB, watch *damageWatch) error {
	o.bulkBytes = bulkBytesMin
	it, err := watch.open(db, &pebble.IterOptions{LowerBound: prefixOf(spaceValues, nil), UpperBound: endOf(spaceValues, nil)})
	if err != nil {
		return err
	}
	for _, seek := range []func() bool{it.First, it.Last} {
		if !seek() {
			break
		}
		o.include(userKey(it.Key()[:split(it.Key())]))
	}
	if it.Error() != nil { // a damaged store opens with bounds that exclude nothing
		o.include(nil)
		o.include([]byte{0xff})
	}
	return ignoreDamage(errors.Join(it.Error(), it.Close()))
}

// include records that key has an out-of-line value, by widening the bounds.
func (o *outOfLine) include(key []byte) {
	if !o.used.Swap(true) || bytes.Compare(key, o.first) < 0 {
		o.first = append(o.first[:0], key...)
	}
	if bytes.Compare(key, o.last) > 0 {
		o.last = append(o.last[:0], key...)
	}
}

// notePatch records that a batch writes a patch, so that it raises the store's format version.
func (o *outOfLine) notePatch() {
	if !o.patched.Load() {
		o.patched.Store(true)
		o.formatted = false
	}
}

// overlaps reports whether keys from lo to before hi may have out-of-line values.
func (o *outOfLine) overlaps(lo, hi []byte) bool {
	return o.used.Load() && bytes.Compare(lo, o.last) <= 0 && (len(hi) == 0 || bytes.Compare(o.first, hi) < 0)
}

// committedAt reports whether the out-of-line value with reference ref is known to belong to a version committed at
// ts. False may also mean that the commit time is not cached.
func (o *outOfLine) committedAt(ref valueRef, ts hlc.Timestamp) bool {
	if ref == committedRef(ts) {
		return true
	}
	o.mu.RLock()
	defer o.mu.RUnlock()
	known, ok := o.mu.commits[ref]
	return ok && known == ts
}

// noteCommit caches ts as the commit time of the value that s refers to, if a prepare wrote that value. The entry
// holds for every value with the same reference, which is the prepare time, because no two records have the same
// prepare time.
func (o *outOfLine) noteCommit(s stub, ts hlc.Timestamp) {
	if s.ref == 0 || s.ref == committedRef(ts) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.commits == nil || len(o.mu.commits) == commitsMax {
		o.mu.commits = map[valueRef]hlc.Timestamp{}
	}
	o.mu.commits[s.ref] = ts
}

// Committed returns the version of a key that the caller knows to have been committed at ts; ok is
// false if it is gone or a tombstone. An out-of-line value usually costs one read, where At takes
// two. The value is valid until the next call.
func (l *Lookup) Committed(key []byte, ts hlc.Timestamp) (v Version, ok bool, err error) {
	if v, ok, err = l.direct(key, ts); ok || err != nil {
		return v, ok && !v.Tombstone, err
	}
	l.seeker.seeks, l.seeker.from = apartMax, l.seeker.from[:0]
	if v, ok, err = l.At(key, ts); err == nil && (!ok || v.Time != ts) {
		return l.unresolved(key, ts)
	} else if err != nil || v.Tombstone {
		return Version{}, false, err
	}
	l.store.outOfLine.noteCommit(l.seeker.it.last, ts)
	return v, true, nil
}

// unresolved is Committed for a version that is still an intent, as while a large commit is resolved part by part. The
// intent of any later writer was prepared after ts. That of an earlier writer, which may have aborted, can be there only
// if the Lookup predates the commit at ts.
func (l *Lookup) unresolved(key []byte, ts hlc.Timestamp) (v Version, ok bool, err error) {
	if ts > l.visible || !l.seeker.it.mayHaveIntent(key) {
		return Version{}, false, nil
	}
	l.seeker.from = l.seeker.from[:0] // the iterator moves
	in, ok, err := l.seeker.it.intentAt(key)
	if !ok || in.Time > ts || in.Tombstone {
		return Version{}, false, err
	}
	return in.At(ts), true, nil
}

// direct looks for the version committed at ts among the first few out-of-line values of key, without reading
// a stub.
func (l *Lookup) direct(key []byte, ts hlc.Timestamp) (v Version, ok bool, err error) {
	if !l.store.HasOutOfLine() {
		return Version{}, false, nil
	}
	it, err := l.seeker.it.openValues()
	if err != nil {
		return Version{}, false, err
	}
	it.key = appendPrefix(it.key[:0], spaceValues, key)
	for steps, valid := 0, it.SeekPrefixGE(it.key); valid && steps < nextsBeforeSeek; steps, valid = steps+1, it.Next() {
		if !l.store.outOfLine.committedAt(valueRef(binary.BigEndian.Uint64(it.Key()[len(it.key):])), ts) {
			continue
		}
		stored, err := it.scattered(l.store.valueFiles)
		if err == nil {
			v, err = decodeVersion(key, ts, stored)
		}
		return v, err == nil, err
	}
	return Version{}, false, it.Error()
}
