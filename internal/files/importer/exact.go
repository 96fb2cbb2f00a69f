package importer

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

func isWhole(number string) bool { return allDigits(strings.TrimPrefix(number, "-")) }

// isCode reports whether text that could be read as a number is written as no program prints one: the
// postal code 02134, the telephone number +4930123, or the article 12E3.
func isCode(number string) bool {
	digits := strings.TrimPrefix(number, "-")
	if len(digits) > 1 && (digits[0] == '+' || digits[0] == '0') && allDigits(digits[1:2]) {
		return true
	}
	e := strings.IndexAny(digits, "eE")
	return e > 0 && allDigits(digits[:e]) && allDigits(digits[e+1:])
}

// significant returns a number's digits without its exponent and the zeros at either end.
func significant(number string) string {
	if e := strings.IndexAny(number, "eE"); e >= 0 {
		number = number[:e]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "+-0")
}

// floatHolds reports whether a float of 32 or 64 bits gives back all digits of a number in SQL's notation.
func floatHolds(number string, bits int) bool {
	x, err := strconv.ParseFloat(number, bits)
	if err != nil || math.IsNaN(x) || math.IsInf(x, 0) {
		return err == nil
	}
	digits := significant(number)
	return digits == significant(strconv.FormatFloat(x, 'e', -1, bits)) || digits == significant(strconv.FormatFloat(x, 'e', len(digits)-1, bits))
}

// checkWhole refuses an integer that a column of floats would round. Fractions are measures, whose
// rounding the column's type has asked for, but such an integer is usually an id.
func (f *field) checkWhole(text string) error {
	bits := 64
	if f.typ.OID == types.Float4OID {
		bits = 32
	}
	if len(text) > 7 && isWhole(text) && !floatHolds(text, bits) {
		return fmt.Errorf("type %s would round %s: use bigint or numeric, by ALTER TABLE or by --type for a new table", f.typeName, text)
	}
	return nil
}

// float32WholeMax is the largest of the integers that a 32-bit float holds without gaps.
const float32WholeMax = 1 << 24

// checkElements is checkWhole for a vector that was parsed from text.
func checkElements(text string, vector []float32) error {
	var elements []string
	for i, x := range vector {
		if x < float32WholeMax && x > -float32WholeMax {
			continue
		} else if elements == nil {
			elements = strings.Split(strings.Trim(text, "[]"), ",")
		}
		if element := strings.TrimSpace(elements[i]); isWhole(element) && !floatHolds(element, 32) {
			return fmt.Errorf("a vector would round %s: use an array or jsonb, by ALTER TABLE or by --type for a new table", element)
		}
	}
	return nil
}

var nanoseconds = regexp.MustCompile(`:\d\d\.\d{6}0*[1-9]`)

// belowMicroseconds reports whether a time has digits that SQL's types round.
func belowMicroseconds(text string) bool {
	dot := strings.LastIndexByte(text, '.')
	return dot >= 0 && len(text) > dot+7 && allDigits(text[dot+1:dot+8]) && nanoseconds.MatchString(text)
}
