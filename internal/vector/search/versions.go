package search

import (
	"bytes"
	"cmp"
	"slices"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// versions reads the stored rows of hits.
type versions struct {
	s          *search
	visible    *txn.Reader
	committed  *storage.Lookup // nil before the first row that may be out of line
	loaded     loadedRows
	prefetched prefetchedRows
	fetched    int // rows, for EXPLAIN ANALYZE
}

func (v *versions) open(s *search) { v.s, v.visible = s, s.Source.View().ScatteredReader() }

func (v *versions) close() {
	v.loaded.release()
	v.visible.Close()
	if v.committed != nil {
		v.committed.Close()
	}
}

// storedKey returns a row's key with the table's prefix.
func (s *search) storedKey(key string) []byte {
	return append(tablecodec.TablePrefix(s.Table.Rel.StorageID()), key...)
}

// fetch reads the row of a hit from the store; its bytes are valid until the next call. If the index names
// the row's version, that needs no visibility check, which saves reading the stub of an out-of-line row.
func (v *versions) fetch(h vecindex.Hit) (row txn.Row, ok bool, err error) {
	v.fetched++
	if row, ok = v.prefetched.take(h); ok {
		return row, true, nil
	}
	key := v.s.storedKey(h.Key)
	if h.Created != 0 && v.s.Table.HasSummaries() {
		if v.committed == nil {
			if v.committed, err = v.s.Store.Lookup(); err != nil {
				return row, false, err
			}
		}
		if found, ok, err := v.committed.Committed(key, hlc.Timestamp(h.Created)); ok || err != nil {
			return txn.Row{Key: key, Value: found.Value, Written: found.WriteTime}, ok, err
		}
	}
	return v.visible.Get(key)
}

// prefetch reads a hit's row for fetch. It is safe for concurrent use, and leaves errors to that.
func (v *versions) prefetch(h vecindex.Hit) {
	rows, err := v.s.Store.Lookup()
	if err != nil {
		return
	}
	defer rows.Close()
	key := v.s.storedKey(h.Key)
	if h.Created == 0 || !v.s.Table.HasSummaries() { // the snapshot decides, so only the caches can keep it
		rows.ExpectScattered()
		_, _, _ = rows.At(key, hlc.Max)
	} else if found, ok, err := rows.Committed(key, hlc.Timestamp(h.Created)); ok && err == nil {
		v.prefetched.add(h, txn.Row{Key: key, Value: found.Value, Written: found.WriteTime})
	}
}

// verify reports whether each presumed hit is the newest version of its row, and the one that the snapshot sees.
// anyPrepared says that prepared transactions have written the table.
func (v *versions) verify(hits []vecindex.Hit, anyPrepared bool) (visible bool, err error) {
	presumed := slices.DeleteFunc(slices.Clone(hits), func(h vecindex.Hit) bool { return !h.Presumed() })
	written, err := v.newestWriteTimes(presumed)
	if err != nil || slices.Contains(written, 0) {
		return false, err
	}
	if !anyPrepared {
		return true, nil
	}
	seen := v.s.Source.View().Summaries(storage.AnyLayout).ScatteredReader()
	defer seen.Close()
	for i, h := range presumed {
		if row, ok, err := seen.Get(v.s.storedKey(h.Key)); err != nil || !ok || row.Written != written[i] { // one has replaced it
			return false, err
		}
	}
	return true, nil
}

// newestWriteTimes returns the write time of each hit that is the newest committed version of its row, and 0 for the others.
// It reads each stub once, concurrently if reads are slow.
func (v *versions) newestWriteTimes(hits []vecindex.Hit) ([]hlc.Timestamp, error) {
	written, errs := make([]hlc.Timestamp, len(hits)), make([]error, len(hits))
	read := func(from, to int) {
		stubs, err := v.s.Store.Lookup()
		if err != nil {
			errs[from] = err
			return
		}
		defer stubs.Close() // its reads report their errors
		stubs.Summaries(storage.AnyLayout)
		stubs.ExpectScattered()
		for i := from; i < to; i++ {
			newest, ok, err := stubs.At(v.s.storedKey(hits[i].Key), hlc.Max)
			if errs[i] = err; ok && !newest.Tombstone && uint64(newest.Time) == hits[i].Created {
				written[i] = newest.WriteTime
			}
		}
	}
	v.s.Vectors.Cache.ReadRanges(len(hits), read)
	return written, cmp.Or(errs...)
}

// loadedRows caches the rows that a search has recently read for their vectors, so that it need not read them
// again for its filter or its result.
type loadedRows struct {
	rows map[string]txn.Row
	buf  *[]byte // holds the rows' values; nil before the first
	used int
}

var loadedBytesMax = threshold.Of("search.loadedBytesMax", 512<<10, 1<<10, 16<<10)

var loadedBuffers = sync.Pool{New: func() any { return new(make([]byte, loadedBytesMax)) }}

// add caches a copy of a row, unless it is very long. A full cache is emptied first.
func (l *loadedRows) add(key string, row txn.Row) {
	switch {
	case len(row.Value) > loadedBytesMax/4:
		return
	case l.buf == nil:
		l.rows, l.buf = map[string]txn.Row{}, loadedBuffers.Get().(*[]byte)
	case l.used+len(row.Value) > loadedBytesMax:
		clear(l.rows)
		l.used = 0
	}
	row.Value = append((*l.buf)[l.used:l.used], row.Value...)
	l.rows[key], l.used = row, l.used+len(row.Value)
}

func (l *loadedRows) release() {
	if l.buf != nil {
		loadedBuffers.Put(l.buf)
	}
	*l = loadedRows{}
}

// prefetchedRows holds the out-of-line rows that a search has read concurrently, until it compares them. The store's cache
// would not do: it may drop a block at once, and a second read makes it keep the block instead of those that refer to rows.
// It is safe for concurrent use.
type prefetchedRows struct {
	mu struct {
		sync.Mutex
		rows  map[rowVersion]txn.Row
		bytes int
	}
}

// rowVersion names a version by its key without the table's prefix, and its commit time.
type rowVersion struct {
	key     string
	created uint64
}

// add keeps a copy of a hit's row, if there is space.
func (p *prefetchedRows) add(h vecindex.Hit, row txn.Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.bytes+len(row.Value) > loadedBytesMax {
		return
	}
	if p.mu.rows == nil {
		p.mu.rows = map[rowVersion]txn.Row{}
	}
	row.Value = bytes.Clone(row.Value)
	p.mu.rows[rowVersion{h.Key, h.Created}], p.mu.bytes = row, p.mu.bytes+len(row.Value)
}

// take removes and returns the row of a hit.
func (p *prefetchedRows) take(h vecindex.Hit) (row txn.Row, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	version := rowVersion{h.Key, h.Created}
	row, ok = p.mu.rows[version]
	delete(p.mu.rows, version)
	p.mu.bytes -= len(row.Value)
	return row, ok
}
