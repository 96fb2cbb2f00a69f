package vecstore

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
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
			o.request(layout.t, layout.x, layout.Sorting)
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
