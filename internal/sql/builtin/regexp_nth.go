package builtin

import (
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// nthMatch is what the functions that look for the n-th match have in common.
type nthMatch struct {
	re    *expression
	found [][]int // the matches from start on
	text  string
	start int // byte where the search begins
	nth   int64
}

// nthArgs reads the arguments behind text and pattern: the place where the search begins,
// in characters from 1, and which match is meant.
func nthArgs(ctx *Context, a []types.Value, start, nth int64, flags, function string) (*nthMatch, error) {
	if err := noGlobal(function, flags); err != nil {
		return nil, err
	}
	if start <= 0 {
		return nil, wrongParameter("start", start)
	}
	if nth < 0 || nth == 0 && function != "regexp_replace()" {
		return nil, wrongParameter("n", nth)
	}
	re, err := compileRegexp(a[1].AsText(), flags)
	if err != nil {
		return nil, err
	}
	m := &nthMatch{re: re, text: a[0].AsText(), nth: nth}
	for ; start > 1; start-- {
		if m.start >= len(m.text) {
			m.start = len(m.text) + 1 // behind the end nothing matches
			break
		}
		_, size := utf8.DecodeRuneInString(m.text[m.start:])
		m.start += size
	}
	if m.start <= len(m.text) {
		m.found, err = re.findAllIn(ctx, m.text, m.start, true)
	}
	return m, err
}

func wrongParameter(name string, value int64) error {
	return types.Errorf("22023", "invalid value for parameter \"%s\": %d", name, value)
}

// part finds the n-th match, or a subexpression of it; false if there is none.
func (m *nthMatch) part(ctx *Context, sub int64) (from, to int, ok bool, err error) {
	all := m.found
	if m.nth > int64(len(all)) {
		return 0, 0, false, nil
	}
	at := all[m.nth-1]
	if sub > 0 {
		err = m.re.placeGroups(ctx, m.text, at)
	}
	if sub == 1 && len(at) == 2 { // a pattern without groups counts as one
		sub = 0
	}
	if err != nil || 2*sub+1 >= int64(len(at)) || at[2*sub] < 0 {
		return 0, 0, false, err
	}
	return at[2*sub], at[2*sub+1], true, nil
}

// intAt and textAt give optional arguments.
func intAt(a []types.Value, i int, otherwise int64) int64 {
	if i < len(a) {
		return a[i].AsInt()
	}
	return otherwise
}

func regexpCount(ctx *Context, a []types.Value) (types.Value, error) {
	m, err := nthArgs(ctx, a, intAt(a, 2, 1), 1, flagsOf(a, 3), "regexp_count()")
	if err != nil {
		return types.Null, err
	}
	return types.Int(int64(len(m.found))), nil
}

func regexpInstr(ctx *Context, a []types.Value) (types.Value, error) {
	m, err := nthArgs(ctx, a, intAt(a, 2, 1), intAt(a, 3, 1), flagsOf(a, 5), "regexp_instr()")
	end, sub := intAt(a, 4, 0), intAt(a, 6, 0)
	switch {
	case err != nil:
		return types.Null, err
	case end != 0 && end != 1:
		return types.Null, wrongParameter("endoption", end)
	case sub < 0:
		return types.Null, wrongParameter("subexpr", sub)
	}
	from, to, ok, err := m.part(ctx, sub)
	if !ok {
		return types.Int(0), err
	}
	if end == 1 {
		from = to
	}
	return types.Int(int64(utf8.RuneCountInString(m.text[:from]) + 1)), nil
}

func regexpSubstrNth(ctx *Context, a []types.Value) (types.Value, error) {
	m, err := nthArgs(ctx, a, intAt(a, 2, 1), intAt(a, 3, 1), flagsOf(a, 4), "regexp_substr()")
	sub := intAt(a, 5, 0)
	switch {
	case err != nil:
		return types.Null, err
	case sub < 0:
		return types.Null, wrongParameter("subexpr", sub)
	}
	from, to, ok, err := m.part(ctx, sub)
	if !ok {
		return types.Null, err
	}
	return types.Text(m.text[from:to]), nil
}

// regexpReplaceNth replaces the n-th match from start on, all of them for 0.
func regexpReplaceNth(ctx *Context, a []types.Value) (types.Value, error) {
	flags := flagsOf(a, 5)
	nth := int64(1)
	if strings.Contains(flags, "g") {
		nth = 0
	}
	pattern := []types.Value{a[0], a[1]}
	m, err := nthArgs(ctx, pattern, a[3].AsInt(), intAt(a, 4, nth), strings.ReplaceAll(flags, "g", ""), "regexp_replace()")
	if err != nil {
		return types.Null, err
	}
	if m.nth > 0 {
		n := int64(len(m.found))
		m.found = m.found[min(m.nth-1, n):min(m.nth, n)]
	}
	return m.re.replaceMatches(ctx, m.text, m.found, a[2].AsText())
}
