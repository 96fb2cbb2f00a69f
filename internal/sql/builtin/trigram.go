package builtin

import (
	"strconv"

	"github.com/heliosdb/helios/internal/sql/trigram"
	"github.com/heliosdb/helios/types"
)

// trigramFuncs are the functions of pg_trgm.
func trigramFuncs() map[string]evalFunc {
	m := map[string]evalFunc{
		"show_trgm": onText(func(s string) (types.Value, error) {
			var shown []string
			for _, t := range trigram.Of(s) {
				shown = append(shown, t.String())
			}
			return textArray(shown), nil
		}),
		"show_limit": func(ctx *Context, _ []types.Value) (types.Value, error) {
			return types.Float(float64(float32(trigram.Threshold(ctx.Settings, "similarity")))), nil
		},
		"set_limit": func(ctx *Context, a []types.Value) (types.Value, error) {
			if ctx.SetSetting == nil {
				return types.Null, unsupported("function set_limit outside a session")
			}
			return a[0], ctx.SetSetting("pg_trgm.similarity_threshold", strconv.FormatFloat(a[0].AsFloat(), 'g', -1, 32), false)
		},
	}
	for _, name := range []string{"similarity", "word_similarity", "strict_word_similarity"} {
		// with returns a function of the similarity between argument number first and the other one.
		with := func(first int, result func(ctx *Context, similarity float32) types.Value) evalFunc {
			return func(ctx *Context, a []types.Value) (types.Value, error) {
				x, y := a[first].AsText(), a[1-first].AsText()
				if name == "similarity" {
					return result(ctx, trigram.Similarity(x, y)), nil
				}
				s, err := trigram.WordSimilarity(ctx.context(), x, y, name == "strict_word_similarity")
				return result(ctx, s), err
			}
		}
		distance := func(_ *Context, s float32) types.Value { return types.Float(float64(1 - s)) }
		similar := func(ctx *Context, s float32) types.Value {
			return types.Bool(float64(s) >= trigram.Threshold(ctx.Settings, name))
		}
		m[name] = with(0, func(_ *Context, s float32) types.Value { return types.Float(float64(s)) })
		if m[name+"_op"] = with(0, similar); name == "similarity" {
			m[name+"_dist"] = with(0, distance)
			continue
		}
		m[name+"_commutator_op"] = with(1, similar)
		m[name+"_dist_op"], m[name+"_dist_commutator_op"] = with(0, distance), with(1, distance)
	}
	return m
}
