package shard

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/txn"
)

// A row's key begins with its unit. Where the primary key does not say which that is, and no key table
// holds it up, as on a cluster of one shard, the key is loose: an equal one may lie in any unit. Whoever
// gives such a key to a row or takes it away holds the lock of its value, as of any unique one.
// Locks are taken in this order: a row that is there, the value, the place of a new row.

// lockPrimaryKey takes the lock of a loose key's value, for a caller that has locked the row.
func (s *source) lockPrimaryKey(ctx context.Context, t *table, key []byte) error {
	if !t.KeySpansUnits {
		return nil
	}
	return s.t.tx.Lock(ctx, t.KeyLock(key), txn.Update, txn.Block, 0)
}

// findPrimaryKey finds among the newest rows the one that has the primary key of a row's key; nil for none.
func (s *source) findPrimaryKey(t *table, key []byte) (found []byte, err error) {
	if !t.KeySpansUnits {
		if _, exists, err := s.t.tx.Newest(key); !exists {
			return nil, err
		}
		return key, nil
	}
	s.e.mu.Lock()
	units := visibleUnits(t, s.e.mu.units.of(t.Unit(0).Space), nil, false)
	s.e.mu.Unlock()
	there, err := s.t.tx.Exists()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, there.Close()) }()
	return holderIn(there, t.Rel.StorageID(), units.list, slices.Clone(key))
}

// holderIn tries a key in each of the units.
func holderIn(there *txn.Exists, table catalog.StorageID, units []uint32, key []byte) ([]byte, error) {
	for _, u := range units {
		tablecodec.PutUnitPrefix(key, table, u)
		if exists, err := there.Row(key); err != nil {
			return nil, err
		} else if exists {
			return key, nil
		}
	}
	return nil, nil
}
