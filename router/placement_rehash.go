package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// RehashOptions are the controls of the reshard job on whose behalf tables are rehashed.
type RehashOptions struct {
	Paused, Abort  bool
	BytesPerSecond int64 // 0 is no limit
}

// rehashLockWait bounds the wait for a table's writers in Rehash, so that the caller notices a pause or an
// abort.
const rehashLockWait = time.Second

// Rehash spreads over all slots the tables that the conversion of a standalone server has left in
// one. Each call starts the placement change of the next table, or passes the options to the one in
// progress; Run copies the rows. The caller repeats it until the returned table name is empty.
func (p *Placements) Rehash(ctx context.Context, o RehashOptions) (table string, err error) {
	if _, err := p.r.refreshCatalog(ctx); err != nil {
		return "", clientError(err)
	}
	cat := p.r.Catalog()
	left := cat.ToRehash()
	if len(left) == 0 {
		return "", nil
	}
	rel := left[0]
	rate := rowsPerSecond(cat.Statistics(rel.OID), o.BytesPerSecond)
	shadow, changing := cat.ByOID(rel.Placement.Shadow)
	own := changing && sql.Equal(shadow.Options, rel.Options) // a user's change has other options
	switch {
	case !own && o.Abort:
		return "", nil
	case !changing && !o.Paused:
		_, err = p.apply(ctx, ddl.Step{Kind: ddl.BeginRehash, Table: rel.OID, State: catalog.Transition{RowsPerSecond: rate}}, rehashLockWait)
	case own && o.Abort:
		err = p.transition(ctx, ddl.AbortChange, shadow.OID, rel.OID, rehashLockWait, func(*catalog.Transition) {})
	case own && (shadow.Transition.Paused != o.Paused || shadow.Transition.RowsPerSecond != rate):
		err = p.transition(ctx, ddl.SetTransition, shadow.OID, rel.OID, rehashLockWait, func(t *catalog.Transition) {
			t.Paused, t.RowsPerSecond = o.Paused, rate
		})
	}
	if types.CodeOf(err) == "55P03" {
		err = nil
	}
	return rel.Name, err
}

// assumedRowBytes is the row size that rate limits assume for a table without statistics.
const assumedRowBytes = 256

// rowsPerSecond converts a rate limit from bytes to rows; 0 stays 0.
func rowsPerSecond(s *catalog.Statistics, bytesPerSecond int64) int64 {
	rowBytes := int64(assumedRowBytes)
	if s != nil && s.Rows >= 1 && s.Bytes > 0 {
		rowBytes = max(1, s.Bytes/int64(s.Rows))
	}
	return (bytesPerSecond + rowBytes - 1) / rowBytes
}
