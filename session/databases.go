package session

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// databaseCounts is what pg_stat_database tells of the node's sessions in one database.
type databaseCounts struct {
	sessions, commits, rollbacks, deadlocks atomic.Int64
	inserted, updated, deleted              atomic.Int64
}

// counts gives the counts of a database.
func (h *Host) counts(database types.OID) *databaseCounts {
	c, ok := h.databases.Load(database)
	if !ok {
		c, _ = h.databases.LoadOrStore(database, &databaseCounts{})
	}
	return c.(*databaseCounts)
}

// databaseRows are the rows of pg_stat_database. What Helios does not count is NULL.
func (h *Host) databaseRows() []types.Row {
	engine, err := h.options.Engine()
	if err != nil {
		return nil
	}
	open := map[types.OID]int64{}
	for _, i := range h.Sessions() {
		open[i.DatabaseOID]++
	}
	var rows []types.Row
	for _, db := range engine.Catalog().Databases() {
		c := h.counts(db.OID)
		row := make(types.Row, 28)
		row[0], row[1], row[2] = types.Int(int64(db.OID)), types.Text(db.Name), types.Int(open[db.OID])
		for at, n := range map[int]*atomic.Int64{
			3: &c.commits, 4: &c.rollbacks, 9: &c.inserted, 10: &c.updated, 11: &c.deleted, 15: &c.deadlocks, 23: &c.sessions,
		} {
			row[at] = types.Int(n.Load())
		}
		rows = append(rows, row)
	}
	return rows
}

// ScanCounter is an Engine that knows how often tables were read as a whole, and by each of
// their indexes, and how many rows that gave.
type ScanCounter interface {
	Scans(ctx context.Context) (map[types.OID]catalog.ScanCount, error)
}

// scansTimeout bounds the look at all shards' counts.
const scansTimeout = 5 * time.Second

// Scans tells pg_stat_user_tables and pg_stat_user_indexes what was scanned, by the numbers of
// tables and indexes; nil if there is no telling.
func (i *Info) Scans() map[types.OID]catalog.ScanCount {
	engine, err := i.host.options.Engine()
	if err != nil {
		return nil
	}
	counter, ok := engine.(ScanCounter)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(i.Context(), scansTimeout)
	defer cancel()
	counts, err := counter.Scans(ctx)
	if err != nil {
		return nil
	}
	return counts
}
