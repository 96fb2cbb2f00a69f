package importer

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/width"
)

// The conventions by which text spells numbers and dates. "" stands for an unknown one.
const (
	point, comma                    = "point", "comma"
	dayFirst, monthFirst, yearFirst = "dmy", "mdy", "ymd"
)

// ambiguity is the error for text with two readings. It ends an import even if bad rows are kept, since
// the row is not at fault.
type ambiguity string

func (a ambiguity) Error() string { return string(a) }

// spellsNull reports whether trimmed text means NULL in a column whose type is not text.
func spellsNull(text string) bool {
	return slices.Contains([]string{"", `\N`, "NULL", "null", "NA", "N/A", "n/a", "None"}, text)
}

var (
	numberSigns = strings.NewReplacer("\u2212", "-", "\u00a0", " ", "\u202f", " ", "\u2019", " ", "'", " ")
	withPoint   = regexp.MustCompile(`^[-+]?(?:(?:\d+|[1-9]\d{0,2}(?:(?:,\d{3})+|(?: \d{3})+))(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?$`)
	withComma   = regexp.MustCompile(`^[-+]?(?:\d+|[1-9]\d{0,2}(?:(?:\.\d{3})+|(?: \d{3})+))(?:,\d+)?(?:[eE][-+]?\d+)?$`)
	accounting  = regexp.MustCompile(`^(?:\((\d[\d., ]*[.,]\d+)\)|(\d[\d., ]*[.,]\d+)-)$`) // negative amounts
	fromPoint   = strings.NewReplacer(",", "", " ", "")
	fromComma   = strings.NewReplacer(".", "", " ", "", ",", ".")
)

func allDigits(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(c rune) bool { return c < '0' || c > '9' })
}

// numberReadings returns what text means with a decimal point and with a decimal comma, in SQL's
// notation. A reading is "" if the text is no number by that convention.
func numberReadings(text string) (asPoint, asComma string) {
	if allDigits(strings.TrimPrefix(text, "-")) {
		return text, text
	} else if whole, fraction, _ := strings.Cut(strings.TrimPrefix(text, "-"), "."); len(fraction) != 3 && allDigits(whole) && allDigits(fraction) {
		return text, ""
	} else if len(text) > 1100 { // beyond the precision of numeric
		return "", ""
	}
	text = numberSigns.Replace(width.Narrow.String(text))
	if parts := accounting.FindStringSubmatch(text); parts != nil {
		text = "-" + parts[1] + parts[2]
	}
	if withPoint.MatchString(text) {
		asPoint = fromPoint.Replace(text)
	}
	if withComma.MatchString(text) {
		asComma = fromComma.Replace(text)
	}
	return asPoint, asComma
}

// readNumber converts a number to SQL's notation. It returns other text, such as NaN, as it is.
func readNumber(text, decimal string) (string, error) {
	asPoint, asComma := numberReadings(text)
	switch {
	case asPoint == "" && asComma == "":
		return text, nil
	case asPoint == asComma, asPoint != "" && (decimal == point || decimal == "" && asComma == ""):
		return asPoint, nil
	case asComma != "" && (decimal == comma || decimal == "" && asPoint == ""):
		return asComma, nil
	case decimal == "":
		return "", ambiguity(fmt.Sprintf("%q is %s with a decimal point, and %s with a decimal comma: pass --decimal point or --decimal comma", text, asPoint, asComma))
	}
	return "", fmt.Errorf("%q is not a number with a decimal %s", text, decimal)
}

// numericDate matches a date that does not begin with a year of four digits, and what follows it.
var numericDate = regexp.MustCompile(`^(\d{1,2})([-./ ]) ?(\d{1,2})[-./ ] ?(\d{4}|\d{1,2})((?:[ T,].*)?)$`)

// dateOrderOf returns the order that a date shows by itself, or "". parts is a match of numericDate.
func dateOrderOf(parts []string) string {
	first, _ := strconv.Atoi(parts[1]) // both are digits
	second, _ := strconv.Atoi(parts[3])
	switch {
	case len(parts[4]) < 4:
		return ""
	case first <= 12 && second > 12:
		return monthFirst
	case first > 12 || parts[2] == ".":
		return dayFirst
	}
	return ""
}

// readDate converts a date of three numbers to ISO 8601. It returns other spellings as they are.
func readDate(text, order string) (string, error) {
	if allDigits(text) && len(text) != len("YYYYMMDD") {
		return "", errors.New(text + " is a number, not a date: write serial dates and Unix times as YYYY-MM-DD")
	}
	parts := numericDate.FindStringSubmatch(text)
	if parts == nil {
		return text, nil
	}
	day, month, year := parts[1], parts[3], parts[4]
	if order == "" {
		order = dateOrderOf(parts)
	}
	switch {
	case order == monthFirst:
		day, month = month, day
	case order == yearFirst:
		day, year = year, day
	case order == "" && len(year) < 4:
		return "", ambiguity(fmt.Sprintf("%q does not show which number is the year: pass --date-order dmy, mdy or ymd", text))
	case order == "" && day != month:
		return "", ambiguity(fmt.Sprintf("%q could have the day or the month first: pass --date-order dmy or --date-order mdy", text))
	}
	if n, _ := strconv.Atoi(year); len(year) < 4 { // from 1970 to 2069, as in PostgreSQL
		year = strconv.Itoa(1970 + (n+30)%100)
	}
	return year + "-" + month + "-" + day + strings.TrimPrefix(parts[5], ","), nil
}

var (
	isoDate    = regexp.MustCompile(`^\d{4}[-/]\d{1,2}[-/]\d{1,2}(?:[ T]|$)`)
	namedDate  = regexp.MustCompile(`^(?:\d{1,2}[- ][A-Za-z]{3,9}[- ]|[A-Za-z]{3,9} \d{1,2},? )\d{4}(?: \d{1,2}:|$)`)
	timeOfDay  = regexp.MustCompile(`\d:\d\d`)
	zoneSuffix = regexp.MustCompile(`\d:\d\d(?::\d\d(?:\.\d+)?)?(?: ?[AaPp][Mm])? ?([Zz]|[A-Z]{3,5}|[A-Z][a-z]+/[-\w/]+|(?:UTC|GMT)?[-+]\d\d?(?::?\d\d){0,2})$`)
)

// numPyScalar matches a number as NumPy 2 prints it in a list.
var numPyScalar = regexp.MustCompile(`np\.(?:float|u?int)\d+\(([^()]*)\)`)

var bareNumbers = regexp.MustCompile(`^[-+.\d][-+.\deE]*(?:(?: *\| *| +)[-+.\d][-+.\deE]*)+$`)

// readVector converts a list in the notation of PostgreSQL's arrays, Python's tuples or NumPy, or bare numbers
// between spaces or bars, to that of a vector. It returns other text as it is.
func readVector(text string) string {
	if bareNumbers.MatchString(text) {
		return "[" + strings.Join(strings.Fields(strings.ReplaceAll(text, "|", " ")), ",") + "]"
	}
	if len(text) < 2 || !slices.Contains([]string{"[]", "{}", "()"}, text[:1]+text[len(text)-1:]) {
		return text
	}
	if strings.Contains(text, "np.") {
		text = numPyScalar.ReplaceAllString(text, "$1")
	}
	switch list := text[1 : len(text)-1]; {
	case strings.Contains(list, ";"):
		return "[" + strings.NewReplacer(",", ".", ";", ",").Replace(list) + "]"
	case !strings.Contains(list, ","):
		return "[" + strings.Join(strings.Fields(list), ",") + "]"
	case text[0] != '[':
		return "[" + list + "]"
	}
	return text
}
