package search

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
var sievedMax = threshold.Of("search.sievedMax", 1<<15, 2, 512)

// sievedBytesMax bounds their keys, which are copies if they come from the store.
var sievedBytesMax = threshold.Of("search.sievedBytesMax", 2<<20, 16, 4<<10)

// preparedKeys iterates over the keys of a preparedStream, without the table's prefix.
type preparedKeys struct {
	o        *overlay
	parts    []vecindex.KeySet // of each transaction or part; they belong to the index's view
	part, at int               // of the next key
	span     *storage.Iterator // over the current part, if that is a span
	err      error             // of reading a span
}

func (p *preparedKeys) has(key string) bool { return inAny(p.parts, key) }

func inAny(parts []vecindex.KeySet, key string) bool {
	return slices.ContainsFunc(parts, func(keys vecindex.KeySet) bool { return keys.Has(key) })
}

func (p *preparedKeys) count() (rows int) {
	for _, keys := range p.parts {
		rows += keys.Count
	}
	return rows
}

// nextKey returns the next key that the search has to consider, and each only once. ok is false at the end.
func (p *preparedKeys) nextKey() (key string, ok bool) {
	if matches := p.o.s.matches.listed; matches != nil {
		for p.at < len(matches) {
			if key, p.at = matches[p.at], p.at+1; p.has(key) && p.isUnhandled(key) {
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
func (p *preparedKeys) nextOfPart() (key string, ok bool) {
	keys := p.parts[p.part]
	if !keys.IsSpan() {
		if p.at++; p.at > len(keys.Listed) {
			return "", false
		}
		return keys.Listed[p.at-1], true
	}
	if s := p.o.s; p.span == nil {
		prefix := tablecodec.IndexPrefix(s.x.StorageID())
		if s.x.IsUnindexed() {
			prefix = s.storedKey("")
		}
		lo, hi := slices.Concat(prefix, []byte(keys.First)), slices.Concat(prefix, []byte(keys.Last), []byte{0})
		p.span = s.Source.View().Snapshot.Scan(lo, hi, false)
	}
	if p.span.Next() {
		return string(p.span.Version().Key[tablecodec.IndexPrefixBytes:]), true
	}
	p.err, p.span = cmp.Or(p.span.Err(), p.span.Close()), nil
	return "", false
}

// isUnhandled reports whether a row is in the statement's units, and no other part of the overlay has it.
func (p *preparedKeys) isUnhandled(key string) bool {
	return p.o.s.ownsKey(key) && !p.o.keys[key] && !p.o.own.has(key)
}

// preparedStream streams the rows of prepared transactions that a search may see, as while a large commit is resolved part
// by part. It reads the entry of each row that other indexes do not rule out, but a vector only if the entry's code and the
// filter cannot rule the row out either. The matches that an order has yet to code are streamed in the same way.
type preparedStream struct {
	preparedKeys
	onlyNoted bool // it has nothing but those
	reader    *reader
	sieve     *vecindex.Sieve // continues the index search
	sieved    []string        // the keys of the sieve's numbers
	batch     int             // the most that it holds
	steps     streamSteps

	considered, fetched int // rows, for EXPLAIN ANALYZE

	rows, entries *txn.Reader    // nil before the first batch
	summaries     *summaryFilter // nil also unless the filter can be tested on a row's summary
}

// begin lets the stream continue a search of the index. Short of memory, it sieves few rows at a time, and so reads more.
func (p *preparedStream) begin(sieve *vecindex.Sieve) {
	p.sieve, p.batch = sieve, min(sievedMax, p.count())
	if !p.o.s.memory.reserve(int64(p.batch) * listedKeyBytes) {
		p.batch = min(p.batch, batchRows)
	}
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (p *preparedStream) next(ctx context.Context) (rows []types.Row, _ error) {
	if view := p.o.s.Source.View(); p.rows == nil { // entries are no part of a serializable transaction's read set
		p.rows, p.entries, p.summaries = view.ScatteredReader(), txn.View{Snapshot: view.Snapshot}.Reader(), newSummaryFilter(p.o.s)
	}
	for size := 0; len(rows) < batchRows && size < batchBytes; {
		number, ok := p.sieve.Next()
		if !ok {
			if err := p.refill(ctx); err != nil || len(p.sieved) == 0 {
				return rows, err
			}
			continue
		}
		row, bytes, err := p.read(p.sieved[number])
		if err = cmp.Or(err, p.steps.add(ctx)); err != nil {
			return nil, err
		}
		if row != nil {
			rows, size = append(rows, row), size+bytes
		}
	}
	return rows, nil
}

// refill adds the next keys to the empty sieve, with the entries that the snapshot sees.
func (p *preparedStream) refill(ctx context.Context) error {
	x, bytes := p.o.s.x, 0
	key := tablecodec.IndexPrefix(x.StorageID())
	for p.sieved = p.sieved[:0]; len(p.sieved) < p.batch && bytes < sievedBytesMax; {
		next, ok := p.nextKey()
		if !ok {
			return p.err
		}
		var entry []byte
		if bytes += len(next); !x.IsUnindexed() {
			key = append(key[:tablecodec.IndexPrefixBytes], next...)
			stored, ok, err := p.entries.Get(key)
			if err = cmp.Or(err, p.steps.add(ctx)); err != nil {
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
func (p *preparedStream) read(key string) (row types.Row, bytes int, err error) {
	storedKey := p.o.s.storedKey(key)
	if rejected, err := p.summaries.rejects(storedKey); rejected || err != nil {
		return nil, 0, err
	}
	p.fetched++
	stored, ok, err := p.rows.Get(storedKey)
	if !ok || err != nil {
		return nil, 0, err
	}
	if row, ok, err = p.reader.admit(p.sieve, stored, unitOfKey(key)); !ok {
		row = nil
	}
	return row, len(stored.Value), err
}

// close ends the stream. p may be nil.
func (p *preparedStream) close() error {
	if p == nil || p.rows == nil {
		return nil
	}
	kind := "Prepared rows"
	if p.onlyNoted {
		kind = "Rows that the order lacks"
	}
	p.o.s.note(fmt.Sprintf("%s: %d, of which read=%d", kind, p.considered, p.fetched))
	err := cmp.Or(p.rows.Close(), p.entries.Close())
	if p.span != nil {
		err = cmp.Or(err, p.span.Close())
	}
	if p.summaries != nil {
		err = cmp.Or(err, p.summaries.rows.Close())
	}
	*p = preparedStream{preparedKeys: preparedKeys{o: p.o}, sieve: p.sieve}
	return err
}

// summaryFilter tests the filter on the summaries of rows, which lack their out-of-line vectors.
type summaryFilter struct {
	s       *search
	rows    *txn.Reader
	need    []bool
	decoder Decoder
}

// newSummaryFilter returns nil unless the search has a filter for which summaries suffice.
func newSummaryFilter(s *search) *summaryFilter {
	if s.Scan.Filter == nil {
		return nil
	}
	need := filterColumns(s)
	layout := s.Table.SummariesFor(need)
	if layout == 0 {
		return nil
	}
	return &summaryFilter{s, s.Source.View().Summaries(layout).ScatteredReader(), need, s.Source.NewDecoder(need)}
}

// rejects reports whether a row is missing or fails the filter. A nil f rejects none.
func (f *summaryFilter) rejects(storedKey []byte) (bool, error) {
	if f == nil {
		return false, nil
	}
	summary, ok, err := f.rows.Get(storedKey)
	if !ok || err != nil {
		return true, err
	}
	if _, err := f.decoder.Decode(summary, f.need); err != nil {
		return false, err
	}
	pass, failed := f.s.test(f.decoder.Project(tablecodec.UnitOfRowKey(storedKey)))
	return !pass && failed == nil, nil // an error counts only if the row is near enough
}
