package shard

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/tablecodec"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
	"github.com/heliosdb/helios/wal"
)

// Building is how far the first filling of a vector index has come.
type Building struct {
	Table, Index types.OID
	Phase        atomic.Pointer[string]
	Total, Done  atomic.Int64 // rows
	Lockers      atomic.Int64 // transactions that it waits for
}

func (b *Building) phase(name string) { b.Phase.Store(&name) }

// Buildings are the vector indexes that are being filled.
func (s *Shard) Buildings() []*Building {
	s.vectors.mu.Lock()
	defer s.vectors.mu.Unlock()
	var out []*Building
	for _, b := range s.vectors.mu.building {
		out = append(out, b)
	}
	slices.SortFunc(out, func(a, b *Building) int { return int(int64(a.Index) - int64(b.Index)) })
	return out
}

// build fills an index with the rows that were there before it. Nobody waits for it: who began to
// write before the index was known is waited for, who began later writes the entries, and the entry
// of a row that was there already gets the row's own time.
type build struct {
	*Building
	s     *Shard
	t     *table
	x     *tablecodec.Index
	ix    *vecindex.Index
	since hlc.Timestamp // all rows are read as of later

	ops     []vecindex.Op // entries to be logged
	vectors [][]float32   // of their rows
}

// beginBuild has an index filled, unless that is under way.
func (s *Shard) beginBuild(t *table, x *tablecodec.Index, ix *vecindex.Index) {
	b := &build{Building: &Building{Table: t.Rel.OID, Index: x.OID}, s: s, t: t, x: x, ix: ix}
	b.phase("waiting for writers before build")
	v := &s.vectors
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.building[x.OID] != nil {
		return
	}
	v.mu.building[x.OID] = b.Building
	s.threads.Go(func() {
		err := b.run(s.ctx)
		if errors.Is(err, errIndexGone) {
			err = b.erase(s.ctx)
		}
		v.mu.Lock()
		delete(v.mu.building, x.OID)
		v.mu.Unlock()
		if err == nil {
			v.wakeUp() // its lists may want work
		} else if s.ctx.Err() == nil && s.serving() == nil {
			s.logger.Warn("fill a vector index", "shard", s.opts.ID, "index", x.Name, "err", err)
		}
	})
}

// errIndexGone says that an index was dropped while it was being filled.
var errIndexGone = errors.New("the index was dropped")

// wanted tells whether the index is still there.
func (b *build) wanted() error {
	if rel, ok := b.s.Catalog().ByOID(b.Table); ok {
		if _, ok := rel.IndexByOID(b.Index); ok {
			return nil
		}
	}
	return errIndexGone
}

// erase removes what was written after the index was dropped, which has removed the rest.
func (b *build) erase(ctx context.Context) error {
	var all storage.Batch
	prefix := tablecodec.IndexPrefix(b.Index)
	all.DeleteRange(prefix, tablecodec.PrefixEnd(prefix))
	_, err := b.s.logRecord(ctx, wal.TypeDrop, 0, func(hlc.Timestamp) ([]byte, error) { return all.Encode(), nil })
	return err
}

// run fills the index when it is its turn: one at a time is, of those that wait for no writer.
func (b *build) run(ctx context.Context) error {
	if err := b.waitWriters(ctx); err != nil {
		return err
	}
	select {
	case <-b.s.vectors.turn:
		defer func() { b.s.vectors.turn <- struct{}{} }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	b.since = b.s.Visible()
	b.phase("building index: counting rows")
	if err := b.each(ctx, func(storage.Version) error { b.Total.Add(1); return nil }); err != nil {
		return err
	}
	if rows := int(b.Total.Load()); b.ix.View().Lists() == 0 && rows >= vecindex.TrainRows {
		b.phase("building index: performing k-means")
		if err := b.train(ctx, rows); err != nil {
			return err
		}
	}
	b.phase("building index: loading tuples")
	err := b.each(ctx, func(v storage.Version) error { return b.add(ctx, v) })
	if err == nil {
		err = b.flush(ctx)
	}
	if err != nil {
		return err
	}
	state := b.ix.View().State()
	state.Ready = true
	if err := b.log(ctx, []vecindex.Op{{Key: vecindex.StateKey(), Value: state.Append(nil)}}); err != nil {
		return err
	}
	return b.wanted() // it may have been dropped just before
}

// each calls f with the newest version of each row, as long as the index is there.
func (b *build) each(ctx context.Context, f func(storage.Version) error) error {
	rows := 0
	return b.s.eachVersion(ctx, b.t, func(v storage.Version) error {
		if rows++; rows%buildRows == 0 {
			if err := b.wanted(); err != nil {
				return err
			}
		}
		return f(v)
	})
}

// buildRows is how many entries a record of a build has.
const buildRows = 2000

// add writes the entry of a row.
func (b *build) add(ctx context.Context, v storage.Version) error {
	row, err := b.t.Decode(v.Value, b.x.Reads)
	if err != nil {
		return err
	}
	vector, in, err := b.x.VectorOf(row)
	if err != nil { // see checkVectors: it came too late to be refused
		b.s.logger.Warn("a row has no vector for an index", "index", b.x.Name, "key", v.Key, "err", err)
		vector, in = nil, true
	}
	if !in {
		return nil
	}
	b.ops = append(b.ops, vecindex.Op{Key: slices.Clone(v.Key[5:]), Value: b.ix.View().Entry(vector), Time: uint64(v.Time)})
	if b.vectors = append(b.vectors, vector); len(b.ops) < buildRows {
		return nil
	}
	return b.flush(ctx)
}

func (b *build) flush(ctx context.Context) error {
	if err := b.log(ctx, b.ops); err != nil {
		return err
	}
	b.ix.Keep(b.ops, b.vectors)
	b.Done.Add(int64(len(b.ops)))
	b.ops, b.vectors = nil, nil
	return nil
}

func (b *build) log(ctx context.Context, ops []vecindex.Op) error {
	if err := b.wanted(); err != nil {
		return err
	}
	return b.s.logVectors(ctx, b.t, b.x, ops, b.since)
}

func (b *build) train(ctx context.Context, rows int) error {
	in := vecindex.Sample(rows, uint64(b.Index))
	var sample [][]float32
	err := b.each(ctx, func(v storage.Version) error {
		if !in() {
			return nil
		}
		row, err := b.t.Decode(v.Value, b.x.Reads)
		if err != nil {
			return err
		}
		if vector, _, err := b.x.VectorOf(row); err == nil && vector != nil {
			sample = append(sample, vector)
		}
		return nil
	})
	if err != nil {
		return err
	}
	ops, err := b.ix.View().NewLists(sample, rows)
	if err != nil {
		return err
	}
	return b.log(ctx, ops)
}

// waitWriters waits for the transactions that have written to the table by now.
func (b *build) waitWriters(ctx context.Context) error {
	key := string(tablecodec.TableLock(b.Table))
	before := b.s.locks.Holders(key)
	for {
		now := b.s.locks.Holders(key)
		before = slices.DeleteFunc(before, func(id txn.ID) bool { return !slices.Contains(now, id) })
		b.Lockers.Store(int64(len(before)))
		if len(before) == 0 {
			return nil
		}
		if err := errors.Join(b.s.serving(), b.wanted()); err != nil {
			return err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
