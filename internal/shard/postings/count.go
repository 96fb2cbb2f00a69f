package postings

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Counter computes the BM25 statistics of one table from its postings. Short lists are counted at
// each statement's snapshot. The count of a long one, which a few writes hardly change, is reused
// for a while. The zero Counter is ready, and safe for concurrent use.
type Counter struct {
	mu struct {
		syncutil.Mutex
		units  []uint32 // that the counts are of
		counts map[string]count
	}
}

type count struct {
	rows, length int64
	expires      time.Time
	list         uint64 // the ID of the list in memory that was counted, if any
}

const (
	exactRowsMax = 10_000 // the longest list that is always counted
	restFactor   = 100    // a count is reused for this many times as long as it took
	reuseMax     = time.Minute
)

var countsMax = threshold.Of("postings.countsMax", 4096, 2, 32)

// Statistics returns the result of bm25_statistics over the rows of some units, which must be in
// ascending order. ok is false if the index cannot answer for the query.
func (c *Counter) Statistics(ctx context.Context, view txn.View, key ir.TermKey, query types.Value, units []uint32) (_ types.Value, ok bool, err error) {
	if query.IsNull() {
		return types.Null, true, nil
	}
	r, q := &Reader{ctx: ctx, view: view}, tsearch.Prepare(query.AsTSQuery())
	s, documents := q.NewStatistics(), c.count(r, key, &types.TSQuery{Word: inverted.Marker}, units)
	if documents.rows == 0 {
		return types.Null, true, r.err
	}
	s.AddDocuments(documents.rows, documents.length)
	for i, term := range q.Terms {
		n := c.count(r, key, term, units)
		if n.rows < 0 {
			return types.Null, false, r.err
		}
		s.Terms()[i] = n.rows
	}
	return s.Value(), true, r.err
}

// prefixRowsMax bounds the rows that are remembered in order to count each once for a prefix.
var prefixRowsMax = threshold.Of("postings.prefixRowsMax", 1<<19, 1, 64)

// count counts the rows that have a term; rows is negative if a prefix has too many.
func (c *Counter) count(r *Reader, key ir.TermKey, term *types.TSQuery, units []uint32) (n count) {
	q := inverted.Query{Op: inverted.OpRange, Term: term.Word, End: term.Word + "\x00"}
	var seen map[string]struct{}
	if term.Prefix {
		q.End, seen = term.Word+"\xff", map[string]struct{}{}
	}
	name, start := string(tablecodec.TermBound(key.Index.StorageID(), key.Number, q.End)), time.Now()
	r.view.Reads.Range(tablecodec.TermBound(key.Index.StorageID(), key.Number, q.Term), []byte(name))
	shared := r.view.Tx == nil || r.view.Tx.Writes() == 0
	cached := c.get(name, units)
	if shared && start.Before(cached.expires) {
		return cached
	}
	each := func(f func(row, payload []byte) bool) bool { return r.eachOf(key, q, f) }
	if !term.Prefix {
		prefix := tablecodec.TermPrefix(key.Index.StorageID(), key.Number, term.Word)
		switch list := r.cached(prefix); {
		case list == nil:
			defer func() { r.view.Snapshot.Scanned(prefix, int(n.rows)) }()
		case list.ID() == cached.list:
			return cached
		default:
			n.list, each = list.ID(), func(f func(row, payload []byte) bool) bool {
				for i := range list.Len() {
					f(list.Row(i))
				}
				return true
			}
		}
	}
	unit, owned := int64(-1), false
	complete := each(func(row, payload []byte) bool {
		if len(row) >= 4 && int64(binary.BigEndian.Uint32(row)) != unit {
			unit = int64(binary.BigEndian.Uint32(row))
			_, owned = slices.BinarySearch(units, uint32(unit))
		}
		if _, again := seen[string(row)]; owned && !again {
			length, _ := inverted.TextPayload(payload)
			if n.rows, n.length = n.rows+1, n.length+int64(length); seen != nil {
				seen[string(row)] = struct{}{}
			}
		}
		return len(seen) <= prefixRowsMax
	})
	if !complete {
		return count{rows: -1}
	}
	if shared && r.err == nil && n.rows > exactRowsMax {
		n.expires = time.Now().Add(min(restFactor*time.Since(start), reuseMax))
	}
	if n.list != 0 || !n.expires.IsZero() {
		c.put(name, units, n)
	}
	return n
}

func (c *Counter) get(name string, units []uint32) count {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n, ok := c.mu.counts[name]; ok && slices.Equal(c.mu.units, units) {
		return n
	}
	return count{}
}

func (c *Counter) put(name string, units []uint32, n count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.counts == nil || len(c.mu.counts) >= countsMax || !slices.Equal(c.mu.units, units) {
		c.mu.units, c.mu.counts = units, map[string]count{}
	}
	c.mu.counts[name] = n
}
