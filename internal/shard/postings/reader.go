// Package postings reads inverted indexes. It merges the posting lists of a plan's conditions into
// the keys of candidate rows, skips candidates that cannot be among the best of a ranking, and
// counts terms for BM25.
package postings

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Reader returns the candidate rows of an access path, each once. One goroutine uses it.
type Reader struct {
	ctx   context.Context
	env   *exec.Env
	view  txn.View
	owns  func(unit uint32) bool
	table catalog.StorageID

	within [][]byte // see Open

	rows   cursor
	best   *best  // nil unless rows is a ranking
	target []byte // the least row that can be next
	key    []byte

	iterators []*txn.Iterator
	terms     []*termCursor
	held      int64 // bytes of lists that are charged to the statement
	steps     int
	err       error
}

// Open returns the reader for an access path by inverted indexes, or nil if the values of its
// conditions exclude no row, so that the table must be scanned. owns selects the units to read. within, unless
// nil, has the sorted keys of the only rows that can pass the scan's filter, without the table's prefix.
func Open(ctx context.Context, env *exec.Env, view txn.View, n *ir.Scan, owns func(unit uint32) bool, within [][]byte) (*Reader, error) {
	r := &Reader{ctx: ctx, env: env, view: view, owns: owns, table: n.Rel.StorageID(), within: within}
	if rank := n.Access.Ranking; rank != nil {
		r.rows = r.ranked(rank)
	}
	if r.rows == nil && n.Access.Terms != nil {
		r.rows = combine(2, []cursor{r.restriction(), r.condition(n.Access.Terms)})
	}
	if r.rows == nil || r.err != nil {
		return nil, cmp.Or(r.err, r.Close())
	}
	return r, nil
}

// restriction returns a new cursor over r.within, or nil for all rows.
func (r *Reader) restriction() cursor {
	if r.within == nil {
		return nil
	}
	return new(list(r.within))
}

// Next returns the key of the next row, valid until the next call, or nil after the last.
func (r *Reader) Next(ctx context.Context) ([]byte, error) {
	for r.ctx = ctx; ; {
		row := r.rows.seek(r.target)
		if r.err != nil || row == nil {
			return nil, r.err
		}
		if len(row) < 4 {
			return nil, types.Errorf("XX001", "an inverted index has a damaged entry")
		}
		if r.target = append(append(r.target[:0], row...), 0); r.owns(binary.BigEndian.Uint32(row)) {
			r.key = append(binary.BigEndian.AppendUint32(append(r.key[:0], tablecodec.RowTag), uint32(r.table)), row...)
			return r.key, nil
		}
	}
}

// Accept reports that the last row passed the scan's filter, and so counts towards a ranking's limit.
func (r *Reader) Accept() {
	if r.best != nil {
		r.best.accept()
	}
}

// openCost is about how many postings can be read in the time that opening an iterator takes.
const openCost = 64

// Close releases the reader's iterators and memory.
func (r *Reader) Close() error {
	err := r.env.Grow(-r.held)
	for _, it := range r.iterators {
		err = cmp.Or(it.Close(), err)
	}
	for _, c := range r.terms {
		if r.best != nil && c.list == nil { // a shortlist needs all terms in memory, the rare ones too
			c.read += openCost
		}
		r.view.Snapshot.Scanned(c.prefix, c.read)
	}
	r.iterators, r.terms, r.held = nil, nil, 0
	return err
}

// fail records the first error. Cursors end after one.
func (r *Reader) fail(err error) { r.err = cmp.Or(r.err, err) }

func (r *Reader) scan(lo, hi []byte) *txn.Iterator {
	it := r.view.Scan(lo, hi, false)
	r.iterators = append(r.iterators, it)
	return it
}

func (r *Reader) next(it *txn.Iterator) bool {
	if r.steps++; r.steps%1024 == 0 && r.ctx.Err() != nil {
		r.fail(context.Cause(r.ctx))
	}
	if r.err == nil && it.Next() {
		return true
	}
	r.fail(it.Err())
	return false
}

// each calls f for the postings in a key range while it returns true, and reports whether it got
// to the end.
func (r *Reader) each(lo, hi []byte, f func(row, payload []byte) bool) bool {
	it := r.view.Scan(lo, hi, false)
	defer func() { r.fail(it.Close()) }()
	for r.next(it) {
		if !f(tablecodec.PostingRow(it.Row().Key), it.Row().Value) {
			return false
		}
	}
	return true
}

// value evaluates an operand; ok is false if that fails. The scan's filter then reports the error,
// provided that there is a row to evaluate it for.
func (r *Reader) value(e ir.Expr) (v types.Value, ok bool) {
	v, err := exec.EvalConst(r.ctx, e, r.env)
	return v, err == nil
}

func (r *Reader) term(key ir.TermKey, term string) *termCursor {
	c := &termCursor{r: r, prefix: tablecodec.TermPrefix(key.Index.StorageID(), key.Number, term)}
	r.view.Reads.Prefix(c.prefix) // all of it: the cursor skips postings, or finds them in memory
	c.list, r.terms = r.cached(c.prefix), append(r.terms, c)
	return c
}

// cached returns the postings of a term from the store's memory, which lacks a transaction's own writes.
func (r *Reader) cached(prefix []byte) *storage.List {
	if r.view.Tx != nil && r.view.Tx.Writes() > 0 {
		return nil
	}
	return r.view.Snapshot.List(prefix)
}

const unlimited = 1 << 62

// The limits of a reader. Beyond them it ignores a condition, which the filter checks anyway.
var (
	// termsMax bounds open iterators. A union of more terms is collected in memory.
	termsMax = threshold.Of("postings.termsMax", 256, 2, 8)
	// optionalRowsMax bounds what is collected for a range that other conditions are joined with.
	optionalRowsMax = threshold.Of("postings.optionalRowsMax", 20_000, 4, 128)
)

// condition returns the cursor for a tree of conditions, or nil for all rows.
func (r *Reader) condition(c *ir.TermCond) cursor {
	if c.Args == nil {
		return r.query(c.Key, r.termsOf(c), unlimited)
	}
	var cursors []cursor
	var ranges []func() cursor
	for _, arg := range c.Args {
		if c.Any || arg.Args != nil {
			cursors = append(cursors, r.condition(arg))
		} else if q := r.termsBeside(arg, c.Args); q.Op != inverted.OpRange && q.Op != inverted.OpRanges {
			cursors = append(cursors, r.query(arg.Key, q, unlimited))
		} else {
			ranges = append(ranges, func() cursor { return r.query(arg.Key, q, limitBeside(cursors)) })
		}
	}
	if c.Any {
		return combine(1, cursors)
	}
	for _, open := range ranges {
		cursors = append(cursors, open())
	}
	return combine(len(cursors), cursors)
}

// limitBeside returns how many rows to collect for a range that is intersected with cursors.
func limitBeside(cursors []cursor) int {
	if slices.ContainsFunc(cursors, func(c cursor) bool { return c != nil }) {
		return optionalRowsMax
	}
	return unlimited
}

// termsBeside is termsOf for one of several conditions that must all hold. If the others fix the rest of
// its index's keys, a range is searched among the rows with those values alone.
func (r *Reader) termsBeside(c *ir.TermCond, all []*ir.TermCond) inverted.Query {
	if c.Key.Kind != inverted.Range || len(c.Key.Index.Keys) == 1 {
		return r.termsOf(c)
	}
	var values []types.Value
	for number := range c.Key.Index.Keys {
		fixed := ir.TermKey{Index: c.Key.Index, Number: number, Kind: inverted.Scalar}
		if i := slices.IndexFunc(all, func(other *ir.TermCond) bool { return other.Key == fixed && other.Op == "=" }); i >= 0 {
			if v, ok := r.value(all[i].Value); ok {
				values = append(values, v)
			}
		}
	}
	v, ok := r.value(c.Value)
	if !ok || len(values) < len(c.Key.Index.Keys)-1 {
		return r.termsOf(c)
	}
	return inverted.RangeQuery(inverted.Scope(values), c.Op, v)
}

func (r *Reader) termsOf(c *ir.TermCond) inverted.Query {
	v, ok := r.value(c.Value)
	if !ok {
		return inverted.All
	}
	var settings func(string) (string, bool)
	if r.env.Builtin != nil {
		settings = r.env.Builtin.Settings
	}
	q, err := c.Key.Kind.Query(c.Op, v, settings)
	r.fail(err)
	return q
}

// query returns the cursor for a query on one key, or nil for all rows.
func (r *Reader) query(key ir.TermKey, q inverted.Query, limit int) cursor {
	switch crowded := len(r.terms)+max(1, len(q.Args)) > termsMax; {
	case q.Op == inverted.OpAll:
		return nil
	case q.Op == inverted.OpRange, q.Op == inverted.OpRanges, crowded && q.Least < len(q.Args):
		return r.collect(key, q, limit)
	case q.Op == inverted.OpTerm && crowded:
		return nil
	case q.Op == inverted.OpTerm:
		return r.term(key, q.Term)
	}
	var cursors []cursor
	for _, arg := range q.Args {
		cursors = append(cursors, r.query(key, arg, limit))
	}
	return combine(q.Least, cursors)
}

// collect returns the rows that have any term of a query. It gives up, and returns nil, after limit
// postings or when the statement has no memory left.
func (r *Reader) collect(key ir.TermKey, q inverted.Query, limit int) cursor {
	const chunkBytes, sliceBytes = 32 << 10, 24
	var rows list
	var chunk []byte
	before := r.held
	add := func(row, _ []byte) bool {
		if cap(chunk) < len(row) {
			size := max(chunkBytes, len(row))
			charge := int64(size + 2*sliceBytes*size/max(len(row), 1))
			if r.held += charge; r.env.Grow(charge) != nil {
				return false
			}
			chunk = make([]byte, 0, size)
		}
		chunk = append(chunk, row...)
		rows, chunk = append(rows, chunk), chunk[len(row):]
		return len(rows) <= limit
	}
	if !r.eachOf(key, q, add) {
		r.fail(r.env.Grow(before - r.held))
		r.held = before
		return nil
	}
	slices.SortFunc(rows, bytes.Compare)
	return &rows
}

func (r *Reader) eachOf(key ir.TermKey, q inverted.Query, f func(row, payload []byte) bool) bool {
	switch q.Op {
	case inverted.OpTerm:
		q.End = q.Term + "\x00"
		fallthrough
	case inverted.OpRange:
		return r.each(tablecodec.TermBound(key.Index.StorageID(), key.Number, q.Term), tablecodec.TermBound(key.Index.StorageID(), key.Number, q.End), f)
	case inverted.OpRanges:
		return r.eachInRanges(key, q.Args, f)
	}
	return !slices.ContainsFunc(q.Args, func(arg inverted.Query) bool { return !r.eachOf(key, arg, f) })
}

// eachInRanges is each for ascending ranges of terms. One iterator seeks only those that can have postings.
func (r *Reader) eachInRanges(key ir.TermKey, ranges []inverted.Query, f func(row, payload []byte) bool) bool {
	bound := func(term string) []byte { return tablecodec.TermBound(key.Index.StorageID(), key.Number, term) }
	from, to, end := bound(ranges[0].Term), bound(ranges[0].End), bound(ranges[len(ranges)-1].End)
	it := r.view.Scan(from, end, false)
	defer func() { r.fail(it.Close()) }()
	for r.next(it) {
		posting := it.Row()
		for bytes.Compare(posting.Key, to) >= 0 {
			ranges = ranges[1:]
			from, to = bound(ranges[0].Term), bound(ranges[0].End)
		}
		if bytes.Compare(posting.Key, from) < 0 {
			r.fail(it.Reach(r.view, from, end))
		} else if !f(tablecodec.PostingRow(posting.Key), posting.Value) {
			return false
		}
	}
	return true
}
