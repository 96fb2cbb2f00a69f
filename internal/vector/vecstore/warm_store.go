package vecstore

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

var (
	// storeWarmEvery is how often a standby warms the store again for an index, while writes replace the store's files.
	storeWarmEvery = threshold.Of("vecstore.storeWarmEvery", 10*time.Minute, 5*time.Second, time.Minute)
	// storeWarmLogBytes is the least log after which a warming is outdated. A needless one would take the disk from the first
	// searches of a new primary.
	storeWarmLogBytes = threshold.Of[uint64]("vecstore.storeWarmLogBytes", 64<<20, 1<<10, 64<<10)
)

// storeWarming describes a warming of the store for an index. The zero value stands for none.
type storeWarming struct {
	at      time.Time
	applied uint64 // LSN
	standby bool
}

// isDueAfter reports whether a warming is worth running after the last one. Searches keep a primary's store warm, so there
// it runs only after a start or a promotion.
func (w storeWarming) isDueAfter(last storeWarming) bool {
	switch {
	case last.at.IsZero():
		return true
	case w.applied < last.applied+storeWarmLogBytes:
		return false
	case w.standby:
		return w.at.Sub(last.at) >= storeWarmEvery
	}
	return last.standby
}

// warmStore begins to prepare the store for the searches of an index whose vectors exceed the cache, if that is due and
// no other index is having its turn. Only the maintenance worker calls it.
func (v *Indexes) warmStore(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, o *openIndex) {
	if !t.HasSummaries() || !v.exceedsCache(x, int64(o.index.View().Rows())) {
		return
	}
	store := v.host.Store()
	now := storeWarming{time.Now(), uint64(store.Applied().LSN), v.host.Serving() != nil}
	if !now.isDueAfter(o.storeWarming) || !v.warmsStore.CompareAndSwap(false, true) {
		return
	}
	o.storeWarming = now
	prefix, worker := tablecodec.TablePrefix(t.Rel.StorageID()), v.pace.worker
	v.host.Go(func() {
		defer v.warmsStore.Store(false)
		err := optional.Step(v.logger, "store warming", func() error {
			return store.WarmValues(ctx, prefix, tablecodec.PrefixEnd(prefix), v.Cache.Limit()/2, worker)
		})
		if err != nil && ctx.Err() == nil { // a search that needs those blocks reports it
			v.logger.Debug("warming the store failed", "err", err)
		}
	})
}
