package storage

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/threshold"
)

// Digest is what two holders of a range compare: equal digests mean equal rows. Sums of
// neighbouring ranges add up to that of the whole.
type Digest struct {
	Hi, Lo uint64 // sum of the rows' hashes, modulo 2^128
	Rows   uint64
	Bytes  uint64 // keys and values
	// Intents counts undecided versions prepared at or below the timestamp: unless it is
	// 0 the digest is of a state that may still change.
	Intents uint64
}

// String shows the sum in hex and the number of rows.
func (d Digest) String() string { return fmt.Sprintf("%016x%016x/%d", d.Hi, d.Lo, d.Rows) }

// ParseDigest reads what String shows: sum and number of rows.
func ParseDigest(text string) (d Digest, err error) {
	if _, err = fmt.Sscanf(text, "%16x%16x/%d", &d.Hi, &d.Lo, &d.Rows); err != nil {
		err = fmt.Errorf("%w: digest %q", ErrCorrupt, text)
	}
	return d, err
}

// Add returns the digest of two ranges that do not overlap.
func (d Digest) Add(e Digest) Digest {
	d.add(e.Hi, e.Lo)
	d.Rows += e.Rows
	d.Bytes += e.Bytes
	d.Intents += e.Intents
	return d
}

func (d *Digest) add(hi, lo uint64) {
	var carry uint64
	d.Lo, carry = bits.Add64(d.Lo, lo, 0)
	d.Hi, _ = bits.Add64(d.Hi, hi, carry)
}

// Digest returns the digest of the rows from lo to before hi that a snapshot at ts sees:
// the sum of a hash of each row's key, commit time and value, whatever their order and
// whatever else either holder keeps.
func (s *Store) Digest(lo, hi []byte, ts hlc.Timestamp) (Digest, error) {
	return s.DigestPaced(lo, hi, ts, func(int) error { return nil })
}

// paceBytes is how much DigestPaced reads between two calls of pace.
var paceBytes = threshold.Of("storage.paceBytes", 64<<10, 256, 4<<10)

// Most of the work for a narrow row is that of finding it. So bytes beyond narrowRowBytes, such as
// those of a vector, are paced at one in wideBytesPer.
const narrowRowBytes, wideBytesPer = 256, 8

// DigestPaced is Digest for background work. It reports the bytes that it has read to pace, those of wide
// rows at a discount. pace may wait, or end the digest with an error.
func (s *Store) DigestPaced(lo, hi []byte, ts hlc.Timestamp, pace func(bytes int) error) (d Digest, err error) {
	sn := s.Snapshot(ts, func(in Intent) (hlc.Timestamp, error) {
		switch {
		case in.Time > ts:
		case in.Staged:
			n, err := s.countStaged(in.GID, lo, hi)
			d.Intents += n
			return 0, err
		default:
			d.Intents++
		}
		return 0, nil
	})
	defer sn.Close()
	it := sn.Scan(lo, hi, false)
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf []byte
	unpaced := 0
	for it.Next() {
		v := it.Version()
		buf = d.version(v, buf)
		size := len(v.Key) + len(v.Value)
		if unpaced += min(size, narrowRowBytes+(size-narrowRowBytes)/wideBytesPer); unpaced >= paceBytes {
			if err := pace(unpaced); err != nil {
				return d, err
			}
			unpaced = 0
		}
	}
	return d, pace(unpaced)
}

// Changes returns the digest of all versions, tombstones too, that were committed above since and
// at or below at in some ranges. Holders that agreed at since agree at at if their changes do. It
// reads little beside the changes themselves, as long as they are few.
func (s *Store) Changes(ranges [][2][]byte, since, at hlc.Timestamp) (d Digest, err error) {
	it := s.Versions(Export{Above: since})
	defer func() { err = errors.Join(err, it.Close()) }()
	var buf []byte
	for _, r := range ranges {
		it.setRange(r[0], r[1])
		for it.Next() {
			if it.Version().Time <= at {
				buf = d.version(it.Version(), buf)
			}
		}
	}
	return d, nil
}

// version adds a version. buf is room for its encoding, and is given back.
func (d *Digest) version(v Version, buf []byte) []byte {
	buf = appendHashed(buf[:0], v)
	sum := sha256.Sum256(buf)
	d.add(binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:]))
	d.Rows++
	d.Bytes += uint64(len(v.Key) + len(v.Value))
	return buf
}

const (
	digestDomain    = "helios row digest 1\x00"
	tombstoneDomain = "helios tombstone digest 1\x00"
)

// appendHashed encodes a version so that no two have one encoding.
func appendHashed(dst []byte, v Version) []byte {
	domain := digestDomain
	if v.Tombstone {
		domain = tombstoneDomain
	}
	dst = append(dst, domain...)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(len(v.Key)))
	dst = append(dst, v.Key...)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(v.Time))
	return append(dst, v.Value...)
}

// Versions walks over versions, tombstones included, by key and within a key from the
// newest to the oldest: for copies. It sees one state of the store. It is used by one
// goroutine.
type Versions struct {
	store  *Store
	it     *cursor
	above  hlc.Timestamp
	base   bool
	prefix []byte
	based  bool // the base version of the key at hand was given
	begun  bool
	row    Version
	err    error
}

// Export says which versions a copy takes.
type Export struct {
	Lo, Hi []byte        // keys from Lo to before Hi; an empty Hi means no end
	Above  hlc.Timestamp // versions with a greater commit time
	// Base adds each key's newest version at or below Above: with it, the copy answers
	// every read at or above Above.
	Base bool
}

// Versions returns an iterator over what e asks for. Intents are not among it. A copy
// that broke off goes on with Lo set to the last key it has, whose versions it gets
// again. The iterator must be closed.
func (s *Store) Versions(e Export) *Versions {
	v := &Versions{store: s, above: e.Above, base: e.Base}
	o := &pebble.IterOptions{LowerBound: prefixOf(spaceData, e.Lo), UpperBound: endOf(spaceData, e.Hi)}
	if !e.Base {
		o.PointKeyFilters = committedAbove(e.Above)
	}
	v.it, v.err = s.newIter(o)
	if v.err == nil && e.Above < s.Horizon() {
		v.err = fmt.Errorf("%w: a copy of what is above %v, the horizon is %v", ErrTooOld, e.Above, s.Horizon())
	}
	return v
}

// setRange goes on with the keys from lo to before hi of the same state of the store.
func (v *Versions) setRange(lo, hi []byte) {
	if v.err != nil {
		return
	}
	v.it.SetBounds(prefixOf(spaceData, lo), endOf(spaceData, hi))
	v.prefix, v.based, v.begun = v.prefix[:0], false, false
}

// Next moves to the next version, and reports whether there is one.
func (v *Versions) Next() bool {
	if v.err != nil {
		return false
	}
	valid := v.step()
	for valid {
		k := v.it.Key()
		n := split(k)
		if string(k[:n]) != string(v.prefix) {
			v.prefix, v.based = append(v.prefix[:0], k[:n]...), false
		}
		ts, isVersion := suffixTime(k[n:])
		switch {
		case !isVersion:
			valid = v.it.Next()
		case ts > v.above || (v.base && !v.based):
			v.based = v.based || ts <= v.above
			return v.take(ts)
		default:
			valid = v.it.NextPrefix()
		}
	}
	v.err = v.it.Error()
	return false
}

func (v *Versions) step() bool {
	if !v.begun {
		v.begun = true
		return v.it.First()
	}
	return v.it.Next()
}

func (v *Versions) take(ts hlc.Timestamp) bool {
	value, err := v.it.ValueAndErr()
	if err == nil {
		v.row, err = decodeVersion(userKey(v.prefix), ts, value)
	}
	v.err = err
	return err == nil
}

// Version returns the version at hand. Its bytes are valid until the next call of Next
// or Close.
func (v *Versions) Version() Version { return v.row }

// Err returns what ended the walk early.
func (v *Versions) Err() error { return v.err }

// Close ends the iterator and returns Err or what failed on the way.
func (v *Versions) Close() error {
	if v.it == nil {
		return v.err
	}
	err := v.store.closeIter(v.it)
	v.it = nil
	if v.err == nil {
		v.err = err
	}
	return v.err
}
