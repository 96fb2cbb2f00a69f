package builtin

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

// maxRegexp bounds a pattern's length, since repetition multiplies its program.
const maxRegexp = 16 << 10

// translatedRegexpMax bounds a pattern whose classes are written out, since nothing interrupts those who parse it.
const translatedRegexpMax = 8 << 20

// regexpCache keeps compiled patterns.
var regexpCache cache[expression]

// compileRegexp compiles PostgreSQL's advanced regular expressions to RE2: the same
// classes, quantifiers, anchors and escapes. Back-references have no equal there
// (0A000); other faults are 2201B.
func compileRegexp(pattern, flags string) (*expression, error) {
	key := flags + "\x00" + pattern
	re := regexpCache.get(key)
	if re != nil {
		return re, nil
	}
	goFlags, literal, err := regexpFlags(flags)
	if err != nil {
		return nil, err
	}
	if len(pattern) > maxRegexp {
		return nil, errRegexpTooComplex()
	}
	translated, looks := regexp.QuoteMeta(pattern), &lookParser{flags: "(?" + goFlags + ")" + leadingFlags.FindString(pattern)}
	if !literal {
		if translated, err = translateRegexp(pattern, strings.Contains(flags, "x"), looks); err != nil {
			return nil, err
		}
	}
	if len(translated) > translatedRegexpMax {
		return nil, errRegexpTooComplex()
	}
	re, compileErr := newExpression("(?"+goFlags+")"+translated, looks.found...)
	if compileErr != nil {
		return nil, types.Errorf("2201B", "invalid regular expression: %s", regexpFault(compileErr))
	}
	if err := re.measure(); err != nil {
		return nil, err
	}
	regexpCache.put(key, re)
	return re, nil
}

// regexpFlags turns PostgreSQL's option letters into RE2's; g is the caller's.
func regexpFlags(flags string) (goFlags string, literal bool, err error) {
	goFlags = "s"
	for _, f := range flags {
		switch f {
		case 'i':
			goFlags += "i"
		case 'n', 'm':
			goFlags = strings.ReplaceAll(goFlags, "s", "") + "m"
		case 'w':
			goFlags += "m"
		case 'p':
			goFlags = strings.ReplaceAll(goFlags, "s", "")
		case 'q':
			literal = true
		case 'c': // the later letter wins
			goFlags = strings.ReplaceAll(goFlags, "i", "")
		case 'g', 's', 't', 'x', 'e':
		default:
			return "", false, types.Errorf("22023", "invalid regular expression option: \"%c\"", f)
		}
	}
	if goFlags == "" {
		goFlags = "U-U"
	}
	return goFlags, literal, nil
}

// regexpFault words RE2's complaints as PostgreSQL does.
func regexpFault(err error) string {
	text := err.Error()
	for _, w := range [][2]string{
		{"missing closing )", "parentheses () not balanced"},
		{"unexpected )", "parentheses () not balanced"},
		{"missing closing ]", "brackets [] not balanced"},
		{"missing argument to repetition", "quantifier operand invalid"},
		{"invalid nested repetition", "quantifier operand invalid"},
		{"invalid repeat count", "invalid repetition count(s)"},
		{"invalid character class range", "invalid character range"},
		{"invalid escape", "invalid escape \\ sequence"},
		{"trailing backslash", "invalid escape \\ sequence"},
		{"expression too large", "regular expression is too complex"},
	} {
		if strings.Contains(text, w[0]) {
			return w[1]
		}
	}
	return text
}

// translateRegexp rewrites what the two dialects spell differently.
func translateRegexp(p string, expanded bool, looks *lookParser) (string, error) {
	if rest, ok := strings.CutPrefix(p, "***="); ok {
		return regexp.QuoteMeta(rest), nil
	}
	p = strings.TrimPrefix(p, "***:")
	var b strings.Builder
	for i := 0; i < len(p); i++ {
		c := p[i]
		switch {
		case c == '\\' && i+1 < len(p):
			i++
			if char, last, ok := unicodeEscape(p, i); ok {
				b.WriteString(char)
				i = last
				continue
			}
			out, err := translateEscape(p[i])
			if err != nil {
				return "", err
			}
			b.WriteString(out)
		case strings.HasPrefix(p[i:], "[[:<:]]"):
			b.WriteString(startOfWord)
			i += len("[[:<:]]") - 1
		case strings.HasPrefix(p[i:], "[[:>:]]"):
			b.WriteString(endOfWord)
			i += len("[[:>:]]") - 1
		case c == '[':
			end, class := translateClass(p, i)
			b.WriteString(class)
			i = end
		case c == '(':
			i += looks.open(&b, p[i:]) - 1
		case c == ')':
			if err := looks.close(&b); err != nil {
				return "", err
			}
		case c == '{' && overRepeated(p[i+1:]):
			return "", types.Errorf("2201B", "invalid regular expression: invalid repetition count(s)")
		case expanded && (c == ' ' || c == '\t' || c == '\n'):
		case expanded && c == '#':
			for i < len(p) && p[i] != '\n' {
				i++
			}
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), nil
}

// repeatedMax is the greatest count of a {m,n}.
const repeatedMax = 255

// overRepeated tells whether a bound, behind its brace, has a count that is too high.
func overRepeated(p string) bool {
	bound, _, ok := strings.Cut(p, "}")
	for count := range strings.SplitSeq(bound, ",") {
		n, err := strconv.ParseUint(count, 10, 64)
		if ok && (n > repeatedMax || errors.Is(err, strconv.ErrRange)) {
			return true
		}
	}
	return false
}

// unicodeEscape rewrites \uXXXX and \UXXXXXXXX, whose letter is at i, and gives the index of
// the last digit.
func unicodeEscape(p string, i int) (char string, last int, ok bool) {
	switch p[i] {
	case 'u':
		last = i + 4
	case 'U':
		last = i + 8
	default:
		return "", i, false
	}
	if last >= len(p) {
		return "", i, false
	}
	digits := p[i+1 : last+1]
	_, err := strconv.ParseUint(digits, 16, 32)
	return `\x{` + digits + `}`, last, err == nil
}

// The patterns for \m and \M, which [[:<:]] and [[:>:]] are, too.
var (
	startOfWord = `(?:\b` + string(wordStart) + `)`
	endOfWord   = `(?:\b` + string(wordEnd) + `)`
)

func translateEscape(c byte) (string, error) {
	switch {
	case c >= '1' && c <= '9':
		return "", types.Errorf("0A000", "back-references in regular expressions are not supported").
			WithHint("Regular expressions are matched in linear time, which back-references exclude.")
	case strings.IndexByte("QECpPz", c) >= 0: // Go has them, PostgreSQL does not
		return "", types.Errorf("2201B", "invalid regular expression: invalid escape \\ sequence")
	case c == 'm':
		return startOfWord, nil
	case c == 'M':
		return endOfWord, nil
	case c == 'y':
		return `\b`, nil
	case c == 'Y':
		return `\B`, nil
	case c == 'A':
		return `\A`, nil
	case c == 'Z':
		return `\z`, nil
	case c == 'e':
		return `\x1b`, nil
	case c == 'b':
		return `\x08`, nil
	case c == 'B':
		return `\\`, nil
	case c == 'w':
		return "[" + wordClass() + "]", nil
	case c == 'W':
		return "[^" + wordClass() + "]", nil
	case c == 's':
		return "[" + spaceClass + "]", nil
	case c == 'S':
		return "[^" + spaceClass + "]", nil
	}
	return `\` + string(c), nil
}

// translateClass copies a bracket expression that begins at i and gives its last index.
func translateClass(p string, i int) (end int, class string) {
	var b strings.Builder
	b.WriteByte('[')
	j := i + 1
	if j < len(p) && p[j] == '^' {
		b.WriteByte('^')
		j++
	}
	for first := true; j < len(p); first = false {
		switch {
		case p[j] == ']' && !first:
			return j, b.String() + "]"
		case p[j] == ']':
			b.WriteString(`\]`)
		case p[j] == '[' && j+1 < len(p) && p[j+1] == ':':
			if close := strings.Index(p[j:], ":]"); close > 0 {
				b.WriteString(namedClass(p[j : j+close+2]))
				j += close + 2
				continue
			}
			b.WriteString(`\[`)
		case p[j] == '[':
			b.WriteString(`\[`)
		case p[j] == '\\' && j+1 < len(p):
			j++
			if char, last, ok := unicodeEscape(p, j); ok {
				b.WriteString(char)
				j = last
			} else if class, ok := classEscape(p[j]); ok {
				b.WriteString(class)
			} else {
				b.WriteString(p[j-1 : j+1])
			}
		default:
			b.WriteByte(p[j])
		}
		j++
	}
	return len(p), p[i:]
}

func regexpFuncs() map[string]evalFunc {
	m := asciiMatchFuncs()
	maps.Copy(m, localeCaseFuncs())
	for _, kind := range []string{"text", "name", "bpchar"} {
		m[kind+"regexeq"], m[kind+"regexne"] = regexMatch("", false), regexMatch("", true)
		m[kind+"icregexeq"], m[kind+"icregexne"] = regexMatch("i", false), regexMatch("i", true)
	}
	m["regexp_like(text,text)"], m["regexp_like(text,text,text)"] = regexpLike, regexpLike
	m["regexp_replace(text,text,text)"], m["regexp_replace(text,text,text,text)"] = regexpReplace, regexpReplace
	m["regexp_match(text,text)"], m["regexp_match(text,text,text)"] = regexpMatch, regexpMatch
	m["regexp_split_to_array(text,text)"], m["regexp_split_to_array(text,text,text)"] = regexpSplitArray, regexpSplitArray
	m["substring(text,text)"] = func(ctx *Context, a []types.Value) (types.Value, error) {
		return regexpSubstring(ctx, a[0].AsText(), a[1].AsText())
	}
	m["substring(text,text,text)"] = func(ctx *Context, a []types.Value) (types.Value, error) {
		pattern, err := similarPattern(a[1].AsText(), a[2].AsText())
		if err != nil {
			return types.Null, err
		}
		return regexpSubstring(ctx, a[0].AsText(), pattern.AsText())
	}
	m["regexp_substr(text,text)"], m["regexp_count(text,text)"] = regexpSubstr, regexpCount
	m["regexp_count(text,text,int4)"], m["regexp_count(text,text,int4,text)"] = regexpCount, regexpCount
	m["regexp_instr"], m["regexp_replace"] = regexpInstr, regexpReplaceNth
	for _, more := range []string{"int4", "int4,int4", "int4,int4,text", "int4,int4,text,int4"} {
		m["regexp_substr(text,text,"+more+")"] = regexpSubstrNth
	}
	return m
}

func regexMatch(flags string, negate bool) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		re, err := compileRegexp(a[1].AsText(), flags)
		if err != nil {
			return types.Null, err
		}
		found, err := re.matchesIn(ctx, a[0].AsText())
		return types.Bool(found != negate), err
	}
}

// flagsOf gives the flags in argument i, "" if it was left out.
func flagsOf(a []types.Value, i int) string {
	if i < len(a) {
		return a[i].AsText()
	}
	return ""
}

func noGlobal(function, flags string) error {
	if strings.Contains(flags, "g") {
		return types.Errorf("22023", "%s does not support the \"global\" option", function)
	}
	return nil
}

func regexpLike(ctx *Context, a []types.Value) (types.Value, error) {
	flags := flagsOf(a, 2)
	if err := noGlobal("regexp_like()", flags); err != nil {
		return types.Null, err
	}
	re, err := compileRegexp(a[1].AsText(), flags)
	if err != nil {
		return types.Null, err
	}
	found, err := re.matchesIn(ctx, a[0].AsText())
	return types.Bool(found), err
}

func regexpReplace(ctx *Context, a []types.Value) (types.Value, error) {
	flags := flagsOf(a, 3)
	re, err := compileRegexp(a[1].AsText(), flags)
	if err != nil {
		return types.Null, err
	}
	found, err := re.findAllIn(ctx, a[0].AsText(), 0, strings.Contains(flags, "g"))
	if err != nil {
		return types.Null, err
	}
	return re.replaceMatches(ctx, a[0].AsText(), found, a[2].AsText())
}

func (x *expression) replaceMatches(ctx *Context, s string, found [][]int, replacement string) (types.Value, error) {
	if strings.Contains(replacement, `\`) {
		if err := x.placeGroups(ctx, s, found...); err != nil {
			return types.Null, err
		}
	}
	var b strings.Builder
	last := 0
	for _, at := range found {
		b.WriteString(s[last:at[0]])
		expandReplacement(&b, replacement, s, at)
		last = at[1]
		if err := cmp.Or(checkSize(int64(b.Len())), ctx.check()); err != nil {
			return types.Null, err
		}
	}
	b.WriteString(s[last:])
	return types.Text(b.String()), nil
}

// expandReplacement writes a replacement with \1 … \9, \& and \\. It stops beyond maxText.
func expandReplacement(b *strings.Builder, replacement, s string, at []int) {
	for i := 0; i < len(replacement) && b.Len() <= maxText; i++ {
		c := replacement[i]
		if c != '\\' || i+1 == len(replacement) {
			b.WriteByte(c)
			continue
		}
		i++
		group := -1
		switch d := replacement[i]; {
		case d >= '1' && d <= '9':
			group = int(d - '0')
		case d == '&':
			group = 0
		case d == '\\':
			b.WriteByte('\\')
			continue
		default:
			b.WriteByte('\\')
			b.WriteByte(d)
			continue
		}
		if 2*group+1 < len(at) && at[2*group] >= 0 {
			b.WriteString(s[at[2*group]:at[2*group+1]])
		}
	}
}

// groups gives a match as text[]: its groups, or the whole if there are none.
func groups(s string, at []int) types.Value {
	if len(at) == 2 {
		return types.NewArray(types.TextOID, []types.Value{types.Text(s[at[0]:at[1]])})
	}
	var out []types.Value
	for i := 2; i < len(at); i += 2 {
		v := types.Null
		if at[i] >= 0 {
			v = types.Text(s[at[i]:at[i+1]])
		}
		out = append(out, v)
	}
	return types.NewArray(types.TextOID, out)
}

func regexpMatch(ctx *Context, a []types.Value) (types.Value, error) {
	flags := flagsOf(a, 2)
	if strings.Contains(flags, "g") {
		return types.Null, types.Errorf("22023", "regexp_match() does not support the \"global\" option").
			WithHint("Use the regexp_matches function instead.")
	}
	re, err := compileRegexp(a[1].AsText(), flags)
	if err != nil {
		return types.Null, err
	}
	at, err := re.findIn(ctx, a[0].AsText())
	if at == nil || err != nil {
		return types.Null, err
	}
	err = re.placeGroups(ctx, a[0].AsText(), at)
	return groups(a[0].AsText(), at), err
}

// regexpPieces splits s at the matches; an empty match at either end of s splits nothing.
func regexpPieces(ctx *Context, a []types.Value, function string) ([]string, error) {
	flags := flagsOf(a, 2)
	if err := noGlobal(function, flags); err != nil {
		return nil, err
	}
	re, err := compileRegexp(a[1].AsText(), flags)
	if err != nil {
		return nil, err
	}
	s, last := a[0].AsText(), 0
	found, err := re.findAllIn(ctx, s, 0, true)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, at := range found {
		if at[0] == at[1] && (at[0] == last || at[0] == len(s)) {
			continue
		}
		out = append(out, s[last:at[0]])
		last = at[1]
	}
	return append(out, s[last:]), nil
}

func textArray(parts []string) types.Value {
	out := make([]types.Value, len(parts))
	for i, p := range parts {
		out[i] = types.Text(p)
	}
	return types.NewArray(types.TextOID, out)
}

func regexpSplitArray(ctx *Context, a []types.Value) (types.Value, error) {
	parts, err := regexpPieces(ctx, a, "regexp_split_to_array()")
	if err != nil {
		return types.Null, err
	}
	return textArray(parts), nil
}

// regexpSubstring gives the first group of the first match, or the match; NULL without one.
func regexpSubstring(ctx *Context, s, pattern string) (types.Value, error) {
	re, err := compileRegexp(pattern, "")
	if err != nil {
		return types.Null, err
	}
	at, err := re.findIn(ctx, s)
	if err == nil {
		err = re.placeGroups(ctx, s, at)
	}
	switch {
	case err != nil, at == nil, len(at) > 2 && at[2] < 0:
		return types.Null, err
	case len(at) > 2:
		return types.Text(s[at[2]:at[3]]), nil
	}
	return types.Text(s[at[0]:at[1]]), nil
}

func regexpSubstr(ctx *Context, a []types.Value) (types.Value, error) {
	s := a[0].AsText()
	re, err := compileRegexp(a[1].AsText(), "")
	if err != nil {
		return types.Null, err
	}
	at, err := re.findIn(ctx, s)
	if at == nil || err != nil {
		return types.Null, err
	}
	return types.Text(s[at[0]:at[1]]), nil
}
