package builtin

import (
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// pathBase is a document by which .keyvalue() numbers objects: the path's target, its variables, or a result of
// .keyvalue(). As in PostgreSQL, an id has the document's number and the object's offset in its binary form.
type pathBase struct {
	document types.JSON
	id       int64
	offsets  map[*string]int64 // by an object's first key; nil until one is needed
}

// idOf returns the id of an object that has members.
func (b *pathBase) idOf(object types.JSON) int64 {
	if b.offsets == nil {
		b.offsets = map[*string]int64{}
		b.place(b.document, 0)
	}
	return b.id*10_000_000_000 + b.offsets[&object.Keys[0]]
}

// place notes the offsets within a value that follows the offset at, and returns its end.
func (b *pathBase) place(v types.JSON, at int64) int64 {
	const word = 4
	aligned := (at + word - 1) / word * word
	switch v.Kind {
	case types.JSONString:
		return at + int64(len(v.Str))
	case types.JSONNumber:
		return aligned + word + numericBytes(v.Num)
	case types.JSONArray, types.JSONObject:
		if len(v.Keys) > 0 {
			b.offsets[&v.Keys[0]] = aligned
		}
		at = aligned + word*int64(1+len(v.Keys)+len(v.Elems))
		for _, key := range v.Keys {
			at += int64(len(key))
		}
		for _, elem := range v.Elems {
			at = b.place(elem, at)
		}
	}
	return at
}

// numericBytes returns the size of PostgreSQL's header and digits of a number. Each digit stands for four decimal ones.
func numericBytes(n *apd.Decimal) int64 {
	const shortMax = 63 // of the scale and the weight in a short header
	text, exponent := n.Coeff.String(), int64(n.Exponent)
	var weight, digits int64
	if !n.IsZero() {
		weight = (exponent + int64(len(text)) - 1) >> 2
		lowest := (exponent + int64(len(text)-len(strings.TrimRight(text, "0")))) >> 2
		digits = weight - lowest + 1
	}
	if -exponent > shortMax || weight > shortMax {
		return 4 + 2*digits
	}
	return 2 + 2*digits
}

// nextWithin is next for a value that is a part of another document.
func (r *pathRun) nextWithin(base *pathBase, i *types.PathItem, v types.JSON, out *[]types.JSON) (bool, error) {
	outer := r.base
	r.base = base
	found, err := r.next(i, v, out)
	r.base = outer
	return found, err
}
