package rowsync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/types"
)

// lockTimeouts are those of successive attempts to take locks. The first are below deadlock_timeout,
// so that the writer backs out of a deadlock before a user's transaction fails. The last stays in
// force, and bounds how long users queue behind a blocked writer.
var lockTimeouts = []string{"100ms", "100ms", "200ms", "400ms", "2s"}

// lockInOrder calls lock for each table. If one has to wait, it releases all, and from then on locks that
// table first. So it learns the order in which the users' transactions take their locks.
func (db *DB) lockInOrder(ctx context.Context, tables []types.OID, lock func(types.OID) error) (err error) {
	for _, timeout := range lockTimeouts {
		slices.SortFunc(tables, func(a, b types.OID) int { return cmp.Or(db.blocked[b].Compare(db.blocked[a]), cmp.Compare(a, b)) })
		err = db.Attempt(ctx, func() error {
			if err := db.Exec(ctx, "SET LOCAL lock_timeout = '"+timeout+"'"); err != nil {
				return err
			}
			for _, oid := range tables {
				if err := lock(oid); err != nil {
					db.blocked[oid] = time.Now()
					return err
				}
			}
			return db.Exec(ctx, "SET LOCAL lock_timeout = '"+lockTimeouts[len(lockTimeouts)-1]+"'")
		})
		if types.CodeOf(err) != "55P03" {
			break
		}
	}
	return err
}

// LockTables keeps other writers out of tables.
func (db *DB) LockTables(ctx context.Context, tables ...types.OID) error {
	return db.lockInOrder(ctx, tables, func(oid types.OID) error {
		t, err := db.Table(ctx, oid)
		if err != nil {
			return err
		}
		return db.Exec(ctx, "LOCK TABLE "+t.Name+" IN EXCLUSIVE MODE")
	})
}

// Lock reads and locks the rows. Without wholeTables, others may still insert a key that is absent;
// a write then fails with 40001.
func (s *Set) Lock(ctx context.Context, wholeTables bool) error {
	tables, keys := s.group(func(c *Change) conflict.Row { return c.Key })
	oids, stored := slices.Collect(maps.Keys(tables)), map[types.OID]map[string]conflict.Row{}
	if wholeTables {
		if err := s.db.LockTables(ctx, oids...); err != nil {
			return err
		}
	}
	err := s.db.lockInOrder(ctx, oids, func(oid types.OID) (err error) {
		stored[oid], err = s.db.Lock(ctx, tables[oid], keys[oid])
		return err
	})
	for id, c := range s.byKey {
		c.Old, c.New = stored[id.table][id.key], stored[id.table][id.key]
	}
	return err
}
