package binder

import (
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// appliesCollations is false for a fragment, and for a text to print.
func (c collator) appliesCollations() bool {
	return (!c.b.env.Checked || c.b.env.Kept) && c.b.env.Meanings.recording() == nil
}

// foldsASCII reports whether the collation of some arguments leaves only the letters of ASCII with a case.
func (c collator) foldsASCII(args ...ir.Expr) bool {
	if !c.appliesCollations() {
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

// changesCaseOtherwise reports whether a routine may change case otherwise under a collation than under the default.
func (c collator) changesCaseOtherwise(d derivation, source string) bool {
	return ir.CaseRulesOf(c.b.env.Catalog, d.name) != ir.CaseRulesOf(c.b.env.Catalog, "") && ir.MayChangeCase(source)
}

// caseRules returns the last argument of builtin.LocaleCase for the collation of some arguments, or nil if it has no such rules.
func (c collator) caseRules(args ...ir.Expr) ir.Expr {
	if !c.appliesCollations() || c.foldsASCII(args...) {
		return nil
	}
	rules := ir.CaseRulesOf(c.b.env.Catalog, c.of(args...).name)
	if rules == "" {
		return nil
	}
	return &ir.Const{Value: types.Text(string(rules)), Typ: types.T(types.TextOID)}
}

// caseCall binds lower, upper or initcap under COLLATE "C" or a collation with rules for case. It returns nil for any other call.
func (c collator) caseCall(fn *builtin.Func, args []ir.Expr) (ir.Expr, error) {
	changesCase := fn != nil && fn.Ret == types.TextOID && (fn.Name == "lower" || fn.Name == "upper" || fn.Name == "initcap")
	if !changesCase {
		return nil, nil
	}
	if rules := c.caseRules(args...); rules != nil {
		return c.callNamed(builtin.LocaleCase+fn.Name, args[0], rules)
	}
	if !c.foldsASCII(args...) {
		return nil, nil
	}
	return c.callNamed(builtin.ASCIICase+fn.Name, args...)
}

// citextKeyCall binds the key of a hidden index over citext, whose text calls lower. Like comparedKey, it folds by no locale's rules.
// It returns nil for any other call, and for a fragment, whose router has chosen the rules.
func (c collator) citextKeyCall(fn *builtin.Func, args []ir.Expr) (ir.Expr, error) {
	if fn == nil || fn.Name != builtin.SortKey || !c.appliesCollations() || !isCallOf(args[0], builtin.LocaleCase+"lower") {
		return nil, nil
	}
	cast, ok := args[0].(*ir.Call).Args[0].(*ir.Cast)
	if !ok || cast.Arg.Type().OID != types.CITextOID {
		return nil, nil
	}
	lower, err := c.callNamed("lower", cast)
	if err != nil {
		return nil, err
	}
	return c.callNamed(fn.Name, lower, args[1])
}

// matchOperands returns the operator and the operands of a pattern match under COLLATE "C", where only ASCII has cases and
// classes, or of ILIKE under a collation with rules for case. The operands are nil for any other operation, and if that makes no
// difference. The pattern may be an array.
func (c collator) matchOperands(op string, subject, pattern ir.Expr) (string, []ir.Expr, error) {
	match := strings.TrimPrefix(op, "!")
	if subject.Type().OID == types.CITextOID && (match == "~~" || match == "~") { // the operands become text
		op, match = op+"*", match+"*"
	}
	if match == "~~*" && !isCallOf(subject, builtin.LocaleFolded) {
		if rules := c.caseRules(subject, pattern); rules != nil {
			args, err := c.folded(rules, subject, pattern)
			return op, args, err
		}
	}
	if match != "~~*" && match != "~*" && (match != "~" || !mayHaveClass(pattern)) || !c.matchesASCII(subject, pattern) {
		return "", nil, nil
	}
	args := []ir.Expr{subject, pattern}
	if match == "~~*" {
		return op, args, c.wrap(args, builtin.ASCIISubject, builtin.ASCIISubject)
	}
	return op, args, c.wrap(args, builtin.ASCIISubject, builtin.ASCIIRegexp)
}

// folded returns the operands of ILIKE in the lower case of some rules, which ILIKE itself does not change again.
func (c collator) folded(rules ir.Expr, args ...ir.Expr) (_ []ir.Expr, err error) {
	for i := 0; i < len(args) && err == nil; i++ {
		if types.IsArray(args[i].Type().OID) {
			if args[i], err = c.explicit(args[i], types.T(types.ArrayOf(types.TextOID))); err != nil {
				return nil, err
			}
		}
		args[i], err = c.callNamed(builtin.LocaleFolded, args[i], rules)
	}
	return args, err
}

// ignoresCase reports whether a function searches citext, or implements ILIKE or a match of a regular expression.
func ignoresCase(fn *builtin.Func) bool {
	searches := strings.HasPrefix(fn.Name, "regexp_") || slices.Contains([]string{"strpos", "replace", "split_part", "translate"}, fn.Name)
	return searches && fn.Args[0] == types.CITextOID || strings.HasPrefix(fn.Name, "textic") || strings.HasPrefix(fn.Name, "textregex")
}

// caselessCall binds such a function under COLLATE "C". It returns nil for any other call.
func (c collator) caselessCall(call *builtin.Call, written []ir.Expr) (ir.Expr, error) {
	fn := call.Func
	if fn == nil || len(written) < 2 || !ignoresCase(fn) || !c.matchesASCII(written...) {
		return nil, nil
	}
	args, err := c.callArgs(call, written)
	if err != nil {
		return nil, err
	}
	if fn.SRF {
		return c.caselessRows(fn.Name, args)
	}
	for i, x := range args {
		wrapper := builtin.ASCIISubject
		if i == 1 && strings.Contains(fn.Name, "regex") {
			wrapper = builtin.ASCIIRegexp
		}
		if !isCollatable(x.Type()) {
			continue
		}
		if err := c.wrap(args[i:], wrapper); err != nil {
			return nil, err
		}
		if args[i], err = c.explicit(args[i], types.T(x.Type().OID)); err != nil {
			return nil, err
		}
	}
	x, err := c.callNamed(fn.Name, args...)
	if err != nil || !isCollatable(x.Type()) {
		return x, err
	}
	return c.callNamed(builtin.ASCIIResult, x)
}

// caselessRows binds a set-returning function of citext as that of text, with the flag i ahead of the written ones.
func (c collator) caselessRows(name string, args []ir.Expr) (_ ir.Expr, err error) {
	var flags ir.Expr = &ir.Const{Value: types.Text("i"), Typ: types.T(types.TextOID)}
	if len(args) > 2 {
		if flags, err = c.callNamed("textcat", flags, args[2]); err != nil {
			return nil, err
		}
	}
	return c.callNamed(builtin.ASCIICase+name, args[0], args[1], flags)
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
	if isCallOf(args[0], builtin.ASCIISubject) {
		return false
	}
	return c.foldsASCII(args...)
}

// mayHaveClass reports whether a regular expression may have a class of characters, a boundary of words or a flag.
func mayHaveClass(pattern ir.Expr) bool {
	c, ok := pattern.(*ir.Const)
	return !ok || c.Value.Kind() != types.KindText || classOrFlag.MatchString(c.Value.AsText())
}

var classOrFlag = regexp.MustCompile(`\\[wWsSmMyY]|\[:|\(\?[a-z]`)

// wrap replaces the first arguments by calls of the named functions.
func (c collator) wrap(args []ir.Expr, functions ...string) (err error) {
	for i, name := range functions {
		if types.ElemOf(args[i].Type().OID) == types.CITextOID {
			if args[i], err = c.explicit(args[i], types.T(types.ArrayOf(types.TextOID))); err != nil {
				return err
			}
		}
		if args[i], err = c.callNamed(name, args[i]); err != nil {
			return err
		}
	}
	return nil
}
