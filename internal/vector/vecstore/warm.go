package vecstore

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// warmStepsPerPass bounds the warming of one index in a pass, so that it cannot starve other work.
var warmStepsPerPass = threshold.Of("vecstore.warmStepsPerPass", 8, 1, 4)

// warm caches rows of an index while the cache has free space. A standby reads all, since it gets no
// searches that would. A primary reads those written since it opened the index, unless that has an order, whose
// searches load no list and so could cache nothing.
func (v *Indexes) warm(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index) error {
	o := v.open(x.StorageID(), x.Shape)
	if !o.isLoaded() || o.failed() {
		return nil
	}
	building := !o.index.Ready()
	if building {
		if early, err := v.warmsDuringBackfill(o, t, x); !early {
			return err
		}
	}
	if !building {
		v.warmStore(ctx, t, x, o)
	}
	if o.warming.Fine != building {
		o.warming = vecindex.Warming{Fine: building}
	}
	if v.host.Serving() != nil || v.Orders.anyBuilt(o.oid) {
		if o.warming.Since != 0 {
			o.warming = vecindex.Warming{Fine: building}
		}
	} else {
		o.warming.Since = max(1, uint64(o.opened))
	}
	for range warmStepsPerPass {
		rows := rowLoader{v: v, t: t, x: x}
		more, err := o.warming.Step(o.index, rows.load)
		if rows.close(); errors.Is(err, vecindex.ErrMany) { // it was evicted meanwhile
			return nil
		}
		if err != nil || !more || ctx.Err() != nil {
			return err
		}
	}
	v.stillWarming = v.stillWarming || !building // nobody searches it yet
	v.Wake()
	return nil
}

// warmsDuringBackfill reports whether the node is a standby, and the index will exceed its cache. Such a
// node computes the fine codes while the primary's backfill does, so that this work is done when searches
// begin. Once the backfill has trained the lists, each call counts more of the table's rows until it can tell.
func (v *Indexes) warmsDuringBackfill(o *openIndex, t *tablecodec.Table, x *tablecodec.Index) (bool, error) {
	if v.host.Serving() == nil || x.Where != "" || o.index.View().Lists() == 0 {
		return false, nil
	}
	for range warmStepsPerPass {
		if o.counting.done || v.exceedsCache(x, o.counting.rows) {
			break
		}
		if err := o.counting.step(v.host.Store(), t.Rel.StorageID()); err != nil {
			return false, err
		}
	}
	return v.exceedsCache(x, o.counting.rows), nil
}

// Warm reports whether the node has loaded its indexes and filled their cache since it started.
func (v *Indexes) Warm() bool { return v.warmed.Load() }

// rowLoader reads the rows of one step of warming.
type rowLoader struct {
	v        *Indexes
	t        *tablecodec.Table
	x        *tablecodec.Index
	versions *storage.Lookup // nil before the first row
	vector   []float32
}

// load implements vecindex.LoadRow.
func (l *rowLoader) load(key string, at uint64) (_ []float32, payload func() []byte, ok bool, err error) {
	if l.versions == nil {
		l.v.host.PauseApply()() // the applier updates the index before the store
		if l.versions, err = l.v.host.Store().Lookup(); err != nil {
			return nil, nil, false, err
		}
		l.vector = make([]float32, l.x.Shape.Dims)
	}
	version, ok, err := l.versions.Committed(append(tablecodec.TablePrefix(l.t.Rel.StorageID()), key...), hlc.Timestamp(at))
	if rel, _ := l.v.host.Catalog().ByStorage(l.t.Rel.StorageID()); err != nil || !ok || rel == nil || !sameTypes(rel, l.t.Rel) {
		return nil, nil, false, err
	}
	vector, _, _ := l.t.StoredVector(l.x, l.vector, version.Value) // a search that needs the row reports a failure
	return vector, func() []byte {
		return Payload(l.t, l.x, txn.Row{Value: version.Value, Written: version.WriteTime})
	}, vector != nil, nil
}

func (l *rowLoader) close() {
	if l.versions != nil {
		l.versions.Close() // its reads have reported their errors
	}
}
