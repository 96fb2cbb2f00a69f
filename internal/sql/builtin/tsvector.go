package builtin

import (
	"iter"
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// tsvectorFuncs are the functions that take tsvectors apart and put them together.
func tsvectorFuncs() map[string]evalFunc {
	return map[string]evalFunc{
		"length(tsvector)": plain(func(a []types.Value) types.Value { return types.Int(int64(a[0].AsTSVector().Len())) }),
		"tsvector_concat":  concatVectors, "setweight": setWeight, "ts_filter": filterWeights, "array_to_tsvector": arrayToVector,
		"strip": func(_ *Context, a []types.Value) (types.Value, error) {
			return editLexemes(a[0], func(l *types.Lexeme) bool {
				l.Positions = nil
				return true
			})
		},
		"ts_delete": func(_ *Context, a []types.Value) (types.Value, error) {
			words := textSet(a[1])
			return editLexemes(a[0], func(l *types.Lexeme) bool { return !words[l.Word] })
		},
		"tsvector_to_array": plain(func(a []types.Value) types.Value {
			var words []string
			for _, l := range a[0].AsTSVector().Lexemes() {
				words = append(words, l.Word)
			}
			return textArray(words)
		}),
	}
}

// textSet returns the set of a text, or of the elements of a text array that are not NULL.
func textSet(v types.Value) map[string]bool {
	if v.Kind() != types.KindArray {
		return map[string]bool{v.AsText(): true}
	}
	set := map[string]bool{}
	for _, e := range v.AsArray().Elems {
		if !e.IsNull() {
			set[e.AsText()] = true
		}
	}
	return set
}

// editLexemes returns a vector with the lexemes that edit keeps.
func editLexemes(v types.Value, edit func(*types.Lexeme) (keep bool)) (types.Value, error) {
	var out []types.Lexeme
	for _, l := range v.AsTSVector().Lexemes() {
		if edit(&l) {
			out = append(out, l)
		}
	}
	return types.NewTSVector(out)
}

// concatVectors numbers the positions of the second vector on from the last one of the first.
func concatVectors(_ *Context, a []types.Value) (types.Value, error) {
	first, second, last := a[0].AsTSVector().Lexemes(), a[1].AsTSVector().Lexemes(), 0
	for _, l := range first {
		if n := len(l.Positions); n > 0 {
			last = max(last, l.Positions[n-1].Position())
		}
	}
	for _, l := range second {
		for i, p := range l.Positions {
			l.Positions[i] = types.NewTSPosition(p.Position()+last, p.Weight())
		}
	}
	return types.NewTSVector(append(first, second...))
}

// weightOf returns the weight that a "char" names, or -1.
func weightOf(letter types.Value) int {
	return strings.IndexByte("dcbaDCBA", byte(letter.AsInt())) % 4
}

func setWeight(_ *Context, a []types.Value) (types.Value, error) {
	weight := weightOf(a[1])
	if weight < 0 {
		return types.Null, types.Refusal("unrecognized weight: %d", a[1].AsInt())
	}
	var only map[string]bool
	if len(a) > 2 {
		only = textSet(a[2])
	}
	return editLexemes(a[0], func(l *types.Lexeme) bool {
		for i := 0; i < len(l.Positions) && (only == nil || only[l.Word]); i++ {
			l.Positions[i] = types.NewTSPosition(l.Positions[i].Position(), weight)
		}
		return true
	})
}

func filterWeights(_ *Context, a []types.Value) (types.Value, error) {
	var kept [4]bool
	for _, e := range a[1].AsArray().Elems {
		if e.IsNull() {
			return types.Null, types.Errorf("22004", "weight array may not contain nulls")
		}
		if weightOf(e) < 0 {
			return types.Null, types.Errorf("22023", "unrecognized weight: \"%c\"", rune(e.AsInt()))
		}
		kept[weightOf(e)] = true
	}
	return editLexemes(a[0], func(l *types.Lexeme) bool {
		l.Positions = slices.DeleteFunc(l.Positions, func(p types.TSPosition) bool { return !kept[p.Weight()] })
		return len(l.Positions) > 0
	})
}

func arrayToVector(_ *Context, a []types.Value) (types.Value, error) {
	var lexemes []types.Lexeme
	for _, e := range a[0].AsArray().Elems {
		if e.IsNull() {
			return types.Null, types.Errorf("22004", "lexeme array may not contain nulls")
		}
		if e.AsText() == "" {
			return types.Null, types.Errorf("2200F", "lexeme array may not contain empty strings")
		}
		lexemes = append(lexemes, types.Lexeme{Word: e.AsText()})
	}
	return types.NewTSVector(lexemes)
}

func unnestVector(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
	var rows []types.Row
	for _, l := range a[0].AsTSVector().Lexemes() {
		var positions, weights []types.Value
		for _, p := range l.Positions {
			positions, weights = append(positions, types.Int(int64(p.Position()))), append(weights, types.Text("DCBA"[p.Weight():][:1]))
		}
		row := types.Row{types.Text(l.Word), types.Null, types.Null}
		if positions != nil {
			row[1], row[2] = types.NewArray(types.Int2OID, positions), types.NewArray(types.TextOID, weights)
		}
		rows = append(rows, row)
	}
	return eachRow(rows), nil
}
