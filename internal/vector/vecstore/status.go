package vecstore

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// Status describes a vector index that is in memory on this node. Package shard converts it to
// its VectorStatus, so the two must have the same fields.
type Status struct {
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

// Statuses describes the indexes in memory, ordered by table and name.
func (v *Indexes) Statuses() []Status {
	cat := v.host.Catalog()
	if cat == nil {
		return nil
	}
	v.mu.Lock()
	open := maps.Clone(v.mu.open) // the applier needs mu, and sizes may require disk reads
	v.mu.Unlock()
	var out []Status
	for _, rel := range cat.VectorIndexed() {
		for _, x := range rel.Indexes {
			if o := open[x.StorageID()]; o != nil {
				status := o.status(v.host.Store())
				status.Database, status.Table, status.Index = cat.In(rel.Database).Database().Name, rel.Name, x.Name
				status.OrderedBy, status.OrderedBytes = describeOrders(v.Orders.ofIndex(x.StorageID()))
				out = append(out, status)
			}
		}
	}
	slices.SortFunc(out, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index))
	})
	return out
}

func (o *openIndex) status(store *storage.Store) Status {
	v := o.index.View()
	state := v.State()
	status := Status{
		Ready: state.Ready, Rows: v.Rows(), Lists: v.Lists(), Bytes: v.Bytes(), Measured: int(state.Rows), Backlog: o.backlog.rows.Load(),
	}
	if !v.Outdated() {
		status.Recall = float64(state.Recall)
	}
	if state.MeasuredAt != 0 {
		status.MeasuredAt = hlc.Timestamp(state.MeasuredAt).Time()
	}
	prefix := tablecodec.IndexPrefix(o.oid)
	if bytes, err := store.Size(prefix, tablecodec.PrefixEnd(prefix)); err == nil { // a closed store reports no size
		lists, _ := store.DerivedSize(prefix, tablecodec.PrefixEnd(prefix))
		status.DiskBytes = int64(bytes + lists)
	}
	return status
}

// Progress tracks the running backfill of a vector index. Package shard converts it to its
// Building, so the two must have the same fields.
type Progress struct {
	Table, Index types.OID
	Phase        atomic.Pointer[string] // as pg_stat_progress_create_index shows it
	Total, Done  atomic.Int64           // rows
	Lockers      atomic.Int64           // transactions that the backfill waits for
}

func (p *Progress) setPhase(name string) { p.Phase.Store(&name) }

// Backfills returns the progress of the running backfills, ordered by index OID.
func (v *Indexes) Backfills() []*Progress {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.SortedFunc(maps.Values(v.mu.backfills), func(a, b *Progress) int { return cmp.Compare(a.Index, b.Index) })
}
