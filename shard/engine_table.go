package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/postings"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// table is a compiled relation together with this shard's statistics on it. The shard caches it
// by the address of the relation until the catalog changes.
type table struct {
	*tablecodec.Table
	byKey *scanCount // counts reads by primary key; nil if the table has none

	tenantColumns []int16 // plan.TenantColumns

	accesses *accessLog
	terms    postings.Counter
}

// tableLock returns the lock key of a table. A table that the catalog does not know is newer, so its storage
// id equals its OID.
func tableLock(cat *catalog.Catalog, oid types.OID) []byte {
	if cat != nil {
		if rel, ok := cat.ByOID(oid); ok {
			return tablecodec.TableLock(rel.StorageID())
		}
	}
	return tablecodec.TableLock(catalog.StorageID(oid))
}

// table returns the compiled form of a relation, from the cache if possible.
func (s *Shard) table(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*table, error) {
	if t, ok := s.tables.Load(rel); ok {
		return t.(*table), nil
	}
	compiled, err := tablecodec.Compile(ctx, cat, rel, s.opts.Slots)
	if err != nil {
		return nil, err
	}
	t := &table{Table: compiled, tenantColumns: plan.TenantColumns(rel), accesses: &s.counters.accesses}
	if rel.PrimaryKey != nil {
		t.byKey = s.scanCounter(rel.PrimaryKey.OID)
	}
	s.tables.Store(rel, t)
	return t, nil
}
