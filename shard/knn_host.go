package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// VectorStatus describes a vector index that is in memory on this node.
type VectorStatus struct {
	Table, Index string
	Ready        bool // the backfill is complete
	Rows, Lists  int
	Bytes        int64     // size of the codes
	DiskBytes    int64     // size in the store's files, which excludes unflushed entries
	Measured     int       // number of rows at the last calibration; 0 before the first
	MeasuredAt   time.Time // time of the last calibration
	Recall       float64   // recall that it measured for the default target; 0 if unknown or outdated
	OrderedBy    string    // the B-trees and fields in whose order it also keeps codes, separated by commas
	OrderedBytes int64     // the size of those in memory
	Database     string
	Backlog      int64 // rows that maintenance has yet to move to other lists; 0 on a standby
}

// VectorIndexes describes the vector indexes in memory, ordered by table and name.
func (s *Shard) VectorIndexes() []VectorStatus {
	var out []VectorStatus
	for _, status := range s.vectors.Statuses() {
		out = append(out, VectorStatus(status))
	}
	return out
}

// Building is the progress of an index build.
type Building struct {
	Table, Index types.OID
	Phase        atomic.Pointer[string] // as pg_stat_progress_create_index shows it
	Total, Done  atomic.Int64           // rows
	Lockers      atomic.Int64           // transactions that the backfill waits for
}

// Buildings returns the progress of the running index builds, ordered by index OID.
func (s *Shard) Buildings() []*Building {
	var out []*Building
	for _, p := range s.vectors.Backfills() {
		out = append(out, (*Building)(p))
	}
	return s.builds.appendTo(out)
}

// vectorHost adapts a Shard to vecstore.Host without adding to the Shard's exported methods.
type vectorHost struct{ *Shard }

func (s vectorHost) Store() *storage.Store { return s.store() }
func (s vectorHost) Serving() error        { return s.pipeline.Serving() }
func (s vectorHost) Go(f func())           { s.threads.Go(f) }

func (s vectorHost) MayStoreLists() bool { return s.opts.StoredLists == nil || s.opts.StoredLists() }

func (s vectorHost) NewSorter() *extsort.Sorter { return newSorter(s.Shard, 1) }

// ordersDir has a file for each order of vector codes.
const ordersDir = "orders"

func (s vectorHost) OrderDir() (vfs.FS, string) {
	return s.opts.FS, s.opts.FS.PathJoin(s.opts.Dir, ordersDir)
}

func (s vectorHost) SpareBytes() int64 { return s.space.spare() }

func (s vectorHost) Table(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*tablecodec.Table, error) {
	t, err := s.table(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	return t.Table, nil
}

func (s vectorHost) PauseApply() (resume func()) {
	s.applying.Lock()
	return s.applying.Unlock
}

func (s vectorHost) Writers(table catalog.StorageID) []txn.ID {
	return s.locks.Writers(string(tablecodec.TableLock(table)))
}

func (s vectorHost) OldestPrepared() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.txns.OldestLocked()
}

func (s vectorHost) LogBatch(ctx context.Context, b *storage.Batch) error {
	_, err := s.pipeline.Log(ctx, wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}

func (s vectorHost) LogDrop(ctx context.Context, lo, hi []byte) error {
	var b storage.Batch
	b.DeleteRange(lo, hi)
	_, err := s.pipeline.Log(ctx, wal.TypeDrop, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}

// LogOps logs changes of vector index x that were computed from rows read at or after since. An op with a Time
// replaces the entry's version of that time. Such an op needs no row lock, because a writer of the row creates a
// newer version. LogOps omits the ops that stillCurrent rejects and, under the log latch, those of units that were
// dropped after since, whose entries would outlive the rows.
func (s vectorHost) LogOps(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, ops []vecindex.Op, since hlc.Timestamp) error {
	ops, checked, err := s.stillCurrent(t, ops)
	if err != nil || len(ops) == 0 {
		return err
	}
	var b storage.Batch
	units := unitSet{}
	for _, op := range ops {
		if !vecindex.IsMeta(op.Key) {
			units[t.Unit(binary.BigEndian.Uint32(op.Key))] = struct{}{}
		}
		key := append(tablecodec.IndexPrefix(x.StorageID()), op.Key...)
		switch {
		case op.Time != 0:
			b.PutVersion(storage.Version{Key: key, Value: op.Value, Time: hlc.Timestamp(op.Time), WriteTime: hlc.Timestamp(op.Time)})
		case op.Delete:
			b.Delete(key)
		default:
			b.Put(key, op.Value)
		}
	}
	if err := s.space.admit(int64(b.Size())); err != nil {
		return err
	}
	gone := unitSet{}
	var last hlc.Timestamp
	_, err = s.pipeline.Log(ctx, wal.TypeIngest, func(ts hlc.Timestamp) ([]byte, error) {
		if ts.Millis()-checked.Millis() > horizonBehind/2 {
			return nil, errOutdated
		}
		for u := range units {
			if at := s.mu.dropped[u]; at > since {
				gone[u], last = struct{}{}, max(last, at)
			}
		}
		if len(gone) > 0 {
			return nil, errDropped
		}
		return b.Encode(), nil
	})
	if errors.Is(err, errOutdated) {
		if err := s.pipeline.RaiseCeiling(ctx); err != nil { // so that the store has all that is logged by now
			return err
		}
		return s.LogOps(ctx, t, x, ops, since)
	}
	if !errors.Is(err, errDropped) {
		return err
	}
	// Wait for the drop to be applied: until then the caller would compute the same changes again.
	if err := s.pipeline.Wait(ctx, func() (bool, error) { return !s.pipeline.InFlightLocked(0, last), nil }); err != nil {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(ops), func(op vecindex.Op) bool {
		_, dropped := gone[t.Unit(binary.BigEndian.Uint32(op.Key))]
		return dropped && !vecindex.IsMeta(op.Key)
	})
	return s.LogOps(ctx, t, x, left, since)
}

// stillCurrent returns ops without those whose row is gone or has a version newer than the op's Time. A node may
// have collected the tombstone that such a change left in the index, and the op would then revive the entry (T21).
// Ops without a Time, and ops on the index's metadata, are kept unchecked. The result checked is the visible
// timestamp just before the rows were read.
func (s vectorHost) stillCurrent(t *tablecodec.Table, ops []vecindex.Op) (current []vecindex.Op, checked hlc.Timestamp, err error) {
	s.PauseApply()() // wait for the applier, which updates the index before the store
	checked = s.Visible()
	outdated, errs := make([]bool, len(ops)), make([]error, len(ops))
	s.vectors.Cache.ReadRanges(len(ops), func(from, to int) { errs[from] = markOutdated(s.store(), t, ops[from:to], outdated[from:to]) })
	for i, op := range ops {
		if errs[i] != nil {
			return nil, 0, errs[i]
		}
		if !outdated[i] {
			current = append(current, op)
		}
	}
	return current, checked, nil
}

// markOutdated sets outdated for each op that stillCurrent omits.
func markOutdated(store *storage.Store, t *tablecodec.Table, ops []vecindex.Op, outdated []bool) error {
	rows, err := store.Lookup()
	if err != nil {
		return err
	}
	defer rows.Close() // its reads report their errors
	rows.Summaries(storage.AnyLayout)
	if len(ops) == 1 {
		rows.ExpectScattered()
	}
	key := tablecodec.TablePrefix(t.Rel.StorageID())
	prefix := len(key)
	for i, op := range ops {
		if op.Time != 0 && !vecindex.IsMeta(op.Key) {
			key = append(key[:prefix], op.Key...)
			v, ok, err := rows.At(key, hlc.Max)
			if err != nil {
				return err
			}
			outdated[i] = !ok || uint64(v.Time) > op.Time
		}
	}
	return nil
}

// errOutdated aborts a record whose rows were read too long ago.
var errOutdated = errors.New("the rows may have changed")

// errDropped aborts a record that has index entries for dropped units.
var errDropped = errors.New("the units were dropped")
