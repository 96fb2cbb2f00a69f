package builtin

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"
	"unicode/utf8"
)

// expression is a compiled regular expression.
type expression struct {
	survey
	re      *regexp.Regexp
	least   int  // how many characters it matches at least
	mixed   bool // Go, which matches as Perl does, may find another match
	cost    int  // of searching one character
	pieces  func() *piece
	divider func() (*divider, error) // see findDivider
	program func() *program
	loose   func() *regexp.Regexp // matches wherever this one does
}

// newExpression compiles a pattern of RE2. Of all matches that begin first PostgreSQL takes the longest, or the
// shortest if the first quantifier prefers less.
func newExpression(pattern string, looks ...look) (*expression, error) {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, err
	}
	x := &expression{survey: survey{lazy: prefersLess(tree)}}
	x.least = x.take(tree).least
	x.pieces, x.divider = sync.OnceValue(func() *piece { return parsePieces(pattern) }), sync.OnceValues(x.findDivider)
	whole := greedy
	if x.lazy {
		whole, x.mixed = x.pieces().greed, !x.pieces().steady
	}
	if x.re, err = regexp.Compile(pattern); err != nil {
		return nil, err
	}
	if !x.lazy {
		x.re.Longest()
	}
	x.loose = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(withoutWords(tree).String()) })
	x.program = sync.OnceValue(func() *program {
		code, err := syntax.Compile(tree.Simplify())
		if err != nil {
			panic(err) // it was compiled before
		}
		return &program{Prog: code, longest: whole != frugal, groups: 2 * (x.re.NumSubexp() + 1), looks: looks}
	})
	return x, nil
}

// byWords tells whether Go would see other words in a text than PostgreSQL.
func (x *expression) byWords(s string) bool {
	return x.words && (x.sided || strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf }))
}

// byProgram reports whether Go would place a match otherwise than PostgreSQL.
func (x *expression) byProgram(s string) bool { return x.mixed || x.byWords(s) }

func (x *expression) matches(s string) bool {
	if x.byWords(s) {
		return x.loose().MatchString(s) && x.program().search(s).find(0, false) != nil
	}
	return x.re.MatchString(s)
}

// find gives the place of the first match and those of its groups, nil if there is none. Like all searches, it
// leaves it to placeGroups to make the groups those of PostgreSQL.
func (x *expression) find(s string) []int {
	if x.byProgram(s) {
		return x.program().search(s).find(0, false)
	}
	return x.re.FindStringSubmatchIndex(s)
}

// findAll gives the places of the first matches and their groups, of all for a limit of -1.
// Unlike Go's own search it has an empty match that stands right behind another, as PostgreSQL
// does: b* matches "abc" four times.
func (x *expression) findAll(s string, limit int) [][]int {
	if x.byProgram(s) {
		return x.program().search(s).findAll(0, limit)
	}
	found := x.re.FindAllStringSubmatchIndex(s, limit)
	if limit >= 0 || x.least > 0 {
		return found
	}
	run := x.program().search(s)
	var out [][]int
	for i, at := range found {
		out = append(out, at)
		if at[0] == at[1] || i+1 < len(found) && found[i+1][0] == at[1] {
			continue
		}
		if empty := run.find(at[1], true); empty != nil && empty[0] == empty[1] {
			out = append(out, empty)
		}
	}
	return out
}

// findAllFrom gives all matches from a place on, which the text ahead of it may decide.
func (x *expression) findAllFrom(s string, from int) [][]int {
	if from > 0 && x.back {
		return x.program().search(s).findAll(from, -1)
	}
	out := x.findAll(s[from:], -1)
	for _, at := range out {
		for i := range at { // groups that took no part have no place
			if at[i] >= 0 {
				at[i] += from
			}
		}
	}
	return out
}
