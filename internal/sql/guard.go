package sql

import pg "github.com/pganalyze/pg_query_go/v6"

const (
	// freeLength is the length in bytes up to which a text needs no guard: one level of a
	// chain costs at least two bytes, and the parser's stack holds 20,000 levels (onLargeStack).
	freeLength = 32 << 10
	// chainMax is the highest number of operators and keywords that may be chained without a bracket,
	// comma, AND or OR between them.
	chainMax = 10_000
)

// guard refuses a text whose tree could be so deep that the C parser overflows its
// stack, which would end the process (libpg_query checks no stack depth). Left-deep
// chains are the danger: 1+1+…, a::int::int…, JOIN, UNION. Lists and AND/OR chains come
// out flat; nested brackets, NOT and CASE end in bison's own "memory exhausted".
//
// Two counts bound the depth: that of operators, which depths keeps, and that of JOIN and
// set operations, which bind looser than all else and are counted over the whole statement.
func guard(text string) error {
	if len(text) <= freeLength {
		return nil
	}
	if err := checkRuns(text, tokensMax); err != nil {
		return err
	}
	scan, err := pg.Scan(text)
	if err != nil {
		return parseError(err)
	}
	if outsideLiterals(scan.Tokens) <= freeLength {
		return nil
	}
	d, loose, label := depths{{}}, 0, false
	for _, t := range scan.Tokens {
		token := t.Token
		switch {
		case isComment(token):
			continue
		case label && t.KeywordKind != pg.KeywordKind_NO_KEYWORD:
			token = pg.Token_IDENT
		}
		label = token == pg.Token_ASCII_46 || token == pg.Token_AS // any keyword is a name there: a.or
		switch token {
		case pg.Token_ASCII_59: // ;
			d, loose = append(d[:0], level{}), 0
		case pg.Token_UNION, pg.Token_INTERSECT, pg.Token_EXCEPT, pg.Token_JOIN:
			loose++
			d.top().endChain()
		default:
			d.read(token)
		}
		if loose > chainMax || d.top().depth() > chainMax {
			return tooComplex()
		}
	}
	return nil
}

// depths are the brackets that are open at a token, the statement first. CASE and END are brackets.
type depths []level

// level is what stands between two brackets. Operators bind tighter than the comma, AND, OR and
// the words of CASE, so their chains end there. The deepest bracket of a chain may be its first
// operand, and so lie below all its links.
type level struct {
	isCase  bool
	between bool // the next AND is that of BETWEEN, behind which the chain goes on
	links   int  // of the present chain
	inner   int  // depth of its deepest bracket
	before  int  // depth of the deepest chain before it
}

func (l *level) depth() int { return max(l.before, l.links+l.inner) }

func (l *level) endChain() { l.before, l.links, l.inner = l.depth(), 0, 0 }

func (d depths) top() *level { return &d[len(d)-1] }

func (d *depths) read(token pg.Token) {
	l := d.top()
	switch token {
	case pg.Token_ASCII_40, pg.Token_ASCII_91, pg.Token_CASE: // ( [
		*d = append(*d, level{isCase: token == pg.Token_CASE})
	case pg.Token_ASCII_41, pg.Token_ASCII_93: // ) ]
		for d.top().isCase { // it was a column's name
			d.close()
		}
		d.close()
	case pg.Token_END_P:
		if l.isCase {
			d.close()
		}
	case pg.Token_ASCII_44, pg.Token_AND, pg.Token_OR, pg.Token_WHEN, pg.Token_THEN, pg.Token_ELSE:
		if l.between {
			l.between = false
		} else {
			l.endChain()
		}
	case pg.Token_IDENT, pg.Token_ASCII_46: // names, qualified or not, are flat
	default:
		if l.between = l.between || token == pg.Token_BETWEEN; !isLiteral(token) {
			l.links++
		}
	}
}

func (d *depths) close() {
	if n := len(*d); n > 1 {
		depth := d.top().depth() + 1
		*d = (*d)[:n-1]
		d.top().inner = max(d.top().inner, depth)
	}
}

// outsideLiterals sums the lengths of all tokens that are no literal and no comment.
func outsideLiterals(tokens []*pg.ScanToken) int {
	n := 0
	for _, t := range tokens {
		if !isLiteral(t.Token) {
			n += int(t.End-t.Start) + 1
		}
	}
	return n
}

func isLiteral(t pg.Token) bool {
	switch t {
	case pg.Token_ICONST, pg.Token_FCONST, pg.Token_SCONST, pg.Token_USCONST, pg.Token_BCONST, pg.Token_XCONST,
		pg.Token_PARAM:
		return true
	}
	return isComment(t)
}

func isComment(t pg.Token) bool { return t == pg.Token_SQL_COMMENT || t == pg.Token_C_COMMENT }
