package builtin

import (
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/sql/fuzzy"
	"github.com/heliosdb/helios/types"
)

// fuzzyLengthMax bounds the arguments of levenshtein and metaphone, as in PostgreSQL.
const fuzzyLengthMax = 255

// fuzzyFuncs are the functions of fuzzystrmatch.
func fuzzyFuncs() map[string]evalFunc {
	soundex := onText(func(s string) (types.Value, error) { return types.Text(fuzzy.Soundex(s)), nil })
	return map[string]evalFunc{
		"soundex": soundex, "text_soundex": soundex, "metaphone": metaphone,
		"difference":  onTexts(func(s, t string) (types.Value, error) { return types.Int(fuzzy.Difference(s, t)), nil }),
		"levenshtein": func(_ *Context, a []types.Value) (types.Value, error) { return levenshtein(a, -1) },
		"levenshtein_less_equal": func(_ *Context, a []types.Value) (types.Value, error) {
			return levenshtein(a[:len(a)-1], a[len(a)-1].AsInt())
		},
		"dmetaphone": onText(func(s string) (types.Value, error) {
			primary, _ := fuzzy.DoubleMetaphone(s)
			return types.Text(primary), nil
		}),
		"dmetaphone_alt": onText(func(s string) (types.Value, error) {
			_, alternate := fuzzy.DoubleMetaphone(s)
			return types.Text(alternate), nil
		}),
	}
}

// levenshtein takes two texts, and perhaps three costs. Unless most is negative, a greater distance is returned as most + 1.
func levenshtein(a []types.Value, most int64) (types.Value, error) {
	costs := fuzzy.Costs{Insert: 1, Delete: 1, Substitute: 1}
	if len(a) > 2 {
		costs = fuzzy.Costs{Insert: a[2].AsInt(), Delete: a[3].AsInt(), Substitute: a[4].AsInt()}
	}
	source, target := a[0].AsText(), a[1].AsText()
	m, n := int64(utf8.RuneCountInString(source)), int64(utf8.RuneCountInString(target))
	switch {
	case m == 0 || n == 0:
		return checkInt(m*costs.Delete+n*costs.Insert, types.Int4OID)
	case max(m, n) > fuzzyLengthMax:
		return types.Null, types.Errorf("22023", "levenshtein argument exceeds maximum length of %d characters", fuzzyLengthMax)
	}
	distance := fuzzy.Levenshtein([]rune(source), []rune(target), costs)
	if most >= 0 {
		distance = min(distance, most+1)
	}
	return checkInt(distance, types.Int4OID)
}

func metaphone(_ *Context, a []types.Value) (types.Value, error) {
	switch word, limit := a[0].AsText(), a[1].AsInt(); {
	case word == "":
		return a[0], nil
	case len(word) > fuzzyLengthMax:
		return types.Null, types.Errorf("22023", "argument exceeds the maximum length of %d bytes", fuzzyLengthMax)
	case limit > fuzzyLengthMax:
		return types.Null, types.Errorf("22023", "output exceeds the maximum length of %d bytes", fuzzyLengthMax)
	case limit <= 0:
		return types.Null, types.Errorf("2200F", "output cannot be empty string")
	default:
		return types.Text(fuzzy.Metaphone(word, int(limit))), nil
	}
}
