package builtin

import (
	"io"
	"strings"

	"github.com/heliosdb/helios/types"
)

// A search costs the length of the text times the size of the program, and Go's engine cannot be
// interrupted. These methods give a costly search to one that watches the context.

const (
	// searchStepsMax is the cost up to which a search runs to its end.
	searchStepsMax = 1 << 24
	// searchStateMax bounds the instructions of a program times its groups: each thread has all groups.
	searchStateMax = 1 << 20
	// placesMax bounds the places of the matches and groups that one search returns.
	placesMax = 1 << 22
	// fewMatches is how many matches Go's engine may collect.
	fewMatches = 1 << 16
)

// measure sets the cost of a character, and refuses a program whose search would take too much memory.
func (x *expression) measure() error {
	instructions, groups := len(x.program().Inst), x.re.NumSubexp()+1
	if groups > 16 && instructions*groups > searchStateMax {
		return errRegexpTooComplex()
	}
	x.cost = instructions * (1 + groups/8)
	return nil
}

func errRegexpTooComplex() error {
	return types.Errorf("2201B", "invalid regular expression: regular expression is too complex")
}

func (x *expression) costly(s string) bool { return len(s)*x.cost > searchStepsMax }

// watchedText ends early once its context has.
type watchedText struct {
	strings.Reader
	ctx *Context
}

func watch(ctx *Context, s string) *watchedText { return &watchedText{*strings.NewReader(s), ctx} }

func (w *watchedText) ReadRune() (rune, int, error) {
	if w.ctx.check() != nil {
		return 0, 0, io.EOF
	}
	return w.Reader.ReadRune()
}

// matchesIn is matches within a statement.
func (x *expression) matchesIn(ctx *Context, s string) (bool, error) {
	switch {
	case !x.costly(s):
		return x.matches(s), nil
	case x.byWords(s):
		at, err := x.findIn(ctx, s)
		return at != nil, err
	}
	found := x.re.MatchReader(watch(ctx, s))
	return found, ctx.check()
}

// findIn is find within a statement.
func (x *expression) findIn(ctx *Context, s string) (at []int, err error) {
	switch {
	case !x.costly(s):
		return x.find(s), nil
	case x.byProgram(s):
		at = x.program().searchIn(ctx, s).find(0, false)
	default:
		at = x.re.FindReaderSubmatchIndex(watch(ctx, s))
	}
	return at, ctx.check()
}

// findAllIn returns the matches from a place on within a statement: all of them, or only the first.
func (x *expression) findAllIn(ctx *Context, s string, from int, all bool) ([][]int, error) {
	limit := placesMax / (x.re.NumSubexp() + 1)
	switch {
	case !all && from == 0:
		if at, err := x.findIn(ctx, s); at != nil || err != nil {
			return [][]int{at}, err
		}
		return nil, nil
	case !x.costly(s) && (len(s) < fewMatches || len(x.re.FindAllStringIndex(s[from:], fewMatches)) < fewMatches):
		return x.findAllFrom(s, from), nil
	}
	found := x.program().searchIn(ctx, s).findAll(from, limit+1)
	if len(found) > limit {
		return nil, types.Errorf("54000", "regular expression has more than %d matches", limit)
	}
	return found, ctx.check()
}
