package shard

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// A row's key begins with its unit. Where the primary key does not say which that is, and no key table
// holds it up, as on a cluster of one shard, the key is loose: an equal one may lie in any unit. Whoever
// gives such a key to a row or takes it away holds the lock of its value, as of any unique one.
// Locks are taken in this order: a row that is there, the value, the place of a new row.

// isLoose tells whether a table's primary key is, on a shard of so many slots.
func isLoose(rel *catalog.Relation, slots int) bool {
	if rel.PrimaryKey == nil || rel.PrimaryKey.Gathered() {
		return false
	}
	primary, _ := rel.PrimaryKey.Columns()
	outside := func(num int16) bool { return !slices.Contains(primary, num) }
	switch p := rel.Placement; p.Strategy {
	case catalog.Hash:
		return slots > 1 && slices.ContainsFunc(p.KeyColumns, outside)
	case catalog.Range:
		return slices.ContainsFunc(p.KeyColumns, outside)
	case catalog.Geo:
		return outside(p.ZoneColumn)
	}
	return false // without cells a vector's row lies by its primary key
}

// keyLock is the lock under which a row's primary key is free or taken; key is the row's own.
func (t *table) keyLock(key []byte) []byte {
	if !t.loose {
		return key
	}
	return entry{prefix: append(indexKeyPrefix(t.rel.PrimaryKey.OID), key[unitPrefixBytes:]...)}.valueKey()
}

// lockLoose takes that lock for who has locked the row.
func (s *source) lockLoose(ctx context.Context, t *table, key []byte) error {
	if !t.loose {
		return nil
	}
	return s.t.tx.Lock(ctx, t.keyLock(key), txn.Update, txn.Block, 0)
}

// keyHolder finds among the newest rows the one that has the primary key of a row's key; nil for none.
func (s *source) keyHolder(t *table, key []byte) (found []byte, err error) {
	if !t.loose {
		if _, exists, err := s.t.tx.Newest(key); !exists {
			return nil, err
		}
		return key, nil
	}
	s.e.mu.Lock()
	units := s.e.mu.units.of(t.unit(0).Space)
	s.e.mu.Unlock()
	there, err := s.t.tx.Exists()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, there.Close()) }()
	return holderIn(there, t.rel.OID, units.list, slices.Clone(key))
}

// holderIn tries a key in each of the units.
func holderIn(there *txn.Exists, table types.OID, units []uint32, key []byte) ([]byte, error) {
	for _, u := range units {
		putUnitPrefix(key, table, u)
		if exists, err := there.Row(key); err != nil {
			return nil, err
		} else if exists {
			return key, nil
		}
	}
	return nil, nil
}
