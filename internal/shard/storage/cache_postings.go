package storage

import (
	"container/list"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// listCache keeps the rows of often scanned prefixes in memory: the posting lists of inverted indexes.
//
// A list is cached only if the snapshot that read it met no intent and no newer version. The list is therefore also
// valid for every later snapshot, except for the keys written since. Apply records those keys, and the next reader
// rereads only them. A reader that the cache cannot serve scans the store.
type listCache struct {
	budget int // bytes
	// credit decides which prefixes are worth loading, and is indexed by a hash of the prefix. earned counts the
	// rows that uncached scans have read. A load may read listCreditFactor times as many, so queries that touch
	// little of a long list do not pay for all of it. After a load that was cut short, earned must exceed needed
	// before the next attempt.
	credit [4096]struct{ earned, needed atomic.Int64 }

	mu struct { // taken after Store.apply
		syncutil.Mutex
		entries []*cachedList // in order of prefix
		recent  list.List     // of *cachedList, the most recently used first
		bytes   int
	}
}

// cachedList is one entry of a listCache, whose mutex guards it.
type cachedList struct {
	prefix  string
	rows    *List         // nil during the first load
	since   hlc.Timestamp // the oldest snapshot that rows serves
	written []string      // keys that may differ from rows
	loading bool
	bytes   int
	place   *list.Element // nil once evicted
}

const (
	listCacheShare   = 4 // the cache's budget is the block cache's size divided by this
	listShare        = 4 // a list is loaded only if it fits in the cache's budget divided by this
	listCreditFactor = 4
	listEntryBytes   = 4096 // charged for each list, which also bounds their number
)

var (
	listBytesMax   = threshold.Of("storage.listBytesMax", 1<<30, 4<<10, 64<<10)
	listCreditMin  = threshold.Of("storage.listCreditMin", 64, 1, 16)
	listWrittenMax = threshold.Of("storage.listWrittenMax", 4096, 2, 64) // keys; a list with more changes is evicted
)

func (c *listCache) slot(prefix []byte) int { return int(crc32.ChecksumIEEE(prefix)) % len(c.credit) }

// Scanned records that a scan has read some rows under a prefix for which List returned nil. Enough such
// scans make List load the prefix.
func (sn *Snapshot) Scanned(prefix []byte, rows int) {
	if c := &sn.store.lists; rows >= listCreditMin {
		c.credit[c.slot(prefix)].earned.Add(int64(rows))
	}
}

// List returns the snapshot's rows under a key prefix from the store's cache, and loads them first if enough scans
// were reported to Scanned. If it returns nil, the caller must scan the store instead. Among all prefixes passed to
// List, none may begin with another, and none may end with the byte 0xFF.
func (sn *Snapshot) List(prefix []byte) *List {
	c := &sn.store.lists
	// A move can add to the base of an overlay, which the cache would not note.
	if _, overlaid := sn.store.OverlayOf(prefix); overlaid || sn.err != nil || sn.at < sn.store.Horizon() {
		return nil
	}
	if staged := sn.store.staged.now(); staged != nil && staged.overlaps(prefix, listEnd(prefix)) { // its keys are noted when it commits
		return nil
	}
	rows, known := c.current(prefix, sn.at)
	credit := &c.credit[c.slot(prefix)]
	if rows != nil || !known && credit.earned.Load() <= credit.needed.Load() {
		return rows
	}
	if !sn.store.apply.TryLock() { // with the lock, each write is either in the store or will be noted
		return nil
	}
	e, old, written := c.claim(prefix, sn.at)
	if sn.store.apply.Unlock(); e == nil {
		return nil
	}
	// An intent counts as a newer version. A reader that gets nil meets any error again in its scan.
	own := sn.store.Snapshot(sn.at, func(Intent) (hlc.Timestamp, error) { return hlc.Max, nil })
	defer own.Close()
	if old != nil {
		rows = patchList(own, old, len(prefix), written)
	} else {
		limit := listCreditFactor * credit.earned.Swap(0)
		if rows = loadList(own, prefix, int(limit), min(c.budget/listShare, listBytesMax)); rows != nil || own.Newer() != 0 {
			limit = 0
		}
		credit.needed.Store(min(limit, int64(c.budget)))
	}
	c.release(e, rows, sn.at, len(written))
	return rows
}

func listEnd(prefix []byte) []byte {
	end := slices.Clone(prefix)
	end[len(end)-1]++
	return end
}

// loadList reads the rows under a prefix. It returns nil if that fails, they exceed a limit, or a newer
// version exists.
func loadList(sn *Snapshot, prefix []byte, rowsMax, bytesMax int) *List {
	rows, it := newList(0, 0), sn.Scan(prefix, listEnd(prefix), false)
	fits := func() bool { return rows.Len() <= rowsMax && rows.bytes() <= bytesMax && sn.Newer() == 0 }
	for fits() && it.Next() {
		key, value, _ := it.Row()
		rows.add(key[len(prefix):], value)
	}
	if it.Close() != nil || !fits() {
		return nil
	}
	return rows
}

// patchList returns a copy of old in which the written keys are read again, or nil if that fails or a newer
// version exists.
func patchList(sn *Snapshot, old *List, prefixBytes int, written []string) *List {
	slices.Sort(written)
	written = slices.Compact(written)
	found, added := make([]Version, len(written)), 0
	for i, key := range written {
		v, ok, err := sn.Get([]byte(key))
		if err != nil || sn.Newer() != 0 {
			return nil
		}
		found[i] = Version{Key: []byte(key[prefixBytes:]), Value: v.Value, Tombstone: !ok}
		added += len(key) + len(v.Value)
	}
	rows, next := newList(old.Len()+len(found), len(old.data)+added), 0
	for _, v := range found {
		rows.addRange(old, next, old.Search(next, v.Key))
		if next = old.Search(next, append(v.Key, 0)); !v.Tombstone {
			rows.add(v.Key, v.Value)
		}
	}
	rows.addRange(old, next, old.Len())
	return rows
}

// find returns the index of the entry whose prefix begins key, or else of the next entry.
func (c *listCache) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(c.mu.entries, key, func(e *cachedList, key []byte) int {
		switch key = key[:min(len(key), len(e.prefix))]; {
		case e.prefix < string(key):
			return -1
		case e.prefix == string(key):
			return 0
		}
		return 1
	})
}

// current returns the cached rows of a prefix if they are valid at a timestamp, and reports whether it has an
// entry.
func (c *listCache) current(prefix []byte, at hlc.Timestamp) (_ *List, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, known := c.find(prefix)
	if !known {
		return nil, false
	}
	e := c.mu.entries[i]
	if c.mu.recent.MoveToFront(e.place); len(e.written) > 0 || at < e.since {
		return nil, true
	}
	return e.rows, true
}

// claim makes the caller the only loader of a prefix until release, and returns its old rows and the keys
// written since. e is nil if another is loading, or the snapshot is too old for the entry.
func (c *listCache) claim(prefix []byte, at hlc.Timestamp) (e *cachedList, old *List, written []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, known := c.find(prefix)
	if !known {
		e = &cachedList{prefix: string(prefix)}
		e.place, c.mu.entries = c.mu.recent.PushFront(e), slices.Insert(c.mu.entries, i, e)
	}
	if e = c.mu.entries[i]; e.loading || at < e.since {
		return nil, nil, nil
	}
	e.loading = true
	return e, e.rows, slices.Clone(e.written)
}

// release ends the claim on e. If rows is not nil, it caches them for snapshots from at on, and forgets the first
// reflected keys of e.written, whose changes rows already include. It evicts the entry if rows are too large, or if
// its first load has failed.
func (c *listCache) release(e *cachedList, rows *List, at hlc.Timestamp, reflected int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch e.loading = false; {
	case e.place == nil:
	case rows != nil && rows.bytes() <= listBytesMax:
		e.rows, e.since, e.written = rows, at, slices.Clone(e.written[reflected:])
		c.charge(e, listEntryBytes+rows.bytes()-e.bytes)
	case rows != nil || e.rows == nil:
		c.evict(e)
	}
}

func (c *listCache) charge(e *cachedList, bytes int) {
	for e.bytes, c.mu.bytes = e.bytes+bytes, c.mu.bytes+bytes; c.mu.bytes > c.budget; {
		c.evict(c.mu.recent.Back().Value.(*cachedList))
	}
}

func (c *listCache) evict(e *cachedList) {
	i, _ := c.find([]byte(e.prefix))
	c.mu.recent.Remove(e.place)
	c.mu.entries, c.mu.bytes, e.place = slices.Delete(c.mu.entries, i, i+1), c.mu.bytes-e.bytes, nil
}

// note records in the cached lists which of their keys a batch is about to write. The store's apply lock must
// be held.
func (c *listCache) note(b *pebble.Batch) {
	const stringBytes = 32
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := b.Reader(); len(c.mu.entries) > 0 && len(r) > 0; {
		kind, key, end, _, err := r.Next()
		if err != nil { // writing it will fail too
			return
		}
		if key[0] != spaceData {
			continue
		}
		key = userKey(key[:split(key)])
		switch i, found := c.find(key); {
		case kind == pebble.InternalKeyKindRangeDelete:
			for i < len(c.mu.entries) && (end[0] != spaceData || c.mu.entries[i].prefix < string(userKey(end))) {
				c.evict(c.mu.entries[i])
			}
		case !found:
		case len(c.mu.entries[i].written) == listWrittenMax:
			c.evict(c.mu.entries[i])
		default:
			e := c.mu.entries[i]
			e.written = append(e.written, string(key))
			c.charge(e, stringBytes+len(key))
		}
	}
}
