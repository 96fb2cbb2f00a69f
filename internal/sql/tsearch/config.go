package tsearch

import (
	"cmp"
	"context"
	"embed"
	"strings"
	"sync"

	"github.com/heliosdb/helios/types"
)

//go:embed data/*.stop data/unaccent.rules
var data embed.FS

// Dictionary normalizes words: it folds case, drops stop words and stems.
type Dictionary struct {
	types.TSObject
	stemmer *stemmer // nil for simple
	stop    map[string]bool
}

// Options returns the dictionary's options as pg_ts_dict shows them.
func (d *Dictionary) Options() string {
	language, snowball := strings.CutSuffix(d.Name, "_stem")
	switch {
	case !snowball:
		return ""
	case d.stop == nil:
		return "language = '" + language + "'"
	}
	return "language = '" + language + "', stopwords = '" + language + "'"
}

// stemmedBytesMax is the length above which a word is not stemmed.
const stemmedBytesMax = 1000

// Lexize returns the lexeme of a word, or "" for a stop word.
func (d *Dictionary) Lexize(word string) string {
	lower := strings.ToLower(word)
	if d.stemmer == nil || len(word) > stemmedBytesMax {
		return lower
	}
	if d.stop[lower] {
		return ""
	}
	return cmp.Or(d.stemmer.stem(lower), lower)
}

// Config is a text search configuration: a dictionary for each type of token.
type Config struct {
	types.TSObject
	ascii, words, other *Dictionary
}

var configs = sync.OnceValue(func() []*Config {
	var out []*Config
	byName := map[string]*Dictionary{}
	for i, object := range types.TSObjects(types.RegconfigOID) {
		d := &Dictionary{TSObject: types.TSObjects(types.RegdictionaryOID)[i]}
		if object.Name != "simple" {
			d.stemmer = &stemmer{language: object.Name}
		}
		if list, err := data.ReadFile("data/" + object.Name + ".stop"); err == nil {
			d.stop = map[string]bool{}
			for word := range strings.FieldsSeq(string(list)) {
				d.stop[word] = true
			}
		}
		byName[object.Name] = d
		c := &Config{TSObject: object, ascii: d, words: d, other: byName["simple"]}
		if object.Name == "russian" || object.Name == "hindi" {
			c.ascii = byName["english"]
		}
		out = append(out, c)
	}
	return out
})

// Configs returns the supported configurations; read only.
func Configs() []*Config { return configs() }

// FindConfig returns the configuration with an OID.
func FindConfig(oid types.OID) (*Config, error) {
	for _, c := range configs() {
		if c.OID == oid {
			return c, nil
		}
	}
	return nil, missing("configuration", types.RegconfigOID, oid)
}

// FindDictionary returns the dictionary with an OID.
func FindDictionary(oid types.OID) (*Dictionary, error) {
	for _, c := range configs() {
		if c.words.OID == oid {
			return c.words, nil
		}
	}
	return nil, missing("dictionary", types.RegdictionaryOID, oid)
}

func missing(kind string, regType, oid types.OID) error {
	for _, o := range types.TSObjects(regType) {
		if o.OID == oid {
			return types.Errorf("0A000", "text search %s %q is not supported", kind, o.Name).
				WithHint("pg_ts_config lists the supported languages. The configuration simple works for any language, without stemming.")
		}
	}
	return types.Errorf("42704", "text search %s with OID %d does not exist", kind, oid)
}

// Stemmer returns the dictionary of the configuration's own language.
func (c *Config) Stemmer() *Dictionary { return c.words }

// Dictionary returns the dictionary for a type of token, or nil if such tokens are not indexed.
func (c *Config) Dictionary(t TokenType) *Dictionary {
	switch t {
	case blank, tag, protocol, entity:
		return nil
	case asciiWord, asciiCompound, asciiPart:
		return c.ascii
	case word, compound, wordPart:
		return c.words
	}
	return c.other
}

// analyze calls f for each token of a text with its lexeme, or "", and with the number of words
// so far, stop words included. It skips tokens that are too long to index.
func (c *Config) analyze(ctx context.Context, text string, f func(t Token, lexeme string, position int)) error {
	position, tokens := 0, 0
	for t := range Tokens(text) {
		if tokens++; tokens%4096 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(t.Text) > types.MaxLexemeBytes {
			continue
		}
		lexeme := ""
		if d := c.Dictionary(t.Type); d != nil {
			lexeme = d.Lexize(t.Text)
			position++
		}
		f(t, lexeme, position)
	}
	return nil
}

// positionsMax is how many occurrences of a lexeme to_tsvector keeps.
const positionsMax = 255

// Vector returns the tsvector of texts. No phrase matches across two of them.
func (c *Config) Vector(ctx context.Context, texts ...string) (types.Value, error) {
	const usualLexemes = 48
	lexemes := make([]types.Lexeme, 0, usualLexemes)
	numbers, base := make(map[string]int, usualLexemes), 0
	for _, text := range texts {
		words, gap := 0, 0
		err := c.analyze(ctx, text, func(_ Token, lexeme string, position int) {
			if words = position; lexeme == "" {
				return
			}
			i, seen := numbers[lexeme]
			if !seen {
				i, numbers[lexeme] = len(lexemes), len(lexemes)
				lexemes = append(lexemes, types.Lexeme{Word: lexeme})
			}
			if gap = 1; len(lexemes[i].Positions) < positionsMax {
				lexemes[i].Positions = append(lexemes[i].Positions, types.NewTSPosition(base+position, 0))
			}
		})
		if err != nil {
			return types.Null, err
		}
		base += words + gap
	}
	return types.NewTSVector(lexemes)
}

var accents = sync.OnceValue(func() map[rune]string {
	rules, _ := data.ReadFile("data/unaccent.rules") // embedded
	m := map[rune]string{}
	for line := range strings.Lines(string(rules)) {
		from, to, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		m[[]rune(from)[0]] = strings.TrimSpace(to)
	}
	return m
})

// Unaccent removes diacritics and expands ligatures by the rules of the extension unaccent.
func Unaccent(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	rules := accents()
	for _, r := range text {
		if plain, ok := rules[r]; ok {
			b.WriteString(plain)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
