package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Derived data are unversioned pairs that a node computes from its own store, such as the lists of a
// vector index in list order. They are not logged and not compared between nodes. They are written
// atomically with the record that they follow from, so crashes and base backups keep them consistent.
//
// A release of Helios that does not know derived data applies records without updating them. Every batch therefore
// also stores the log position up to which the derived data are current, and Open discards the data if that is not
// the applied position.

var keyDerivedAt = prefixOf(spaceNode, []byte("derived"))

// WithDerived returns an effect that also changes derived data, by the Put, Delete and DeleteRange
// ops of a batch, which may be nil.
func (e Effect) WithDerived(b *Batch) Effect {
	e.derived = b
	return e
}

// WriteDerived changes derived data outside of any log record. Like a record's effect, the change is durable
// after the next flush.
func (s *Store) WriteDerived(changes *Batch) error {
	s.apply.Lock()
	defer s.apply.Unlock()
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	b := s.db.NewBatch()
	defer b.Close()
	if err := s.addDerived(b, encodeApplied(s.apply.applied, s.Visible()), Effect{derived: changes}); err != nil {
		return err
	}
	return s.commit(b)
}

// addDerived adds to b the derived changes of effects, and the position that the derived data then belong to.
// The apply lock must be held.
func (s *Store) addDerived(b *pebble.Batch, position [appliedBytes]byte, effects ...Effect) (err error) {
	var key []byte
	for _, eff := range effects {
		if eff.derived == nil {
			continue
		}
		s.apply.hasDerived = true
		for op := range eff.derived.Ops() {
			switch key = appendPrefix(key[:0], spaceDerived, op.Key); op.Kind {
			case OpPut:
				err = b.Set(key, op.Value, nil)
			case OpDelete:
				err = b.Delete(key, nil)
			case OpDeleteRange:
				err = b.DeleteRange(key, endOf(spaceDerived, op.Value), nil)
			default:
				err = fmt.Errorf("%w: op kind %d in derived data", ErrEffect, op.Kind)
			}
			if err != nil {
				return err
			}
		}
	}
	if !s.apply.hasDerived {
		return nil
	}
	return b.Set(keyDerivedAt, position[:], nil)
}

// loadDerived discards derived data that do not belong to the applied position.
func (s *Store) loadDerived() error {
	at, found, err := s.read(keyDerivedAt)
	if err != nil || !found {
		return err
	}
	if applied := encodeApplied(s.apply.applied, s.Visible()); bytes.Equal(at, applied[:]) {
		s.apply.hasDerived = true
		return nil
	}
	if err := s.db.DeleteRange(prefixOf(spaceDerived, nil), endOf(spaceDerived, nil), pebble.NoSync); err != nil {
		return err
	}
	return s.db.Delete(keyDerivedAt, pebble.NoSync)
}

// DropDerived deletes all derived data and their files without reading them, so it also removes damaged ones.
func (s *Store) DropDerived(ctx context.Context) error {
	s.apply.Lock()
	defer s.apply.Unlock()
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	if err := s.flush(); err != nil { // or Pebble would delete the files only with a later flush
		return err
	}
	defer func() { s.watch.seen.Store(s.watch.damaged.Load()) }()
	return s.db.Excise(ctx, pebble.KeyRange{Start: prefixOf(spaceDerived, nil), End: endOf(spaceDerived, nil)})
}

// EachDerived calls f with the derived pairs from lo to before hi, in key order and from one state of
// the store. Key and value are valid until f returns. f's error ends the walk and is returned.
func (s *Store) EachDerived(lo, hi []byte, f func(key, value []byte) error) (err error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: prefixOf(spaceDerived, lo), UpperBound: endOf(spaceDerived, hi)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(it)) }()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.watchedIter.ValueAndErr()
		if err == nil {
			err = f(userKey(it.Key()), value)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}

// DerivedSize estimates the bytes on disk of the derived pairs from lo up to hi.
func (s *Store) DerivedSize(lo, hi []byte) (uint64, error) {
	if err := s.acquire(); err != nil {
		return 0, err
	}
	defer s.release()
	return s.db.EstimateDiskUsage(prefixOf(spaceDerived, lo), endOf(spaceDerived, hi))
}

// IgnoreMarked makes the Lookup see only applied versions. By default it also sees the intents of transactions that
// were passed to Store.MarkCommitted.
func (l *Lookup) IgnoreMarked() { l.decided = nil }
