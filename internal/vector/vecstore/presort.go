package vecstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/extsort"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// presortShare is the ratio of an index's rows to those without a fine code up to which packing presorts.
var presortShare = threshold.Of("vecstore.presortShare", 4, 2, 32)

// presort computes the fine codes of an index in one scan of its table, and sorts them by list for the
// packing. The codes only spare reads: packing reads each row that has changed or moved since, and all rows
// after an error. It belongs to the maintenance worker.
type presort struct {
	of     *openIndex
	wanted bool // the index has asked for it in the current pass

	sorter *extsort.Sorter // list u32 and row key, with the commit time u64 and the code
	from   []byte          // where the scan goes on; nil after its end

	next       func() (key, value []byte, ok bool) // nil before the first list
	stop       func()
	key, value []byte // the pair that next has returned last; nil after the last one
	err        error  // of the merge
	asked      int    // calls of codes
	passed     int    // codes that they have passed on
}

// scan adds the codes of the table's next chunk of rows.
func (p *presort) scan(t *tablecodec.Table, x *tablecodec.Index) error {
	store, view := p.of.lists.store, p.of.index.View()
	entries, err := store.Lookup()
	if err != nil {
		return err
	}
	defer entries.Close() // its reads have reported their errors
	prefix, buf := tablecodec.IndexPrefix(x.StorageID()), make([]float32, x.Shape.Dims)
	var key, value []byte
	end := tablecodec.PrefixEnd(tablecodec.TablePrefix(t.Rel.StorageID()))
	p.from, err = scanChunk(store, p.from, end, func(hlc.Timestamp) (bool, error) { return true, nil }, func(row storage.Version) error {
		own := row.Key[tablecodec.IndexPrefixBytes:]
		key = append(append(key[:0], prefix...), own...)
		entry, ok, err := entries.At(key, row.Time)
		if err != nil || !ok || entry.Tombstone || entry.Time != row.Time {
			return err
		}
		vector, _, _ := t.StoredVector(x, buf, row.Value) // packing reads a row that has no code, and reports a failure
		list, code := view.FineCode(entry.Value, vector)
		if code == nil {
			return nil
		}
		key = append(binary.BigEndian.AppendUint32(key[:0], list), own...)
		value = append(binary.BigEndian.AppendUint64(value[:0], uint64(row.Time)), code...)
		return p.sorter.Add(key, value)
	})
	return err
}

var errMergeStopped = errors.New("the merge was stopped")

// codes implements vecindex.PresortedCodes.
func (p *presort) codes(list uint32, f func(key string, created uint64, code []byte)) error {
	if p.asked++; p.next == nil {
		p.next, p.stop = iter.Pull2(func(yield func(key, value []byte) bool) {
			p.err = p.sorter.Each(func(key, value []byte) error {
				if !yield(key, value) {
					return errMergeStopped
				}
				return nil
			})
		})
		p.key, p.value, _ = p.next()
	}
	for ; p.key != nil && binary.BigEndian.Uint32(p.key) <= list; p.key, p.value, _ = p.next() {
		if binary.BigEndian.Uint32(p.key) == list {
			p.passed++
			f(string(p.key[4:]), binary.BigEndian.Uint64(p.value), bytes.Clone(p.value[8:]))
		}
	}
	return p.err
}

// spent reports whether packing has taken all codes, or keeps returning to lists that it has passed.
func (p *presort) spent() bool {
	return p.next != nil && p.key == nil || p.asked > 2*p.of.index.View().Lists()
}

// paid reports whether packing has got enough codes to justify a scan of the table.
func (p *presort) paid() bool { return 2*presortShare*p.passed > p.of.index.View().Rows() }

// presorter holds one presort at a time, which bounds the memory and the spill files of all indexes.
type presorter struct {
	current *presort
}

// presortChunksPerPass bounds the scan in a pass of the maintenance worker.
var presortChunksPerPass = threshold.Of("vecstore.presortChunksPerPass", 16, 1, 4)

// presortRetry is how long an index does without a presort after one has failed, or has not paid.
var presortRetry = threshold.Of("vecstore.presortRetry", 10*time.Minute, time.Second, time.Minute)

// presortBytes is about what the codes of an index take on disk, in the spill file and again in its packs.
func presortBytes(o *openIndex) int64 {
	const besideCode = 72 // the padding of the dimensions, the key and the headers
	return int64(o.index.View().Rows()) * int64(o.index.Shape().Dims/2+besideCode)
}

// prepare starts or advances the presort of an index if that needs one. It returns the codes once they are
// sorted. Packing must wait while scanning is true.
func (s *presorter) prepare(host Host, o *openIndex, t *tablecodec.Table, x *tablecodec.Index) (_ vecindex.PresortedCodes, scanning bool, _ error) {
	if p := s.current; p != nil && p.of == o && (p.spent() || host.SpareBytes() < presortBytes(o)/2) {
		if !p.paid() { // the rows that lack a code would start the same scan again
			o.presortAfter = time.Now().Add(presortRetry)
		}
		s.release(o)
	}
	if s.current == nil && x.Where == "" && time.Now().After(o.presortAfter) { // a partial index may have few of the table's rows
		view := o.index.View()
		if uncoded := view.UncodedRows(); uncoded > 0 && presortShare*uncoded >= view.Rows() && host.SpareBytes() >= 3*presortBytes(o) {
			s.current = &presort{of: o, sorter: host.NewSorter(), from: tablecodec.TablePrefix(t.Rel.StorageID())}
		}
	}
	p := s.current
	if p == nil || p.of != o {
		return nil, false, nil
	}
	p.wanted = true
	for chunks := 0; p.from != nil && chunks < presortChunksPerPass; chunks++ {
		if err := p.scan(t, x); err != nil {
			return nil, false, err
		}
	}
	return p.codes, p.from != nil, nil
}

// fail ends the presort of an index whose packing has failed, if it has one, and delays the next.
func (s *presorter) fail(index catalog.StorageID) {
	if p := s.current; p != nil && p.of.oid == index {
		p.of.presortAfter = time.Now().Add(presortRetry)
		s.release(p.of)
	}
}

// release ends the presort of an index, if it has one.
func (s *presorter) release(o *openIndex) {
	if p := s.current; p != nil && p.of == o {
		if s.current = nil; p.stop != nil {
			p.stop()
		}
		_ = p.sorter.Close() // a file that is to vanish
	}
}

// endPass releases a presort that its index has not asked for since the last call.
func (s *presorter) endPass() {
	if p := s.current; p != nil && !p.wanted {
		s.release(p.of)
	} else if p != nil {
		p.wanted = false
	}
}

// close releases the presort of any index.
func (s *presorter) close() {
	if s.current != nil {
		s.release(s.current.of)
	}
}
