package builtin

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/types"
)

// naming has the field names of the rows within a value, which its binary form lacks.
type naming struct {
	Names []string       `json:"n,omitempty"`
	Parts map[int]naming `json:"p,omitempty"` // by the position of a field or an element
}

func partsOf(v types.Value) []types.Value {
	switch v.Kind() {
	case types.KindRecord:
		return v.AsRecord()
	case types.KindArray:
		return v.AsArray().Elems
	}
	return nil
}

func namingOf(v types.Value) (n naming) {
	if v.Kind() == types.KindRecord {
		n.Names = v.RecordNames()
	}
	for i, part := range partsOf(v) {
		if own := namingOf(part); own.Names != nil || own.Parts != nil {
			if n.Parts == nil {
				n.Parts = map[int]naming{}
			}
			n.Parts[i] = own
		}
	}
	return n
}

// apply returns a value with the names that fit it.
func (n naming) apply(v types.Value) types.Value {
	parts := slices.Clone(partsOf(v))
	for i := range parts {
		if own, ok := n.Parts[i]; ok {
			parts[i] = own.apply(parts[i])
		}
	}
	switch {
	case v.Kind() == types.KindArray:
		array := *v.AsArray()
		array.Elems = parts
		return types.ArrayValue(&array)
	case v.Kind() != types.KindRecord:
		return v
	case len(n.Names) == len(parts):
		return types.RecordNamed(parts, v.RecordTypes(), n.Names)
	}
	return types.RecordOf(parts, v.RecordTypes())
}

// appendNaming appends the naming of a value, and a zero byte.
func appendNaming(dst []byte, v types.Value) []byte {
	text, _ := json.Marshal(namingOf(v)) // it has only strings
	return append(append(dst, text...), 0)
}

// cutNaming reads what appendNaming has written, and returns what follows it.
func cutNaming(b []byte) (n naming, rest []byte, ok bool) {
	text, rest, ok := bytes.Cut(b, []byte{0})
	ok = ok && json.Unmarshal(text, &n) == nil
	return n, rest, ok
}
