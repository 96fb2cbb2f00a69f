package vecstore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// OrdersPrefix begins the keys of the derived data of all orders.
const OrdersPrefix = ordersPrefix

// Erase deletes the codes of a table's former rows that this node keeps beside the entries. It packs the stored lists
// that have changed, and gives up the table's orders, which are then built again.
func (v *Indexes) Erase(ctx context.Context, t *tablecodec.Table) error {
	for _, x := range t.Vectors {
		if err := v.eraseFromPacks(ctx, t, x); err != nil {
			return err
		}
	}
	table := t.Rel.StorageID()
	orders := v.Orders.byTable()[table]
	for _, r := range orders {
		r.lose(errCheckpoint)
	}
	for slices.ContainsFunc(v.Orders.byTable()[table], func(r *order) bool { return slices.Contains(orders, r) }) {
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (v *Indexes) eraseFromPacks(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index) error {
	v.mu.Lock()
	o := v.mu.open[x.StorageID()]
	stored := o != nil && o.lists != nil
	v.mu.Unlock()
	for from := uint32(0); stored && ctx.Err() == nil; {
		if o.failed() {
			v.Evict(x.StorageID())
			return nil
		}
		packing, err := v.nextPacking(o, t, x, func(load vecindex.Load) (*vecindex.Packing, error) {
			return o.index.NextErasingPacking(from, load)
		})
		if errors.Is(err, vecindex.ErrMany) { // it was evicted meanwhile, with its lists
			return nil
		}
		if packing == nil || err != nil {
			return err
		}
		if err := v.changeLists(o, packing.Store); err != nil {
			return err
		}
		from = packing.End()
	}
	return context.Cause(ctx)
}
