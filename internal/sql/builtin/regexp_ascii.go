package builtin

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// Under the collation "C" no character beyond ASCII has a case or a class. For a match they are moved, in their order,
// to planes of Unicode that are not assigned. Each of these functions takes a text or an array of texts.
const (
	ASCIISubject = ASCIICase + "subject" // moves the characters
	ASCIIRegexp  = ASCIICase + "regexp"  // also those that a regular expression has as escapes
	ASCIIResult  = ASCIICase + "result"  // moves them back
)

// Planes 0 to 3 are moved by planeShift. Planes 4 to 7, which make room, are moved as far.
const planeShift = 0x40000

func moveOut(r rune) rune {
	if r >= utf8.RuneSelf && r < 2*planeShift {
		return r + planeShift
	}
	return r
}

func moveBack(r rune) rune {
	if r >= planeShift+utf8.RuneSelf && r < 3*planeShift {
		return r - planeShift
	}
	return r
}

// MoveBack is ASCIIResult of a text.
func MoveBack(s string) string { return strings.Map(moveBack, s) }

var escapedCharacter = regexp.MustCompile(`(?s)\\(?:u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|x[[:xdigit:]]{2}|.)`)

func moveEscapesOut(pattern string) string {
	return escapedCharacter.ReplaceAllStringFunc(pattern, func(escape string) string {
		code, err := strconv.ParseInt(escape[2:], 16, 32)
		if err != nil || code < utf8.RuneSelf {
			return escape
		}
		return fmt.Sprintf(`\U%08x`, moveOut(rune(code)))
	})
}

func onEachText(change func(string) string) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		return mapText(a[0], func(s string) (string, error) { return change(s), nil })
	}
}

// rowsInASCII returns a set-returning function of a text and a regular expression under the collation "C".
func rowsInASCII(f evalSetFunc) evalSetFunc {
	return func(ctx *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
		a = slices.Clone(a)
		a[0], a[1] = types.Text(strings.Map(moveOut, a[0].AsText())), types.Text(moveEscapesOut(strings.Map(moveOut, a[1].AsText())))
		rows, err := f(ctx, a)
		return func(yield func(types.Row, error) bool) {
			for row, err := range rows {
				if err == nil {
					row[0], err = mapText(row[0], func(s string) (string, error) { return MoveBack(s), nil })
				}
				if !yield(row, err) {
					return
				}
			}
		}, err
	}
}

func asciiMatchFuncs() map[string]evalFunc {
	return map[string]evalFunc{
		ASCIISubject: onEachText(func(s string) string { return strings.Map(moveOut, s) }),
		ASCIIRegexp:  onEachText(func(s string) string { return moveEscapesOut(strings.Map(moveOut, s)) }),
		ASCIIResult:  onEachText(MoveBack),
	}
}
