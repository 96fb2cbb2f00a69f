package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// An index that is built under its table's lock has its entries sorted first. The entries of a large new
// index are then bulk loaded: logged in small separate records before the transaction ends. No other
// transaction reads them, because only this one's catalog has the index. If it does not commit, they remain
// as orphans under an OID that will be reused. See docs/internals/storage.md.

var (
	sortRunBytes = threshold.Of("shard.sortRunBytes", 32<<20, 4<<10, 64<<10)
	// bulkRecordBytes is the size of a bulk load's records, which are smaller if others commit meanwhile.
	bulkRecordBytes = threshold.Of("shard.bulkRecordBytes", 1<<20, 1<<10, 32<<10)
)

// bulkLock is the key of a lock that is held while a record that loads or drops uncommitted index entries is
// in flight, which can outlast a cancelled transaction.
const bulkLock = "bulk index"

// buildIndex sorts and writes the entries of index x for all rows of a table. With bulk, it may log them
// outside the transaction.
func buildIndex(ctx context.Context, t *Tx, tb *table, x *tablecodec.Index, bulk bool, progress *Building) (err error) {
	s := t.e.Shard
	sorter := newSorter(s, 1)
	defer func() { err = cmp.Or(err, sorter.Close()) }()
	memory := workmem.Growing{Most: min(int64(sortRunBytes), s.opts.TxSpillBytes)}
	defer memory.Release()
	var entries []tablecodec.Entry
	var total int64
	err = t.eachRow(ctx, tb, x.Summaries, func(unit uint32, own bool, row types.Row, _ hlc.Timestamp) (err error) {
		if entries, err = tb.AppendEntries(entries[:0], x, unit, row); err != nil && own { // see tablecodec.Table.EntriesOfCopy
			return err
		}
		if !own { // copiedPostings needs one commit time for all entries of a row that is still arriving
			return cmp.Or(context.Cause(ctx), t.admitWrite(), putEntries(t.tx, entries))
		}
		progress.Done.Add(1)
		total += int64(len(entries))
		for _, e := range entries {
			if err := sorter.Add(e.Key, e.Value); err != nil {
				return err
			}
		}
		return cmp.Or(context.Cause(ctx), memory.Grow(ctx, sorter.Bytes()))
	})
	if err != nil {
		return err
	}
	enterPhase(progress, phaseLoading, total)
	if size := min(int64(bulkRecordBytes), s.opts.TxSpillBytes); bulk && sorter.Bytes() > size {
		return bulkLoad(ctx, t, sorter, int(size), progress)
	}
	const checkEvery = 1024
	return sorter.Each(func(key, value []byte) error {
		if progress.Done.Add(1)%checkEvery == 1 {
			if err := cmp.Or(context.Cause(ctx), t.admitWrite()); err != nil {
				return err
			}
		}
		return t.tx.Put(key, bytes.Clone(value))
	})
}

// mayBulkLoad reports whether the current definition may bulk load its indexes: later statements of
// the transaction must take new snapshots.
func mayBulkLoad(t *Tx) bool {
	if t.o.Info.Login == RouterRole { // only the router knows the isolation level
		return t.defining.bulk
	}
	return t.o.Isolation != session.RepeatableRead
}

func bulkLoad(ctx context.Context, t *Tx, sorted *extsort.Sorter, recordBytes int, progress *Building) error {
	var b storage.Batch
	shared := int(sharedRecordBytes(int(progress.Total.Load()), sorted.Bytes()))
	flush := func() error {
		defer progress.Done.Add(int64(b.Count()))
		pace(ctx, t, b.Count(), int64(b.Size()))
		if err := cmp.Or(context.Cause(ctx), t.e.space.admit(int64(b.Size()))); err != nil {
			return err
		}
		return t.failoverError(logBulk(ctx, t.e.Shard, t.term, wal.TypeIngest, &b), false)
	}
	err := sorted.Each(func(key, value []byte) error {
		if recordBytes > shared && sharesLog(t) {
			recordBytes = shared
		}
		if b.Size()+len(key)+len(value) > recordBytes {
			if err := flush(); err != nil {
				return err
			}
			b = storage.Batch{}
			b.Grow(1, int64(recordBytes))
		}
		b.Put(key, value)
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// logBulk logs a batch outside any transaction, and waits until it is applied. It fails if the node has left
// term, in which the caller took the catalog lock.
func logBulk(ctx context.Context, s *Shard, term uint32, typ wal.Type, b *storage.Batch) error {
	id := txn.ID(s.txids.Add(1))
	if err := s.locks.Acquire(ctx, id, bulkLock, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	_, err := s.pipeline.Commit(ctx, commit.Header{Type: typ}, func(hlc.Timestamp) ([]byte, error) {
		if s.pipeline.TermLocked() != term {
			return nil, errLostLocks()
		}
		return b.Encode(), nil
	}, func() {
		s.collector.orphanFree.Store(0)
		s.locks.Release(id)
	})
	return commit.Definite(ctx, err)
}

// firstOrphan returns the key prefix of the first stored index whose OID the catalog has not allocated yet,
// or nil.
func firstOrphan(s *Shard, cat *catalog.Catalog) ([]byte, error) {
	return firstIndexIn(s, catalog.OIDRange{cat.NextOID(), math.MaxUint32})
}

// firstIndexIn returns the prefix of the first stored index with one of these OIDs, or nil.
func firstIndexIn(s *Shard, oids catalog.OIDRange) ([]byte, error) {
	it := s.ExportUnits(tablecodec.IndexPrefix(catalog.StorageID(oids[0])), tablecodec.IndexPrefix(catalog.StorageID(oids[1])))
	defer it.Close()
	if it.Next() {
		return bytes.Clone(it.Version().Key[:tablecodec.IndexPrefixBytes]), nil
	}
	if errors.Is(it.Err(), storage.ErrTooOld) { // the horizon advanced while the iterator was opened
		return firstIndexIn(s, oids)
	}
	return nil, it.Err()
}

// dropOrphansIn deletes the index entries that rolled-back or interrupted bulk loads left under the given
// OIDs. The caller must hold locks, taken in term, that keep other transactions from using these OIDs.
func dropOrphansIn(ctx context.Context, s *Shard, term uint32, ranges ...catalog.OIDRange) error {
	for _, oids := range ranges {
		if oids[0] == oids[1] {
			continue
		}
		id := txn.ID(s.txids.Add(1))
		if err := s.locks.Acquire(ctx, id, bulkLock, txn.Update, txn.Block, 0); err != nil {
			return err
		}
		for s.locks.Release(id); ; {
			prefix, err := firstIndexIn(s, oids)
			if err != nil {
				return err
			}
			index, found := tablecodec.IndexOfKey(prefix)
			if !found {
				break
			}
			if oids[0] = types.OID(index) + 1; s.Catalog().Given(types.OID(index)) { // a joining shard receives catalogs without a lock
				continue
			}
			var b storage.Batch
			b.DeleteRange(prefix, tablecodec.PrefixEnd(prefix))
			if err := logBulk(ctx, s, term, wal.TypeDrop, &b); err != nil {
				return err
			}
		}
	}
	return nil
}

// collectOrphans deletes, on a primary, the index entries of bulk loads that never committed. It does nothing
// while a definition is in progress.
func collectOrphans(s *Shard) error {
	term, leading := s.Leading()
	if !leading || s.Catalog() == nil || s.collector.orphanFree.Swap(term) == term {
		return nil
	}
	prefix, err := firstOrphan(s, s.Catalog())
	if prefix != nil || err != nil {
		s.collector.orphanFree.Store(0)
	}
	if prefix == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, 3*time.Second)
	defer cancel()
	id := txn.ID(s.txids.Add(1))
	defer s.locks.Release(id)
	if err := s.locks.Acquire(ctx, id, string(catalogcache.MarkKey), txn.Update, txn.Skip, 0); err != nil {
		return ignoreSkipped(err)
	}
	return dropOrphansIn(ctx, s, term, catalog.OIDRange{s.Catalog().NextOID(), math.MaxUint32})
}

// sortFile is a temporary file that respects the floor of free space. Close removes it.
type sortFile struct {
	vfs.File
	s    *Shard
	path string
}

// newSorter returns an external sorter that may use 1/of of the memory for sorting, and spills to temporary
// files.
func newSorter(s *Shard, of int) *extsort.Sorter {
	return extsort.New(min(sortRunBytes, int(s.opts.TxSpillBytes))/of, func() (extsort.File, error) {
		f, err := sortFile{s: s}.create()
		if err != nil {
			return nil, err
		}
		return f, nil
	})
}

// create creates a temporary file in the spill directory of the shard f.s, and returns it as a sortFile.
func (f sortFile) create() (_ sortFile, err error) {
	fs := f.s.opts.FS
	f.path = fs.PathJoin(f.s.opts.Dir, spillDir, strconv.FormatUint(f.s.txids.Add(1), 10))
	if err = fs.MkdirAll(fs.PathDir(f.path), 0o700); err == nil {
		f.File, err = fs.Create(f.path, vfs.WriteCategoryUnspecified)
	}
	return f, err
}

func (f sortFile) Write(p []byte) (int, error) {
	if err := f.s.Room(int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

func (f sortFile) Close() error { return errors.Join(f.File.Close(), f.s.opts.FS.Remove(f.path)) }
