package ir

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// MatchInUnicode returns the written operands of a pattern match under COLLATE "C" or a locale's rules for case. A text that it
// accepts has all literal parts of that pattern, so an index of trigrams finds it.
func MatchInUnicode(match *Call) (subject, pattern Expr, ok bool) {
	moved, ok := match.Args[0].(*Call)
	if ok && moved.Fn.Name == builtin.LocaleFolded && moved.Fn.Routine == nil && match.Op == "~~*" {
		return matchWithoutLocale(moved, match.Args[1])
	}
	if !ok || moved.Fn.Name != builtin.ASCIISubject || moved.Fn.Routine != nil {
		return nil, nil, false
	}
	switch p := match.Args[1].(type) {
	case *Call:
		if p.Fn.Routine == nil && (p.Fn.Name == builtin.ASCIISubject || p.Fn.Name == builtin.ASCIIRegexp) {
			return moved.Args[0], p.Args[0], true
		}
	case *Const:
		if p.Value.Kind() == types.KindText && !strings.Contains(p.Value.AsText(), `\U`) {
			return moved.Args[0], &Const{Value: types.Text(builtin.MoveBack(p.Value.AsText())), Typ: p.Typ}, true
		}
	}
	return nil, nil, false
}
