package shard

import (
	"context"
	"sync/atomic"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// scanCount counts the reads of a table as a whole, or by one index, and the rows they met.
type scanCount struct{ scans, rows atomic.Int64 }

// scanCounter gives the counts of a table or index since the node started.
func (s *Shard) scanCounter(oid types.OID) *scanCount {
	c, ok := s.scans.Load(oid)
	if !ok {
		c, _ = s.scans.LoadOrStore(oid, &scanCount{})
	}
	return c.(*scanCount)
}

// Scans are the counts of all tables and indexes, by their numbers.
func (e *Engine) Scans(context.Context) (map[types.OID]catalog.ScanCount, error) {
	out := map[types.OID]catalog.ScanCount{}
	e.scans.Range(func(oid, c any) bool {
		n := c.(*scanCount)
		out[oid.(types.OID)] = catalog.ScanCount{Scans: n.scans.Load(), Rows: n.rows.Load()}
		return true
	})
	return out, nil
}

// forgetScans drops the counts of tables and indexes that are no more.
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
