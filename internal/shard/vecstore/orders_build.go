package vecstore

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/vecindex"
)

// orderLayout turns row versions into the members of an order. It is immutable.
type orderLayout struct {
	id    catalog.StorageID
	t     *tablecodec.Table
	x, by *tablecodec.Index // by is nil for the order of row keys
	need  []bool            // the columns of by's entries
}

func newOrderLayout(t *tablecodec.Table, x, by *tablecodec.Index) orderLayout {
	var key []int
	for _, k := range t.Rel.PrimaryKey.Keys {
		key = append(key, int(k.Column)-1)
	}
	return orderLayout{id: orderID(by), t: t, x: x, by: by, need: t.ColumnsOf(by, key)}
}

func (l *orderLayout) name() string {
	if l.by == nil {
		return l.t.Rel.PrimaryKey.Name
	}
	return l.by.Name
}

// position returns a row version's key in the order, or nil if the B-tree has no entry for it.
func (l *orderLayout) position(v storage.Version) ([]byte, error) {
	if l.by == nil {
		return v.Key[tablecodec.IndexPrefixBytes:], nil
	}
	row, err := l.t.DecodeInPlace(v.Value, l.need)
	if err != nil {
		return nil, err
	}
	e, in, err := l.t.Entry(l.by, tablecodec.UnitOfRowKey(v.Key), row)
	if !in || err != nil {
		return nil, err
	}
	return e.Key[tablecodec.IndexPrefixBytes:], nil
}

// member returns a row version as a member. ok is false if either index excludes it. buf has space for its vector.
func (l *orderLayout) member(v storage.Version, buf []float32) (_ vecindex.Member, ok bool, err error) {
	key, err := l.position(v)
	if key == nil {
		return vecindex.Member{}, false, err
	}
	vector, in, err := l.t.StoredVector(l.x, buf, v.Value)
	return vecindex.Member{Key: key, RowKey: len(v.Key) - tablecodec.IndexPrefixBytes, Created: uint64(v.Time), Vector: vector}, in && err == nil, err
}

// add makes a row version a member, unless either index excludes it.
func (r *order) add(v storage.Version, buf []float32) error {
	m, ok, err := r.layout.member(v, buf)
	if ok {
		r.codes.Add(m)
	}
	return err
}

// orderStepRows is the number of rows that an order takes in between two calls of Tidy.
var orderStepRows = threshold.Of("vecstore.orderStepRows", 4096, 16, 256)

// build adds the rows that were committed before the applier began to note them, and then the notes so far.
func (r *order) build(ctx context.Context, host Host) error {
	// A large transaction is resolved part by part, so a row may follow its entry in the vector index, of
	// which there is no note.
	resume := host.PauseApply()
	began := r.store.Visible()
	for resume(); host.OldestPrepared() <= began; {
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	floor, err := r.addTable(ctx, host)
	if err == nil {
		err = cmp.Or(r.tidy(), r.drain(ctx))
	}
	if err == nil {
		r.floor.Store(uint64(floor))
	}
	return err
}

// addTable adds the table's rows in the order's sequence, so that each chunk is packed once. It scans them and
// sorts their codes, since following the B-tree would read a block for each row. None of its snapshots is above floor.
func (r *order) addTable(ctx context.Context, host Host) (floor hlc.Timestamp, err error) {
	added := 0
	add := func(key, coded []byte) error {
		r.codes.AddCoded(key, coded)
		if added++; added%orderStepRows != 0 {
			return nil
		}
		return cmp.Or(context.Cause(ctx), r.tidy())
	}
	if r.layout.by == nil {
		return r.scanCoded(ctx, host, add)
	}
	sorter := host.NewSorter()
	defer sorter.Close() // a file that is to vanish
	floor, err = r.scanCoded(ctx, host, func(key, coded []byte) error {
		if added++; added%orderStepRows == 0 && sorter.Spilled() && host.SpareBytes() <= 0 {
			return errNoSpill
		}
		return sorter.Add(key, coded)
	})
	if err == nil {
		err = sorter.Each(add)
	}
	return floor, err
}

// scanCoded calls f with the key and the codes of each row's member.
func (r *order) scanCoded(ctx context.Context, host Host, f func(key, coded []byte) error) (floor hlc.Timestamp, err error) {
	prefix, buf := tablecodec.TablePrefix(r.layout.t.Rel.StorageID()), make([]float32, r.layout.x.Shape.Dims)
	var coded []byte
	running := func() (bool, error) { return ctx.Err() == nil, context.Cause(ctx) }
	for from := prefix; from != nil && err == nil; {
		from, err = scanChunk(r.store, from, tablecodec.PrefixEnd(prefix), running, func(v storage.Version) error {
			m, ok, err := r.layout.member(v, buf)
			if !ok {
				return err
			}
			coded = r.codes.AppendCoded(coded[:0], m)
			return f(m.Key, coded)
		})
		if err == nil && !r.definedIn(host.Catalog()) {
			err = errOrderObsolete
		}
	}
	return r.store.Visible(), err
}
