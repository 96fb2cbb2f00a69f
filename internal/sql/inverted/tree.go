package inverted

import (
	"math"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ltree"
	"github.com/heliosdb/helios/types"
)

// pathTerm is the one term of an ltree. The letter keeps the empty path apart from Marker.
func pathTerm(path string) string { return cut("p" + path) }

// descendants selects a path and all below it, which follow it in the order of terms.
func descendants(path string) Query {
	term := pathTerm(path)
	if path == "" || len(term) == termBytesMax {
		return Query{Op: OpRange, Term: term, End: term + "\xff"}
	}
	return Query{Op: OpRange, Term: term, End: term + "/"} // the character after the dot
}

// pathsQuery is the query of the kind Ltree. v may be an array, of which one element must match.
func pathsQuery(op string, v types.Value) Query {
	if v.Kind() == types.KindArray {
		var args []Query
		for _, e := range v.AsArray().Elems {
			if e.IsNull() {
				return All // the operator reports the error
			}
			args = append(args, pathsQuery(op, e))
		}
		return AtLeast(1, args...)
	}
	path := v.AsText()
	switch op {
	case "<@":
		return descendants(path)
	case "~", "?":
		return descendants(ltree.FixedPrefix(v.AsLquery()))
	}
	terms := []string{pathTerm(""), pathTerm(path)}
	for path = pathTerm(path); strings.Contains(path, "."); terms = append(terms, path) {
		path = path[:strings.LastIndexByte(path, '.')]
	}
	return AtLeast(1, each(terms)...)
}

// firstBounds returns the bounds of a cube in its first dimension.
func firstBounds(v types.Value) (low, high float64) {
	l, h := v.AsCube()
	if len(l) == 0 {
		return math.NaN(), math.NaN() // as NaN does, it passes every test of containment
	}
	return l[0], h[0]
}

// cubeTerm is the one term of a cube: its lower bound in the first dimension.
func cubeTerm(v types.Value) string {
	low, _ := firstBounds(v)
	return scalarTerm(types.Float(low))
}

// cubeQuery selects the cubes that may lie within v.
func cubeQuery(v types.Value) Query {
	low, high := firstBounds(v)
	if math.IsNaN(low) || math.IsNaN(high) {
		return All
	}
	term := func(f float64) string { return scalarTerm(types.Float(f)) }
	return AtLeast(1, Query{Op: OpRange, Term: term(low), End: term(high) + "\x00"}, Query{Op: OpTerm, Term: term(math.NaN())})
}
