package vecindex

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// backlog holds the candidates of lists whose codes a search has scanned, but whose vectors it has not
// compared yet. Comparing list by list reads many rows that a later list supersedes. When vectors must come
// from the store, the search therefore first scans the lists that it is sure to need, and then compares their
// candidates in the order of their bounds.
type backlog struct {
	lists    []postponed
	rows     []candidate
	order    []bounded // positions in rows
	expected topK      // the K least of the hits' distances, and of the candidates' bounds or forecasts

	// forecasts makes the search expect a candidate at a standard deviation beyond its estimate, and not at its bound. It then
	// scans a few more lists than it needs, but seldom drains the backlog twice.
	forecasts bool
}

// postponed is a list in a backlog.
type postponed struct {
	*list
	at ranked
	tally
}

type candidate struct {
	list, row int32
	margin    float32 // see search.spares; 0 once a fine code has bounded it
}

// backlogMax is the number of candidates at which a backlog is drained. The last list may exceed it.
var backlogMax = threshold.Of("vecindex.backlogMax", 1<<16, 16, 256)

// postpone scans the codes of a list, and adds its candidates to the backlog.
func (s *search) postpone(l *list, at ranked) {
	b, before := &s.backlog, s.tally
	if len(b.lists) == 0 {
		b.expected = topK{append(b.expected.heap[:0], s.nearest.heap...), s.nearest.uncalibrated}
	}
	weight := s.terms(at).Error
	for _, c := range s.filterByCodes(l, at) {
		margin := weight * *factorAt(l.factors, distance.FactorError, c.row())
		if best := b.expected.heap; len(best) < s.K || c.bound() < best[0].distance {
			s.expect(l, c, margin)
		}
		if s.defers && s.Slack > 0 && s.isBeaten(l.row(c.row()), c, margin) { // with no slack, fine codes come first
			s.deferRow(l.row(c.row()), c, margin)
			continue
		}
		b.order = append(b.order, c.withRow(len(b.rows)))
		b.rows = append(b.rows, candidate{int32(len(b.lists)), int32(c.row()), margin})
	}
	b.lists = append(b.lists, postponed{l, at, s.tally.minus(before)})
}

// expect adds a candidate of a list to backlog.expected.
func (s *search) expect(l *list, c bounded, margin float32) {
	b := &s.backlog
	if !b.forecasts {
		b.expected.add(topEntry{distance: c.bound()}, s.K)
		return
	}
	forecast := s.forecast(c, margin)
	if forecast != forecast || len(b.expected.heap) == s.K && forecast >= b.expected.heap[0].distance {
		return
	}
	if r := l.row(c.row()); r.visible(s.At) {
		b.expected.add(topEntry{forecast, s.v.state.measured != 0 && r.since() > s.v.state.measured}, s.K)
	}
}

// mayEnd reports whether the search could stop before the list at, if the candidates in the backlog are as near as it
// expects. The backlog must then be drained to decide.
func (s *search) mayEnd(at ranked) bool {
	best, effort := s.backlog.expected.heap, s.Effort
	if s.backlog.forecasts {
		if effort *= s.filterFactor(); 2*s.backlog.expected.uncalibrated > s.K {
			effort *= uncalibratedFactor
		}
	}
	if s.v.c.Metric == distance.InnerProduct {
		return len(best) == s.K && at.rank > best[0].distance
	}
	return len(best) == s.K && s.far > effort*s.reachOf(best[0].distance)
}

// drain compares the backlog's candidates in the order of their bounds, until the rest cannot be hits, and
// empties it.
func (s *search) drain() error {
	b := &s.backlog
	defer b.reset()
	for rest, n := b.order, 6*min(s.K, backlogMax); len(rest) > 0; n *= 4 {
		if n < len(rest) && n <= 8*foremostMax {
			partialSort(rest, n)
		} else {
			n = len(rest)
			slices.Sort(rest)
		}
		if err := s.refine(rest[:n]); err != nil {
			return err
		}
		for i, c := range rest[:n] {
			if c.bound() > s.worst {
				break
			}
			if err := s.countRow(); err != nil {
				return err
			}
			row, before := b.rows[c.row()], s.tally
			p, r := b.at(c)
			if s.Slack == 0 && s.isBeaten(r, c, row.margin) {
				s.deferRow(r, c, row.margin)
			} else if r.vector.Load() != nil || !s.spares(c, row.margin) {
				s.prefetchRows(s, rest[i:n])
				if err := s.consider(p.list, int(row.row), c.accepted()); err != nil {
					return err
				}
			}
			p.tally = p.plus(s.tally.minus(before))
		}
		rest = slices.DeleteFunc(rest[n:], func(c bounded) bool { return c.bound() > s.worst })
	}
	for _, p := range b.lists {
		s.account(p.list, p.tally)
	}
	return nil
}

// unread implements candidates for the backlog.
func (s *search) unread(c bounded) (_ Hit, ok bool) {
	_, r := s.backlog.at(c)
	margin := s.backlog.rows[c.row()].margin
	if r.vector.Load() != nil || r == replacedRow || !r.visible(s.At) || s.Slack == 0 && s.isBeaten(r, c, margin) || s.spares(c, margin) {
		return Hit{}, false
	}
	return Hit{Key: strings.Clone(r.key), Created: r.created}, true
}

// at returns the list and the row of a candidate.
func (b *backlog) at(c bounded) (*postponed, *row) {
	at := b.rows[c.row()]
	p := &b.lists[at.list]
	return p, p.row(int(at.row))
}

func (b *backlog) reset() {
	clear(b.lists)
	b.lists, b.rows, b.order = b.lists[:0], b.rows[:0], b.order[:0]
}

// tally counts the outcomes of the rows that a search has examined.
type tally struct {
	passed  int // rows that pass the filter
	refused int // rows that are near enough but fail it
	hits    int // rows that were among the nearest when they were found
}

func (t tally) plus(o tally) tally {
	return tally{t.passed + o.passed, t.refused + o.refused, t.hits + o.hits}
}

func (t tally) minus(o tally) tally {
	return tally{t.passed - o.passed, t.refused - o.refused, t.hits - o.hits}
}
