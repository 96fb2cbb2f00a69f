package advisor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Another key replaces the primary key only if it saves keyShare of what the table's statements cost. A table that
// need not move does so only for moveShare. Both need gainMin round trips, which is the evidence of a few calls.
const (
	keyShare  = 0.05
	moveShare = 0.1
	gainMin   = 2
)

// tolls are the shares of its statements' cost that a table must save by a strategy. One that cannot grow
// must save more.
var tolls = map[catalog.Strategy]float64{catalog.Hash: 0.03, catalog.Vector: 0.03, catalog.Reference: 0.05, catalog.Single: 0.25}

// copiedPerTrip is how many rows a second move of a table may copy for each round trip that it saves of the
// recent calls. Those are the calls of about a day and a half.
const copiedPerTrip = 100

// These bound a search, to the nearest related tables and the most frequent calls of each.
const (
	relatedMax    = 16
	callsMax      = 100
	passesMax     = 3
	candidatesMax = 8
)

// purpose says who will make the moves of a search.
type purpose int

const (
	automatic purpose = iota
	advised
)

// search finds the best placement of one table together with those of its related tables.
type search struct {
	*Advisor
	purpose purpose
	subject *table
	others  []*table // that may move, the nearest first
	calls   []*call
	worth   map[*table]float64 // the cost of each table's calls before the search
}

func (a *Advisor) newSearch(t *table, p purpose, mayMove func(*catalog.Relation) bool) *search {
	s := &search{Advisor: a, purpose: p, subject: t, worth: map[*table]float64{}}
	reached, seen := []*table{t}, map[*call]bool{}
	for i := 0; i < len(reached); i++ {
		a.optionsOf(reached[i])
		for _, c := range s.callsOf(reached[i]) {
			if !seen[c] {
				s.calls, seen[c] = append(s.calls, c), true
			}
		}
		for _, other := range reached[i].related {
			if len(reached) <= relatedMax && !slices.Contains(reached, other) && a.settled[other] == nil && mayMove(other.rel) {
				reached = append(reached, other)
			}
		}
	}
	s.others = reached[1:]
	return s
}

// outcome is the best layout that was found for one option of the subject.
type outcome struct {
	option *option
	layout layout
	price  float64
}

// run returns the moves, if any, and the candidates with the best first. leaves says that the subject cannot keep
// its present placement; the default is then its primary key.
func (s *search) run(leaves bool) ([]Move, []Candidate) {
	t := s.subject
	options := slices.Clone(t.options)
	if leaves {
		options = slices.DeleteFunc(options, func(o *option) bool { return o.strategy != catalog.Hash && o.strategy != catalog.Vector })
		if len(options) == 0 || !options[0].primary {
			return nil, nil
		}
	} else {
		options = slices.Insert(options, 0, t.present)
	}
	start := s.settled.with(t, options[0])
	for _, x := range append([]*table{t}, s.others...) {
		s.worth[x] = s.costOf(s.callsOf(x), start).total()
	}
	all := []outcome{{options[0], start, s.price(start)}}
	share := moveShare
	if leaves {
		all[0], share = s.best(options[0]), keyShare
	}
	margin := max(share*s.costOf(s.callsOf(t), all[0].layout).total(), gainMin)
	for _, o := range options[1:] {
		x := s.best(o)
		if x.price += margin; o.strategy == catalog.Reference || o.strategy == catalog.Single {
			x.price += tolls[o.strategy] * s.worth[t]
		}
		if !leaves {
			x.price += s.copying(t)
		}
		all = append(all, x)
	}
	standard := all[0]
	vetoed := func(x outcome) bool { return x.option.veto != "" && x.option != standard.option }
	slices.SortStableFunc(all, func(x, y outcome) int {
		return cmp.Or(cmp.Compare(number(vetoed(x)), number(vetoed(y))), cmp.Compare(x.price, y.price))
	})
	candidates := s.candidates(all)
	if all[0].option == t.present {
		return nil, candidates
	}
	if moves := s.moves(all[0], standard, candidates); s.Err() == nil {
		return moves, candidates
	}
	return nil, nil
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// callsOf returns those of a table's calls that the search weighs.
func (s *search) callsOf(t *table) []*call { return t.calls[:min(len(t.calls), callsMax)] }

func (l layout) with(t *table, o *option) layout {
	next := maps.Clone(l)
	next[t] = o
	return next
}

// copying returns what it costs to move a table that Helios has placed before. The first move of a table out of
// its group is free, since it would come with its growth anyway.
func (s *search) copying(t *table) float64 {
	if s.purpose == advised || t.present.strategy == catalog.Auto {
		return 0
	}
	return t.rows / copiedPerTrip
}

// price is the cost of the calls under a layout, with the tolls of the related tables that it moves.
func (s *search) price(l layout) float64 {
	price := s.costOf(s.calls, l).total() + s.subject.movingRows(l.of(s.subject))
	for _, t := range s.others {
		price += s.toll(t, l.of(t)) + t.movingRows(l.of(t))
	}
	return price
}

// toll is what a related table must save by an option.
func (s *search) toll(t *table, o *option) float64 {
	if o == t.present {
		return 0
	}
	return max(tolls[o.strategy]*s.worth[t], gainMin/2) + s.copying(t)
}

// best places the related tables to suit an option of the subject. Moving one table at a time would miss the
// gains that need several to move, so it also starts from the layouts in which all follow that can.
func (s *search) best(o *option) outcome {
	alone := s.settled.with(s.subject, o)
	following, copied := maps.Clone(alone), maps.Clone(alone)
	for _, t := range s.others {
		for _, own := range t.options {
			switch {
			case own.veto != "" || following[t] != nil:
			case s.follows(t, own, o):
				following[t], copied[t] = own, own
			case own.strategy == catalog.Reference && !s.follows(t, t.present, o):
				copied[t] = own
			}
		}
	}
	best := outcome{o, nil, math.Inf(1)}
	for _, start := range []layout{alone, following, copied} {
		if o.veto == "" { // else it is only shown
			s.descend(start)
		}
		if price := s.price(start); price < best.price {
			best = outcome{o, start, price}
		}
	}
	return best
}

// follows reports whether an option of a related table has the same kind of key as one of the subject.
func (s *search) follows(t *table, own, leading *option) bool {
	return own.strategy == catalog.Hash && leading.strategy == catalog.Hash && len(own.key) > 0 && slices.EqualFunc(own.key, leading.key, func(x, y string) bool {
		return s.linked.find(column{t, x}) == s.linked.find(column{s.subject, y}) || x == y && !own.primary && !leading.primary
	})
}

// descend changes the placement of one related table at a time, for as long as that lowers the price. Such a
// change affects only that table's calls.
func (s *search) descend(l layout) {
	for pass, improved := 0, true; improved && pass < passesMax && s.ctx.Err() == nil; pass++ {
		improved = false
		for _, t := range s.others {
			price := func(o *option) float64 {
				l[t] = o
				return s.costOf(s.callsOf(t), l).total() + s.toll(t, o) + t.movingRows(o)
			}
			best := l.of(t)
			least := price(best)
			for _, o := range append([]*option{t.present}, t.options...) {
				if o == t.present || o.veto == "" {
					if p := price(o); p < least {
						best, least, improved = o, p, true
					}
				}
			}
			l[t] = best
		}
	}
}

func (s *search) candidates(all []outcome) (list []Candidate) {
	for _, x := range all[:min(len(all), candidatesMax)] {
		c, o := s.costOf(s.callsOf(s.subject), x.layout), x.option
		list = append(list, Candidate{
			Options: o.text, RoundTrips: c.perCall(c.trips), Shards: c.perCall(c.requests), Skew: math.Round(100*o.skew) / 100, Veto: o.veto,
			Present: o == s.subject.present,
		})
	}
	return list
}

// moves returns the moves to the best layout. Reference tables go first, so that no join gets worse meanwhile.
func (s *search) moves(best, standard outcome, candidates []Candidate) (moves []Move) {
	t := s.subject
	own := s.costOf(s.callsOf(t), best.layout)
	reason := describe(own, s.costOf(s.callsOf(t), standard.layout), "today")
	switch {
	case own.calls == 0:
		reason = "No statement of it is recorded, so its primary key places it."
	case best.option == standard.option:
		reason = "No other key is clearly cheaper than its primary key."
	case standard.option != t.present:
		reason = describe(own, s.costOf(s.callsOf(t), standard.layout), "by its primary key")
	}
	move := func(t *table, reason string) Move {
		o := best.layout.of(t)
		return Move{Table: t.rel, Strategy: o.strategy, Options: o.text, Reason: reason, table: t, option: o}
	}
	moves = []Move{move(t, reason)}
	moves[0].Candidates = candidates
	for _, other := range s.others {
		if best.layout.of(other) != other.present {
			calls := s.callsOf(other)
			gain := describe(s.costOf(calls, best.layout), s.costOf(calls, best.layout.with(other, other.present)), "if it stays")
			moves = append(moves, move(other, fmt.Sprintf("It moves with %s. %s", t.rel.Name, gain)))
		}
	}
	slices.SortStableFunc(moves, func(x, y Move) int {
		return number(y.Strategy == catalog.Reference) - number(x.Strategy == catalog.Reference)
	})
	return moves
}
