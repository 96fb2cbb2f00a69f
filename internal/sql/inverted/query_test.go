package inverted

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/types"
)

// matches evaluates a query over the terms of one value.
func matches(q Query, terms []string) bool {
	switch q.Op {
	case OpTerm:
		return slices.Contains(terms, q.Term)
	case OpRange:
		return slices.ContainsFunc(terms, func(term string) bool { return q.Term <= term && term < q.End })
	case OpRanges:
		return slices.ContainsFunc(q.Args, func(arg Query) bool { return matches(arg, terms) })
	case OpAtLeast:
		n := 0
		for _, arg := range q.Args {
			if matches(arg, terms) {
				n++
			}
		}
		return n >= q.Least
	}
	return true
}

func parse(t *testing.T, typeName, text string) types.Value {
	t.Helper()
	typ, err := types.ParseTypeName(typeName)
	if err != nil {
		t.Fatal(err)
	}
	v, err := types.ParseText(typ, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestQuery gives each condition a value that satisfies it, which the query must match, and one that
// shares no term with it, which the query must exclude.
func TestQuery(t *testing.T) {
	for _, c := range []struct {
		kind                 Kind
		keyType, op, argType string
		arg, holds, excluded string
	}{
		{Scalar, "int4", "=", "int4", "-7", "-7", "7"},
		{Scalar, "int4", "<=", "int4", "-7", "-7", "0"},
		{Scalar, "text", ">", "text", "m", "ma", "l"},
		{Scalar, "int4", "= ANY", "int4[]", "{1,NULL,3}", "3", "2"},
		{Array, "int4[]", "@>", "int4[]", "{1,2,2}", "{3,2,1}", "{3}"},
		{Array, "int4[]", "<@", "int4[]", "{1,2}", "{}", "{3}"},
		{Array, "text[]", "&&", "text[]", "{a,b}", "{b,NULL}", "{ab}"},
		{JSON, "jsonb", "@>", "jsonb", `{"a": [1.0]}`, `{"a": [2, 1], "b": null}`, `{"b": [2]}`},
		{JSON, "jsonb", "?", "text", "a", `["a"]`, `{"b": 1}`},
		{JSON, "jsonb", "?&", "text[]", "{a,b}", `{"a": 1, "b": 2}`, `{"a": 1}`},
		{JSONPath, "jsonb", "@>", "jsonb", `{"a": {"b": 1}}`, `{"a": {"b": 1, "c": 2}}`, `{"b": {"a": 1}}`},
		{Trigram, "text", "~~*", "text", "%SHARD%", "resharding", "replica"},
		{Text, "tsvector", "@@", "tsquery", "rep:* & !lag", "replica:1 shard:2", "shard:1"},
	} {
		q, err := c.kind.Query(c.op, parse(t, c.argType, c.arg), func(string) (string, bool) { return "", false })
		if err != nil || !c.kind.Supports(c.op) {
			t.Fatalf("%s %s: supported %v, %v", c.keyType, c.op, c.kind.Supports(c.op), err)
		}
		for text, want := range map[string]bool{c.holds: true, c.excluded: false} {
			var terms []string
			if err := c.kind.Terms(parse(t, c.keyType, text), func(term string, _ []byte) { terms = append(terms, term) }); err != nil {
				t.Fatal(err)
			}
			if got := matches(q, terms); got != want {
				t.Errorf("%s %s %s: matched %v, want %v", text, c.op, c.arg, got, want)
			}
		}
	}
}
