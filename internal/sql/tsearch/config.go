package tsearch

import (
	"context"
	"embed"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/types"
)

//go:embed data/*.stop data/unaccent.rules
var data embed.FS

// Config is a text search configuration: a list of dictionaries for each type of token.
type Config struct {
	types.TSObject
	mapping [len(TokenTypes) + 1][]*Dictionary
}

var configs = sync.OnceValue(func() (out []*Config) {
	named := func(name string) []*Dictionary {
		i := slices.IndexFunc(Dictionaries(), func(d *Dictionary) bool { return d.Name == name })
		return Dictionaries()[i : i+1 : i+1]
	}
	for _, object := range types.TSObjects(types.RegconfigOID) {
		other := named("simple")
		ascii, words := other, other
		switch object.Name {
		case "simple":
		case "cjk":
			other = append(named("cjk_bigram"), other...)
			words = other
		case "russian", "hindi":
			ascii, words = named("english_stem"), named(object.Name+"_stem")
		default:
			words = named(object.Name + "_stem")
			ascii = words
		}
		c := &Config{TSObject: object}
		for t := asciiWord; t <= entity; t++ {
			switch t {
			case blank, tag, protocol, entity:
			case asciiWord, asciiCompound, asciiPart:
				c.mapping[t] = ascii
			case word, compound, wordPart:
				c.mapping[t] = words
			default:
				c.mapping[t] = other
			}
		}
		out = append(out, c)
	}
	return out
})

// Configs returns the built-in configurations; read only.
func Configs() []*Config { return configs() }

// Mapping returns the dictionaries for a type of token, in the order in which they are tried; read only.
func (c *Config) Mapping(t TokenType) []*Dictionary { return c.mapping[t] }

// term is what one token, or one character of a CJK token, contributes.
type term struct {
	Token
	lexeme   string // "" for a stop word, and for a token that is not indexed
	position int    // the number of words so far, stop words included
	// before and after are the bigrams of a CJK character with its neighbours, if it has any.
	before, after string
}

// analyze calls f for each term of a text. It skips tokens that are too long to index.
func (c *Config) analyze(ctx context.Context, text string, f func(term)) error {
	a, tokens := analyzer{emit: f}, 0
	for t := range Tokens(text) {
		if tokens++; tokens%4096 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		a.token(t, t.Text, c.mapping[t.Type])
	}
	return nil
}

// analyzer numbers the terms of a text.
type analyzer struct {
	position int
	emit     func(term)
}

// token passes a token to dictionaries until one recognizes it. word is its text after earlier filters.
func (a *analyzer) token(t Token, word string, dictionaries []*Dictionary) {
	for i, d := range dictionaries {
		if d.Template == BigramTemplate {
			a.bigrams(t, word, dictionaries[i+1:])
			return
		}
		if len(t.Text) > types.MaxLexemeBytes {
			return
		}
		lexeme, known := d.Lexize(word)
		switch {
		case known && d.Template == UnaccentTemplate:
			word = lexeme
		case known:
			a.position++
			a.emit(term{Token: t, lexeme: lexeme, position: a.position})
			return
		}
	}
	if len(t.Text) <= types.MaxLexemeBytes {
		a.emit(term{Token: t, position: a.position})
	}
}

// Lexemes returns the dictionary that recognizes a token and its lexemes, as ts_debug shows them.
func (c *Config) Lexemes(t Token) (by *Dictionary, lexemes []string) {
	for _, d := range c.mapping[t.Type] {
		if lexemes, known := d.Lexemes(t.Text); known {
			return d, lexemes
		}
	}
	return nil, nil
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
		add := func(lexeme string) {
			if lexeme == "" {
				return
			}
			i, seen := numbers[lexeme]
			if !seen {
				i, numbers[lexeme] = len(lexemes), len(lexemes)
				lexemes = append(lexemes, types.Lexeme{Word: lexeme})
			}
			if gap = 1; len(lexemes[i].Positions) < positionsMax {
				lexemes[i].Positions = append(lexemes[i].Positions, types.NewTSPosition(base+words, 0))
			}
		}
		err := c.analyze(ctx, text, func(t term) {
			words = t.position
			add(t.lexeme)
			add(t.after)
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
