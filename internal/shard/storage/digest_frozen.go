package storage

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Frozen is a snapshot of the whole store right after one record, for comparison with another node's at the
// same record. It is safe for concurrent use.
type Frozen struct {
	store *Store
	sn    *pebble.Snapshot
	at    Position
}

// Freeze captures the current state of the store. The result must be closed: until then it keeps the store
// open, and old versions on disk.
func (s *Store) Freeze() (*Frozen, error) {
	s.apply.Lock()
	defer s.apply.Unlock()
	if err := s.acquireCurrent(); err != nil {
		return nil, err
	}
	return &Frozen{store: s, sn: s.db.NewSnapshot(), at: s.apply.applied}, nil
}

// Close releases the snapshot. No read may be in progress.
func (f *Frozen) Close() error {
	defer f.store.release()
	return f.sn.Close()
}

// At returns the log position at which the state was captured.
func (f *Frozen) At() Position { return f.at }

// Intents calls take with each intent whose key is wanted, in the order of gids. take may retain it.
func (f *Frozen) Intents(wanted func(key []byte) bool, take func(Intent)) (err error) {
	it, err := f.store.watch.open(f.sn, &pebble.IterOptions{LowerBound: prefixOf(spacePrepared, nil), UpperBound: endOf(spacePrepared, nil)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		ts, kept, err := decodePrepared(value)
		if err != nil {
			return err
		}
		stagedIntents(string(userKey(it.Key())), ts, kept, wanted, take)
		for op := range kept.Ops() {
			if op.Kind != opIntent || !wanted(op.Key) {
				continue
			}
			if err := f.intent(string(userKey(it.Key())), op.Key, take); err != nil {
				return err
			}
		}
	}
	return it.Error()
}

func (f *Frozen) intent(gid string, key []byte, take func(Intent)) error {
	it, err := f.newIter(pointRead)
	if err != nil {
		return err
	}
	in, ok, err := it.intentAt(slices.Clone(key))
	if ok && in.GID == gid { // else its table was dropped, or it was replaced
		take(in)
	}
	return errors.Join(err, it.Close())
}

func (f *Frozen) newIter(o *pebble.IterOptions) (*cursor, error) {
	it, err := f.store.watch.open(f.sn, o)
	return &cursor{watchedIter: it}, err
}

// Rows returns the digest of the keys from lo to before hi; an empty hi means no end. Once it has read limit
// bytes it stops before a key, and returns that as next, which is nil at the end. A key contributes its
// intent, and its newest version unless that is a tombstone. Older versions do not count, because each node
// collects them at its own time.
func (f *Frozen) Rows(lo, hi []byte, limit uint64) (d Digest, next []byte, err error) {
	it, err := f.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceData, lo), UpperBound: endOf(spaceData, hi)})
	if err != nil {
		return d, nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	it.scans = f.store.valueFiles
	intent := false // the last entry was an intent, so a version of the same key may follow
	for ok := it.First(); ok; {
		key := it.Key()
		n := split(key)
		if d.Bytes >= limit && !intent {
			return d, slices.Clone(userKey(key[:n])), nil
		}
		value, err := it.ValueAndErr()
		if err != nil {
			return d, nil, err
		}
		if len(value) == 0 {
			return d, nil, corrupt("version flags")
		}
		_, version := suffixTime(key[n:])
		if intent = !version; intent {
			d.Intents++
		}
		if intent || value[0]&flagTombstone == 0 {
			d.pair(key, value)
		}
		if intent {
			ok = it.Next()
		} else {
			ok = it.NextPrefix()
		}
	}
	return d, nil, it.Error()
}

// Rest returns the digest of the unversioned data: meta rows and prepared transactions.
func (f *Frozen) Rest() (d Digest, err error) {
	it, err := f.store.watch.open(f.sn, &pebble.IterOptions{LowerBound: prefixOf(spaceMeta, nil), UpperBound: prefixOf(spaceData, nil)})
	if err != nil {
		return d, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return d, err
		}
		d.pair(it.Key(), value)
	}
	return d, it.Error()
}

const pairDomain = "helios pair digest 1\x00"

// pair adds a physical key and its value to the digest.
func (d *Digest) pair(key, value []byte) {
	h := sha256.New()
	h.Write(binary.LittleEndian.AppendUint64([]byte(pairDomain), uint64(len(key))))
	h.Write(key)
	h.Write(value)
	sum := h.Sum(nil)
	d.add(binary.BigEndian.Uint64(sum), binary.BigEndian.Uint64(sum[8:]))
	d.Rows++
	d.Bytes += uint64(len(key) + len(value))
}
