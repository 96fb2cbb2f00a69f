// Package purge frees the storage of dropped tables and indexes by range.
//
// DROP writes one marker for each key prefix, in its own transaction, and leaves the keys in place for
// older snapshots, pins and branches. Each node removes them once its garbage collection horizon has
// passed the marker. That is not logged, because a standby has snapshots that its primary does not know.
package purge

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// Prefix begins all keys of one table or index.
type Prefix = storage.OverlayPrefix

// markerPrefix shares its first byte with the pins, so a joining shard copies the markers too.
const markerPrefix = "Cx"

var markersLo, markersHi = []byte(markerPrefix), tablecodec.PrefixEnd([]byte(markerPrefix))

// MarkerKey returns the key that a transaction writes to retire a prefix.
func MarkerKey(prefix []byte) []byte { return append([]byte(markerPrefix), prefix...) }

// A move that began before a DROP can deliver keys after their purge. A marker therefore stays for
// markerLife, and its prefix is checked again every recheckEvery.
const markerLife = 24 * time.Hour

var recheckEvery = threshold.Of("purge.recheckEvery", time.Hour, 10*time.Second, time.Minute)

// flushAbove is the size on disk from which a purge flushes the store: Pebble deletes files only for
// range deletions that have left the memtable.
var flushAbove = threshold.Of[uint64]("purge.flushAbove", 1<<20, 1<<10, 32<<10)

// Purger remembers which markers a node has dealt with, so that an idle node reads nothing. Its zero
// value is ready. One goroutine at a time may use it.
type Purger struct {
	store   *storage.Store
	since   time.Time // of the last check of all prefixes
	purged  map[Prefix]bool
	version uint64 // of the catalog in the last run
	pending bool   // the last run left a marker for later
}

// Run purges the prefixes whose markers are at or below the store's horizon, unless a branch reads
// them. released must confirm that no table or index has or can get a prefix: a node that has joined a
// cluster may hold markers of its earlier catalog. version is that of the newest catalog. Only
// definitions write markers, so Run reads none while it stays the same.
func (p *Purger) Run(ctx context.Context, store *storage.Store, version uint64, released func(Prefix) bool) error {
	if store != p.store || time.Since(p.since) >= recheckEvery {
		*p = Purger{store: store, since: time.Now(), purged: map[Prefix]bool{}, pending: true}
	}
	if !p.pending && version == p.version {
		return nil
	}
	p.version, p.pending = version, true
	horizon := store.Horizon()
	pending := hlc.Timestamp(version) > store.Visible() // the definition's markers cannot be read yet
	markers, err := Retired(store)
	if err != nil {
		return err
	}
	inherited := map[Prefix]bool{}
	for prefix, overlay := range store.Overlays() {
		inherited[prefix], inherited[overlay.Base] = true, true
	}
	var freed uint64
	var removed []Prefix
	for prefix, dropped := range markers {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch {
		case p.purged[prefix]:
		case dropped > horizon || inherited[prefix] || !released(prefix):
			pending = true
		default:
			bytes, err := remove(store, prefix, horizon.Millis()-dropped.Millis() > markerLife.Milliseconds())
			if err != nil {
				return err
			}
			if freed, p.purged[prefix] = freed+bytes, true; bytes > 0 {
				removed = append(removed, prefix)
			}
		}
	}
	if p.pending = pending; freed < flushAbove {
		return nil
	}
	return reclaim(ctx, store, removed)
}

// deletionWait gives Pebble time to delete whole files unread, before a compaction would read them.
const deletionWait = time.Second

// reclaim returns the disk space of purged prefixes.
func reclaim(ctx context.Context, store *storage.Store, prefixes []Prefix) error {
	if err := store.Flush(); err != nil {
		return err
	}
	select {
	case <-time.After(deletionWait):
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, prefix := range prefixes {
		if err := store.Reclaim(ctx, prefix[:], tablecodec.PrefixEnd(prefix[:])); err != nil {
			return err
		}
	}
	return nil
}

// Retired returns the commit time of each retired prefix.
func Retired(store *storage.Store) (markers map[Prefix]hlc.Timestamp, err error) {
	snapshot := store.Snapshot(store.Visible(), func(storage.Intent) (hlc.Timestamp, error) { return 0, nil })
	defer snapshot.Close()
	it := snapshot.Scan(markersLo, markersHi, false)
	defer func() { err = errors.Join(err, it.Close()) }()
	markers = map[Prefix]hlc.Timestamp{}
	for it.Next() {
		markers[Prefix(it.Version().Key[len(markerPrefix):])] = it.Version().Time
	}
	return markers, nil
}

// remove deletes the keys of a prefix, and then its marker if that has expired. It returns the bytes
// that the keys took in files.
func remove(store *storage.Store, prefix Prefix, expired bool) (uint64, error) {
	lo, hi := prefix[:], tablecodec.PrefixEnd(prefix[:])
	bytes, err := store.Size(lo, hi)
	if err != nil {
		return 0, err
	}
	found, err := store.Purge(lo, hi)
	if err == nil && expired {
		_, err = store.Purge(MarkerKey(lo), tablecodec.PrefixEnd(MarkerKey(lo)))
	}
	if !found {
		bytes = 0
	}
	return bytes, err
}
