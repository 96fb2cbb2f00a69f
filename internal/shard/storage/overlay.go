package storage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// OverlayPrefix is the prefix that all keys of one table or index share.
type OverlayPrefix [5]byte

// Overlay makes the keys under a prefix a copy-on-write clone of those under Base, as they were at
// a timestamp. A key without a visible version of its own inherits that of the base.
type Overlay struct {
	Base OverlayPrefix
	At   hlc.Timestamp // every commit at or below it must be resolved
}

// overlays is the immutable set of a store's overlays. A nil pointer stands for none, so that a store without
// branches pays one atomic load for each read.
type overlays struct {
	byPrefix map[OverlayPrefix]Overlay
	retained map[OverlayPrefix][]hlc.Timestamp // garbage collection keeps the versions visible at these
}

// Overlays returns the overlays in force. The caller must not change the map.
func (s *Store) Overlays() map[OverlayPrefix]Overlay {
	if o := s.overlays.Load(); o != nil {
		return o.byPrefix
	}
	return nil
}

// UpdateOverlays adds and removes overlays. The store does not persist them, so the caller must add the existing
// overlays again after Open, before any read or garbage collection. It must add a new overlay before the horizon
// passes that overlay's timestamp.
func (s *Store) UpdateOverlays(add map[OverlayPrefix]Overlay, remove []OverlayPrefix) {
	if len(add)+len(remove) == 0 {
		return
	}
	s.apply.Lock()
	defer s.apply.Unlock()
	next := &overlays{map[OverlayPrefix]Overlay{}, map[OverlayPrefix][]hlc.Timestamp{}}
	maps.Copy(next.byPrefix, s.Overlays())
	maps.Copy(next.byPrefix, add)
	for _, prefix := range remove {
		delete(next.byPrefix, prefix)
		s.apply.uncollected.above = 0 // what it retained is garbage now, however old
	}
	for prefix, o := range next.byPrefix {
		next.retained[prefix] = append(next.retained[prefix], o.At)
		next.retained[o.Base] = append(next.retained[o.Base], o.At)
	}
	if len(next.byPrefix) == 0 {
		next = nil
	}
	s.overlays.Store(next)
}

// OverlayOf returns the overlay that a key belongs to.
func (s *Store) OverlayOf(key []byte) (Overlay, bool) { return s.overlays.Load().of(key) }

func (all *overlays) of(key []byte) (o Overlay, ok bool) {
	if all != nil && len(key) >= len(o.Base) {
		o, ok = all.byPrefix[OverlayPrefix(key)]
	}
	return o, ok
}

// retains reports whether an overlay needs the version of a key that was current from one timestamp
// to before another.
func (all *overlays) retains(key []byte, from, until hlc.Timestamp) bool {
	return all != nil && len(key) >= len(OverlayPrefix{}) &&
		slices.ContainsFunc(all.retained[OverlayPrefix(key)], func(at hlc.Timestamp) bool { return from <= at && at < until })
}

func (o Overlay) baseKey(key []byte) []byte { return slices.Concat(o.Base[:], key[len(o.Base):]) }

// inherited returns the version that a key has from the base of its overlay, if any. It repositions
// the iterator, which the value aliases.
func (s *Store) inherited(n *seeker, key []byte) (v Version, ok bool, err error) {
	o, ok := s.OverlayOf(key)
	if !ok {
		return Version{}, false, nil
	}
	n.from, n.seeks = n.from[:0], apartMax
	seek := prefixOf(spaceData, key)
	copy(seek[1:], o.Base[:])
	if !n.it.SeekPrefixGE(appendTime(seek, o.At)) {
		return Version{}, false, n.it.Error()
	}
	value, err := n.it.ValueAndErr()
	if err != nil {
		return Version{}, false, err
	}
	ts, _ := suffixTime(n.it.Key()[len(seek):])
	v, err = decodeVersion(key, ts, value)
	return v, err == nil && !v.Tombstone, err
}

// newestOverlaid is Newest for a key of an overlay.
func (s *Store) newestOverlaid(key []byte) (v Version, ok bool, err error) {
	l, err := s.Lookup()
	if err != nil {
		return v, false, err
	}
	v, ok, err = l.At(key, hlc.Max)
	v.Value = append([]byte{}, v.Value...)
	return v, ok, errors.Join(err, l.Close())
}

// ScanOwn is a forward Scan that returns only the versions stored under the keys themselves, including tombstones.
// It omits the rows that an overlay inherits from its base.
func (sn *Snapshot) ScanOwn(lo, hi []byte) *Iterator {
	i := &Iterator{snap: sn, tombstones: true}
	i.it, i.err = sn.iterator(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	i.resolveStaged(lo, hi)
	return i
}

// scanRetained opens an iterator over the keys from lo to before hi as of an overlay's timestamp, which may be
// below the horizon. The iterator reads the same state of the store as the given cursor, and skips intents.
func (s *Store) scanRetained(it *cursor, at hlc.Timestamp, lo, hi []byte, reverse bool) *Iterator {
	i := &Iterator{snap: &Snapshot{store: s, at: at, resolve: func(Intent) (hlc.Timestamp, error) { return 0, nil }}, reverse: reverse}
	if i.err = s.acquire(); i.err != nil {
		return i
	}
	bounds := &pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)}
	clone, err := it.Clone(pebble.CloneOptions{IterOptions: bounds})
	if i.err = err; err != nil {
		s.release()
		return i
	}
	i.it = &cursor{watchedIter: watchedIter{clone, s.watch}, layout: it.layout, scans: it.scans}
	return i
}

// baseScan is the state of an Iterator that merges a base into its own keys.
type baseScan struct {
	rows                *Iterator
	key                 []byte // of the last inherited row; it always begins with the overlay's prefix
	own                 Version
	hasOwn, hasBase     bool
	ownFresh, baseFresh bool // that side has advanced, and its row was not returned yet
}

// openBase opens the scan of an overlay's base for the keys from lo to before hi, if lo belongs to an
// overlay. The range must then stay within that overlay.
func (i *Iterator) openBase(lo, hi []byte) {
	i.closeBase()
	o, ok := i.snap.store.OverlayOf(lo)
	if !ok || i.err != nil {
		return
	}
	prefix := lo[:len(o.Base)]
	end := binary.BigEndian.AppendUint32([]byte{o.Base[0]}, binary.BigEndian.Uint32(o.Base[1:])+1)
	if bytes.HasPrefix(hi, prefix) {
		end = o.baseKey(hi)
	}
	i.base = &baseScan{rows: i.snap.store.scanRetained(i.it, o.At, o.baseKey(lo), end, i.reverse), key: bytes.Clone(prefix)}
	i.tombstones = true
}

func (i *Iterator) closeBase() {
	if i.base != nil {
		i.err, i.base, i.tombstones = cmp.Or(i.err, i.base.rows.Close()), nil, false
	}
}

// nextMerged is Next for an overlay.
func (i *Iterator) nextMerged() bool {
	const skip = len(OverlayPrefix{})
	for b := i.base; !i.Interrupted(); {
		if !b.ownFresh {
			b.hasOwn, b.ownFresh = i.nextOwn(), true
			b.own = i.row
		}
		if !b.baseFresh {
			b.rows.Heed(i.ctx)
			b.hasBase, b.baseFresh = b.rows.Next(), true
		}
		order := -1
		switch i.err = cmp.Or(i.err, b.rows.err); {
		case i.err != nil, !b.hasOwn && !b.hasBase:
			return false
		case !b.hasOwn:
			order = 1
		case b.hasBase:
			if order = bytes.Compare(b.own.Key[skip:], b.rows.row.Key[skip:]); i.reverse {
				order = -order
			}
		}
		b.ownFresh, b.baseFresh = order > 0, order < 0
		if i.row = b.own; order > 0 {
			i.row, b.key = b.rows.row, append(b.key[:skip], b.rows.row.Key[skip:]...)
			i.row.Key = b.key
		}
		if !i.row.Tombstone {
			return true
		}
	}
	return false
}

// EachToCopy calls f with the versions from lo to before hi that reads above the horizon need, in the
// order of Versions. The oldest version of an overlay's key is the one that it inherits, so that the
// copy does not depend on the base. A version is valid until f returns.
func (s *Store) EachToCopy(lo, hi []byte, f func(Version) error) error {
	own := s.Versions(Export{Lo: lo, Hi: hi, Above: s.Horizon(), Base: true})
	defer own.Close()
	o, overlaid := s.OverlayOf(lo)
	origin, more := &Iterator{}, false
	if overlaid && own.err == nil {
		origin = s.scanRetained(own.it, o.At, lo, hi, false)
		defer origin.Close()
		origin.openBase(lo, hi)
		more = origin.Next()
	}
	for {
		hasOwn := own.Next()
		for ; own.err == nil && more && (!hasOwn || bytes.Compare(origin.row.Key, own.row.Key) < 0); more = origin.Next() {
			if err := f(origin.row); err != nil {
				return err
			}
		}
		if !hasOwn || origin.err != nil {
			return cmp.Or(own.err, origin.err)
		}
		if overlaid && own.row.Time <= o.At {
			continue // origin has it
		}
		if err := f(own.row); err != nil {
			return err
		}
	}
}
