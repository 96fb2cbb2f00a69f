package shard

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// A row's key begins with its unit. If the primary key does not include the shard key, and no global unique
// index enforces it, as on a cluster of one shard, an equal primary key may be stored in any unit. A
// transaction that gives such a key to a row, or takes it away, therefore locks its value, as for any unique
// key. Locks are taken in this order: an existing row, the key value, the key of a new row.

// lockPrimaryKey locks the value of a row's primary key if that key does not determine the unit, and otherwise
// does nothing. The caller has locked the row.
func (s *source) lockPrimaryKey(ctx context.Context, t *table, key []byte) error {
	if !t.KeySpansUnits {
		return nil
	}
	return s.t.tx.Lock(ctx, t.KeyLock(key), txn.Update, txn.Block, 0)
}

// findPrimaryKey looks among the newest rows, in any unit, for one with the same primary key as the row key
// key. It returns that row's key, or nil.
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

// holderIn looks for a row key in each of the units, and returns the first that exists, or nil. It overwrites
// the prefix of key.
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
