package binder

import (
	"regexp"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// foldsASCII reports whether the collation of some arguments leaves only the letters of ASCII with a case.
func (c collator) foldsASCII(args ...ir.Expr) bool {
	if c.b.env.Checked && !c.b.env.Kept || c.b.env.Meanings.recording() != nil { // a fragment, or a text to print
		return false
	}
	d := c.of(args...)
	return collation.OnlyASCII(d.name) || d.strength <= defaultCollation && args[0].Type().OID == types.NameOID
}

// limitsCases reports whether the collation of a call's arguments may limit cases or classes in the source of a routine.
func (a derivation) limitsCases(source string) bool {
	return a.strength >= implicitCollation && collation.OnlyASCII(a.name) && foldsOrMatches.MatchString(source)
}

var foldsOrMatches = regexp.MustCompile(`(?i)\b(lower|upper|initcap|ilike|similar|substring|regexp_\w+)\b|~`)

// caseCall binds lower, upper or initcap under COLLATE "C". It returns nil for any other call.
func (c collator) caseCall(fn *builtin.Func, args []ir.Expr) (ir.Expr, error) {
	changesCase := fn != nil && fn.Ret == types.TextOID && (fn.Name == "lower" || fn.Name == "upper" || fn.Name == "initcap")
	if !changesCase || !c.foldsASCII(args...) {
		return nil, nil
	}
	return c.callNamed(builtin.ASCIICase+fn.Name, args...)
}

// matchOperands returns the operands of a pattern match under COLLATE "C", where only ASCII has cases and classes. It
// returns nil for any other operation, and if that makes no difference. The pattern may be an array.
func (c collator) matchOperands(op string, subject, pattern ir.Expr) ([]ir.Expr, error) {
	op = strings.TrimPrefix(op, "!")
	if op != "~~*" && op != "~*" && (op != "~" || !mayHaveClass(pattern)) || !c.matchesASCII(subject, pattern) {
		return nil, nil
	}
	args := []ir.Expr{subject, pattern}
	if op == "~~*" {
		return args, c.wrap(args, builtin.ASCIISubject, builtin.ASCIISubject)
	}
	return args, c.wrap(args, builtin.ASCIISubject, builtin.ASCIIRegexp)
}

// matchCall binds a function of a regular expression under COLLATE "C". It returns nil for any other call.
func (c collator) matchCall(call *builtin.Call, written []ir.Expr) (ir.Expr, error) {
	fn := call.Func
	if fn == nil || len(written) < 2 || !strings.HasPrefix(fn.Name, "regexp_") && (fn.Name != "substring" || fn.Args[1] != types.TextOID) {
		return nil, nil
	}
	if len(written) == 2 && !mayHaveClass(written[1]) || !c.matchesASCII(written...) {
		return nil, nil
	}
	args, err := c.callArgs(call, written)
	if err != nil {
		return nil, err
	}
	if fn.SRF {
		return c.callNamed(builtin.ASCIICase+fn.Name, args...)
	}
	wrappers := []string{builtin.ASCIISubject, builtin.ASCIIRegexp}
	if fn.Name == "regexp_replace" || fn.Name == "substring" && len(args) == 3 {
		wrappers = append(wrappers, builtin.ASCIISubject)
	}
	if err := c.wrap(args, wrappers...); err != nil {
		return nil, err
	}
	x, err := c.callNamed(fn.Name, args...)
	if err != nil || !isCollatable(x.Type()) {
		return x, err
	}
	return c.callNamed(builtin.ASCIIResult, x)
}

// matchesASCII is foldsASCII for the arguments of a match that has not been prepared for it yet.
func (c collator) matchesASCII(args ...ir.Expr) bool {
	if call, ok := args[0].(*ir.Call); ok && call.Fn.Name == builtin.ASCIISubject {
		return false
	}
	return args[0].Type().OID != types.CITextOID && c.foldsASCII(args...)
}

// mayHaveClass reports whether a regular expression may have a class of characters, a boundary of words or a flag.
func mayHaveClass(pattern ir.Expr) bool {
	c, ok := pattern.(*ir.Const)
	return !ok || c.Value.Kind() != types.KindText || classOrFlag.MatchString(c.Value.AsText())
}

var classOrFlag = regexp.MustCompile(`\\[wWsSmMyY]|\[:|\(\?[a-z]`)

// wrap replaces the first arguments by calls of the named functions.
func (c collator) wrap(args []ir.Expr, functions ...string) (err error) {
	for i := 0; i < len(functions) && err == nil; i++ {
		args[i], err = c.callNamed(functions[i], args[i])
	}
	return err
}
