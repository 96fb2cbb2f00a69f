package storage

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Digest is a checksum of the rows in a key range, by which two nodes compare their copies: equal digests
// mean equal rows. The digests of adjacent ranges add up to that of their union.
type Digest struct {
	Hi, Lo uint64 // sum of the rows' hashes, modulo 2^128
	Rows   uint64
	Bytes  uint64 // keys and values
	// Intents counts the undecided versions prepared at or below the timestamp. Unless it is 0, the digested
	// state may still change.
	Intents uint64
}

// String formats the sum in hex, followed by the number of rows.
func (d Digest) String() string { return fmt.Sprintf("%016x%016x/%d", d.Hi, d.Lo, d.Rows) }

// ParseDigest parses the output of String. Only the sum and the number of rows are set.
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

// Digest returns the digest of the rows from lo to before hi that a snapshot at ts sees. It sums a hash of
// each row's key, commit time and value, so it does not depend on their order or on other versions that a
// node keeps.
func (s *Store) Digest(lo, hi []byte, ts hlc.Timestamp) (Digest, error) {
	return s.DigestRanges([][2][]byte{{lo, hi}}, ts, func(int) error { return nil })
}

// paceBytes is how much DigestRanges reads between two calls of pace.
var paceBytes = threshold.Of("storage.paceBytes", 64<<10, 256, 4<<10)

// Most of the work for a narrow row is finding it. So bytes beyond narrowRowBytes, such as those of a vector,
// count only as one in wideBytesPer for pacing.
const narrowRowBytes, wideBytesPer = 256, 8

// DigestRanges is Digest for several disjoint ranges, which it reads with one iterator. It periodically calls pace with
// the bytes read since the last call, where a row's bytes beyond narrowRowBytes count only as a fraction. pace may sleep,
// or end the digest by returning an error.
func (s *Store) DigestRanges(ranges [][2][]byte, ts hlc.Timestamp, pace func(bytes int) error) (d Digest, err error) {
	if len(ranges) == 0 {
		return d, nil
	}
	sn := s.Snapshot(ts, func(in Intent) (hlc.Timestamp, error) {
		switch {
		case in.Time > ts:
		case in.Staged:
			n, err := s.countStaged(in.GID, ranges[0][0], ranges[0][1])
			d.Intents += n
			return 0, err
		default:
			d.Intents++
		}
		return 0, nil
	})
	defer sn.Close()
	it := sn.Scan(ranges[0][0], ranges[0][1], false)
	defer func() { err = errors.Join(err, it.Close()) }()
	next := func() bool {
		for !it.Next() {
			if len(ranges) == 1 || it.Err() != nil {
				return false
			}
			ranges = ranges[1:]
			it.Reach(ranges[0][0], ranges[0][1])
		}
		return true
	}
	var buf []byte
	unpaced := 0
	for next() {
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

// Changes returns the digest of all versions in some ranges, including tombstones, that were committed in (since,
// at]. If two nodes had equal rows at the start of that interval and these digests match, they have equal rows at
// its end. The scan skips blocks without a version above since, so it is cheap while changes are few.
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

// version adds v to the digest. It encodes v into buf, which it returns for reuse.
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

// appendHashed appends the bytes that are hashed for a version. Different versions have different encodings.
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

// Versions iterates over the versions of one state of the store, including tombstones, for copying them. It
// goes by key, and within a key from newest to oldest. It is for one goroutine.
type Versions struct {
	store  *Store
	it     *cursor
	above  hlc.Timestamp
	base   bool
	prefix []byte
	based  bool // the current key's base version has been returned
	begun  bool
	row    Version
	err    error
}

// Export selects the versions that Store.Versions returns.
type Export struct {
	Lo, Hi []byte        // keys from Lo to before Hi; an empty Hi means no end
	Above  hlc.Timestamp // versions with a greater commit time
	// Base adds each key's newest version at or below Above: with it, the copy answers
	// every read at or above Above.
	Base bool
}

// Versions returns an iterator over the versions that e selects, without intents. An interrupted copy resumes
// with Lo set to its last key, whose versions it then receives again. The iterator must be closed.
func (s *Store) Versions(e Export) *Versions {
	v := &Versions{store: s, above: e.Above, base: e.Base}
	o := &pebble.IterOptions{LowerBound: prefixOf(spaceData, e.Lo), UpperBound: endOf(spaceData, e.Hi)}
	if !e.Base {
		o.PointKeyFilters = committedAbove(e.Above)
	}
	v.it, v.err = s.newIter(o)
	if v.err == nil {
		v.it.scans = s.valueFiles
	}
	if v.err == nil && e.Above < s.Horizon() {
		v.err = fmt.Errorf("%w: a copy of what is above %v, the horizon is %v", ErrTooOld, e.Above, s.Horizon())
	}
	return v
}

// setRange restarts the iterator on the keys from lo to before hi, in the same state of the store.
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

// Version returns the current version. Its bytes are valid until the next call of Next or Close.
func (v *Versions) Version() Version { return v.row }

// Err returns the error that ended the iteration, if any.
func (v *Versions) Err() error { return v.err }

// Close releases the iterator. It returns Err, or else the error of closing.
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
