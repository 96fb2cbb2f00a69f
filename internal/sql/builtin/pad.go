package builtin

import (
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

func padFuncs() map[string]evalFunc {
	both := func(s, set string) string { return strings.Trim(s, set) }
	return map[string]evalFunc{
		"btrim(text)": trim(both), "btrim(text,text)": trim(both),
		"ltrim(text)": trim(strings.TrimLeft), "ltrim(text,text)": trim(strings.TrimLeft),
		"rtrim(text)": trim(strings.TrimRight), "rtrim(text,text)": trim(strings.TrimRight),
		"lpad(text,int4)": pad(true), "lpad(text,int4,text)": pad(true),
		"rpad(text,int4)": pad(false), "rpad(text,int4,text)": pad(false),
		PadElements: padElements,
	}
}

// PadElements is the function by which the binder restores the trailing blanks in an array of character(n).
const PadElements = "helios_pad_elements"

func padElements(ctx *Context, a []types.Value) (types.Value, error) {
	if err := checkSize(max(0, a[1].AsInt()) * int64(len(a[0].AsArray().Elems))); err != nil {
		return types.Null, err
	}
	return mapText(a[0], func(s string) (string, error) {
		padded, err := pad(false)(ctx, []types.Value{types.Text(s), a[1]})
		return padded.AsText(), err
	})
}

// trim cuts characters of a set, blanks by default.
func trim(f func(s, set string) string) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		set := " "
		if len(a) > 1 {
			set = distinctRunes(a[1].AsText())
		}
		return types.Text(f(a[0].AsText(), set)), nil
	}
}

// distinctRunes shortens a long set, which is searched for each character that is cut.
func distinctRunes(set string) string {
	const shortMax = 256
	if len(set) <= shortMax {
		return set
	}
	seen := map[rune]bool{}
	return strings.Map(func(r rune) rune {
		if seen[r] {
			return -1
		}
		seen[r] = true
		return r
	}, set)
}

func pad(atLeft bool) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		s, n, fill := a[0].AsText(), max(0, a[1].AsInt()), " "
		if len(a) > 2 {
			fill = a[2].AsText()
		}
		if err := checkSize(n); err != nil {
			return types.Null, err
		}
		missing := n - int64(utf8.RuneCountInString(s))
		if missing <= 0 || fill == "" {
			return types.Text(runesFrom(s, 0, n)), nil
		}
		width := int64(utf8.RuneCountInString(fill))
		padding := runesFrom(strings.Repeat(fill, int(missing/width)+1), 0, missing)
		if atLeft {
			return types.Text(padding + s), nil
		}
		return types.Text(s + padding), nil
	}
}
