package tsearch

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// piece is a token of a document in a headline.
type piece struct {
	Token
	matches  bool // an operand of the query has its lexeme
	repeated bool // it stands for a further operand that matches the previous piece, and is not shown
	shown    bool
}

// words returns 1 if the piece counts towards the length of a headline, else 0.
func (p *piece) words() int {
	if p.Type == blank || p.Type == tag || p.Type.hasParts() {
		return 0
	}
	return 1
}

// hits returns 1 if the piece is a query word, else 0.
func (p *piece) hits() int {
	if p.matches && !p.repeated {
		return 1
	}
	return 0
}

// headliner selects the pieces of a document that a headline shows.
type headliner struct {
	*HeadlineOptions
	root   *types.TSQuery
	pieces []piece
	hits   excerpt
	places []int // the piece of each hit
}

// stretch is a range of pieces, with its numbers of words and query words.
type stretch struct{ first, last, words, hits int }

// add adds a piece to the counts, or with sign -1 removes it.
func (s *stretch) add(p *piece, sign int) {
	s.words += sign * p.words()
	s.hits += sign * p.hits()
}

// The limits of a headline: its pieces in memory, and the size of any value.
const (
	piecesMax        = 1 << 21
	headlineBytesMax = 64 << 20
)

// Headline implements ts_headline: an excerpt of text in which the query's words are marked.
func (c *Config) Headline(ctx context.Context, text string, q *Query, options *HeadlineOptions) (string, error) {
	h := &headliner{HeadlineOptions: options, root: q.Root}
	err := c.analyze(ctx, text, func(t term) {
		if len(h.pieces) > piecesMax {
			return
		}
		p := piece{Token: t.Token}
		for _, operand := range q.operands {
			matches := func(lexeme string) bool { return lexeme != "" && matchesWord(operand, lexeme) }
			position := t.position
			if !matches(t.lexeme) && !matches(t.after) {
				if position--; !matches(t.before) {
					continue
				}
			}
			if p.matches {
				h.pieces, p.repeated = append(h.pieces, p), true
			}
			p.matches = true
			h.hits, h.places = append(h.hits, hit{operand, min(position, types.MaxTSPosition)}), append(h.places, len(h.pieces))
		}
		h.pieces = append(h.pieces, p)
	})
	switch {
	case err != nil:
		return "", err
	case len(h.pieces) > piecesMax:
		return "", types.Errorf("54000", "the document has more than %d tokens and matches for a headline", piecesMax)
	case h.maxFragments != 0:
		h.showFragments(ctx)
	case h.highlightAll:
		h.show(stretch{last: len(h.pieces) - 1})
	default:
		h.showBest(ctx)
	}
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return h.text()
}

// covers yields, for each hit, the shortest stretch from there that satisfies the query.
func (h *headliner) covers(ctx context.Context) func(yield func(stretch) bool) {
	longest := max(10*h.maxWords, 100) * max(h.maxFragments, 1)
	return func(yield func(stretch) bool) {
		for i, first := range h.places {
			for j := i; j < len(h.places) && h.places[j]-first < longest; j++ {
				if ctx.Err() != nil {
					return
				}
				if satisfies(h.hits[i:j+1], h.root) {
					if !yield(stretch{first: first, last: h.places[j]}) {
						return
					}
					break
				}
			}
		}
	}
}

// poorEnd reports whether a headline should not begin or end with piece i.
func (h *headliner) poorEnd(i int) bool {
	p := &h.pieces[i]
	switch p.Type {
	case scientific, version, decimal, signed, unsigned, protocol, entity:
		return p.hits() == 0
	}
	return p.hits() == 0 && (p.words() == 0 || len(p.Text) <= h.shortWord)
}

func (h *headliner) show(s stretch) {
	for i := s.first; i <= s.last; i++ {
		h.pieces[i].shown = !h.pieces[i].repeated
	}
}

// opening returns the first minWords words, which are shown if the query does not match.
func (h *headliner) opening() stretch {
	s := stretch{last: -1}
	for s.last+1 < len(h.pieces) && s.words < h.minWords {
		s.last++
		s.add(&h.pieces[s.last], 1)
	}
	return s
}

// showBest shows one stretch. It prefers a whole cover, then more query words, then a good end.
func (h *headliner) showBest(ctx context.Context) {
	best, bestMerit := h.opening(), []int{-1}
	for cover := range h.covers(ctx) {
		s := h.fit(cover)
		merit := []int{0, s.hits, 0}
		if s.last >= cover.last {
			merit[0] = 1
		}
		if s.last >= 0 && !h.poorEnd(s.last) {
			merit[2] = 1
		}
		if slices.Compare(merit, bestMerit) > 0 {
			best, bestMerit = s, merit
		}
	}
	h.show(best)
}

// fit shortens or extends a cover to between minWords and maxWords.
func (h *headliner) fit(cover stretch) stretch {
	s := stretch{first: cover.first, last: cover.first - 1}
	for s.last < cover.last && s.words < h.maxWords {
		s.last++
		s.add(&h.pieces[s.last], 1)
	}
	if s.words >= h.maxWords {
		for i := min(s.last+1, cover.last); s.words > h.minWords && h.poorEnd(i); i-- {
			s.add(&h.pieces[i], -1)
			s.last = i - 1
		}
		return s
	}
	enough := func(end int) bool { return s.words >= h.maxWords || s.words >= h.minWords && !h.poorEnd(end) }
	for !enough(s.last) && s.last+1 < len(h.pieces) {
		s.last++
		s.add(&h.pieces[s.last], 1)
	}
	for short := s.words < h.minWords; short && s.first > 0; short = !enough(s.first) {
		s.first--
		s.add(&h.pieces[s.first], 1)
	}
	return s
}

// showFragments shows up to maxFragments stretches that do not overlap: those with the most query
// words, and of these the shortest.
func (h *headliner) showFragments(ctx context.Context) {
	var candidates, chosen []stretch
	for cover := range h.covers(ctx) {
		for cover.first <= cover.last {
			s := h.fragment(cover)
			candidates, cover.first = append(candidates, s), s.last+1
		}
	}
	slices.SortStableFunc(candidates, func(a, b stretch) int { return cmp.Or(b.hits-a.hits, a.words-b.words) })
	for _, s := range candidates {
		if len(chosen) >= h.maxFragments || ctx.Err() != nil {
			break
		}
		if !slices.ContainsFunc(chosen, func(c stretch) bool { return s.first <= c.last && s.last >= c.first }) {
			s = h.pad(s)
			h.show(s)
			chosen = append(chosen, s)
		}
	}
	if len(chosen) == 0 {
		h.show(h.opening())
	}
}

// fragment returns the first part of a cover that has at most maxWords and a query word at each end.
func (h *headliner) fragment(cover stretch) stretch {
	s := cover
	for s.first < s.last && h.pieces[s.first].hits() == 0 {
		s.first++
	}
	i := s.first
	for ; i <= s.last && s.words < h.maxWords; i++ {
		s.add(&h.pieces[i], 1)
	}
	if i < s.last {
		for ; i >= s.first && h.pieces[i].hits() == 0; i-- {
			s.add(&h.pieces[i], -1)
		}
		s.last = max(i, s.first)
	}
	return s
}

// pad adds context on both sides of a fragment, up to maxWords and never into another fragment.
func (h *headliner) pad(s stretch) stretch {
	if s.words >= h.maxWords {
		return s
	}
	core := s
	for most := s.words + (h.maxWords-s.words)/2; s.first > 0 && s.words < most && !h.pieces[s.first-1].shown; {
		s.first--
		s.add(&h.pieces[s.first], 1)
	}
	for ; s.first < core.first && h.poorEnd(s.first); s.first++ {
		s.add(&h.pieces[s.first], -1)
	}
	for s.last+1 < len(h.pieces) && s.words < h.maxWords && !h.pieces[s.last+1].shown {
		s.last++
		s.add(&h.pieces[s.last], 1)
	}
	for s.last > core.last && h.poorEnd(s.last) {
		s.last--
	}
	return s
}

// text returns the shown pieces.
func (h *headliner) text() (string, error) {
	var b strings.Builder
	gap, begun := false, false
	for _, p := range h.pieces {
		if !p.shown {
			gap = gap || !p.repeated
			continue
		}
		if gap && begun {
			b.WriteString(h.delimiter)
		}
		switch gap, begun = false, true; {
		case p.Type == tag && !h.highlightAll:
			b.WriteByte(' ')
		case p.Type.hasParts():
		case p.matches:
			b.WriteString(h.startSel + p.Text + h.stopSel)
		default:
			b.WriteString(p.Text)
		}
		if b.Len() > headlineBytesMax {
			return "", types.Errorf("54000", "the headline exceeds %d bytes", headlineBytesMax)
		}
	}
	return b.String(), nil
}
