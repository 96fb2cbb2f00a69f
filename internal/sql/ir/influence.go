package ir

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// OwnInfluence returns what one cast or call of a built-in function depends on, apart from its arguments.
func OwnInfluence(e Expr) builtin.Influence {
	switch e := e.(type) {
	case *Cast:
		if row, ok := e.Arg.(*Row); ok && IsStringType(e.Typ.OID) {
			var found builtin.Influence
			for _, field := range row.Fields {
				found |= OwnInfluence(&Cast{Arg: field, Typ: e.Typ})
			}
			return found
		}
		return builtin.CastInfluence(e.Arg.Type().OID, e.Typ.OID)
	case *Call:
		if e.Fn.Routine == nil {
			if pads(e) || mayMixGreed(e) || mayMatchLetters(e) || mayRestoreCase(e) || ordersByKey(e) ||
				mayPassDuplicates(e) || strings.HasPrefix(e.Fn.Name, builtin.ASCIICase) || strings.HasPrefix(e.Fn.Name, builtin.LocaleCase) {
				return builtin.ByTextRules
			}
			return e.Fn.Influence(TypeOIDs(e.Args))
		}
	}
	return 0
}

// pads reports whether a call restores the trailing blanks of a character(n).
func pads(c *Call) bool {
	if c.Fn.Name != "rpad" || len(c.Args) != 2 {
		return c.Fn.Name == builtin.Padded
	}
	cast, ok := c.Args[0].(*Cast)
	return ok && cast.Arg.Type().OID == types.BPCharOID
}

// ordersByKey reports whether a call makes values that are not text compare otherwise than by their stored form.
func ordersByKey(c *Call) bool {
	return strings.HasPrefix(c.Fn.Name, builtin.OrderKey) || c.Fn.Name == builtin.OrderHolder || c.Fn.Name == "cube_cmp"
}

// mayPassDuplicates reports whether a call follows a path in a json that may lead through a duplicate key.
func mayPassDuplicates(c *Call) bool {
	if !strings.HasPrefix(c.Fn.Name, "json_extract_path") {
		return false
	}
	path, known := c.Args[len(c.Args)-1].(*Const)
	return !known || path.Value.Kind() != types.KindArray || len(path.Value.AsArray().Elems) > 1
}

// followsPath and extractsGroups match the source of a routine that may do so.
var (
	followsPath    = regexp.MustCompile(`(?i)#>|\bjson_extract_path`)
	extractsGroups = regexp.MustCompile(`(?is)\b(substring|regexp_(match|matches|replace|substr|instr))\s*\(.*'.*\(`)
)

// mayDifferByType reports whether a routine that a call reaches may see what a type or a collation of its arguments has gained.
func mayDifferByType(call *Call, f *catalog.Function) bool {
	return collation.OnlyASCII(RoutineOf(call.Fn).Collation) || slices.ContainsFunc(TypeOIDs(call.Args), func(oid types.OID) bool {
		oid = cmp.Or(types.ElemOf(oid), oid)
		return oid == types.BPCharOID || oid == types.JSONOID && followsPath.MatchString(f.Source) ||
			oid == types.TSQueryOID || (oid == types.HstoreOID || oid == types.CubeOID) && comparesOrSorts.MatchString(f.Source)
	})
}

var frugalQuantifier = regexp.MustCompile(`[*+?}]\?`)

var foldsUnderC = regexp.MustCompile(`(?is)\b(lower|upper|initcap|regexp_\w+|substring)\s*\(.*collate\s+\S*(c"|posix"|ucs_basic)|` +
	`(ilike|similar|~).*collate\s+\S*(c"|posix"|ucs_basic)|collate\s+\S*(c"|posix"|ucs_basic).*(ilike|similar|~)`)

var (
	declaresLength  = regexp.MustCompile(`(?i)\b(char|character|bpchar)\s*\(\s*\d`)
	makesText       = regexp.MustCompile(`(?i)\b(text|varchar|format|concat\w*|\w*json\w*)\b|\|\|`)
	comparesOrSorts = regexp.MustCompile(`(?i)[^-#@<>=]>|<[^@>]|\border\s+by\b|\bbetween\b`)
)

// mayOrderJSON reports whether a routine that a call reaches may compare the strings of a jsonb by language.
func mayOrderJSON(call *Call, f *catalog.Function) bool {
	if order, _ := RoutineOf(call.Fn).Catalog.OrderOf(""); order.Bytewise() {
		return false
	}
	hasJSON := slices.Contains(TypeOIDs(call.Args), types.JSONBOID) || strings.Contains(strings.ToLower(f.Source), "jsonb")
	return hasJSON && comparesOrSorts.MatchString(f.Source)
}

// mayPrintReal reports whether a routine that a call reaches may turn a real or a vector among its arguments into text.
func mayPrintReal(call *Call, f *catalog.Function) bool {
	isReal := func(t types.OID) bool { return builtin.OutputInfluence(t)&builtin.ByTextRules != 0 }
	return slices.ContainsFunc(TypeOIDs(call.Args), isReal) && makesText.MatchString(f.Source)
}

// mayMixGreed reports whether a call depends on the extent of a match, by a pattern that may have a non-greedy quantifier,
// or groups that can divide it in several ways.
func mayMixGreed(c *Call) bool {
	places := c.Fn.Name == "substring" || strings.HasPrefix(c.Fn.Name, "regexp_") && c.Fn.Name != "regexp_like"
	if !places || len(c.Args) < 2 || !IsStringType(c.Args[1].Type().OID) {
		return false
	}
	pattern, known := Unrelabel(c.Args[1]).(*Const)
	if !known || c.Fn.Name == "substring" && len(c.Args) == 3 { // SIMILAR makes its own quantifiers
		return true
	}
	if pattern.Value.Kind() != types.KindText {
		return false
	}
	text, mayHaveFlags := pattern.Value.AsText(), len(c.Args) > 2 && (c.Fn.Name != "regexp_replace" || len(c.Args) > 3)
	return frugalQuantifier.MatchString(text) || builtin.DividesMatches(text, "") ||
		mayHaveFlags && (builtin.DividesMatches(text, "i") || builtin.DividesMatches(text, "ix"))
}

// mayRestoreCase reports whether a call of a regular expression may have the flag c, which release 0.6.0 ignored.
func mayRestoreCase(c *Call) bool {
	first := 2
	if c.Fn.Name == "regexp_replace" {
		first = 3
	}
	return strings.HasPrefix(c.Fn.Name, "regexp_") && slices.ContainsFunc(c.Args[min(first, len(c.Args)):], func(arg Expr) bool {
		flags, known := Unrelabel(arg).(*Const)
		return IsStringType(arg.Type().OID) && (!known || flags.Value.Kind() == types.KindText && strings.Contains(flags.Value.AsText(), "c"))
	})
}

// letterClass matches the classes of a regular expression that release 0.6.0 filled differently.
var letterClass = regexp.MustCompile(`\\[wWpP]|\[:al(pha|num):\]`)

// mayMatchLetters reports whether a call may apply a pattern that has a letterClass.
func mayMatchLetters(c *Call) bool {
	if len(c.Args) < 2 {
		return false
	}
	t := c.Args[1].Type()
	isRegexp := IsStringType(t.OID) && (c.Fn.Name == "substring" || strings.Contains(c.Fn.Name, "regex"))
	pattern, known := Unrelabel(c.Args[1]).(*Const)
	if !known {
		return isRegexp
	}
	return (isRegexp || t.OID == types.JSONPathOID) && !pattern.Value.IsNull() && letterClass.MatchString(types.ToText(t, pattern.Value))
}

// Influences returns what an immutable expression depends on apart from its row. It is certain for casts and built-in
// functions. A user's routine is not bound yet, so what it may depend on is suspected from its signature and text.
func Influences(e Expr) (certain, suspected builtin.Influence) {
	if e == nil {
		return 0, 0
	}
	Walk(e, func(x Expr) bool {
		certain |= OwnInfluence(x)
		if call, ok := x.(*Call); ok && RoutineOf(call.Fn) != nil {
			suspected |= routineInfluence(call)
		}
		return true
	})
	return certain, suspected
}

func routineInfluence(call *Call) builtin.Influence {
	r := RoutineOf(call.Fn)
	found := builtin.InputInfluence(call.Typ.OID)
	for _, t := range TypeOIDs(call.Args) {
		found |= builtin.OutputInfluence(t)
	}
	found &= builtin.BySettings
	if slices.ContainsFunc(r.Settings, func(s catalog.Setting) bool { return strings.EqualFold(s.Name, "timezone") }) {
		found &^= builtin.ByZone
	}
	for _, f := range r.Catalog.Called(r.Function) {
		found |= builtin.SourceInfluence(f.Source, TypeOIDs(call.Args))
		if frugalQuantifier.MatchString(f.Source) || foldsUnderC.MatchString(f.Source) || declaresLength.MatchString(f.Source) ||
			letterClass.MatchString(f.Source) || mayOrderJSON(call, f) || mayPrintReal(call, f) ||
			extractsGroups.MatchString(f.Source) || mayDifferByType(call, f) || mayChangeCaseByLocale(call, f) {
			found |= builtin.ByTextRules
		}
	}
	return found
}

// Rounding returns what makes an expression unfit as a key of a B-tree, whose very bits readers and writers compute again.
func Rounding(x *catalog.Index) builtin.Influence {
	if x.FixedRounding {
		return builtin.ByProcessor
	}
	return builtin.ByProcessor | builtin.ByRelease
}

// Outdated returns what an earlier release may have computed otherwise in the keys or the predicate of any index.
func Outdated(x *catalog.Index) builtin.Influence {
	if x.FixedRounding {
		return 0
	}
	return builtin.ByTextRules
}

// Outdates reports whether a key or the predicate of a complete index may have other values now than its entries reflect,
// so that the index must be rebuilt.
func Outdates(x *catalog.Index, e Expr, isKey bool) bool {
	changed := Outdated(x)
	if isKey && x.Method == "btree" {
		changed |= Rounding(x) & builtin.ByRelease
	}
	if changed == 0 || x.Filling {
		return false
	}
	certain, suspected := Influences(e)
	return (certain|suspected)&changed != 0
}
