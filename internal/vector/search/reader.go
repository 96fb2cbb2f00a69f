package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// errInconsistent should be impossible. The search then evicts the index, so that it is loaded again, and scans.
var errInconsistent = errors.New("a vector index has an entry without a row")

// reader decodes and filters the rows that an index names, and keeps those that pass.
type reader struct {
	s          *search
	versions   versions
	decoder    Decoder
	need       []bool               // the table columns that the scan returns
	needOthers []bool               // need, without the indexed vector
	covered    bool                 // the primary key contains all of those
	accepted   map[string]types.Row // by key without the table's prefix
	rejected   int
	vector     []float32 // buffer
}

func newReader(s *search) *reader {
	r := &reader{s: s, need: s.Table.ColumnsOf(nil, s.Scan.Attrs), accepted: map[string]types.Row{}}
	r.decoder, r.needOthers = s.Source.NewDecoder(r.need), s.x.WithoutVector(r.need)
	r.covered = s.Table.KeyCovers(r.needOthers)
	r.versions.open(s)
	return r
}

// close ends the reads by key. The decoder stays usable. r may be nil.
func (r *reader) close() {
	if r != nil {
		r.versions.close()
	}
}

// forget drops what has been read, because it may be of versions that the snapshot does not see.
func (r *reader) forget() {
	clear(r.accepted)
	clear(r.versions.loaded.rows)
}

// accept reports whether a candidate row exists in the statement's units and passes its filter, and keeps it
// if so. If the hit has a vector, the index guarantees that the row is visible at the snapshot.
func (r *reader) accept(h vecindex.Hit) (bool, error) {
	if _, ok := r.accepted[h.Key]; ok {
		return true, nil
	}
	if !r.s.ownsKey(h.Key) {
		return false, nil
	}
	if ok, err := r.decode(h); !ok || err != nil {
		return false, err
	}
	row := r.decoder.Project(unitOfKey(h.Key))
	if pass, err := r.s.test(row); !pass || err != nil {
		r.rejected++
		return false, err
	}
	r.decoder.Keep()
	r.accepted[h.Key] = row
	err := r.s.memory.charge(exec.RowSize(row))
	return err == nil, err
}

// decode makes a hit's row the decoder's current one; ok is false if the row does not exist. Columns that the
// index supplies are not read from the store.
func (r *reader) decode(h vecindex.Hit) (ok bool, err error) {
	need := r.need
	if h.Vector != nil {
		need = r.needOthers
	}
	var full types.Row
	if r.covered && h.Vector != nil && h.Created != 0 {
		full, err = r.decoder.DecodeKey(h.Key, hlc.Timestamp(h.Created))
	} else {
		var stored txn.Row
		if stored, ok, err = r.stored(h); !ok || err != nil {
			return false, err
		}
		full, err = r.decoder.Decode(stored, need)
	}
	if column := r.s.x.Keys[0].Column; err == nil && column != 0 && h.Vector != nil {
		full[column-1] = r.s.x.AsValue(h.Vector)
	}
	return err == nil, err
}

// stored returns the row of a hit, valid until the next call, and caches it in the index. If the
// hit has its vector, the row may lack it.
func (r *reader) stored(h vecindex.Hit) (row txn.Row, ok bool, err error) {
	if p := h.Payload(); p != nil && h.Vector != nil {
		return vecstore.PayloadRow(p), true, nil
	}
	if row, ok = r.versions.loaded.rows[h.Key]; !ok {
		row, ok, err = r.versions.fetch(h)
	}
	if ok && err == nil {
		r.s.index.KeepPayload(h, func() []byte { return vecstore.Payload(r.s.Table, r.s.x, row) })
	}
	return row, ok, err
}

// load reads from the store the vector of a row that the index does not have in memory.
func (r *reader) load(h vecindex.Hit) ([]float32, error) {
	found, ok, err := r.versions.fetch(h)
	unsure := h.Created == 0 || h.Presumed() // an order has named the row, which need not exist
	if err != nil || !ok && unsure {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("%w: %x", errInconsistent, h.Key)
	}
	r.versions.loaded.add(h.Key, found)
	vector, err := r.vectorOf(found)
	if unsure && len(vector) != r.s.x.Shape.Dims { // the order reports this version as one to be read
		return nil, err
	}
	return vector, err
}

// vectorOf returns the vector of a stored row, valid until the next call.
func (r *reader) vectorOf(stored txn.Row) ([]float32, error) {
	if r.vector == nil {
		r.vector = make([]float32, r.s.x.Shape.Dims)
	}
	vector, _, err := r.s.Table.StoredVector(r.s.x, r.vector, stored.Value)
	return vector, err
}

// rowsOf returns, in key order, the rows that the index has found, and those of some further keys that exist and pass
// the filter.
func (r *reader) rowsOf(ctx context.Context, found vecindex.Found, further map[string]bool) ([]types.Row, error) {
	hits := found.Hits
	for _, key := range found.Void {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	for key := range further {
		hits = append(hits, vecindex.Hit{Key: key})
	}
	slices.SortFunc(hits, func(a, b vecindex.Hit) int { return cmp.Compare(a.Key, b.Key) })
	r.prefetchUnread(hits)
	out := make([]types.Row, 0, len(hits))
	for i, h := range hits {
		if i%256 == 255 && ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		switch ok, err := r.accept(h); {
		case err != nil:
			return nil, err
		case ok:
			out = append(out, r.accepted[h.Key])
		case !further[h.Key]:
			return nil, fmt.Errorf("%w: %x", errInconsistent, h.Key)
		}
	}
	return out, nil
}

// prefetchUnread prefetches the rows of the hits whose other columns the search has yet to read.
func (r *reader) prefetchUnread(hits []vecindex.Hit) {
	if !r.s.index.ReadsAreSlow() {
		return
	}
	var unread []vecindex.Hit
	for _, h := range hits {
		_, accepted := r.accepted[h.Key]
		_, loaded := r.versions.loaded.rows[h.Key]
		if cached := h.Vector != nil && (r.covered || h.Payload() != nil); !accepted && !loaded && !cached {
			unread = append(unread, h)
		}
	}
	r.s.index.Prefetch(unread, r.versions.prefetch)
}

// admit decodes a row of an overlay's stream. ok is false unless it passes the filter, and may be nearer than what the
// search has found so far.
func (r *reader) admit(sieve *vecindex.Sieve, stored txn.Row, unit uint32) (row types.Row, ok bool, err error) {
	if !r.s.Source.Owns(unit) {
		return nil, false, nil
	}
	vector, _ := r.vectorOf(stored) // decoding the row reports a failure
	ok, err = sieve.Admit(vector, func() (bool, error) {
		if _, err := r.decoder.Decode(stored, r.need); err != nil {
			return false, err
		}
		row = r.decoder.Project(unit)
		return r.s.test(row)
	})
	if ok && err == nil {
		r.decoder.Keep()
	}
	return row, ok, err
}
