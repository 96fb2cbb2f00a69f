package storage

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
)

// Prepared is a transaction that was prepared and not yet resolved.
type Prepared struct {
	GID   string
	Time  hlc.Timestamp // prepare time
	Keys  [][]byte      // of its intents, or of its staged writes
	Locks []Lock        // row locks that it holds without a write
}

// Lock is a row lock without a write.
type Lock struct {
	Key      []byte
	Strength uint8
}

// Prepared calls f with each prepared transaction, in the order of gids. It reads one at a time, since
// together they may be larger than memory. An error from f ends the iteration and is returned.
func (s *Store) Prepared(f func(Prepared) error) error {
	return s.each(spacePrepared, nil, nil, func(gid, value []byte) error {
		p, err := readPrepared(string(gid), value)
		if err != nil {
			return err
		}
		return f(p)
	})
}

// PreparedAs returns the prepared transaction of a gid; ok is false if there is none.
func (s *Store) PreparedAs(gid string) (p Prepared, ok bool, err error) {
	value, ok, err := s.preparedRow(gid)
	if err != nil || !ok {
		return Prepared{}, false, err
	}
	p, err = readPrepared(gid, value)
	return p, err == nil, err
}

// preparedRow returns a copy of the stored row of a prepared transaction.
func (s *Store) preparedRow(gid string) (value []byte, ok bool, err error) {
	if tx := s.pending.Load().named(gid); tx != nil && tx.row != nil {
		return bytes.Clone(tx.row), true, nil
	}
	return s.read(prefixOf(spacePrepared, []byte(gid)))
}

func readPrepared(gid string, value []byte) (Prepared, error) {
	ts, kept, err := decodePrepared(value)
	if err != nil {
		return Prepared{}, err
	}
	p := Prepared{GID: gid, Time: ts}
	for op := range kept.Ops() {
		switch {
		case op.Kind == opIntent || op.writesKey():
			p.Keys = append(p.Keys, op.Key)
		case op.Kind == OpLock:
			p.Locks = append(p.Locks, Lock{Key: op.Key, Strength: op.Strength})
		}
	}
	return p, nil
}

func decodePrepared(b []byte) (hlc.Timestamp, *Batch, error) {
	ts, rest, err := takeTime(b)
	if err != nil {
		return 0, nil, err
	}
	kept, err := decodeBatch(rest, true)
	return ts, kept, err
}

// Meta returns the value of a meta row, which the caller may retain.
func (s *Store) Meta(key []byte) (value []byte, ok bool, err error) {
	return s.read(prefixOf(spaceMeta, key))
}

// MetaRange calls f with the meta rows from lo to before hi, in key order; an empty hi means no end. f may
// retain key and value. An error from f ends the iteration and is returned.
func (s *Store) MetaRange(lo, hi []byte, f func(key, value []byte) error) error {
	return s.each(spaceMeta, lo, hi, f)
}

// each calls f with copies of the pairs from lo to before hi in an unversioned space.
func (s *Store) each(space byte, lo, hi []byte, f func(key, value []byte) error) (err error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(space, lo), UpperBound: endOf(space, hi)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		key := append([]byte{}, userKey(it.Key())...)
		if err := f(key, append([]byte{}, value...)); err != nil {
			return err
		}
	}
	return it.Error()
}
