package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/postings"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var _ exec.TermCounter = (*source)(nil)

// invertedScan reads the candidate rows that inverted indexes yield. They come in key order, so one iterator
// steps forward through the table.
type invertedScan struct {
	candidates *postings.Reader
	rows       *txn.Reader
}

// openInverted opens a scan through the inverted indexes of c's access path. It returns nil if they exclude
// no row.
func openInverted(ctx context.Context, env *exec.Env, c *scan) (*invertedScan, error) {
	within, err := intersectedKeys(ctx, env, c)
	if err != nil {
		return nil, err
	}
	candidates, err := postings.Open(ctx, env, c.s.view(), c.n, c.units.has, within)
	if candidates == nil {
		return nil, sqlError(err)
	}
	return &invertedScan{candidates, c.s.view().Summaries(c.t.SummariesWith(c.n.Attrs)).Reader()}, nil
}

// next returns the stored form of the next candidate.
func (v *invertedScan) next(ctx context.Context) (txn.Row, bool, error) {
	for ctx.Err() == nil {
		key, err := v.candidates.Next(ctx)
		if key == nil {
			return txn.Row{}, false, err
		}
		if row, ok, err := v.rows.Get(key); ok || err != nil {
			return row, ok, err
		}
	}
	return txn.Row{}, false, context.Cause(ctx)
}

func (v *invertedScan) close() error {
	if v == nil {
		return nil
	}
	return cmp.Or(v.candidates.Close(), v.rows.Close())
}

// CountTerms answers bm25_statistics from the postings of the units that the statement reads.
func (s *source) CountTerms(ctx context.Context, n *ir.Scan, query types.Value) (types.Value, bool, error) {
	c, err := s.prepare(ctx, n, nil)
	if err != nil {
		return types.Null, false, err
	}
	v, ok, err := c.t.terms.Statistics(ctx, s.view(), *n.Access.Counts, query, c.units.list)
	return v, ok, cmp.Or(sqlError(err), s.r.checkRestart(), s.checkUnitsOwned(c.units))
}

// replacePostings updates the inverted indexes for a row that keeps its key.
func replacePostings(tx *txn.Tx, t *table, unit uint32, old, row types.Row) error {
	put, deleted, err := t.ChangedPostings(unit, old, row)
	for i := 0; i < len(deleted) && err == nil; i++ {
		err = tx.Delete(deleted[i].Key)
	}
	if err != nil {
		return err
	}
	return putEntries(tx, put)
}

// putEntries writes entries of B-trees and inverted indexes.
func putEntries(tx *txn.Tx, entries []tablecodec.Entry) (err error) {
	for i := 0; i < len(entries) && err == nil; i++ {
		err = tx.Put(entries[i].Key, entries[i].Value)
	}
	return err
}

// copiedPostings maintains the postings of row versions that another shard sends. A B-tree keeps the
// entries of replaced versions, and its readers skip them. Postings are also counted and scored without
// their rows, so each must end at the time of the version that replaces it, in whatever order versions arrive.
type copiedPostings struct {
	locker  txn.ID
	pending map[string]*copiedRow // the rows in the batch, by key
}

func (p *copiedPostings) add(ctx context.Context, a *ingestBatch, v storage.Version) error {
	t := a.last.table
	if slices.ContainsFunc(t.Inverted, func(x *tablecodec.Index) bool { return x.Filling }) {
		// A backfill must not commit the postings of an older version after this one has been stored.
		if err := a.s.locks.Acquire(ctx, p.locker, string(v.Key), txn.Update, txn.Block, 0); err != nil {
			return err
		}
	}
	row, err := p.row(a.s, v.Key)
	if err != nil {
		return err
	}
	previous, next := row.neighbours(v.Time)
	row.all = append(row.all, v)
	for _, x := range t.Inverted {
		before, own, after := postingsOf(ctx, a, x, previous), postingsOf(ctx, a, x, v), postingsOf(ctx, a, x, next)
		times := []hlc.Timestamp{v.Time}
		if next.Time == 0 {
			// A backfill has written an earlier version's postings at its own time, which can be later.
			filled, err := row.lastPosted(ctx, a, x)
			if err != nil {
				return err
			}
			if filled > v.Time {
				times = append(times, filled)
			}
		}
		for _, at := range times {
			putPostings(&a.b, own, at, false)
			putPostings(&a.b, tablecodec.Without(before, own), at, true)
		}
		if next.Time != 0 {
			putPostings(&a.b, tablecodec.Without(own, after), next.Time, true)
		}
	}
	return nil
}

// copiedRow holds the stored and the newly copied versions of one row, to derive its postings from.
type copiedRow struct {
	stored []storage.Version // newest first
	all    []storage.Version // with those in the batch, in any order
}

func (p *copiedPostings) row(s *Shard, key []byte) (*copiedRow, error) {
	if row := p.pending[string(key)]; row != nil {
		return row, nil
	}
	stored, err := versionsOf(s, key)
	if err != nil {
		return nil, err
	}
	if p.pending == nil {
		p.pending = map[string]*copiedRow{}
	}
	row := &copiedRow{stored: stored, all: slices.Clip(stored)}
	p.pending[string(key)] = row
	return row, nil
}

// neighbours returns the versions just before and after a time. Their time is 0 if there is none.
func (r *copiedRow) neighbours(at hlc.Timestamp) (previous, next storage.Version) {
	for _, other := range r.all {
		if other.Time < at && other.Time > previous.Time {
			previous = other
		} else if other.Time > at && (next.Time == 0 || other.Time < next.Time) {
			next = other
		}
	}
	return previous, next
}

// lastPosted returns the time at which the row's stored postings in an index last changed, or 0. Each change
// writes or deletes all postings of a version, so checking one suffices.
func (r *copiedRow) lastPosted(ctx context.Context, a *ingestBatch, x *tablecodec.Index) (hlc.Timestamp, error) {
	for _, v := range r.stored {
		if entries := postingsOf(ctx, a, x, v); len(entries) > 0 {
			versions, err := versionsOf(a.s, entries[0].Key)
			if len(versions) == 0 {
				return 0, err
			}
			return versions[0].Time, err
		}
	}
	return 0, nil
}

// versionsOf returns the versions of a key that a snapshot can still see, newest first.
func versionsOf(s *Shard, key []byte) (out []storage.Version, err error) {
	it := s.ExportUnits(key, append(slices.Clone(key), 0))
	defer it.Close()
	if errors.Is(it.Err(), storage.ErrTooOld) { // the horizon advanced while the iterator was opened
		return versionsOf(s, key)
	}
	for it.Next() {
		v := it.Version()
		v.Key, v.Value = key, slices.Clone(v.Value)
		out = append(out, v)
	}
	return out, it.Err()
}

// postingsOf returns the postings of a row version in one index. One that cannot be read or indexed has
// none; see tablecodec.Table.EntriesOfCopy.
func postingsOf(ctx context.Context, a *ingestBatch, x *tablecodec.Index, v storage.Version) []tablecodec.Entry {
	if v.Time == 0 || v.Tombstone {
		return nil
	}
	t, err := a.s.tableAt(ctx, a.last.table, v.Time)
	if err != nil || t.Index(x.OID) == nil || convertedSince(a.s, t, v) {
		return nil
	}
	row, err := t.Decode(v.Value, nil)
	if err != nil {
		return nil
	}
	entries, _ := t.AppendEntries(nil, t.Index(x.OID), tablecodec.UnitOfRowKey(v.Key), row)
	return entries
}

func putPostings(b *storage.Batch, entries []tablecodec.Entry, at hlc.Timestamp, deleted bool) {
	for _, e := range entries {
		if deleted {
			e.Value = nil
		}
		b.PutVersion(storage.Version{Key: e.Key, Value: e.Value, Time: at, WriteTime: at, Tombstone: deleted})
	}
}

// countExtraPostings counts the postings of inverted indexes that belong to no row, and adds them to the
// findings.
func (c *tableCheck) countExtraPostings(ctx context.Context) error {
	for _, x := range c.t.Inverted {
		found, prefix := c.found.Index(x.OID), tablecodec.IndexPrefix(x.StorageID())
		if found.Filling {
			continue
		}
		it, stored := c.s.r.snap.Scan(prefix, tablecodec.PrefixEnd(prefix), false), int64(0)
		for it.Next() && ctx.Err() == nil {
			if row := tablecodec.PostingRow(it.Version().Key); len(row) < 4 || c.units.has(binary.BigEndian.Uint32(row)) {
				stored++
			}
		}
		if err := cmp.Or(it.Err(), it.Close(), context.Cause(ctx)); err != nil {
			return err
		}
		found.Extra = max(0, stored-c.postings[x.OID])
	}
	return nil
}
