package vecstore

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// An order learns of a prepared row when that is resolved, so its searches must read such rows from the store. A vector
// index cannot name them: it follows its entries, and a large commit resolves those in earlier parts than their rows.

// heldKeysMax is the number of prepared rows at which the order of a column without an index is given up.
var heldKeysMax = threshold.Of("vecstore.heldKeysMax", 1<<20, 1<<10, 1<<14)

// PreparedRows includes the keys that a prepared transaction, or one part of it, writes to a table.
type PreparedRows struct {
	GID  string
	Keys vecindex.KeySet // without the table's prefix
}

// preparedByTable has the prepared rows of tables that had an order then. Only the applier changes it, by copies.
type preparedByTable struct {
	tables atomic.Pointer[map[catalog.StorageID][]PreparedRows]
}

// Prepared returns the prepared rows that the orders of a table lack. The caller must not modify them.
func (o *Orders) Prepared(t *tablecodec.Table) []PreparedRows {
	return o.prepared.load()[t.Rel.StorageID()]
}

func (p *preparedByTable) load() map[catalog.StorageID][]PreparedRows {
	if tables := p.tables.Load(); tables != nil {
		return *tables
	}
	return nil
}

// has reports whether a transaction has written to a table with an order.
func (p *preparedByTable) has(gid string) bool {
	for _, all := range p.load() {
		if slices.ContainsFunc(all, func(rows PreparedRows) bool { return rows.GID == gid }) {
			return true
		}
	}
	return false
}

// hold adds a transaction's keys of a table, and returns the number of the table's prepared rows.
func (p *preparedByTable) hold(table catalog.StorageID, gid string, keys vecindex.KeySet) (count int) {
	next := map[catalog.StorageID][]PreparedRows{}
	maps.Copy(next, p.load())
	next[table] = append(without(next[table], gid), PreparedRows{gid, keys})
	p.tables.Store(&next)
	for _, rows := range next[table] {
		count += rows.Keys.Count
	}
	return count
}

func (p *preparedByTable) release(gid string) {
	next := map[catalog.StorageID][]PreparedRows{}
	for table, all := range p.load() {
		if rest := without(all, gid); len(rest) > 0 {
			next[table] = rest
		}
	}
	p.tables.Store(&next)
}

func without(all []PreparedRows, gid string) []PreparedRows {
	return slices.DeleteFunc(slices.Clone(all), func(rows PreparedRows) bool { return rows.GID == gid })
}
