package builtin

import (
	"math"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// DollarLocale is the value of lc_monetary under which the pattern L of to_char is a dollar sign instead of a blank.
const DollarLocale = "en_US.UTF-8"

func (c *Context) currencySymbol() byte {
	if c != nil && c.Settings != nil {
		if locale, _ := c.Settings("lc_monetary"); locale == DollarLocale {
			return '$'
		}
	}
	return ' '
}

// showNumber is to_char of a number.
func showNumber(ctx *Context, t types.OID, v types.Value, pattern string) (types.Value, error) {
	p, err := parseNumberPattern(pattern)
	if err != nil {
		return types.Null, err
	}
	w := &numberWriter{numberPattern: *p, ctx: ctx, last: -1}
	switch {
	case p.roman:
		w.numberPattern = numberPattern{nodes: p.nodes, fm: p.fm, roman: true}
		w.number = roman(v)
	case p.exponent:
		return types.Text(scientific(t, v, p)), nil
	default:
		w.whole += p.multiply
		if w.number, err = w.digitsOf(t, v); err != nil {
			return types.Null, err
		}
		w.fit()
	}
	return types.Text(w.write()), nil
}

// digitsOf gives a number as decimal text with as many decimals as the pattern has.
func (w *numberWriter) digitsOf(t types.OID, v types.Value) (string, error) {
	if v.Kind() == types.KindFloat {
		return w.floatDigits(t, v.AsFloat()), nil
	}
	d := numberOf(v)
	if w.multiply > 0 {
		var err error
		if d, err = mulNumeric(d, fromSigned(types.PowerOfTen(w.multiply), 0)); err != nil {
			return "", err
		}
	}
	return types.ToText(types.T(types.NumericOID), types.Numeric(types.RoundNumeric(d, w.fraction))), nil
}

func numberOf(v types.Value) *apd.Decimal {
	if v.Kind() == types.KindInt {
		return apd.New(v.AsInt(), 0)
	}
	return v.AsNumeric()
}

// floatDigits shows no more digits than the type surely has.
func (w *numberWriter) floatDigits(t types.OID, f float64) string {
	if w.multiply > 0 {
		f *= math.Pow10(w.multiply)
	}
	sure := 15
	if t == types.Float4OID {
		sure = 6
	}
	special := math.IsNaN(f) || math.IsInf(f, 0)
	text := strconv.FormatFloat(f, 'f', 0, 64)
	if special {
		text = types.ToText(types.T(types.Float8OID), types.Float(f))
	}
	w.fraction = min(w.fraction, max(0, sure-len(strings.TrimPrefix(text, "-"))))
	if special {
		return text
	}
	return strconv.FormatFloat(f, 'f', w.fraction, 64)
}

// numberWriter lays out one number.
type numberWriter struct {
	numberPattern
	ctx             *Context
	number          string // its digits and point, without a sign; # where it does not fit
	next, last      int    // the next of them, and the last one that FM keeps; -1 for all
	before          int    // positions before the first digit
	at, count       int    // the position in the pattern, and how many there are
	negative        bool
	signDone, begun bool // the sign is written or has a place of its own; a digit is written
	out             strings.Builder
}

// fit takes the sign off the number and fills its positions.
func (w *numberWriter) fit() {
	w.number, w.negative = strings.CutPrefix(w.number, "-")
	whole, _, _ := strings.Cut(w.number, ".")
	if len(whole) > w.whole {
		w.number = strings.Repeat("#", w.whole) + "." + strings.Repeat("#", w.fraction)
	}
	w.before = max(0, w.whole-len(whole))
	switch {
	case w.plus || w.minus:
		w.signDone = w.minus
	case w.fm && !w.negative:
		w.bracket = false
		w.signDone = w.sign == 0
	}
	if w.sign == '<' && w.whole == w.signAt {
		w.sign = '>'
	}
	w.count = w.fraction + w.whole - 1
	if point := strings.IndexByte(w.number, '.'); w.fm && w.point && point >= 0 {
		w.last = max(point, len(strings.TrimRight(w.number, "0"))-1)
		if w.zeroTo > w.before {
			w.last = max(w.last, min(len(w.number)-1, w.zeroTo-w.before))
		}
	}
	if !w.signDone && w.before == 0 {
		w.count++
	}
}

// write lays the number out. A pattern with a point shows nothing behind it if the number
// has none.
func (w *numberWriter) write() string {
	for _, node := range w.nodes {
		switch node.key {
		case "9", "0", ".", "D":
			if w.roman {
				continue
			}
			if w.digit(node.key) {
				return w.out.String()
			}
		case "":
			w.out.WriteString(node.text)
		default:
			w.mark(node)
		}
	}
	return w.out.String()
}

// blank stands for what is not shown; FM leaves it out.
func (w *numberWriter) blank() {
	if !w.fm {
		w.out.WriteByte(' ')
	}
}

func (w *numberWriter) signByte() byte {
	if w.negative {
		return '-'
	}
	return '+'
}

// either writes a sign if it is the number's, a blank if it is not.
func (w *numberWriter) either(negative bool, sign byte) {
	if w.negative == negative {
		w.out.WriteByte(sign)
	} else {
		w.blank()
	}
}

func (w *numberWriter) mark(node numberNode) {
	switch node.key {
	case ",", "G":
		if w.begun {
			w.out.WriteByte(',')
		} else {
			w.blank()
		}
	case "L":
		w.out.WriteByte(w.ctx.currencySymbol())
	case "RN":
		text := w.number
		if !w.fm {
			text = strings.Repeat(" ", 15-len(text)) + text
		}
		w.out.WriteString(inCase(text, node.text))
	case "TH":
		if !w.roman && !w.negative && !w.point && w.number[0] != '#' {
			w.out.WriteString(ordinal(w.number, node.text))
		}
	case "MI":
		w.either(true, '-')
	case "PL":
		w.either(false, '+')
	case "SG":
		w.out.WriteByte(w.signByte())
	}
}

// hidesZero tells whether the next digit is the 0 before a point that the pattern does not show.
func (w *numberWriter) hidesZero() bool {
	return !w.zero && w.next == 0 && w.number[0] == '0' && w.fraction != 0
}

// digit writes what stands at one position, the sign ahead of the first one that shows; ended
// says that the number has no digit for it.
func (w *numberWriter) digit(key string) (ended bool) {
	bare := w.last >= 0 && w.number[w.last] == '.' // FM shows no decimals
	shows := w.at >= w.before || w.zero && w.zeroFrom <= w.at
	if !w.signDone && shows && (!w.hidesZero() || bare) {
		w.anchor()
	}
	switch {
	case w.at < w.before && !shows:
		w.blank()
	case w.at < w.before:
		w.out.WriteByte('0')
		w.begun = true
	case w.next >= len(w.number) && (w.last < 0 || key == "0"):
		return true
	case w.next >= len(w.number):
	default:
		c := w.number[w.next]
		switch {
		case c == '.':
			w.out.WriteByte('.')
		case w.last >= 0 && w.next > w.last && key != "0":
		case w.hidesZero() && !w.fm:
			w.out.WriteByte(' ')
		case w.hidesZero():
			if bare {
				w.out.WriteByte('0')
			}
		default:
			w.out.WriteByte(c)
			w.begun = true
		}
		w.next++
	}
	w.end()
	w.at++
	return false
}

// anchor writes the sign that stands before the first digit.
func (w *numberWriter) anchor() {
	switch {
	case w.sign == '>':
		return
	case w.sign == '<':
		w.out.WriteByte(w.signByte())
	case w.bracket && w.negative:
		w.out.WriteByte('<')
	case w.bracket:
		w.out.WriteByte(' ')
	case w.negative:
		w.out.WriteByte('-')
	default:
		w.blank()
	}
	w.signDone = true
}

// end writes the sign that stands behind the last digit.
func (w *numberWriter) end() {
	end := w.count
	if w.before > 0 {
		end++
	}
	if w.point {
		end++
	}
	if w.last >= 0 && w.last == w.next {
		end = w.at
	}
	if w.at+1 != end {
		return
	}
	switch {
	case w.signDone && w.bracket && w.negative:
		w.out.WriteByte('>')
	case w.signDone && w.bracket:
		w.out.WriteByte(' ')
	case w.sign == '>':
		w.out.WriteByte(w.signByte())
	}
}

// roman shows 1 to 3999.
func roman(v types.Value) string {
	n := int64(0)
	if v.Kind() == types.KindFloat {
		if f := math.RoundToEven(v.AsFloat()); f < 4000 {
			n = int64(max(f, 0))
		}
	} else if d := numberOf(v); d.Form == apd.Finite {
		n, _ = types.RoundNumeric(d, 0).Int64()
	}
	if n < 1 || n > 3999 {
		return strings.Repeat("#", 15)
	}
	var b strings.Builder
	for _, r := range []struct {
		value int64
		text  string
	}{
		{1000, "M"},
		{900, "CM"},
		{500, "D"},
		{400, "CD"},
		{100, "C"},
		{90, "XC"},
		{50, "L"},
		{40, "XL"},
		{10, "X"},
		{9, "IX"},
		{5, "V"},
		{4, "IV"},
		{1, "I"},
	} {
		for ; n >= r.value; n -= r.value {
			b.WriteString(r.text)
		}
	}
	return b.String()
}

// scientific shows d.ddde+nn.
func scientific(t types.OID, v types.Value, p *numberPattern) string {
	strange := " " + strings.Repeat("#", p.whole) + "." + strings.Repeat("#", p.fraction) + "####"
	if v.Kind() == types.KindFloat || t == types.Int4OID {
		f := types.AsFloat64(v)
		text := strconv.FormatFloat(f, 'e', p.fraction, 64)
		switch {
		case math.IsNaN(f) || math.IsInf(f, 0):
			return strange
		case text[0] != '-':
			text = " " + text
		}
		return text
	}
	d := numberOf(v)
	if d.Form != apd.Finite {
		return strange
	}
	exponent := 0
	if !d.IsZero() {
		exponent = decimalWeight(d)
	}
	shifted := *d
	shifted.Exponent -= int32(exponent)
	rounded := types.RoundNumeric(&shifted, p.fraction)
	if rounded.NumDigits()+int64(rounded.Exponent) > 1 && exponent < 1<<20 {
		exponent++
		shifted.Exponent--
		rounded = types.RoundNumeric(&shifted, p.fraction)
	}
	text := types.ToText(types.T(types.NumericOID), types.Numeric(rounded))
	if !d.Negative {
		text = " " + text
	}
	sign, digits := "+", intText(int64(max(exponent, -exponent)))
	if exponent < 0 {
		sign = "-"
	}
	if len(digits) < 2 {
		digits = "0" + digits
	}
	return text + "e" + sign + digits
}
