package vecstore

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/maxsim"
)

// Sets keeps the lists of the MaxSim indexes that are searched. They exist only in memory, and have every
// entry that a snapshot since their build can see, with others that were deleted or never committed. It is
// safe for concurrent use.
type Sets struct {
	v     *Indexes
	count atomic.Int32 // len(mu.all), so that the applier takes no lock if there are none

	mu struct {
		syncutil.Mutex
		all     []*setIndex               // the lists of an index precede those that are built to replace them
		refused map[catalog.StorageID]int // the entries of an index when a build last failed
	}
}

// setIndex is one build of an index's lists. Sets.mu guards all but table and x.
type setIndex struct {
	table catalog.StorageID
	x     *tablecodec.Index

	lists   *maxsim.Lists     // nil until they are built
	queue   []maxsim.Document // entries that were written meanwhile
	since   hlc.Timestamp     // the snapshot of the build
	newest  hlc.Timestamp     // no entry has changed after it
	built   int               // entries of the build
	changes int               // writes and deletions since

	bytes, reserved int64
	releases        []func() // of the reserved bytes
}

// listedRowsMin is the number of entries from which lists cost a search less than reading all.
var listedRowsMin = threshold.Of("vecstore.listedRowsMin", 4096, 64, 512)

// SetLists are the lists of a MaxSim index.
type SetLists struct {
	*maxsim.Lists
	Newest hlc.Timestamp // no entry has changed after it
}

// Lists returns the lists of an index, if it has some that serve a snapshot. When half as many entries have
// changed as they were trained on, it starts to build new ones.
func (s *Sets) Lists(x *tablecodec.Index, at hlc.Timestamp) (SetLists, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	builds := s.ofLocked(x.StorageID())
	if len(builds) == 0 || builds[0].lists == nil {
		return SetLists{}, false
	}
	b := builds[0]
	if len(builds) == 1 && b.changes > b.built/2 {
		s.startLocked(&setIndex{table: b.table, x: x}, b.built+b.changes)
	}
	return SetLists{b.lists, b.newest}, at >= b.since
}

// Scanned says that a search has read so many entries of an index. If they are many, it gets lists.
func (s *Sets) Scanned(t *tablecodec.Table, x *tablecodec.Index, entries int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	refused, ok := s.mu.refused[x.StorageID()]
	if entries >= listedRowsMin && len(s.ofLocked(x.StorageID())) == 0 && (!ok || entries < refused/4*3) {
		s.startLocked(&setIndex{table: t.Rel.StorageID(), x: x}, entries)
	}
}

func (s *Sets) ofLocked(index catalog.StorageID) (builds []*setIndex) {
	for _, b := range s.mu.all {
		if b.x.StorageID() == index {
			builds = append(builds, b)
		}
	}
	return builds
}

func (b *setIndex) definedIn(cat *catalog.Catalog) bool {
	rel, ok := cat.ByStorage(b.table)
	return ok && slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool { return x.StorageID() == b.x.StorageID() })
}

// errNoRoom ends a build whose lists the cache cannot hold.
var errNoRoom = errors.New("they exceed half of the vector cache")

// startLocked builds lists for about so many entries in the background. If that fails, the index has none
// until it has shrunk.
func (s *Sets) startLocked(b *setIndex, entries int) {
	s.mu.all = append(s.mu.all, b)
	s.count.Add(1)
	s.v.host.Go(func() {
		index := b.x.StorageID()
		err := optional.Step(s.v.logger, "MaxSim list build", func() error { return s.build(s.v.ctx, b) })
		s.mu.Lock()
		defer s.mu.Unlock()
		if !slices.Contains(s.mu.all, b) {
			return
		}
		s.evictLocked(func(o *setIndex) bool { return o.x.StorageID() == index && (o != b || err != nil) })
		if delete(s.mu.refused, index); err != nil && !errors.Is(err, errIndexDropped) && s.v.ctx.Err() == nil {
			s.mu.refused[index] = entries
			s.v.logger.Warn("could not build the lists of a MaxSim index, so its searches read all its entries", "index", b.x.Name, "err", err)
		}
	})
}

// build reads the entries at a snapshot, with those of prepared transactions. The applier queues later ones.
func (s *Sets) build(ctx context.Context, b *setIndex) error {
	if !b.definedIn(s.v.host.Catalog()) { // the transaction that searches has created it
		return errIndexDropped
	}
	var documents []maxsim.Document
	since, err := eachEntry(s.v.host, b.x.StorageID(), func(key []byte) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		d, err := s.admitLocked(b, key)
		if len(d.Sketch) > 0 {
			documents = append(documents, d)
		}
		return errors.Join(err, context.Cause(ctx))
	})
	if err != nil {
		return err
	}
	if len(documents) == 0 {
		return errors.New("no row has vectors")
	}
	lists, err := maxsim.NewLists(documents, ctx.Err)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range b.queue {
		lists.Add(d)
	}
	b.lists, b.queue, b.built, b.since, b.newest = lists, nil, len(documents), since, max(b.newest, since)
	return nil
}

// eachEntry calls add with the key of each entry of an index that was committed or prepared before the call,
// with some twice, and returns the time of its snapshot. It reads nothing while the applier is paused. The
// snapshot comes last, so that it has the transactions which are resolved while the others are read.
func eachEntry(host Host, index catalog.StorageID, add func(key []byte) error) (hlc.Timestamp, error) {
	host.PauseApply()() // the applier notes a record before the store has it
	store := host.Store()
	err := store.Prepared(func(p storage.Prepared) (err error) {
		for i := 0; i < len(p.Keys) && err == nil; i++ {
			if of, ok := tablecodec.IndexOfKey(p.Keys[i]); ok && of == index {
				err = add(p.Keys[i])
			}
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	resume := host.PauseApply()
	sn := store.Snapshot(store.Visible(), skipIntents)
	resume()
	defer sn.Close()
	prefix := tablecodec.IndexPrefix(index)
	it := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	for err == nil && it.Next() {
		err = add(it.Version().Key)
	}
	return sn.Time(), errors.Join(err, it.Close())
}

// reserveBytes is how much of the cache lists borrow at a time.
const reserveBytes = 1 << 20

// admitLocked copies an entry's key, and borrows its memory from the cache. All lists together get up to
// half of that, not counting those that are being replaced.
func (s *Sets) admitLocked(b *setIndex, key []byte) (d maxsim.Document, err error) {
	d.Key = slices.Clone(key)
	if d.Sketch, _, err = b.x.SplitSketch(d.Key); err != nil {
		return d, err
	}
	for b.bytes += d.Bytes(); b.bytes > b.reserved; b.reserved += reserveBytes {
		taken := b.reserved + reserveBytes
		for _, o := range s.mu.all {
			if o.x.StorageID() != b.x.StorageID() {
				taken += o.reserved
			}
		}
		if !slices.Contains(s.mu.all, b) {
			return d, errIndexDropped
		}
		if taken > s.v.Cache.Limit()/2 {
			return d, errNoRoom
		}
		b.releases = append(b.releases, s.v.Cache.Reserve(reserveBytes))
	}
	return d, nil
}

// note adds the entries of a batch that commits at ts, or is prepared if that is 0. Only the applier calls it.
func (s *Sets) note(batch *storage.Batch, ts hlc.Timestamp) {
	if s.count.Load() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.evictLocked(func(b *setIndex) bool {
		return optional.Step(s.v.logger, "MaxSim list update", func() error { return s.noteLocked(b, batch, ts) }) != nil
	})
}

func (s *Sets) noteLocked(b *setIndex, batch *storage.Batch, ts hlc.Timestamp) error {
	for op := range batch.Ops() {
		if index, ok := tablecodec.IndexOfKey(op.Key); !ok || index != b.x.StorageID() {
			continue
		}
		b.changes, b.newest = b.changes+1, max(b.newest, ts)
		if op.Tombstone || op.Kind != storage.OpPut && op.Kind != storage.OpPutMoved && op.Kind != storage.OpVersion {
			continue
		}
		switch d, err := s.admitLocked(b, op.Key); {
		case err != nil:
			return err
		case len(d.Sketch) == 0:
		case b.lists == nil:
			b.queue = append(b.queue, d)
		default:
			b.lists.Add(d)
		}
	}
	return nil
}

// noteTime notes the commit of a prepared transaction, which may have had entries.
func (s *Sets) noteTime(ts hlc.Timestamp) {
	if s.count.Load() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.mu.all {
		b.newest = max(b.newest, ts)
	}
}

// evict drops lists, also those that are being built.
func (s *Sets) evict(gone func(*setIndex) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.evictLocked(gone)
}

func (s *Sets) evictLocked(gone func(*setIndex) bool) {
	for _, b := range slices.Clone(s.mu.all) {
		if gone(b) {
			for _, release := range b.releases {
				release()
			}
			s.mu.all = slices.DeleteFunc(s.mu.all, func(o *setIndex) bool { return o == b })
		}
	}
	s.count.Store(int32(len(s.mu.all)))
}
