package regionsync

import (
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const (
	batchBytes = 1 << 20  // a batch ends after the commit that exceeds this
	splitBytes = 64 << 20 // and inside one that exceeds this
)

// pinName is the range pin that keeps local commits until they are captured.
const pinName = "helios_region"

// capturing is one reading of the change stream.
type capturing struct {
	*txn
	locked *rowsync.Set
	exists map[*rowsync.Change]bool // for rows of locked, after their last commit
	tables map[*catalog.Relation]*rowsync.Table
}

// capture appends all local commits so far to the outbox and, at the trunk, to the log. It fails with
// 40001 if one has inserted a row that the locked set, which may be nil, has found absent.
func (t *txn) capture(ctx context.Context, locked *rowsync.Set) error {
	source := t.o.Pins.Source()
	now, err := source.Now(ctx)
	if err != nil || t.Group.ID == "" {
		t.Captured = now
		return err
	}
	if t.stream == nil {
		t.stream = feed.NewStream(source, t.Captured, feed.Options{Database: catalog.DatabaseOID, Memory: t.db.Caller().Memory})
	}
	r := &capturing{t, locked, map[*rowsync.Change]bool{}, map[*catalog.Relation]*rowsync.Table{}}
	err = t.stream.Read(ctx, now, func(c *feed.Commit) error { return r.commit(ctx, c) })
	if err != nil {
		return err
	}
	for c, exists := range r.exists {
		if exists != (c.Old != nil) {
			return errRetry
		}
	}
	t.Captured, t.Seen = t.stream.Position(), min(t.began.Index, t.Group.Index)
	return t.flush(ctx)
}

func (r *capturing) commit(ctx context.Context, c *feed.Commit) error {
	var own marker
	applied, size := false, 0
	err := c.NetChanges(ctx, func(ch feed.Change) error {
		if rel := ch.Table.Rel; rel.RegionState() && rel.Name == "region_state" {
			own, applied = r.previous, true
		}
		size += len(ch.Old) + len(ch.New)
		return nil
	})
	if err != nil {
		return err
	}
	defines := len(c.CatalogRows)+len(c.Truncated)+len(c.Definitions) > 0
	if defines {
		clear(r.tables) // they name objects by the former catalog
		r.dirty = true  // a snapshot waits for this
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	if own.All {
		return nil
	}
	if defines && (r.trunk() || !applied) {
		if err := r.definitions(ctx, c); err != nil {
			return err
		}
	}
	each := c.NetChanges
	if size > batchBytes {
		each = inDependencyOrder(c)
	}
	if err := each(ctx, func(ch feed.Change) error { return r.change(ctx, c, ch, own) }); err != nil {
		return err
	}
	if defines || r.bytes >= batchBytes {
		return r.flush(ctx)
	}
	return nil
}

// definitions begins an entry with a commit's changes of the schema and of roles.
func (r *capturing) definitions(ctx context.Context, c *feed.Commit) error {
	e := entry{Definitions: c.Definitions}
	for _, oid := range c.Truncated {
		if rel, _ := c.Catalog.ByOID(oid); rel.Region.ID != 0 {
			e.Truncated = append(e.Truncated, rel.Region.ID)
		}
	}
	switch {
	case e.defines() && r.locked != nil:
		return errRetry
	case !r.trunk(): // the statement began while the region was the trunk
		r.Stale = r.Stale || e.defines()
		return r.sendLostDefinitions(ctx, e)
	}
	views, err := viewContents(ctx, c)
	if err != nil {
		return err
	}
	altered, dropped := roleStatements(c.Before, c.Catalog)
	e.Definitions = slices.Concat(altered, accessStatements(c.Before, c.Catalog), e.Definitions, views, dropped)
	r.entry = e
	return nil
}

func (r *capturing) change(ctx context.Context, c *feed.Commit, stored feed.Change, own marker) (err error) {
	rel := stored.Table.Rel
	if rel.Region.ID == 0 || slices.Contains(own.Tables, rel.Region.ID) {
		return nil
	}
	if r.tables[rel] == nil {
		if r.tables[rel], err = rowsync.NewTable(ctx, c.Catalog, rel); err != nil {
			return err
		}
	}
	table, ch := r.tables[rel], change{Time: c.Time}
	if ch.Old, err = table.Decode(stored.Old); err != nil {
		return err
	}
	if ch.New, err = table.Decode(stored.New); err != nil {
		return err
	}
	key := rowsync.Either(ch.New, ch.Old)
	if _, applied := slices.BinarySearch(own.Keys, keyHash(table, key)); applied {
		return nil
	}
	if r.locked != nil {
		if row := r.locked.Find(table, key); row != nil {
			r.exists[row] = ch.New != nil
		}
	}
	if r.send(table, ch); r.trunk() {
		stamp := r.stampOf(c, table, ch, stored.Rewritten)
		a := newAnswer(table, key, ch.New, stamp.Stamp)
		a.Since = stamp.index
		r.entry.Rows = append(r.entry.Rows, a)
	}
	if r.bytes >= splitBytes {
		return r.flush(ctx)
	}
	return nil
}

// stampOf returns the stamp of a trunk's change. A row that was only converted, or only got the defaults
// of the commit's new columns, keeps that of its last write.
func (r *capturing) stampOf(c *feed.Commit, table *rowsync.Table, ch change, rewritten bool) loggedStamp {
	if old, existed := c.Before.ByOID(table.Rel.OID); existed && ch.New != nil {
		if rewritten || backfilled(len(old.Columns), table.Rel, ch) {
			return r.loggedStamp(keyHashIn(old.Region.Generation, table, ch.New))
		}
	}
	return loggedStamp{Stamp: conflict.Stamp{Time: c.Time, Region: r.Group.member(r.ID).Number}}
}

// backfilled reports whether an update changes only columns from a position on whose defaults are computed.
func backfilled(first int, rel *catalog.Relation, ch change) bool {
	for i, c := range rel.Columns[:len(ch.Old)] {
		computed := c.Missing == "" && (c.Default != "" || c.Identity != 0 || c.Domain != 0)
		if !ch.Old[i:i+1].Equal(ch.New[i:i+1]) && (i < first || !computed) {
			return false
		}
	}
	return ch.Old != nil && first < len(rel.Columns)
}

// inDependencyOrder is Commit.NetChanges for a commit that may be split. Each part then satisfies the
// foreign keys: children are deleted before their parents, and written after them.
func inDependencyOrder(c *feed.Commit) func(context.Context, func(feed.Change) error) error {
	depths := map[types.OID]int{}
	var depth func(oid types.OID) int
	depth = func(oid types.OID) int {
		if depths[oid] == 0 {
			depths[oid] = 1 // ends a cycle
			rel, _ := c.Catalog.ByOID(oid)
			for _, k := range rel.Constraints {
				if k.Kind == 'f' {
					depths[oid] = max(depths[oid], depth(k.RefTable)+1)
				}
			}
		}
		return depths[oid]
	}
	return func(ctx context.Context, f func(feed.Change) error) (err error) {
		for pass := math.MinInt; pass != math.MaxInt && err == nil; {
			next := math.MaxInt
			err = c.NetChanges(ctx, func(ch feed.Change) error {
				rank := depth(ch.Table.Rel.OID)
				if ch.New == nil {
					rank = -rank
				}
				if rank == pass {
					return f(ch)
				}
				if rank > pass {
					next = min(next, rank)
				}
				return nil
			})
			pass = next
		}
		return err
	}
}
