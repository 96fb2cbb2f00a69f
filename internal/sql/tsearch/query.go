package tsearch

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// clause is a query under construction from which stop words have been removed. A phrase still
// counts them, so the clause records how many positions it has lost at each end. If nothing is
// left of it, both numbers are its whole width.
type clause struct {
	query         *types.TSQuery
	before, after int
}

// join combines two clauses by a binary operator.
func join(op types.TSOp, distance int, l, r clause) clause {
	phrase, gap := op == types.TSPhrase, l.after+distance+r.before
	switch {
	case l.query != nil && r.query != nil && phrase:
		return clause{&types.TSQuery{Op: op, Distance: gap, Left: l.query, Right: r.query}, l.before, r.after}
	case l.query != nil && r.query != nil:
		return clause{query: &types.TSQuery{Op: op, Left: l.query, Right: r.query}}
	case l.query != nil && phrase:
		return clause{l.query, l.before, gap}
	case l.query != nil:
		return l
	case r.query != nil && phrase:
		return clause{r.query, gap, r.after}
	case r.query != nil:
		return r
	case phrase:
		return clause{nil, gap, gap}
	}
	return clause{nil, max(l.before, r.before), max(l.after, r.after)}
}

func negate(c clause) clause {
	if c.query != nil {
		c.query = &types.TSQuery{Op: types.TSNot, Right: c.query}
	}
	return c
}

// lexemes joins the lexemes of an operand's word by op. Each inherits its weights and prefix flag.
func (c *Config) lexemes(ctx context.Context, operand types.TSQuery, op types.TSOp) (clause, error) {
	var out clause
	last := 0
	err := c.analyze(ctx, operand.Word, func(t term) {
		lexeme, position := t.queried(), t.position
		if lexeme == "" {
			return
		}
		leaf := operand
		if leaf.Word = lexeme; last == 0 {
			out.query = &leaf
		} else {
			out = join(op, position-last, out, clause{query: &leaf})
		}
		last = position
	})
	return out, err
}

// Query implements to_tsquery: text has the syntax of a tsquery, and its words are normalized.
func (c *Config) Query(ctx context.Context, text string) (*types.TSQuery, error) {
	q, err := types.ParseTSQuery(text)
	if err != nil || q == nil {
		return nil, err
	}
	out, err := c.normalize(ctx, q)
	return out.query, err
}

func (c *Config) normalize(ctx context.Context, q *types.TSQuery) (clause, error) {
	if q.Op == types.TSLexeme {
		return c.lexemes(ctx, *q, types.TSPhrase)
	}
	r, err := c.normalize(ctx, q.Right)
	if err != nil || q.Op == types.TSNot {
		return negate(r), err
	}
	l, err := c.normalize(ctx, q.Left)
	return join(q.Op, q.Distance, l, r), err
}

// PlainQuery implements plainto_tsquery: a document must have all words.
func (c *Config) PlainQuery(ctx context.Context, text string) (*types.TSQuery, error) {
	out, err := c.lexemes(ctx, types.TSQuery{Word: text}, types.TSAnd)
	return out.query, err
}

// PhraseQuery implements phraseto_tsquery: a document must have the words in their order.
func (c *Config) PhraseQuery(ctx context.Context, text string) (*types.TSQuery, error) {
	out, err := c.lexemes(ctx, types.TSQuery{Word: text}, types.TSPhrase)
	return out.query, err
}

// WebQuery implements websearch_to_tsquery: words, "quoted phrases", or, and - for negation. No
// input is a syntax error.
func (c *Config) WebQuery(ctx context.Context, text string) (*types.TSQuery, error) {
	var alternatives, terms clause
	ignored := func(r rune) bool { return isSpace(r) || oneOf(r, "!&|()<") }
	for text != "" {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		rest := strings.TrimLeftFunc(text, func(r rune) bool { return ignored(r) || r == '-' })
		negations, operand := strings.Count(text[:len(text)-len(rest)], "-"), ""
		if quoted, ok := strings.CutPrefix(rest, `"`); ok {
			operand, text, _ = strings.Cut(quoted, `"`)
		} else if rest == "" {
			break
		} else {
			s := scanner{text: rest}
			_, end := s.char(0)
			end = s.skip(end, func(r rune) bool { return !ignored(r) && r != '"' && r != ':' })
			operand, text = rest[:end], rest[end:]
		}
		term, err := c.lexemes(ctx, types.TSQuery{Word: operand}, types.TSPhrase)
		if err != nil {
			return nil, err
		}
		for range negations {
			term = negate(term)
		}
		terms = join(types.TSAnd, 0, terms, term)
		if text = strings.TrimLeftFunc(text, ignored); startsWithOr(text) {
			alternatives, terms, text = join(types.TSOr, 0, alternatives, terms), clause{}, text[2:]
		}
	}
	return join(types.TSOr, 0, alternatives, terms).query, nil
}

// startsWithOr reports whether text begins with the word "or", and something follows it.
func startsWithOr(text string) bool {
	if len(text) < 3 || !strings.EqualFold(text[:2], "or") {
		return false
	}
	s := scanner{text: text}
	r, next := s.char(2)
	return !isAlnum(r) && r != '-' && r != '_' && s.skip(next, isSpace) < len(text)
}

// Combine joins two queries by a binary operator. An empty query yields the other one.
func Combine(op types.TSOp, distance int, l, r *types.TSQuery) *types.TSQuery {
	return join(op, distance, clause{query: l}, clause{query: r}).query
}

// walk visits the nodes of a query in PostgreSQL's stored order, right operand first.
func walk(q *types.TSQuery, f func(*types.TSQuery)) {
	if q != nil {
		f(q)
		walk(q.Right, f)
		walk(q.Left, f)
	}
}

// Indexable implements querytree: the part of a query without negations, or nil if a document can
// match without any lexeme.
func Indexable(q *types.TSQuery) *types.TSQuery {
	if q == nil || q.Op == types.TSNot {
		return nil
	}
	if q.Op == types.TSLexeme {
		return q
	}
	l, r := Indexable(q.Left), Indexable(q.Right)
	if q.Op == types.TSOr && (l == nil || r == nil) {
		return nil
	}
	return Combine(q.Op, q.Distance, l, r)
}

// Query is a tsquery prepared for matching and ranking. It is immutable.
type Query struct {
	Root  *types.TSQuery // nil if the query is empty
	Nodes int
	// Terms has one operand for each distinct word, in byte order.
	Terms []*types.TSQuery
	// Negates is set if the query has a negation, and Prefixes if an operand is a prefix.
	Negates, Prefixes bool

	operands []*types.TSQuery
}

// Prepare prepares a query, which may be nil.
func Prepare(root *types.TSQuery) *Query {
	q := &Query{Root: root}
	walk(root, func(n *types.TSQuery) {
		q.Nodes++
		q.Negates, q.Prefixes = q.Negates || n.Op == types.TSNot, q.Prefixes || n.Prefix
		if n.Op == types.TSLexeme {
			q.operands = append(q.operands, n)
		}
	})
	q.Terms = slices.Clone(q.operands)
	slices.SortStableFunc(q.Terms, func(a, b *types.TSQuery) int { return cmp.Compare(a.Word, b.Word) })
	q.Terms = slices.CompactFunc(q.Terms, func(a, b *types.TSQuery) bool { return a.Word == b.Word })
	return q
}

// Contains reports whether q has every word of other.
func (q *Query) Contains(other *Query) bool {
	return !slices.ContainsFunc(other.Terms, func(t *types.TSQuery) bool {
		_, found := slices.BinarySearchFunc(q.Terms, t, func(a, b *types.TSQuery) int { return cmp.Compare(a.Word, b.Word) })
		return !found
	})
}
