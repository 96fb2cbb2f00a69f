package feed

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// folding chooses between the events and the net changes of a table whose intermediate rows may not fit its definition
// at the commit: one that the commit has rewritten, or any if the reader replays the commit's definitions.
//
// Net changes have no such rows, so they are preferred. But they turn an update into a delete and an insert if it changes
// a primary key or is part of a cycle, and a subscriber would lose the columns that only it has. A table with such an
// update therefore keeps its events, if they account for its rows and no replayed definition may refuse them.
type folding struct {
	commit     *Commit
	all        bool               // it concerns every table
	net        Commit             // the net changes of the rows that have events
	distrusted map[types.OID]bool // the tables whose events do not account for their rows
}

func newFolding(c *Commit, all bool) *folding {
	return &folding{commit: c, all: all, net: c.empty()}
}

func (f *folding) close() { f.net.close() }

func (f *folding) concerns(table types.OID) bool {
	return f.all || slices.Contains(f.commit.Converted, table)
}

// add keeps the net change of a row that has events.
func (f *folding) add(net Change) error {
	if !f.concerns(net.Table.Rel.OID) {
		return nil
	}
	return f.net.add(net)
}

// distrust notes that a table's events are incomplete, or have keys or rows that do not fit its present definition.
func (f *folding) distrust(t *tablecodec.Table) {
	if !f.concerns(t.Rel.OID) {
		return
	}
	if f.distrusted == nil {
		f.distrusted = map[types.OID]bool{}
	}
	f.distrusted[t.Rel.OID] = true
}

// checkIntermediate distrusts a table if a replayed definition may refuse a row that the transaction has replaced since.
func (f *folding) checkIntermediate(t *tablecodec.Table, row []byte) error {
	if !f.all || row == nil || f.distrusted[t.Rel.OID] {
		return nil
	}
	violates, err := violatesNotNull(t, row)
	if violates || addsRowRules(f.commit, t.Rel) {
		f.distrust(t)
	}
	return err
}

// finish replaces the commit's events by net changes, in the tables that can do without the former.
func (f *folding) finish(ctx context.Context) error {
	c := f.commit
	if c.count(events) == 0 || !f.all && len(c.Converted) == 0 {
		return nil
	}
	splits, err := f.splitTables(ctx)
	if err != nil {
		return err
	}
	for oid := range splits {
		if t := c.tables[oid]; f.all && addsUniqueness(c, t.Rel) {
			f.distrust(t)
		}
	}
	folded := func(table types.OID) bool { return f.concerns(table) && (!splits[table] || f.distrusted[table]) }
	all, kept := c.spools[events], exec.NewSpool(c.memory)
	defer all.Close() //nolint:errcheck // a temporary file
	c.spools[events], c.splittable = kept, 0
	err = eachSpooled(ctx, all.Read(), func(row types.Row) error {
		ch := c.changeOf(row, Op(row[spooledOp].AsInt()))
		if ch.Op != Message && folded(ch.Table.Rel.OID) {
			return nil
		}
		if isUnordered(history.DecodeOrder(row[spooledOrder].AsBytes()), ch) {
			c.splittable++
		}
		return kept.Add(row)
	})
	if err != nil {
		return err
	}
	return f.net.NetChanges(ctx, func(ch Change) error {
		if !folded(ch.Table.Rel.OID) {
			return nil
		}
		return c.add(ch)
	})
}

// splitTables returns the tables among whose net changes an update would be a delete and an insert.
func (f *folding) splitTables(ctx context.Context) (map[types.OID]bool, error) {
	splits := map[types.OID]bool{}
	err := f.commit.eachOrdered(ctx, func(_ context.Context, _ history.Order, ch Change) error {
		if !bytes.Equal(ch.formerKey(), ch.Key) {
			splits[ch.Table.Rel.OID] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	order, err := f.net.orderRekeys(ctx)
	if err != nil {
		return nil, err
	}
	return splits, f.net.eachOf(ctx, rekeys, Update, func(i int, ch Change) error {
		if !order.has(i) {
			splits[ch.Table.Rel.OID] = true
		}
		return nil
	})
}
