// Package filterterm reduces the filter of a scan to terms: "this field of the row has one of these values".
//
// A field is a column, or a path in a JSON column. These filters all give the term that path k of column m has the
// value x, so one order of a table's vector codes serves them all:
//
//	m ->> 'k' = 'x'      m ->> $1 = ANY ($2)      m @> '{"k": "x"}'      m::jsonb @@ '$.k == "x"'
//
// [Of] finds the terms of a filter, and [Field.AppendKeys] the values of a row. Both return values as a [Key].
//
// # Invariant
//
// If a filter is true for a row, then each of its terms admits the row: they share a key, or the row has the key
// [Unknown]. The converse does not hold, so callers test the whole filter afterwards. That freedom makes one key
// serve all spellings. A path passes through arrays as if their elements stood in their place, and the string "1.0"
// has the key of the number 1.
//
// The keys of a row depend on nothing but the row. Computing them runs no user's code and never fails.
package filterterm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Field is a part of a row by which a filter selects. Equal fields compare equal.
type Field struct {
	Column int       // its position in the table
	json   bool      // the column holds a JSON document
	path   string    // the object keys that lead to the value, each after a zero byte
	cast   types.OID // the type as which the value's text is read; 0 for none
}

// Key is a hash of a value. It is the same in every process.
type Key uint64

const (
	// Unknown is the only key of a row whose values cannot be computed. Every term admits such a row.
	Unknown Key = 0
	// Absent is the only key of a row without a value.
	Absent Key = 1
	// Reserved and the key after it are those of no row or term.
	Reserved Key = 2
)

// Term says that a field has one of some values.
type Term struct {
	Field Field
	Keys  []Key // ascending and distinct
}

// Admits reports whether a row may pass the term's filter, given its value of the field's column.
func (t Term) Admits(column types.Value) bool {
	return slices.ContainsFunc(t.Field.AppendKeys(nil, column), func(k Key) bool {
		_, found := slices.BinarySearch(t.Keys, k)
		return found || k == Unknown
	})
}

// WholeColumn reports whether the field is its column's value as it is.
func (f Field) WholeColumn() bool { return f == Field{Column: f.Column} }

// Describe returns the field as SQL, given the name of its column.
func (f Field) Describe(column string) string {
	steps := f.steps()
	for i, key := range steps {
		arrow := " -> '"
		if i == len(steps)-1 {
			arrow = " ->> '"
		}
		column += arrow + strings.ReplaceAll(key, "'", "''") + "'"
	}
	if f.cast != 0 {
		return "(" + column + ")::" + f.cast.Name()
	}
	return column
}

func (f Field) steps() []string { return strings.Split(f.path, "\x00")[1:] }

// below returns the field at a key of f's object.
func (f Field) below(key string) Field {
	f.path += "\x00" + key
	return f
}

// AppendKeys appends the distinct keys of a row, at least one, given its value of the field's column.
func (f Field) AppendKeys(dst []Key, column types.Value) []Key {
	keys := dst[len(dst):]
	switch {
	case column.IsNull():
	case f.json:
		document, err := types.ParseJSON(column.AsText())
		if err != nil || f.passesDuplicates(column) {
			return append(dst, Unknown)
		}
		keys = f.appendFound(keys, document, f.steps())
	case f.cast != 0:
		keys = append(keys, f.textKey(column.AsText()))
	case column.Kind() == types.KindArray:
		for _, element := range column.AsArray().Elems {
			keys = append(keys, valueKey(element))
		}
	default:
		keys = append(keys, valueKey(column))
	}
	switch keys = distinct(keys); {
	case len(keys) == 0:
		return append(dst, Absent)
	case keys[0] == Unknown:
		return append(dst, Unknown)
	}
	return append(dst, keys...)
}

// passesDuplicates reports whether a step before the last meets duplicate keys in a json, any of which #> may follow.
func (f Field) passesDuplicates(column types.Value) bool {
	if column.Kind() == types.KindJSONB || strings.Count(f.path, "\x00") < 2 {
		return false
	}
	document, err := types.ParseJSONText(column.AsText())
	steps := f.steps()
	return err != nil || hasDuplicates(document, steps[:len(steps)-1])
}

func hasDuplicates(j types.JSON, path []string) bool {
	if len(path) == 0 {
		return false
	}
	if j.Kind == types.JSONArray {
		return slices.ContainsFunc(j.Elems, func(element types.JSON) bool { return hasDuplicates(element, path) })
	}
	i := slices.Index(j.Keys, path[0])
	return i >= 0 && (slices.Contains(j.Keys[i+1:], path[0]) || hasDuplicates(j.Elems[i], path[1:]))
}

// appendFound appends the keys of the values at a path of a document. An object at its end stands for its keys, which
// the operator ? tests.
func (f Field) appendFound(dst []Key, j types.JSON, path []string) []Key {
	switch {
	case j.Kind == types.JSONArray:
		for _, element := range j.Elems {
			dst = f.appendFound(dst, element, path)
		}
	case len(path) > 0:
		if member, ok := j.Field(path[0]); ok {
			dst = f.appendFound(dst, member, path[1:])
		}
	case j.Kind == types.JSONObject:
		for _, key := range j.Keys {
			dst = append(dst, f.textKey(key))
		}
	case j.Kind == types.JSONNull && f.cast != 0:
	case j.Kind == types.JSONNumber && f.cast == types.UUIDOID: // type json keeps its spelling, in which e is a digit
		dst = append(dst, Unknown)
	default:
		dst = append(dst, f.textKey(scalarText(j)))
	}
	return dst
}

// scalarText returns what ->> makes of a JSON scalar, apart from the spelling of a number.
func scalarText(j types.JSON) string {
	switch j.Kind {
	case types.JSONString:
		return j.Str
	case types.JSONNumber:
		return j.Num.String()
	case types.JSONBool:
		return strconv.FormatBool(j.Bool)
	}
	return "null"
}

// textKey returns the key of a value that is given as text. Without a cast, all spellings of a number have one key.
func (f Field) textKey(text string) Key {
	if f.cast != 0 {
		v, err := types.ParseText(types.T(f.cast), text, nil)
		if err != nil {
			return Unknown
		}
		return valueKey(v)
	}
	if text != "" && (text[0] == '-' || '0' <= text[0] && text[0] <= '9') {
		if x, err := strconv.ParseFloat(text, 64); err == nil || errors.Is(err, strconv.ErrRange) {
			if x == 0 { // or -0
				x = 0
			}
			return hash(binary.BigEndian.AppendUint64(nil, math.Float64bits(x)))
		}
	}
	return hash([]byte(text))
}

func valueKey(v types.Value) Key {
	var buf [64]byte
	return hash(types.AppendKey(buf[:0], v, false, false))
}

// hash is cryptographic, so that one tenant cannot put its rows among those of another.
func hash(value []byte) Key {
	sum := sha256.Sum256(value)
	return max(Key(binary.BigEndian.Uint64(sum[:])), Reserved+2)
}

func distinct(keys []Key) []Key {
	slices.Sort(keys)
	return slices.Compact(keys)
}
