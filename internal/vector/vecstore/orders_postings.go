package vecstore

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// An order by fields repeats a row's codes for each of its values, so that a search scans consecutive members. A row with
// many values instead has its codes once, under codedOncePrefix, and for each value a posting without codes, under
// postingPrefix. A search looks up the rows of the postings that it selects.

var (
	// copiesMax is the most members that repeat a row's codes.
	copiesMax = threshold.Of("vecstore.copiesMax", 64, 1, 4)
	// rowsPerPosting is the number of rows that are coded once, for each selected posting, below which a search scans them all.
	rowsPerPosting = threshold.Of("vecstore.rowsPerPosting", 8, 1, 64)
)

var (
	codedOncePrefix = binary.BigEndian.AppendUint64(nil, uint64(filterterm.Reserved))
	postingPrefix   = binary.BigEndian.AppendUint64(nil, uint64(filterterm.Reserved+1))
	postingsEnd     = tablecodec.PrefixEnd(postingPrefix)
)

// membersPerPosting is the number of consecutive members that count as much as one posting in the size of a selection.
const membersPerPosting = 4

// asPostings returns the keys of a row's members, given those that would each have its codes.
func asPostings(keys [][]byte, rowKey []byte) [][]byte {
	for i, key := range keys {
		keys[i] = slices.Concat(postingPrefix, key)
	}
	return append(keys, slices.Concat(codedOncePrefix, rowKey))
}

func (l *orderLayout) isPosting(key []byte) bool {
	return len(l.Fields) > 0 && bytes.HasPrefix(key, postingPrefix)
}

// isWhole reports whether a result of Order.Ranges has all members.
func isWhole(ranges []vecindex.KeyRange) bool { return len(ranges) == 1 && len(ranges[0].Lo) == 0 }

// withoutPostings returns the ranges of all coded members.
func withoutPostings() []vecindex.KeyRange {
	return []vecindex.KeyRange{{Hi: postingPrefix}, {Lo: postingsEnd}}
}

// postings selects the postings that stand for members in some ranges, each of which has the keys with one prefix.
func (r *order) postings(ranges []vecindex.KeyRange) *vecindex.Selection {
	own := make([]vecindex.KeyRange, len(ranges))
	for i, keys := range ranges {
		prefix := slices.Concat(postingPrefix, keys.Lo)
		own[i] = vecindex.KeyRange{Lo: prefix, Hi: tablecodec.PrefixEnd(prefix)}
	}
	return r.codes.Select(own)
}

// lookupsFor returns the ranges of coded members that a search of some ranges scans, and the postings whose rows it looks up,
// if any. If those are many, it scans all rows that are coded once instead.
func (r *order) lookupsFor(ranges []vecindex.KeyRange) (scanned []vecindex.KeyRange, postings *vecindex.Selection) {
	switch {
	case len(r.layout.Fields) > 0 && isWhole(ranges):
		return withoutPostings(), nil
	case !r.codes.MayHaveBare():
		return ranges, nil
	}
	postings = r.postings(ranges)
	codedOnce := vecindex.KeyRange{Lo: codedOncePrefix, Hi: postingPrefix}
	if postings.Rows > 0 && rowsPerPosting*postings.Rows > r.codes.Select([]vecindex.KeyRange{codedOnce}).Rows {
		return append(slices.Clip(ranges), codedOnce), nil
	}
	return ranges, postings
}

// estimate returns Selection.Rows for the result of selectCoded, without reading a posting.
func (r *order) estimate(ranges []vecindex.KeyRange) int {
	scanned, postings := r.lookupsFor(slices.Clone(ranges))
	rows := r.codes.Select(scanned).Rows
	if postings != nil {
		rows += membersPerPosting * postings.Rows
	}
	return rows
}

// selectCoded selects the coded members in some ranges, and those that the ranges' postings lead to. The result's floor also
// holds for the postings, since they are selected earlier.
func (r *order) selectCoded(ranges []vecindex.KeyRange) (*vecindex.Selection, error) {
	scanned, postings := r.lookupsFor(ranges)
	if postings == nil {
		return r.codes.Select(scanned), nil
	}
	scanned = slices.Clip(scanned)
	err := postings.EachRowKey(func(rowKey []byte) {
		end := slices.Concat(codedOncePrefix, rowKey, []byte{0})
		scanned = append(scanned, vecindex.KeyRange{Lo: end[:len(end)-1], Hi: end})
	})
	sel := r.codes.Select(scanned)
	sel.Rows += membersPerPosting * postings.Rows
	return sel, err
}
