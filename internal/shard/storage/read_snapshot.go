package storage

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// ErrTooOld reports that a read's timestamp is below the garbage horizon (T21).
var ErrTooOld = errors.New("storage: the snapshot is too old")

// Resolver tells a read the outcome of an intent that it meets. It returns the commit timestamp of the
// intent's transaction, or 0 to skip the intent because it has aborted or will commit above the snapshot. It
// may block, for example to ask another shard; an error ends the read. It must not retain the intent's bytes.
// If a Staged intent has committed at or below the snapshot, it must wait until the Resolve is applied, or
// the read ends with an *IntentError.
type Resolver func(in Intent) (commit hlc.Timestamp, err error)

// Snapshot reads the store as of a timestamp. It is safe for concurrent use.
//
// It pins no state of Pebble. Data at or below its timestamp changes in only two ways: intents are resolved,
// which its Resolver anticipates, and garbage collection passes the timestamp, which every read checks. An
// Iterator sees one state until it is closed.
type Snapshot struct {
	store   *Store
	at      hlc.Timestamp
	resolve Resolver
	newer   atomic.Uint64
	closed  atomic.Bool
	err     error // the store was closed
}

// Snapshot returns a view of the store as of ts. The caller must ensure that no later commit can be at or
// below ts. The snapshot must be closed: until then it counts in OldestSnapshot and keeps the store open. If
// the store is closed, the first read returns ErrClosed. With a nil resolver, an intent prepared at or below
// ts ends a read with an *IntentError, and later intents are skipped.
func (s *Store) Snapshot(ts hlc.Timestamp, resolve Resolver) *Snapshot {
	if resolve == nil {
		resolve = func(in Intent) (hlc.Timestamp, error) {
			if in.Time > ts {
				return 0, nil
			}
			return 0, &IntentError{GID: in.GID, Time: in.Time}
		}
	}
	sn := &Snapshot{store: s, at: ts, resolve: resolve}
	if sn.err = s.acquire(); sn.err != nil {
		sn.closed.Store(true)
		return sn
	}
	s.open.Lock()
	defer s.open.Unlock()
	s.open.snapshots[ts]++
	return sn
}

// IntentError reports that a read met an undecided version that it could not resolve.
type IntentError struct {
	GID  string
	Time hlc.Timestamp
}

func (e *IntentError) Error() string {
	return fmt.Sprintf("storage: met an intent of %s, prepared at %v", e.GID, e.Time)
}

// Time returns the snapshot's timestamp.
func (sn *Snapshot) Time() hlc.Timestamp { return sn.at }

// Newer returns the greatest commit timestamp above the snapshot's that its reads have met, or 0. If that commit
// may have happened before the reading statement began, and the statement must see all such commits, the statement
// has to restart with a snapshot that includes the commit (T6).
func (sn *Snapshot) Newer() hlc.Timestamp { return hlc.Timestamp(sn.newer.Load()) }

// Close releases the snapshot. Its iterators must be closed separately.
func (sn *Snapshot) Close() {
	if sn.closed.Swap(true) {
		return
	}
	defer sn.store.release()
	o := &sn.store.open
	o.Lock()
	defer o.Unlock()
	if o.snapshots[sn.at]--; o.snapshots[sn.at] == 0 {
		delete(o.snapshots, sn.at)
	}
}

// OldestSnapshot returns the least timestamp of an open snapshot; ok is false if none is open. The store does not
// protect open snapshots by itself: the caller of Collect uses this to choose a horizon that spares them.
func (s *Store) OldestSnapshot() (ts hlc.Timestamp, ok bool) {
	s.open.Lock()
	defer s.open.Unlock()
	for t := range s.open.snapshots {
		if !ok || t < ts {
			ts, ok = t, true
		}
	}
	return ts, ok
}

// iterator opens a Pebble iterator, and fails with ErrTooOld if the snapshot is below the horizon. It checks
// after opening, because any collection whose deletions the iterator sees had raised the horizon first.
func (sn *Snapshot) iterator(o *pebble.IterOptions) (*cursor, error) {
	if sn.err != nil {
		return nil, sn.err
	}
	it, err := sn.store.newIter(o)
	if err != nil {
		return nil, err
	}
	if h := sn.store.Horizon(); sn.at < h {
		return nil, errors.Join(fmt.Errorf("%w: %v is below the horizon %v", ErrTooOld, sn.at, h), sn.store.closeIter(it))
	}
	return it, nil
}

// pointRead has the iterator options for looking up single keys. It enables the bloom filters of the lowest
// level too, which scans do not use, so that most absent keys cost no read.
var pointRead = &pebble.IterOptions{UseL6Filters: true}

// Get returns the newest version of key at or below the snapshot's timestamp; ok is false if there is none or
// it is a tombstone. The caller may retain the value. The version's Key is the argument.
func (sn *Snapshot) Get(key []byte) (v Version, ok bool, err error) {
	it, err := sn.iterator(pointRead)
	if err != nil {
		return Version{}, false, err
	}
	defer func() { err = errors.Join(err, sn.store.closeIter(it)) }()
	if _, err := sn.resolveStagedKey(it, key); err != nil {
		return Version{}, false, err
	}
	seek := it.appendFirst(prefixOf(spaceData, key))
	if it.SeekPrefixGE(seek) {
		v, ok, err = sn.seekVisible(it, seek[:len(seek)-suffixBytes])
	} else {
		err = it.Error()
	}
	if err == nil && !ok {
		v, ok, err = sn.store.inherited(&seeker{it: it}, key)
	}
	if err != nil || !ok || v.Tombstone {
		return Version{}, false, err
	}
	v.Key, v.Value = key, append([]byte{}, v.Value...)
	return v, true, nil
}

// readPlain is the fast path for the entry at the iterator's position, whose key has the given suffix. It
// returns the value if that is a version which the snapshot sees, and neither a tombstone nor a moved row.
// seekVisible handles the rare others.
func (sn *Snapshot) readPlain(it *cursor, suffix []byte) (value []byte, ts hlc.Timestamp, ok bool, err error) {
	ts, isVersion := suffixTime(suffix)
	if !isVersion || ts > sn.at {
		return nil, 0, false, nil
	}
	value, err = it.ValueAndErr()
	if err != nil || len(value) == 0 || value[0] != 0 {
		return nil, 0, false, err
	}
	return value[1:], ts, true, nil
}

// nextsBeforeSeek is how many newer versions are stepped over before seeking.
var nextsBeforeSeek = threshold.Of("storage.nextsBeforeSeek", 4, 1, 2)

// seekVisible returns the version that the snapshot sees of the key at which the iterator is positioned,
// which may be a tombstone. It leaves the iterator at that version or intent, or past the key. The result
// aliases the iterator.
func (sn *Snapshot) seekVisible(it *cursor, prefix []byte) (v Version, ok bool, err error) {
	steps := 0
	for valid := true; valid && samePrefix(it.Key(), prefix); steps++ {
		k := it.Key()
		ts, isVersion := suffixTime(k[len(prefix):])
		switch {
		case !isVersion:
			if v, ok, err = sn.readIntent(it, k[:len(prefix)]); ok || err != nil {
				return v, ok, err
			}
		case ts <= sn.at:
			value, err := it.ValueAndErr()
			if err != nil {
				return Version{}, false, err
			}
			v, err = decodeVersion(userKey(k[:len(prefix)]), ts, value)
			return v, true, err
		default:
			sn.noteNewer(ts)
		}
		switch {
		case steps == nextsBeforeSeek:
			valid = it.SeekGE(appendTime(append([]byte{}, prefix...), sn.at))
		case !isVersion && it.mayBeHot(prefix):
			valid = it.SeekGE(appendTime(append([]byte{}, prefix...), hlc.Max))
		default:
			valid = it.Next()
		}
	}
	return Version{}, false, it.Error()
}

func samePrefix(k, prefix []byte) bool {
	return len(k) == len(prefix)+suffixBytes && string(k[:len(prefix)]) == string(prefix)
}

// readIntent asks the resolver about the intent at the iterator's position, and returns it as a version if
// the snapshot sees it.
func (sn *Snapshot) readIntent(it *cursor, prefix []byte) (v Version, ok bool, err error) {
	value, err := it.ValueAndErr()
	if err != nil {
		return Version{}, false, err
	}
	in, err := decodeIntent(userKey(prefix), value)
	if err != nil {
		return Version{}, false, err
	}
	c, err := sn.resolve(in)
	if err != nil || c == 0 {
		return Version{}, false, err
	}
	if c > sn.at {
		sn.noteNewer(c)
		return Version{}, false, nil
	}
	return in.At(c), true, nil
}

// Hides reports whether key has an intent of the transaction gid that the snapshot does not see, according to its
// Resolver. If so, the snapshot sees no other write of that transaction either.
func (sn *Snapshot) Hides(gid string, key []byte) (bool, error) {
	in, ok, err := sn.store.IntentAt(key)
	if !ok || in.GID != gid {
		return false, err
	}
	c, err := sn.resolve(in)
	sn.Met(c)
	return err == nil && (c == 0 || c > sn.at), err
}

// Met makes Newer account for a commit timestamp, if that is above the snapshot's. Code that reads data outside the
// store at this snapshot calls Met when it skips such a commit. Reads of the store do so by themselves.
func (sn *Snapshot) Met(ts hlc.Timestamp) {
	if ts > sn.at {
		sn.noteNewer(ts)
	}
}

// noteNewer records a commit timestamp above the snapshot's, for Newer.
func (sn *Snapshot) noteNewer(ts hlc.Timestamp) {
	for {
		old := sn.newer.Load()
		if old >= uint64(ts) || sn.newer.CompareAndSwap(old, uint64(ts)) {
			return
		}
	}
}

// Newest returns the newest version of key at any timestamp, which may be a tombstone. A writer detects
// conflicts by comparing its WriteTime with the writer's snapshot (T12). The caller may retain the value.
func (s *Store) Newest(key []byte) (v Version, ok bool, err error) { return s.newest(key, true) }

// NewestTimes is Newest for a caller that needs no value. It reads none that is stored out of line.
func (s *Store) NewestTimes(key []byte) (v Version, ok bool, err error) {
	v, ok, err = s.newest(key, false)
	v.Value = nil
	return v, ok, err
}

func (s *Store) newest(key []byte, withValue bool) (v Version, ok bool, err error) {
	if _, overlaid := s.OverlayOf(key); overlaid {
		return s.newestOverlaid(key)
	}
	prefix := prefixOf(spaceData, key)
	if s.gaps.has(prefix) && !s.refs.closing.Load() {
		return Version{}, false, nil
	}
	if v, ok, err := s.newestMarked(key); ok || err != nil {
		return v, ok, err
	}
	err = s.seek(appendTime(prefix, hlc.Max), key, withValue, func(ts hlc.Timestamp, value []byte) error {
		ok = true
		v, err = decodeVersion(key, ts, value)
		if withValue {
			v.Value = append([]byte{}, v.Value...)
		}
		return err
	})
	if !ok && err == nil {
		err = s.noteMiss(prefix)
	}
	return v, ok && err == nil, err
}

// IntentAt returns the intent at key. The caller may retain its value.
func (s *Store) IntentAt(key []byte) (in Intent, ok bool, err error) {
	value, found, err := s.read(appendIntent(prefixOf(spaceData, key)))
	if err != nil || !found {
		return Intent{}, false, err
	}
	if hasStub(value) { // its value must come from the same state of the store
		it, err := s.newIter(pointRead)
		if err != nil {
			return Intent{}, false, err
		}
		in, ok, err = it.intentAt(key)
		return in, ok, errors.Join(err, s.closeIter(it))
	}
	in, err = decodeIntent(key, value)
	return in, err == nil, err
}

// seek calls f with the first version of key at or after the physical key to, if any. Unless whole is set,
// its value may be a summary.
func (s *Store) seek(to, key []byte, whole bool, f func(ts hlc.Timestamp, value []byte) error) (err error) {
	it, err := s.newIter(pointRead)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	if !it.SeekPrefixGE(to) {
		return it.Error()
	}
	var value []byte
	if whole {
		value, err = it.ValueAndErr()
	} else {
		_, value, err = it.stub()
	}
	if err != nil {
		return err
	}
	ts, _ := suffixTime(it.Key()[len(key)+2:])
	return f(ts, value)
}
