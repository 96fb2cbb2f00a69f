package tablecodec

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// An inverted index has an entry, called a posting, for each term of each key of a row:
//
//	'i' index OID u32, key number u8, term, unit u32, primary key
//
// So the postings of a term are adjacent, and are in the order of their rows.

func compileInvertedIndex(ctx context.Context, rel *catalog.Relation, x *catalog.Index, env binder.Env) (*Index, error) {
	c, err := exec.CompileIndex(ctx, rel, x, env)
	if err != nil {
		return nil, err
	}
	out := &Index{Index: x, keys: c.Values, types: c.Types, where: c.Where, Outdated: c.Outdated}
	for i, k := range x.Keys {
		out.kinds = append(out.kinds, inverted.KindOf(x.Method, k.OpClass, c.Types[i].OID, x.Ranges))
	}
	out.Reads, err = optimizer.IndexColumns(rel, x, env.Catalog)
	return out, err
}

// TermBound returns a key that separates the postings of the terms below term from the others.
func TermBound(index catalog.StorageID, key int, term string) []byte {
	return appendTerm(append(IndexPrefix(index), byte(key)), term)
}

// TermPrefix returns the prefix of the keys of a term's postings.
func TermPrefix(index catalog.StorageID, key int, term string) []byte {
	return append(TermBound(index, key, term), 0, 1)
}

// appendTerm escapes zero bytes, so that the terminator 00 01 keeps terms in order.
func appendTerm(dst []byte, term string) []byte {
	for _, c := range []byte(term) {
		if dst = append(dst, c); c == 0 {
			dst = append(dst, 0xFF)
		}
	}
	return dst
}

// PostingRow returns the unit and primary key in the key of a posting, or nil if it is damaged.
func PostingRow(key []byte) []byte {
	if len(key) <= IndexPrefixBytes {
		return nil
	}
	_, row, _ := bytes.Cut(key[IndexPrefixBytes+1:], []byte{0, 1})
	return row
}

// appendPostings appends the postings of a row in key order.
func (t *Table) appendPostings(dst []Entry, x *Index, unit uint32, row types.Row) ([]Entry, error) {
	if cluster.IsBorder(unit) {
		return dst, nil
	}
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return dst, err
		}
	}
	const chunkBytes = 512 // keys share allocations of this size
	var chunk []byte
	first, prefix := len(dst), IndexPrefix(x.StorageID())
	suffix := AppendPrimaryKey(binary.BigEndian.AppendUint32(nil, unit), t.Rel, row)
	post := func(key int, term string, payload []byte) {
		if size := len(prefix) + 3 + len(term) + len(suffix); cap(chunk) < size {
			chunk = make([]byte, 0, max(size, chunkBytes))
		}
		k := append(append(appendTerm(append(append(chunk, prefix...), byte(key)), term), 0, 1), suffix...)
		dst, chunk = append(dst, Entry{Index: x, Key: slices.Clip(k), Value: payload}), k[len(k):]
	}
	var scalars []types.Value
	ranged, span := 0, types.Null
	for i, key := range x.keys {
		v, err := key(row)
		if err == nil {
			err = x.kinds[i].Terms(v, func(term string, payload []byte) { post(i, term, payload) })
		}
		switch {
		case err != nil:
			return dst[:first], err
		case x.kinds[i] == inverted.Range:
			ranged, span = i, v
		case x.kinds[i] == inverted.Scalar && x.Ranges:
			scalars = append(scalars, v)
		}
	}
	if len(scalars) > 0 && len(scalars) == len(x.keys)-1 && !span.IsNull() {
		if scope := inverted.Scope(scalars); scope != "" {
			for _, term := range inverted.RangeTerms(scope, span) {
				post(ranged, term, nil)
			}
		}
	}
	slices.SortFunc(dst[first:], compareEntries)
	distinct := slices.CompactFunc(dst[first:], func(a, b Entry) bool { return bytes.Equal(a.Key, b.Key) })
	return dst[:first+len(distinct)], nil
}

func compareEntries(a, b Entry) int { return bytes.Compare(a.Key, b.Key) }

// ChangedPostings returns the postings to write and to delete when a row is updated in place.
func (t *Table) ChangedPostings(unit uint32, old, row types.Row) (put, deleted []Entry, err error) {
	for _, x := range t.Inverted {
		if t.sameColumns(x.Reads, old, row) {
			continue
		}
		before, err := t.appendPostings(nil, x, unit, old)
		if err != nil {
			return nil, nil, err
		}
		after, err := t.appendPostings(nil, x, unit, row)
		if err != nil {
			return nil, nil, err
		}
		for _, e := range after {
			if i, ok := slices.BinarySearchFunc(before, e, compareEntries); !ok || !bytes.Equal(before[i].Value, e.Value) {
				put = append(put, e)
			}
		}
		deleted = append(deleted, Without(before, after)...)
	}
	return put, deleted, nil
}

// Without returns the postings of a whose keys b does not have. b must be in key order.
func Without(a, b []Entry) []Entry {
	return slices.DeleteFunc(slices.Clone(a), func(e Entry) bool {
		_, found := slices.BinarySearchFunc(b, e, compareEntries)
		return found
	})
}

// sameColumns reports whether the marked columns of two rows are stored alike, which is stricter
// than being equal.
func (t *Table) sameColumns(marked []bool, a, b types.Row) bool {
	for i, read := range marked {
		if read && a[i] != b[i] && !bytes.Equal(types.AppendRow(nil, t.Types[i:], a[i:i+1]), types.AppendRow(nil, t.Types[i:], b[i:i+1])) {
			return false
		}
	}
	return true
}
