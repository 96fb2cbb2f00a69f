package vecstore

import (
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// Indexes and orders keep the keys of prepared transactions, whose rows searches must read from the store. A load may have
// more keys than fit in memory. Beyond a limit only the bounds of each part are kept, and a search that sees the part reads
// the entries between them.

const (
	// listedShare is the part of the cache's size that all listed keys may take beside it.
	listedShare = 8
	// listedKeyBytes is the memory of a listed key, without its bytes.
	listedKeyBytes = 24
)

var (
	// listedBytesMax bounds the listed keys beside a large cache.
	listedBytesMax = threshold.Of[int64]("vecstore.listedBytesMax", 1<<30, 256, 64<<10)
	// listedAlways is the number of keys that are listed even beyond the limit, since a few keys may lie far apart.
	listedAlways = threshold.Of("vecstore.listedAlways", 32, 1, 8)
)

// listedKeys accounts for the memory of the keys of prepared transactions. It is safe for concurrent use.
type listedKeys struct {
	mu struct {
		syncutil.Mutex
		byGID map[string]int64
		total int64
	}
}

// setOf returns a set that includes a transaction's keys, of which there is at least one. It lists them if they fit.
func (v *Indexes) setOf(gid string, keys []string) vecindex.KeySet {
	set, bytes := vecindex.KeysOf(keys), int64(0)
	for _, key := range set.Listed {
		bytes += int64(len(key)) + listedKeyBytes
	}
	l := &v.listed
	l.mu.Lock()
	defer l.mu.Unlock()
	if set.Count > listedAlways && l.mu.total+bytes > min(v.Cache.Limit()/listedShare, listedBytesMax) {
		return set.Span()
	}
	if l.mu.byGID == nil {
		l.mu.byGID = map[string]int64{}
	}
	l.mu.byGID[gid] += bytes
	l.mu.total += bytes
	return set
}

func (l *listedKeys) release(gid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.total -= l.mu.byGID[gid]
	delete(l.mu.byGID, gid)
}

func (l *listedKeys) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.byGID, l.mu.total = nil, 0
}

// hold marks the entries of an index that a transaction has prepared as undecided. keys lack the index's prefix.
func (v *Indexes) hold(o *openIndex, gid string, keys [][]byte) {
	var rows []string
	for _, key := range keys {
		if o.prepared[gid] = true; !vecindex.IsMeta(key) {
			rows = append(rows, string(key))
		}
	}
	if len(rows) > 0 {
		o.index.Hold(gid, v.setOf(gid, rows))
	}
}
