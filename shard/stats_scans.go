package shard

import (
	"context"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// scanCount counts the scans of a table or an index, and the rows that they read.
type scanCount struct{ scans, rows atomic.Int64 }

// scanCounter returns the scan counters of a table or index, and creates them if needed. They count from the
// start of the node.
func (s *Shard) scanCounter(oid types.OID) *scanCount {
	c, ok := s.scans.Load(oid)
	if !ok {
		c, _ = s.scans.LoadOrStore(oid, &scanCount{})
	}
	return c.(*scanCount)
}

// Scans returns the scan counts of all tables and indexes, by OID.
func (e *Engine) Scans(context.Context) (map[types.OID]catalog.ScanCount, error) {
	out := map[types.OID]catalog.ScanCount{}
	e.scans.Range(func(oid, c any) bool {
		n := c.(*scanCount)
		out[oid.(types.OID)] = catalog.ScanCount{Scans: n.scans.Load(), Rows: n.rows.Load()}
		return true
	})
	return out, nil
}

// forgetScans removes the scan counters of dropped tables and indexes.
func (s *Shard) forgetScans() {
	cat := s.Catalog()
	if cat == nil {
		return
	}
	indexes := map[types.OID]bool{}
	for _, d := range cat.Databases() {
		for rel := range cat.In(d.OID).Relations() {
			for _, x := range rel.AllIndexes() {
				indexes[x.OID] = true
			}
		}
	}
	s.scans.Range(func(oid, _ any) bool {
		if n := oid.(types.OID); cat.Dropped(n) && !indexes[n] {
			s.scans.Delete(n)
		}
		return true
	})
}
