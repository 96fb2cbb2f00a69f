package inverted

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/types"
)

// stringTerm is the term of a key or a string. They share terms, because ? finds both.
func stringTerm(s string) string { return cut("s" + s) }

// appendJSONTerms appends the terms of a document that is under the object keys path. Paths leave
// out arrays, as containment and lax JSON paths do.
func (k Kind) appendJSONTerms(terms, path []string, j types.JSON) []string {
	if j.Kind < types.JSONArray {
		return append(terms, k.jsonScalarTerm(path, j))
	}
	for i, e := range j.Elems {
		inner := path
		if j.Kind == types.JSONObject && k == JSON {
			terms = append(terms, stringTerm(j.Keys[i]))
		} else if j.Kind == types.JSONObject {
			inner = append(path, j.Keys[i])
		}
		terms = k.appendJSONTerms(terms, inner, e)
	}
	return terms
}

func (k Kind) jsonScalarTerm(path []string, j types.JSON) string {
	var term string
	switch j.Kind {
	case types.JSONString:
		term = stringTerm(j.Str)
	case types.JSONNumber:
		term = scalarTerm(types.Numeric(j.Num))
	default:
		term = string(j.Append(nil))
	}
	if k == JSON {
		return term
	}
	var h xxhash.Digest
	h.Reset()
	for _, key := range path {
		_, _ = h.WriteString(key) // a hash never fails
		_, _ = h.WriteString("\x00")
	}
	_, _ = h.WriteString(term)
	return string(binary.BigEndian.AppendUint64(nil, h.Sum64()))
}

// pathQuery returns the query for the operator @? or @@. It uses comparisons of a chain of keys with
// a constant, and for jsonb_ops the keys themselves.
func (k Kind) pathQuery(op, text string) (Query, error) {
	p, err := types.ParseJSONPath(text)
	if err != nil {
		return All, err
	}
	if op == "@@" {
		return k.predicate(p.Root, location{}), nil
	}
	_, needs := k.follow(p.Root, location{})
	return needs, nil
}

// location is where in a document the items of a JSON path are.
type location struct {
	keys  []string
	known bool
}

// follow returns where a chain of accessors leads from the current item, and what a document
// needs for it to find anything.
func (k Kind) follow(item *types.PathItem, current location) (location, Query) {
	switch item.Op {
	case types.PathRoot:
		current = location{known: true}
	case types.PathCurrent:
	default:
		return location{}, All
	}
	var needs []Query
	for item = item.Next; item != nil; item = item.Next {
		switch item.Op {
		case types.PathKey:
			if current.keys = append(slices.Clip(current.keys), item.Str); k == JSON {
				needs = append(needs, Query{Op: OpTerm, Term: stringTerm(item.Str)})
			}
		case types.PathFilter:
			needs = append(needs, k.predicate(item.Left, current))
		case types.PathAnyItem, types.PathIndex:
		default: // a method can make values that the document does not have
			return location{}, And(needs...)
		}
	}
	return current, And(needs...)
}

// predicate returns what a document needs for a condition to be true.
func (k Kind) predicate(item *types.PathItem, current location) Query {
	if item.Next != nil {
		return All
	}
	switch item.Op {
	case types.PathAnd:
		return And(k.predicate(item.Left, current), k.predicate(item.Right, current))
	case types.PathOr:
		return AtLeast(1, k.predicate(item.Left, current), k.predicate(item.Right, current))
	case types.PathExists:
		if _, needs := k.follow(item.Left, current); current.known || item.Left.Op == types.PathRoot {
			return needs
		}
	case types.PathEqual:
		path, constant := item.Left, item.Right
		if path.Op <= types.PathBool {
			path, constant = constant, path
		}
		if at, needs := k.follow(path, current); at.known && constant.Op <= types.PathBool && constant.Next == nil {
			kind := [...]types.JSONKind{types.JSONNull, types.JSONString, types.JSONNumber, types.JSONBool}[constant.Op]
			value := types.JSON{Kind: kind, Str: constant.Str, Num: constant.Num, Bool: constant.Bool}
			return And(Query{Op: OpTerm, Term: k.jsonScalarTerm(at.keys, value)}, needs)
		}
	}
	return All
}
