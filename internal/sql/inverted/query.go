package inverted

import (
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/trigram"
	"github.com/heliosdb/helios/types"
)

// Op is the operation of a Query.
type Op byte

// The operations of queries.
const (
	OpAll     Op = iota // every row: the index is of no use
	OpTerm              // rows with Term
	OpRange             // rows with a term from Term up to, but not including, End
	OpAtLeast           // rows that match at least Least of Args
	OpRanges            // rows that match one of Args, which are OpRange in ascending order
)

// Query selects rows by their terms.
type Query struct {
	Op        Op
	Term, End string
	Least     int
	Args      []Query
}

// All matches every row, and Nothing none.
var All, Nothing = Query{}, Query{Op: OpAtLeast, Least: 1}

// AtLeast returns the query for rows that match at least n of args.
func AtLeast(n int, args ...Query) Query {
	q := Query{Op: OpAtLeast, Least: n}
	for _, arg := range args {
		switch {
		case arg.Op == OpAll:
			q.Least--
		case arg.Op != OpAtLeast || len(arg.Args) > 0:
			q.Args = append(q.Args, arg)
		}
	}
	switch {
	case q.Least <= 0:
		return All
	case q.Least > len(q.Args):
		return Nothing
	case len(q.Args) == 1:
		return q.Args[0]
	}
	return q
}

// And returns the query for rows that match all of args.
func And(args ...Query) Query { return AtLeast(len(args), args...) }

// each returns a query for each distinct term.
func each(terms []string) []Query {
	slices.Sort(terms)
	var out []Query
	for _, term := range slices.Compact(terms) {
		out = append(out, Query{Op: OpTerm, Term: term})
	}
	return out
}

// operators are those that each kind supports, with the indexed value on the left. "= ANY" is
// equality with an element of an array.
var operators = map[Kind][]string{
	Scalar:   {"=", "<", "<=", ">", ">=", "= ANY"},
	Array:    {"@>", "<@", "&&", "="},
	JSON:     {"@>", "?", "?|", "?&", "@?", "@@"},
	JSONPath: {"@>", "@?", "@@"},
	Hstore:   {"@>", "?", "?|", "?&"},
	Trigram:  {"~~", "~~*", "~", "~*", "=", "%", "%>", "%>>"},
	Text:     {"@@", "@@@"},
	Ltree:    {"@>", "<@", "~", "?", "=", "<", "<=", ">", ">="},
	Cube:     {"<@", "="},
	Range:    {"@>", ContainsElement, "<@", "&&", "-|-", "="},
}

// Supports reports whether Query knows an operator.
func (k Kind) Supports(op string) bool { return slices.Contains(operators[k], op) }

// Query returns the query for the condition "key op v". settings supplies the thresholds of pg_trgm.
func (k Kind) Query(op string, v types.Value, settings func(string) (string, bool)) (Query, error) {
	switch {
	case v.IsNull():
		return Nothing, nil
	case k == Range:
		return RangeQuery(unscopedTerm, op, v), nil
	case k == Text:
		return textQuery(v.AsTSQuery()), nil
	case k == Trigram:
		return trigramQuery(op, v.AsText(), settings), nil
	case k == Ltree && strings.ContainsAny(op, "@~?"):
		return pathsQuery(op, v), nil
	case k == Cube && op == "<@":
		return cubeQuery(v), nil
	case op == "@?" || op == "@@":
		return k.pathQuery(op, v.AsText())
	case op[0] == '?':
		return keysQuery(op, v), nil
	case op == "= ANY":
		k, op = Array, "&&"
	}
	terms, err := k.plainTerms(v)
	switch op {
	case "&&":
		return AtLeast(1, each(terms)...), err
	case "<@":
		return AtLeast(1, each(append(terms, Marker))...), err
	case "<", "<=": // bounds are inclusive, because terms are cut off
		return Query{Op: OpRange, End: terms[0] + "\x00"}, err
	case ">", ">=":
		return Query{Op: OpRange, Term: terms[0], End: "\xff"}, err
	}
	return And(each(terms)...), err
}

func keysQuery(op string, v types.Value) Query {
	if op == "?" {
		return Query{Op: OpTerm, Term: stringTerm(v.AsText())}
	}
	var terms []string
	for _, e := range v.AsArray().Elems {
		if !e.IsNull() {
			terms = append(terms, stringTerm(e.AsText()))
		}
	}
	if op == "?|" {
		return AtLeast(1, each(terms)...)
	}
	return And(each(terms)...)
}

func textQuery(q *types.TSQuery) Query {
	switch {
	case q == nil:
		return Nothing
	case q.Op == types.TSNot:
		return All
	case q.Prefix:
		return Query{Op: OpRange, Term: q.Word, End: q.Word + "\xff"}
	case q.Op == types.TSLexeme:
		return Query{Op: OpTerm, Term: q.Word}
	}
	var args []Query
	for either := q.Op == types.TSOr; ; q = q.Left { // a chain of one operator becomes one node
		if args = append(args, textQuery(q.Right)); q.Left.Op <= types.TSNot || (q.Left.Op == types.TSOr) != either {
			if args = append(args, textQuery(q.Left)); either {
				return AtLeast(1, args...)
			}
			return And(args...)
		}
	}
}

func allTrigrams(list []trigram.Trigram) Query { return And(each(trigramTerms(list))...) }

// measures name the similarity behind an operator.
var measures = map[string]string{"%": "similarity", "%>": "word_similarity", "%>>": "strict_word_similarity"}

func trigramQuery(op, text string, settings func(string) (string, bool)) Query {
	switch op {
	case "=":
		return allTrigrams(trigram.Of(text))
	case "~~", "~~*":
		return allTrigrams(trigram.OfLike(text))
	case "~", "~*":
		re, err := syntax.Parse(text, syntax.Perl)
		if err != nil || dialectSyntax.MatchString(text) {
			return All
		}
		return regexpQuery(re)
	}
	// No similarity exceeds the share of the query's trigrams that a text has.
	terms, threshold := each(trigramTerms(trigram.Of(text))), trigram.Threshold(settings, measures[op])
	if threshold <= 0 {
		return All
	}
	const roundingError = 1e-6
	return AtLeast(max(1, int(math.Ceil((threshold-roundingError)*float64(len(terms))))), terms...)
}

// dialectSyntax matches what PostgreSQL's regular expressions and Go's may read differently.
var dialectSyntax = regexp.MustCompile(`\\[^dswDSW.()|*+?$^/\\-]|\(\?[^:]|\[[.=:]|^\*\*\*|\{,`)

// regexpQuery requires the trigrams of the literal text that each match contains.
func regexpQuery(re *syntax.Regexp) Query {
	var args []Query
	for _, sub := range re.Sub {
		args = append(args, regexpQuery(sub))
	}
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase == 0 {
			return allTrigrams(trigram.OfPattern(slices.Concat([]rune{trigram.Wildcard}, re.Rune, []rune{trigram.Wildcard})))
		}
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return And(args...)
	case syntax.OpAlternate:
		return AtLeast(1, args...)
	}
	return All
}
