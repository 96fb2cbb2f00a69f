package postings

import (
	"bytes"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// shortlist ranks in two passes. The first assumes that every candidate passes the scan's filter,
// so it finds the best k without reading a row. Only if one of them fails does the second pass rank
// the others, reading each row that is among the best so far.
type shortlist struct {
	best   *best
	open   func(*best) cursor
	rows   []scoredRow // in key order
	next   int         // in rows
	cutoff float64     // rows with at least this score suffice; -Inf if there are no others
	rest   cursor      // of the second pass
	target []byte
}

type scoredRow struct {
	row   []byte
	score float64
}

// shortlistMax bounds the rows of the first pass, of which many can tie.
var shortlistMax = threshold.Of("postings.shortlistMax", 4096, 48, 192)

// shortlisted returns the ranking that open makes, behind a shortlist if its postings are in memory.
func (r *Reader) shortlisted(b *best, open func(*best) cursor) cursor {
	c := open(b)
	if c == nil || b.k > shortlistMax/16 || r.held > 0 || slices.ContainsFunc(r.terms, func(c *termCursor) bool { return c.list == nil }) {
		return c
	}
	s := &shortlist{best: b, open: open, cutoff: math.Inf(-1)}
	for row := c.seek(nil); row != nil; row = c.seek(s.target) {
		if len(s.rows) == shortlistMax || math.IsNaN(b.pending) {
			b.scores = nil
			return open(b)
		}
		s.target = slices.Concat(row, []byte{0})
		s.rows = append(s.rows, scoredRow{s.target[:len(row)], b.pending})
		b.accept()
	}
	if len(b.scores) == b.k {
		s.cutoff = b.scores[0]
	}
	s.rows = slices.DeleteFunc(s.rows, func(x scoredRow) bool { return x.score < s.cutoff })
	b.scores, s.target = b.scores[:0], nil
	return s
}

// seek returns the next candidate. It keeps its own position, because the second pass starts over.
func (s *shortlist) seek([]byte) []byte {
	if s.next < len(s.rows) {
		x := s.rows[s.next]
		s.next, s.best.pending = s.next+1, x.score
		return x.row
	}
	if s.rest == nil {
		if len(s.best.scores) == s.best.k || math.IsInf(s.cutoff, -1) {
			return nil
		}
		s.rest = s.open(s.best)
	}
	for {
		row := s.rest.seek(s.target)
		if row == nil {
			return nil
		}
		s.target = append(append(s.target[:0], row...), 0)
		if _, listed := slices.BinarySearchFunc(s.rows, row, func(x scoredRow, row []byte) int { return bytes.Compare(x.row, row) }); !listed {
			return row
		}
	}
}
