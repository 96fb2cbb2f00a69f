package inverted

import (
	"encoding/binary"
	"math"

	"github.com/heliosdb/helios/internal/sql/trigram"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Marker is the empty term. Every tsvector and sparsevec has it, so that ranking can enumerate
// documents, and so has an array without elements.
const Marker = ""

// termBytesMax is where terms other than lexemes are cut off. Cutting preserves their order.
const termBytesMax = 128

func cut(term string) string { return term[:min(len(term), termBytesMax)] }

func scalarTerm(v types.Value) string { return cut(string(types.AppendKey(nil, v, false, false))) }

// Terms calls emit for each term of a value, possibly more than once. payload is stored with the
// term's entry, and is never reused.
func (k Kind) Terms(v types.Value, emit func(term string, payload []byte)) error {
	switch {
	case k == Sparse:
		sparseTerms(v, emit)
	case v.IsNull():
	case k == Text:
		textTerms(v.AsTSVector(), emit)
	default:
		terms, err := k.plainTerms(v)
		if k == Array && len(v.AsArray().Elems) == 0 {
			terms = append(terms, Marker)
		}
		for _, term := range terms {
			emit(term, nil)
		}
		return err
	}
	return nil
}

// plainTerms returns the terms of the kinds without payloads. A value that contains another one
// has all of its terms.
func (k Kind) plainTerms(v types.Value) (terms []string, err error) {
	switch k {
	case Scalar:
		return []string{scalarTerm(v)}, nil
	case Array:
		for _, e := range v.AsArray().Elems {
			if !e.IsNull() {
				terms = append(terms, scalarTerm(e))
			}
		}
	case Hstore:
		for _, p := range v.AsHstore() {
			if terms = append(terms, stringTerm(p.Key)); !p.Value.IsNull() {
				terms = append(terms, cut("v"+p.Value.AsText()))
			}
		}
	case Ltree:
		return []string{pathTerm(v.AsText())}, nil
	case Range:
		return RangeTerms(unscopedTerm, v), nil
	case Cube:
		return []string{cubeTerm(v)}, nil
	case Trigram:
		return trigramTerms(trigram.Of(v.AsText())), nil
	case JSON, JSONPath:
		j, err := types.ParseJSON(v.AsText())
		return k.appendJSONTerms(nil, nil, j), err
	}
	return terms, nil
}

func trigramTerms(list []trigram.Trigram) []string {
	terms := make([]string, len(list))
	for i, t := range list {
		terms[i] = string(t[:])
	}
	return terms
}

func textTerms(v types.TSVector, emit func(string, []byte)) {
	length := binary.AppendUvarint(nil, uint64(tsearch.Length(v)))
	emit(Marker, length)
	payloads := make([]byte, 0, len(v))
	for i := range v.Len() {
		word, positions := v.At(i)
		start := len(payloads)
		payloads = append(append(payloads, length...), positions...)
		emit(word, payloads[start:len(payloads):len(payloads)])
	}
}

// TextPayload decodes the payload of a lexeme: the length of the document and the lexeme's
// positions, which point into payload.
func TextPayload(payload []byte) (length int, positions types.TSPositions) {
	n, size := binary.Uvarint(payload)
	return int(n), types.TSPositions(types.Bytes(payload[max(size, 0):]).AsText())
}

// SparseEntry is the payload of a dimension of a sparse vector.
type SparseEntry struct {
	L1, L2  float64 // the norms of the vector; NaN if it is NULL
	Element float64 // 0 for the marker
}

// Norms returns the marker's entry of a sparse vector.
func Norms(s *types.Sparse) (e SparseEntry) {
	for _, x := range s.Values {
		e.L1 += math.Abs(float64(x))
		e.L2 += float64(x) * float64(x)
	}
	e.L2 = math.Sqrt(e.L2)
	return e
}

// DimensionTerm returns the term of a dimension.
func DimensionTerm(index int) string {
	return string(types.AppendKey(nil, types.Int(int64(index)), false, false))
}

func sparseTerms(v types.Value, emit func(string, []byte)) {
	if v.IsNull() {
		emit(Marker, nil)
		return
	}
	s := v.AsSparse()
	e := Norms(s)
	payload := func(element float32) []byte {
		b := make([]byte, 0, 12)
		for _, x := range [...]float32{float32(e.L1), float32(e.L2), element} {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
		}
		return b
	}
	emit(Marker, payload(0))
	for i, index := range s.Indexes {
		emit(DimensionTerm(int(index)), payload(s.Values[i]))
	}
}

// SparsePayload decodes the payload of a dimension or of the marker.
func SparsePayload(payload []byte) SparseEntry {
	if len(payload) != 12 {
		return SparseEntry{L1: math.NaN(), L2: math.NaN()}
	}
	at := func(i int) float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(payload[4*i:]))) }
	return SparseEntry{at(0), at(1), at(2)}
}
