package vecstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// A primary announces each of its orders by a key in the store, which the log takes to its standbys. They build the same
// orders, so that a promoted one has them. A primary that has lost an order's file builds it again too.

// announcementTag begins the key of an announcement, whose value is an orderDefinition.
const announcementTag = 'O'

func (d orderDefinition) announcementKey() string {
	sum := sha256.Sum256(d.encode())
	return string(announcementTag) + string(sum[:16])
}

// standbyRetry is how long a standby waits before it builds an announced order that has ended there.
var standbyRetry = threshold.Of("vecstore.standbyRetry", time.Hour, time.Second, time.Minute)

// announcements is what a node knows of the announcements in its store.
type announcements struct {
	current atomic.Bool                // no record has changed them since they were read
	all     map[string]orderDefinition // by key; belongs to the maintenance worker
}

// refresh reads the announcements if they have changed.
func (a *announcements) refresh(host Host) error {
	if a.current.Swap(true) {
		return nil
	}
	host.PauseApply()() // the applier reports a change before the store has it
	sn := host.Store().Snapshot(host.Store().Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan([]byte{announcementTag}, []byte{announcementTag + 1}, false)
	for a.all = map[string]orderDefinition{}; it.Next(); {
		var d orderDefinition
		if json.Unmarshal(it.Version().Value, &d) != nil {
			d = orderDefinition{} // which names no table
		}
		a.all[string(it.Version().Key)] = d
	}
	err := errors.Join(it.Err(), it.Close())
	if err != nil {
		a.current.Store(false)
	}
	return err
}

// followAnnouncements starts the announced orders that this node lacks. A primary also announces its own, and withdraws
// those that have ended. Only the maintenance worker calls it.
func (o *Orders) followAnnouncements(ctx context.Context, cat *catalog.Catalog) error {
	host, a := o.v.host, &o.announced
	if err := a.refresh(host); err != nil {
		return err
	}
	var changes storage.Batch
	primary, present := host.Serving() == nil, map[string]bool{}
	for r := range o.byTable().all {
		_, announced := a.all[r.key]
		if present[r.key] = true; r.mirrored.Swap(announced && !primary) && !announced {
			r.unwanted.Store(true)
		}
		if primary && !announced && !r.notes.lost.Load() {
			changes.Put([]byte(r.key), r.layout.definition().encode())
		}
	}
	for key, d := range a.all {
		if present[key] {
			continue
		}
		layout, ok := d.layout(ctx, host, cat)
		switch ended, over := o.endOf(key); {
		case primary && (!ok || over):
			changes.Delete([]byte(key))
		case ok && (!over || time.Since(ended) > standbyRetry) && !o.pauses(layout.subject):
			if hasRows(host.Store(), d.Table) {
				o.request(layout.t, layout.x, layout.Sorting)
			}
		}
	}
	if o.forgetEnds(a.all, present); changes.Count() == 0 {
		return nil
	}
	return host.LogBatch(ctx, &changes)
}

// endOf returns when the order of an announcement has ended on this node, unless that only lost its checkpoint.
func (o *Orders) endOf(key string) (_ time.Time, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at, ok := o.mu.ended[key]
	return at, ok
}

func (o *Orders) forgetEnds(announced map[string]orderDefinition, present map[string]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for key := range o.mu.ended {
		if _, ok := announced[key]; !ok && !present[key] {
			delete(o.mu.ended, key)
		}
	}
}

// pauses reports whether a failure keeps the orders of some vectors from being built now.
func (o *Orders) pauses(s subject) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	d := o.mu.demand[s]
	return d != nil && time.Now().Before(d.after)
}

// Follow announces the orders that the source of a move keeps of the tables for which moves returns true. The target and its
// standbys then code the rows as they arrive, and have the orders when they begin to serve them.
func (o *Orders) Follow(ctx context.Context, moves func(*catalog.Relation) bool, fetch Fetch) error {
	newest := map[string]storage.Version{}
	err := fetch(ctx, [][2][]byte{{{announcementTag}, {announcementTag + 1}}}, func(v storage.Version) {
		if _, seen := newest[string(v.Key)]; !seen {
			newest[string(v.Key)] = storage.Version{Value: bytes.Clone(v.Value), Tombstone: v.Tombstone}
		}
	})
	if err != nil {
		return err
	}
	var changes storage.Batch
	cat := o.v.host.Catalog()
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		var d orderDefinition
		if v := newest[key]; v.Tombstone || json.Unmarshal(v.Value, &d) != nil {
			continue
		}
		l, ok := d.layout(ctx, o.v.host, cat)
		if ok && moves(l.t.Rel) && !o.has(l.subject, l.Sorting) && o.rivals(l.subject, l.Sorting) == nil {
			changes.Put([]byte(d.announcementKey()), d.encode())
		}
	}
	if changes.Count() == 0 {
		return nil
	}
	return o.v.host.LogBatch(ctx, &changes)
}

// hasRows reports whether a table has a row. An order is centred on those that it finds at its start.
func hasRows(store *storage.Store, table catalog.StorageID) bool {
	end, _ := endOfRows(store, tablecodec.TablePrefix(table)) // after an error the next pass asks again
	return end != nil
}
