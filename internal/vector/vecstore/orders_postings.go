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

// copiesMax is the most members that repeat a row's codes.
var copiesMax = threshold.Of("vecstore.copiesMax", 64, 1, 4)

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

// estimate returns the size of selectCoded's result, without reading a posting.
func (r *order) estimate(ranges []vecindex.KeyRange) int {
	switch {
	case !r.codes.MayHaveBare():
		return r.codes.Select(slices.Clone(ranges)).Rows
	case isWhole(ranges):
		return r.codes.Select(withoutPostings()).Rows
	}
	return r.codes.Select(slices.Clone(ranges)).Rows + membersPerPosting*r.postings(ranges).Rows
}

// selectCoded selects the coded members in some ranges, and those that the ranges' postings lead to. The result's floor also
// holds for the postings, since they are selected earlier.
func (r *order) selectCoded(ranges []vecindex.KeyRange) (*vecindex.Selection, error) {
	switch {
	case !r.codes.MayHaveBare():
		return r.codes.Select(ranges), nil
	case isWhole(ranges):
		return r.codes.Select(withoutPostings()), nil
	}
	all := slices.Clone(ranges)
	err := r.postings(ranges).EachRowKey(func(rowKey []byte) {
		end := slices.Concat(codedOncePrefix, rowKey, []byte{0})
		all = append(all, vecindex.KeyRange{Lo: end[:len(end)-1], Hi: end})
	})
	return r.codes.Select(all), err
}
