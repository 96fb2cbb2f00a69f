package vecstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

var (
	// orderStepRows is the number of rows that an order takes in between two calls of Tidy.
	orderStepRows = threshold.Of("vecstore.orderStepRows", 4096, 16, 256)
	// sampledRows is the number of rows after which the sample for a centre becomes one row sparser.
	sampledRows = threshold.Of("vecstore.sampledRows", 128, 2, 16)
	// sampledChunks is the number of chunks of rows that the sample is taken from.
	sampledChunks = threshold.Of("vecstore.sampledChunks", 10, 1, 2)
)

// memberBuffers is memory that is reused for coding one row after another.
type memberBuffers struct {
	vector []float32
	coded  []byte
	bare   []byte
}

func (r *order) newBuffers() *memberBuffers {
	return &memberBuffers{vector: make([]float32, r.layout.x.Shape.Dims)}
}

// code calls f with the key and the codes of each member of a row version. It has none if an index excludes it.
func (r *order) code(v storage.Version, b *memberBuffers, f func(key, coded []byte) error) error {
	keys, err := r.layout.positions(v)
	if len(keys) == 0 {
		return err
	}
	vector, in, err := r.layout.t.StoredVector(r.layout.x, b.vector, v.Value)
	if !in || err != nil {
		return err
	}
	r.units.add(v.Key, 1)
	r.width.Store(int64(len(keys)))
	member := vecindex.Member{RowKey: len(v.Key) - tablecodec.IndexPrefixBytes, Created: uint64(v.Time), Vector: vector}
	b.coded = r.codes.AppendCoded(b.coded[:0], member)
	b.bare = vecindex.AppendBare(b.bare[:0], member)
	for i := 0; i < len(keys) && err == nil; i++ {
		if r.layout.isPosting(keys[i]) {
			err = f(keys[i], b.bare)
		} else {
			err = f(keys[i], b.coded)
		}
	}
	return err
}

// endBytes is the size of a coded end, which no member's codes have: the times of the version and of its end.
const endBytes = 16

// enter adds a coded member to the order, or records a coded end or renewal.
func (r *order) enter(key, coded []byte) {
	switch len(coded) {
	case endBytes:
		r.codes.End(key, binary.BigEndian.Uint64(coded), binary.BigEndian.Uint64(coded[8:]))
	case renewalBytes:
		r.codes.Renew(key, binary.BigEndian.Uint64(coded), binary.BigEndian.Uint64(coded[8:]))
	default:
		r.codes.AddCoded(key, coded)
	}
}

// enterAndJournal is enter for the resolution of a note.
func (r *order) enterAndJournal(key, coded []byte) {
	r.enter(key, coded)
	r.journal.add(key, coded)
}

// end records that a row version was replaced or deleted at a time.
func (r *order) end(v storage.Version, at hlc.Timestamp) {
	keys, _ := r.layout.positions(v) // without them, its members only stay longer
	if len(keys) > 0 {
		r.units.add(v.Key, -1)
	}
	coded := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, endBytes), uint64(v.Time)), uint64(at))
	for _, key := range keys {
		r.enterAndJournal(key, coded)
	}
}

// orderBuild is the state of one order's build. It leaves the notes for its end, so that no load of the table
// can hold it up.
type orderBuild struct {
	*order
	v      *Indexes
	worker *throttle.Worker
	began  time.Time // of the current step
	// bytes and paid are the size of the rows that were read, and how much of that the scheduler need not be told.
	// A table within the size of the cache is probably in memory.
	bytes, paid int64
	added       int
}

// build adds the rows that were committed before the applier began to note them, and the notes so far.
func (r *order) build(ctx context.Context, v *Indexes) error {
	b := &orderBuild{order: r, v: v, worker: v.Scheduler.Worker("vector orders", throttle.Job), began: time.Now(), paid: v.Cache.Limit()}
	if r.unlisted != nil {
		if err := b.sampleCentre(ctx); err != nil {
			return err
		}
	}
	// The applier does not note the rows of transactions that were prepared before now.
	resume := v.host.PauseApply()
	began := r.store.Visible()
	for resume(); v.host.OldestPrepared() <= began; b.began = time.Now() {
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	floor, err := b.addTable(ctx)
	if err == nil {
		err = cmp.Or(r.tidy(), r.settle(ctx, v.host))
	}
	if b.worker.Charge(throttle.Cost{Time: time.Since(b.began)}); err == nil {
		r.floor.Store(uint64(floor))
	}
	return err
}

// sampleCentre centres the codes on a sample of the table's first rows. It gets sparser as it goes, since their
// number is unknown.
func (b *orderBuild) sampleCentre(ctx context.Context) (err error) {
	from, vector := tablecodec.TablePrefix(b.layout.subject.table), b.newBuffers().vector
	end, rows, weight := tablecodec.PrefixEnd(from), 0, 0
	choose := func(hlc.Timestamp) (bool, error) {
		rows, weight = rows+1, weight+1
		return weight > rows/sampledRows, context.Cause(ctx)
	}
	for chunks := 0; from != nil && err == nil && chunks < sampledChunks; chunks++ {
		from, err = scanChunk(b.store, from, end, choose, func(v storage.Version) error {
			sample, _, err := b.layout.t.StoredVector(b.layout.x, vector, v.Value)
			b.codes.Sample(sample, weight)
			weight = 0
			return err
		})
	}
	return err
}

// addTable adds the table's rows in the order's sequence, so that each chunk is packed once. It scans them and
// sorts their codes, since following a B-tree would read a block for each row. None of its snapshots is above floor.
func (b *orderBuild) addTable(ctx context.Context) (floor hlc.Timestamp, err error) {
	add := func(key, coded []byte) error {
		b.codes.AddCoded(key, coded)
		if b.added++; b.added%orderStepRows != 0 {
			return nil
		}
		return cmp.Or(b.tidy(), context.Cause(ctx))
	}
	if b.layout.Tree == nil && len(b.layout.Fields) == 0 {
		return b.scanCoded(ctx, add)
	}
	sorter := b.v.host.NewSorter()
	defer sorter.Close() // a file that is to vanish
	floor, err = b.scanCoded(ctx, func(key, coded []byte) error {
		if b.added++; b.added%orderStepRows == 0 && sorter.Spilled() && b.v.host.SpareBytes() <= 0 {
			return errNoSpill
		}
		return sorter.Add(key, coded)
	})
	if err == nil {
		err = sorter.Each(add)
	}
	return floor, err
}

// scanCoded calls f with the key and the codes of each member of the rows that the applier has not noted.
func (b *orderBuild) scanCoded(ctx context.Context, f func(key, coded []byte) error) (floor hlc.Timestamp, err error) {
	from, buffers, noted := tablecodec.TablePrefix(b.layout.subject.table), b.newBuffers(), b.store.Visible()
	end, err := endOfRows(b.store, from)
	unnoted := func(written hlc.Timestamp) (bool, error) { return written <= noted, context.Cause(ctx) }
	for from != nil && end != nil && err == nil {
		from, err = scanChunk(b.store, from, end, unnoted, func(v storage.Version) error {
			b.bytes += int64(len(v.Value))
			return b.code(v, buffers, f)
		})
		if err == nil && !b.definedIn(b.v.host.Catalog()) {
			err = errOrderObsolete
		}
		if err == nil && from != nil {
			err = b.pace(ctx)
		}
	}
	return b.store.Visible(), err
}

// endOfRows returns the key after a table's last row, or nil if it has none. A scan up to there ends, however fast
// rows are appended.
func endOfRows(store *storage.Store, prefix []byte) (end []byte, _ error) {
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), true)
	if it.Summaries(storage.AnyLayout); it.Next() {
		end = append(append(end, it.Version().Key...), 0)
	}
	return end, errors.Join(it.Err(), it.Close())
}

// pace ends a step of the scan: it waits for the scheduler.
func (b *orderBuild) pace(ctx context.Context) error {
	cost := throttle.Cost{Time: time.Since(b.began), Bytes: max(0, b.bytes-b.paid)}
	err := b.worker.Pace(ctx, cost)
	b.began, b.paid = time.Now(), max(b.paid, b.bytes)
	return err
}
