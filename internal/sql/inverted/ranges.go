package inverted

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"math/bits"
	"strconv"

	"github.com/heliosdb/helios/types"
)

// A range is indexed by the positions of its bounds on a line of 2^64 points. Its term has the class of
// its width, which grows by factors of four, and then its lower position. The ranges of one class that
// overlap a span begin at most that width before it, so a query reads one run of terms for each class.

// The classes that follow those of widths.
const (
	widestClass  = 32
	openBelow    = 0xFE // the term has the upper position
	emptyRanges  = 0xFF
	unscopedTerm = "r"
)

// ContainsElement is the operator "@>" of the kind Range with a value of its subtype on the right.
const ContainsElement = "@> element"

// position maps a bound's value to the line, preserving order. exact reports that no smaller value has
// the same position.
func position(v types.Value) (at uint64, exact bool) {
	switch v.Kind() {
	case types.KindBool, types.KindInt, types.KindDate, types.KindTime, types.KindTimestamp:
		return uint64(v.AsInt()) ^ 1<<63, true
	case types.KindNumeric:
		f, _ := strconv.ParseFloat(types.ToText(types.T(types.NumericOID), v), 64) // infinite or zero if out of range
		at, _ = position(types.Float(f))
		return at, false
	}
	var first [8]byte
	copy(first[:], types.AppendKey(nil, v, false, false)[1:]) // after the tag of the kind
	return binary.BigEndian.Uint64(first[:]), v.Kind() == types.KindFloat
}

// hull returns the positions of the outer bounds of some ascending ranges.
func hull(ranges ...types.Range) (low, high uint64) {
	high = math.MaxUint64
	if v := ranges[0].Lower.Value; !v.IsNull() {
		low, _ = position(v)
	}
	if v := ranges[len(ranges)-1].Upper.Value; !v.IsNull() {
		high, _ = position(v)
	}
	return low, high
}

// Span returns the positions from low to high that cover a range or multirange; ok is false if it is
// empty. The spans of two values that overlap do so too. For exact subtypes, those of adjacent ranges do not.
func Span(v types.Value) (low, high uint64, ok bool) {
	_, ranges := v.AsRanges()
	if len(ranges) == 0 {
		return 0, 0, false
	}
	low, high = hull(ranges...)
	if upper := ranges[len(ranges)-1].Upper; !upper.Inclusive && !upper.Value.IsNull() && high > low {
		if _, exact := position(upper.Value); exact {
			high--
		}
	}
	return low, high, true
}

func rangeTerm(scope string, class byte, at uint64) string {
	return string(binary.BigEndian.AppendUint64(append([]byte(scope), class), at))
}

// Scope returns the prefix of a range's further terms in an index whose other keys are all scalars, given
// their values in order. It is "" if one is NULL.
func Scope(values []types.Value) string {
	h := fnv.New64a()
	for _, v := range values {
		if v.IsNull() {
			return ""
		}
		h.Write([]byte(scalarTerm(v)))
	}
	return string(h.Sum([]byte{'s'}))
}

// RangeTerms returns the terms of a range or multirange under a Scope.
func RangeTerms(scope string, v types.Value) (terms []string) {
	_, ranges := v.AsRanges()
	if len(ranges) == 0 {
		return []string{rangeTerm(scope, emptyRanges, 0)}
	}
	for _, r := range ranges {
		if low, high := hull(r); low == 0 {
			terms = append(terms, rangeTerm(scope, openBelow, high))
		} else {
			terms = append(terms, rangeTerm(scope, byte(bits.Len64(high-low)+1)/2, low))
		}
	}
	return terms
}

// RangeQuery is Range.Query for the terms under a Scope.
func RangeQuery(scope, op string, v types.Value) Query {
	if v.IsNull() || scope == "" {
		return Nothing
	}
	if op == ContainsElement {
		at, _ := position(v)
		return touching(scope, at, at)
	}
	empty := Query{Op: OpRange, Term: rangeTerm(scope, emptyRanges, 0), End: rangeTerm(scope, emptyRanges, 1)}
	_, ranges := v.AsRanges()
	switch {
	case len(ranges) == 0 && op == "@>":
		return All
	case len(ranges) == 0 && (op == "<@" || op == "="):
		return empty
	case len(ranges) == 0:
		return Nothing
	}
	low, high := hull(ranges...)
	if op == "@>" || op == "=" { // the value has this one's first point
		if high = low; low == 0 {
			_, high = hull(ranges[0])
			return Query{Op: OpRange, Term: rangeTerm(scope, openBelow, high), End: empty.Term}
		}
	}
	q := touching(scope, low, high)
	if op == "<@" {
		q.Args = append(q.Args, empty)
	}
	return q
}

// touching selects the ranges that may have a position from low to high.
func touching(scope string, low, high uint64) Query {
	q := Query{Op: OpRanges, Args: make([]Query, 0, widestClass+3)}
	run := func(class byte, from, to uint64) {
		q.Args = append(q.Args, Query{Op: OpRange, Term: rangeTerm(scope, class, from), End: rangeTerm(scope, class, to) + "\x00"})
	}
	for class := range byte(widestClass + 1) {
		widest := uint64(1)<<(2*class) - 1
		run(class, low-min(low, widest), high)
	}
	run(openBelow, low, math.MaxUint64)
	return q
}
