package vecstore

import (
	"bytes"
	"cmp"
	"context"
	"slices"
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

// add makes a row version a member, unless either index excludes it. buf has space for its vector.
func (r *order) add(v storage.Version, buf []float32) error {
	key, err := r.layout.position(v)
	if key == nil {
		return err
	}
	vector, in, err := r.layout.t.StoredVector(r.layout.x, buf, v.Value)
	if in && err == nil {
		r.codes.Add(vecindex.Member{Key: key, RowKey: len(v.Key) - tablecodec.IndexPrefixBytes, Created: uint64(v.Time), Vector: vector})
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
	prefix := tablecodec.TablePrefix(r.layout.t.Rel.StorageID())
	if r.layout.by != nil {
		prefix = tablecodec.IndexPrefix(r.layout.id)
	}
	var floor hlc.Timestamp
	for from := prefix; from != nil; {
		sn := r.store.Snapshot(r.store.Visible(), skipIntents)
		next, err := r.addRange(ctx, sn, from, tablecodec.PrefixEnd(prefix))
		sn.Close()
		if err = cmp.Or(err, r.tidy()); err != nil {
			return err
		}
		if !r.definedIn(host.Catalog()) {
			return errOrderObsolete
		}
		from, floor = next, sn.Time()
	}
	if err := r.drain(ctx); err != nil {
		return err
	}
	r.floor.Store(uint64(floor))
	return nil
}

// addRange adds the rows of the first keys in a range of the B-tree or the table. It returns the key at which to
// go on, or nil after the last.
func (r *order) addRange(ctx context.Context, sn *storage.Snapshot, lo, hi []byte) (next []byte, err error) {
	it := sn.Scan(lo, hi, false)
	defer it.Close()
	it.Heed(ctx)
	rows, err := r.store.Lookup()
	if err != nil {
		return nil, err
	}
	defer rows.Close() // its reads report their errors
	buf := make([]float32, r.layout.x.Shape.Dims)
	for n := 0; it.Next() && ctx.Err() == nil; n++ {
		v, ok := it.Version(), true
		if n == orderStepRows {
			return slices.Clone(v.Key), nil
		}
		if r.layout.by != nil {
			v, ok, err = r.rowOf(rows, v.Key, sn.Time())
		}
		if ok && err == nil {
			err = r.add(v, buf)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, cmp.Or(it.Err(), context.Cause(ctx))
}

// rowOf returns the row of a B-tree's entry at a snapshot. ok is false for an entry that a move has left behind.
func (r *order) rowOf(rows *storage.Lookup, entry []byte, at hlc.Timestamp) (v storage.Version, ok bool, err error) {
	key, _, err := r.layout.by.RowKeyOf(r.layout.t.Rel.StorageID(), entry)
	if err != nil {
		return v, false, err
	}
	if v, ok, err = rows.At(key, at); !ok || v.Tombstone || err != nil {
		return v, false, err
	}
	position, err := r.layout.position(v)
	return v, bytes.Equal(position, entry[tablecodec.IndexPrefixBytes:]), err
}
