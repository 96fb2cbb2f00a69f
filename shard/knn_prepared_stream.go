package shard

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// sievedMax is the number of prepared rows that a search orders by their codes at a time.
var sievedMax = threshold.Of("shard.sievedMax", 1<<15, 2, 512)

// sievedBytesMax bounds their keys, which are copies if they come from the store.
const sievedBytesMax = 2 << 20

// preparedRows streams the rows of prepared transactions that a search may see, as while a large commit is resolved part
// by part. As with ownRows, the search skips their keys in the index, and returns the versions that its snapshot sees after
// its hits. It reads the entry of each row that other indexes do not rule out, but a vector only if the entry's code and the
// filter cannot rule the row out either. The matches that an order has yet to code are streamed in the same way.
type preparedRows struct {
	n       *vectorSearch
	parts   []vecindex.KeySet // of each transaction or part; they belong to the index's view
	noted   int               // how many of the last parts are those of an order
	sieve   *vecindex.Sieve   // continues the index search
	handled map[string]bool   // keys that the search has read by itself

	part, at            int               // of the next key
	span                *storage.Iterator // over the current part, if that is a span
	err                 error             // of reading a span
	sieved              []string          // the keys of the sieve's numbers
	batch               int               // the most that it holds
	steps               uint
	considered, fetched int // rows, for EXPLAIN ANALYZE

	rows, entries *txn.Reader // nil before the first batch
	summaries     *txn.Reader // nil also unless the filter can be tested on a row's summary
	forFilter     *rowDecoder // decodes those
	key           []byte
}

// has reports whether a key, which lacks the table's prefix, is among the rows. A nil p has none.
func (p *preparedRows) has(key string) bool { return p != nil && inAny(p.parts, key) }

func inAny(parts []vecindex.KeySet, key string) bool {
	return slices.ContainsFunc(parts, func(keys vecindex.KeySet) bool { return keys.Has(key) })
}

// nextKey returns the next key that the search has to consider, and each only once. ok is false at the end.
func (p *preparedRows) nextKey() (key string, ok bool) {
	if matches := p.n.matches; matches.complete {
		for p.at < len(matches.keys) {
			if key, p.at = matches.keys[p.at], p.at+1; p.has(key) && p.isUnhandled(key) {
				return key, true
			}
		}
		return "", false
	}
	for p.part < len(p.parts) && p.err == nil {
		if key, ok = p.nextOfPart(); !ok {
			p.part, p.at = p.part+1, 0
		} else if !inAny(p.parts[:p.part], key) && p.isUnhandled(key) {
			return key, true
		}
	}
	return "", false
}

// nextOfPart returns the next key of the current part. Those of a span are the ones that the snapshot sees in the store.
func (p *preparedRows) nextOfPart() (key string, ok bool) {
	keys := p.parts[p.part]
	if !keys.IsSpan() {
		if p.at++; p.at > len(keys.Listed) {
			return "", false
		}
		return keys.Listed[p.at-1], true
	}
	if p.span == nil {
		prefix := tablecodec.IndexPrefix(p.n.x.StorageID())
		if p.n.x.IsUnindexed() {
			prefix = tablecodec.TablePrefix(p.n.t.Rel.StorageID())
		}
		p.span = p.n.s.r.snap.Scan(slices.Concat(prefix, []byte(keys.First)), slices.Concat(prefix, []byte(keys.Last), []byte{0}), false)
	}
	if p.span.Next() {
		return string(p.span.Version().Key[tablecodec.IndexPrefixBytes:]), true
	}
	p.err, p.span = cmp.Or(p.span.Err(), p.span.Close()), nil
	return "", false
}

// isUnhandled reports whether a row is in the statement's units, and no other part of the search answers for it.
func (p *preparedRows) isUnhandled(key string) bool {
	return p.n.units.has(unitOfKey(key)) && !p.handled[key] && !p.n.own.has(key)
}

// narrow lists the filter's matches if they are fewer than the rows, so that the stream omits the others. p may be nil.
func (p *preparedRows) narrow(ctx context.Context) error {
	if p == nil {
		return nil
	}
	_, err := p.n.matches.list(ctx, p.n, p.count())
	return err
}

func (p *preparedRows) count() (rows int) {
	for _, keys := range p.parts {
		rows += keys.Count
	}
	return rows
}

// begin lets the stream continue a search of the index. Short of memory, it sieves few rows at a time, and so reads more.
func (p *preparedRows) begin(sieve *vecindex.Sieve, handled map[string]bool) {
	p.sieve, p.handled, p.batch = sieve, handled, min(sievedMax, p.count())
	if !p.n.reserve(int64(p.batch) * listedKeyBytes) {
		p.batch = min(p.batch, batchRows)
	}
}

// open creates the readers. Entries are no part of a serializable transaction's read set.
func (p *preparedRows) open() {
	n := p.n
	p.rows, p.entries = n.s.view().ScatteredReader(), txn.View{Snapshot: n.s.r.snap}.Reader()
	if n.n.Filter == nil {
		return
	}
	need := filterColumns(n.scan)
	if layout := n.t.SummariesFor(need); layout != 0 {
		p.summaries, p.forFilter = n.s.view().Summaries(layout).ScatteredReader(), newRowDecoder(n.t, n.n.Attrs, need)
	}
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (p *preparedRows) next(ctx context.Context) (rows []types.Row, _ error) {
	if p.rows == nil {
		p.open()
	}
	for size := 0; len(rows) < batchRows && size < batchBytes; {
		number, ok := p.sieve.Next()
		if !ok {
			if err := p.refill(ctx); err != nil {
				return nil, sqlError(err)
			} else if len(p.sieved) == 0 {
				break
			}
			continue
		}
		row, bytes, err := p.read(p.sieved[number])
		if err = cmp.Or(err, p.step(ctx)); err != nil {
			return nil, sqlError(err)
		}
		if row != nil {
			rows, size = append(rows, row), size+bytes
		}
	}
	if p.n.own != nil {
		return rows, p.n.own.err
	}
	return rows, nil
}

func (p *preparedRows) step(ctx context.Context) error {
	p.steps++
	return checkScan(ctx, p.steps)
}

// refill adds the next keys to the empty sieve, with the entries that the snapshot sees.
func (p *preparedRows) refill(ctx context.Context) error {
	key := tablecodec.IndexPrefix(p.n.x.StorageID())
	bytes := 0
	for p.sieved = p.sieved[:0]; len(p.sieved) < p.batch && bytes < sievedBytesMax; {
		next, ok := p.nextKey()
		if !ok {
			return p.err
		}
		bytes += len(next)
		var entry []byte
		if !p.n.x.IsUnindexed() {
			key = append(key[:tablecodec.IndexPrefixBytes], next...)
			stored, ok, err := p.entries.Get(key)
			if err = cmp.Or(err, p.step(ctx)); err != nil {
				return err
			} else if ok {
				entry = stored.Value
			}
		}
		p.sieve.Add(len(p.sieved), entry)
		p.sieved, p.considered = append(p.sieved, next), p.considered+1
	}
	return nil
}

// read returns a row with its stored size, or nil unless it exists, passes the filter and may be among the nearest.
func (p *preparedRows) read(key string) (row types.Row, bytes int, err error) {
	n, unit := p.n, unitOfKey(key)
	p.key = append(append(p.key[:0], tablecodec.TablePrefix(n.t.Rel.StorageID())...), key...)
	if rejected, err := p.rejectsSummary(unit); rejected || err != nil {
		return nil, 0, err
	}
	p.fetched++
	stored, ok, err := p.rows.Get(p.key)
	if !ok || err != nil {
		return nil, 0, err
	}
	if row, ok, err = n.streamedRow(p.sieve, stored, unit); !ok {
		row = nil
	}
	return row, len(stored.Value), err
}

// rejectsSummary reports whether the summary of the row at p.key shows that it is missing or fails the filter.
func (p *preparedRows) rejectsSummary(unit uint32) (bool, error) {
	if p.summaries == nil {
		return false, nil
	}
	summary, ok, err := p.summaries.Get(p.key)
	if !ok || err != nil {
		return true, err
	}
	if _, err := p.forFilter.decode(summary); err != nil {
		return false, err
	}
	pass, failed := p.n.filter(p.forFilter.project(unit))
	return !pass && failed == nil, nil // an error counts only if the row is near enough
}

// close ends the stream. p may be nil.
func (p *preparedRows) close() error {
	if p == nil || p.rows == nil {
		return nil
	}
	if notes := p.n.s.t.searches; notes != nil {
		kind := "Prepared rows"
		if p.noted == len(p.parts) {
			kind = "Rows that the order lacks"
		}
		*notes = append(*notes, fmt.Sprintf("%s: %d, of which read=%d", kind, p.considered, p.fetched))
	}
	err := cmp.Or(p.rows.Close(), p.entries.Close())
	if p.span != nil {
		err = cmp.Or(err, p.span.Close())
	}
	if p.summaries != nil {
		err = cmp.Or(err, p.summaries.Close())
	}
	*p = preparedRows{n: p.n, sieve: p.sieve}
	return err
}
