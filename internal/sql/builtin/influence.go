package builtin

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/types"
)

// Influence is a set of things other than its arguments on which the result of a cast or an immutable function
// depends. A stored expression must have the same value for every reader, so definitions and plans ask for it.
type Influence uint16

// The influences. The standard settings are UTC, ISO and MDY, intervals in the style postgres, hex and shortest floats.
const (
	ByZone          Influence = 1 << iota // TimeZone
	ByDateStyle                           // DateStyle
	ByIntervalStyle                       // IntervalStyle
	ByByteaOutput                         // bytea_output
	ByFloatDigits                         // extra_float_digits
	ByNames                               // the search path and the names in the catalog
	ByClock                               // the time, as for 'today'
	ByProcessor                           // how the processor sums and rounds
	// ByRelease marks the functions of package fixedmath, whose last digits depended on the processor until release 0.6.0.
	ByRelease
	// ByTextRules marks the padding of character(n), the order of jsonb, hstore, cube and tsquery, paths through duplicate keys,
	// the greed, groups and letters of patterns, the folding of case under COLLATE "C" or by CaseRules and the last digit of the
	// real 1/4096, which were others until release 0.6.0.
	ByTextRules

	// BySettings is all that a session can set.
	BySettings = ByZone | ByDateStyle | ByIntervalStyle | ByByteaOutput | ByFloatDigits
	// Mutable is what makes a cast not immutable for PostgreSQL.
	Mutable = ByZone | ByDateStyle | ByIntervalStyle | ByNames
)

// Deviations returns the settings that differ from the standard ones, and ByNames. c may be nil.
func (c *Context) Deviations() Influence {
	found := ByNames
	if c == nil {
		return found
	}
	io := c.IO()
	note := func(differs bool, by Influence) {
		if differs {
			found |= by
		}
	}
	note(!slices.Contains([]string{"UTC", "Etc/UTC", "GMT"}, c.location().String()), ByZone)
	note(io.DateStyle != types.DateStyle{}, ByDateStyle)
	note(io.IntervalStyle != types.ParseIntervalStyle("postgres"), ByIntervalStyle)
	note(io.ByteaEscape, ByByteaOutput)
	note(io.FloatDigits != 0, ByFloatDigits)
	return found
}

// Standard returns a copy of the context that reads, prints and converts values under the standard settings.
func (c *Context) Standard() *Context {
	standard := *c
	standard.Location, standard.io = nil, &types.Settings{Labels: c.Labels, Now: c.IO().Now}
	return &standard
}

// overScalars joins the influences of the scalar types of which a type consists.
func overScalars(t types.OID, of func(types.OID) Influence) (found Influence) {
	if inner := cmp.Or(types.ElemOf(t), types.RangeOf(t), types.RangeElem(t)); inner != 0 && inner != t {
		return overScalars(inner, of)
	}
	c := types.CompositeOf(t)
	if c == nil {
		return of(t)
	}
	for _, field := range c.Types {
		found |= overScalars(field.OID, of)
	}
	return found
}

// InputInfluence returns what the reading of a type's text depends on.
func InputInfluence(t types.OID) Influence {
	return overScalars(t, func(t types.OID) Influence {
		switch t {
		case types.DateOID, types.TimestampOID:
			return ByDateStyle | ByClock
		case types.TimestampTZOID:
			return ByDateStyle | ByClock | ByZone
		case types.TimeOID:
			return ByClock
		case types.TimeTZOID:
			return ByClock | ByZone
		case types.IntervalOID:
			return ByIntervalStyle
		}
		return nameInfluence(t)
	})
}

// OutputInfluence returns what the printing of a type's values depends on.
func OutputInfluence(t types.OID) Influence {
	return overScalars(t, func(t types.OID) Influence {
		switch t {
		case types.DateOID, types.TimestampOID:
			return ByDateStyle
		case types.TimestampTZOID:
			return ByDateStyle | ByZone
		case types.IntervalOID:
			return ByIntervalStyle
		case types.ByteaOID:
			return ByByteaOutput
		case types.Float4OID:
			return ByFloatDigits | ByTextRules
		case types.VectorOID, types.HalfvecOID, types.SparsevecOID:
			return ByTextRules
		case types.Float8OID:
			return ByFloatDigits
		case types.RecordOID:
			return BySettings
		}
		return nameInfluence(t)
	})
}

func nameInfluence(t types.OID) Influence {
	if _, named := regClass(t); named || namesSearchObject(t) {
		return ByNames
	}
	return 0
}

// CastInfluence returns what a cast depends on.
func CastInfluence(from, to types.OID) Influence {
	isText := func(t types.OID) bool { return t == types.UnknownOID || category(t) == 'S' }
	switch {
	case from == to:
		return 0
	case types.ElemOf(from) != 0 && types.ElemOf(to) != 0:
		return CastInfluence(types.ElemOf(from), types.ElemOf(to))
	case isText(to):
		return OutputInfluence(from)
	case isText(from):
		return InputInfluence(to)
	case from == types.TimestampTZOID, to == types.TimestampTZOID, to == types.TimeTZOID:
		return ByZone
	}
	return 0
}

var (
	fixedMathFuncs = strings.Fields(`exp dexp ln dlog1 log log10 dlog10 power pow dpow cbrt dcbrt sin cos tan cot asin acos atan atan2
		sind cosd tand cotd asind acosd atand atan2d sinh cosh tanh`)
	processorFuncs = strings.Fields(`l1_distance l2_distance cosine_distance inner_product vector_maxsim_distance
		vector_negative_inner_product vector_l2_squared_distance vector_spherical_distance
		halfvec_negative_inner_product halfvec_l2_squared_distance halfvec_spherical_distance
		ll_to_earth earth_box earth_distance geo_distance latitude longitude sec_to_gc gc_to_sec cube_distance ts_rank ts_rank_cd
		asinh acosh atanh`)
)

// Influence returns what a built-in function that is declared immutable depends on, given the types of its arguments.
func (f *Func) Influence(args []types.OID) (found Influence) {
	switch {
	case f.Name == "textanycat", f.Name == "anytextcat":
		for _, t := range args {
			found |= OutputInfluence(t)
		}
	case f.Ret == types.Float8OID && slices.Contains(fixedMathFuncs, f.Name):
		return ByRelease
	case slices.Contains(processorFuncs, f.Name) && !slices.Contains(f.Args, types.SparsevecOID):
		return ByProcessor
	case f.Ret == types.Float8OID && len(f.Args) > 0 && category(f.Args[0]) == 'G':
		return ByProcessor // lengths, areas and distances
	}
	return found
}

var (
	quotedString = regexp.MustCompile(`'[^']*'`)
	calledName   = regexp.MustCompile(`(\w+)\s*\(`)
	spatialType  = regexp.MustCompile(`\b(vector|halfvec|cube|point|lseg|box|path|polygon|circle)\b`)
	distanceSign = regexp.MustCompile(`<->|<=>|<#>|<\+>|<@>|@#`)
)

// SourceInfluence returns the dependence on the processor that a routine may have, judged by the text of its body and
// the types of its parameters.
func SourceInfluence(source string, params []types.OID) (found Influence) {
	source = strings.ToLower(quotedString.ReplaceAllString(source, ""))
	for _, call := range calledName.FindAllStringSubmatch(source, -1) {
		if slices.Contains(fixedMathFuncs, call[1]) {
			found |= ByRelease
		} else if slices.Contains(processorFuncs, call[1]) {
			found |= ByProcessor
		}
	}
	if strings.Contains(source, "^") || strings.Contains(source, "||/") {
		found |= ByRelease
	}
	isSpatial := func(t types.OID) bool { return spatialType.MatchString(t.Name()) }
	if distanceSign.MatchString(source) && (spatialType.MatchString(source) || slices.ContainsFunc(params, isSpatial)) {
		found |= ByProcessor
	}
	return found
}

// LiteralInfluence returns what the value of one text of a type depends on. '2024-05-06 07:08+02' depends on
// nothing, for example, although other texts of its type do.
func (c *Context) LiteralInfluence(t types.Type, text string) (found Influence) {
	possible := InputInfluence(t.OID) &^ ByNames
	if possible == 0 {
		return 0
	}
	moment := time.Date(2001, 2, 3, 4, 5, 6, 0, time.UTC)
	read := func(io types.Settings, now time.Time) string {
		probe := *c
		io.Labels, io.Now, probe.io = c.Labels, func() time.Time { return now }, &io
		v, err := probe.Input(t, text)
		if err != nil {
			return ""
		}
		return types.ToText(t, v)
	}
	standard := read(types.Settings{}, moment)
	for _, probe := range []struct {
		by Influence
		io types.Settings
		at time.Time
	}{
		{ByZone, types.Settings{Location: time.FixedZone("", 3600)}, moment},
		{ByDateStyle, types.Settings{DateStyle: types.ParseDateStyle("ISO, DMY")}, moment},
		{ByDateStyle, types.Settings{DateStyle: types.ParseDateStyle("ISO, YMD")}, moment},
		{ByIntervalStyle, types.Settings{IntervalStyle: types.ParseIntervalStyle("sql_standard")}, moment},
		{ByClock, types.Settings{}, moment.Add(100 * time.Hour)},
	} {
		if possible&probe.by != 0 && read(probe.io, probe.at) != standard {
			found |= probe.by
		}
	}
	if standard == "" { // only another order of fields can read it, so the other probes have failed too
		found |= ByDateStyle
	}
	return found
}

// FixLiteral returns a text that every session reads as this one reads the given text. It keeps the local time of
// a timestamptz, so that the text still means that after a change of type.
func (c *Context) FixLiteral(t types.Type, text string) (string, error) {
	if c.LiteralInfluence(t, text) == 0 {
		return text, nil
	}
	v, err := c.Input(t, text)
	if err != nil {
		return "", err
	}
	plain := *c
	plain.io = &types.Settings{Location: c.Location, Labels: c.Labels}
	return plain.Output(t, v), nil
}
