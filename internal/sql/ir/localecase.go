package ir

import (
	"cmp"
	"regexp"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// CaseRulesOf returns how a collation changes case; "" stands for the database's default. cat may be nil.
func CaseRulesOf(cat *catalog.Catalog, name string) builtin.CaseRules {
	if name == "" {
		if cat == nil {
			return ""
		}
		locale := cat.Database().Locale
		return builtin.CaseRulesOf(cmp.Or(locale.ICU, locale.Ctype), locale.ICU != "")
	}
	if own, ok := cat.Collation(name); ok {
		return builtin.CaseRulesOf(cmp.Or(own.Ctype, own.Locale), own.Provider == collation.ICU)
	}
	predefined, _ := collation.Find(name)
	return builtin.CaseRulesOf(predefined.Locale, predefined.Provider == collation.ICU)
}

var (
	changesCase    = regexp.MustCompile(`(?i)\b(lower|upper|initcap|ilike)\b|~~\*`)
	namesCollation = regexp.MustCompile(`(?i)\bcollate\b`)
)

// MayChangeCase reports whether the source of a routine may depend on builtin.CaseRules.
func MayChangeCase(source string) bool { return changesCase.MatchString(source) }

// mayChangeCaseByLocale reports whether a routine that a call reaches may apply the rules of some collation.
func mayChangeCaseByLocale(call *Call, f *catalog.Function) bool {
	r := RoutineOf(call.Fn)
	hasRules := CaseRulesOf(r.Catalog, "") != "" || CaseRulesOf(r.Catalog, r.Collation) != ""
	return MayChangeCase(f.Source) && (hasRules || namesCollation.MatchString(f.Source))
}

// matchWithoutLocale is MatchInUnicode for ILIKE under a collation that has rules for case.
func matchWithoutLocale(folded *Call, pattern Expr) (subject, widened Expr, ok bool) {
	rules, known := folded.Args[1].(*Const)
	if !known || rules.Value.IsNull() {
		return nil, nil, false
	}
	if p, known := pattern.(*Const); known && p.Value.Kind() == types.KindText {
		text := builtin.CaseRules(rules.Value.AsText()).Widen(p.Value.AsText())
		return folded.Args[0], &Const{Value: types.Text(text), Typ: p.Typ}, true
	}
	args := []Expr{pattern, rules}
	call, err := builtin.Resolve(builtin.LocalePattern, TypeOIDs(args))
	if err != nil {
		return nil, nil, false
	}
	return folded.Args[0], &Call{Fn: call.Func, Args: args, Typ: types.T(call.Ret)}, true
}
