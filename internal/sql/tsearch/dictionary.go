package tsearch

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/types"
)

// Template is a kind of dictionary.
type Template string

// The templates. Those of PostgreSQL that read files of the server's are missing.
const (
	SimpleTemplate   Template = "simple"     // folds case and drops stop words
	SnowballTemplate Template = "snowball"   // also stems
	UnaccentTemplate Template = "unaccent"   // removes accents, and passes the word on
	BigramTemplate   Template = "cjk_bigram" // splits CJK text, and passes other text on
)

// Dictionary normalizes words.
type Dictionary struct {
	types.TSObject
	Template Template
	Options  []Option

	stemmer *stemmer // of a Snowball dictionary
	stop    map[string]bool
	passes  bool // words other than stop words go to the next dictionary
}

// Option is a parameter of a dictionary; its name is in lower case.
type Option struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// stemmers has one for each language, which all its dictionaries share.
var stemmers = sync.OnceValue(func() map[string]*stemmer {
	m := map[string]*stemmer{}
	for _, object := range types.TSObjects(types.RegdictionaryOID) {
		if language, ok := strings.CutSuffix(object.Name, "_stem"); ok {
			m[language] = &stemmer{language: language}
		}
	}
	return m
})

// stopWords returns nil for a language without a list.
func stopWords(language string) map[string]bool {
	list, err := data.ReadFile("data/" + language + ".stop")
	if err != nil {
		return nil
	}
	stop := map[string]bool{}
	for word := range strings.FieldsSeq(string(list)) {
		stop[word] = true
	}
	return stop
}

// NewDictionary checks the options of a template, with PostgreSQL's errors.
func NewDictionary(object types.TSObject, template Template, options []Option) (*Dictionary, error) {
	d := &Dictionary{TSObject: object, Template: template, Options: options}
	for i, o := range options {
		if slices.ContainsFunc(options[:i], func(other Option) bool { return other.Name == o.Name }) {
			return nil, types.Errorf("22023", "multiple %s parameters", o.Name)
		}
		if err := d.set(o); err != nil {
			return nil, err
		}
	}
	if template == SnowballTemplate && d.stemmer == nil {
		return nil, types.Errorf("22023", "missing Language parameter")
	}
	return d, nil
}

func (d *Dictionary) set(o Option) error {
	switch t := d.Template; {
	case o.Name == "stopwords" && (t == SimpleTemplate || t == SnowballTemplate):
		if d.stop = stopWords(o.Value); d.stop == nil {
			return types.Errorf("F0000", "there is no stop-word list %q", o.Value).WithHint("The lists are those of PostgreSQL, named by language. Files cannot be added.")
		}
	case o.Name == "language" && t == SnowballTemplate:
		if d.stemmer = stemmers()[strings.ToLower(o.Value)]; d.stemmer == nil {
			return types.Errorf("42704", "no Snowball stemmer available for language %q and encoding \"UTF8\"", o.Value)
		}
	case o.Name == "accept" && t == SimpleTemplate:
		accept, err := types.ParseText(types.T(types.BoolOID), o.Value, nil)
		if err != nil {
			return types.Errorf("42601", "accept requires a Boolean value")
		}
		d.passes = !accept.AsBool()
	case o.Name == "rules" && t == UnaccentTemplate:
		if o.Value != "unaccent" {
			return types.Errorf("F0000", "there are no unaccent rules %q", o.Value).WithHint("Use rules = 'unaccent'.")
		}
	default:
		return types.Errorf("22023", "unrecognized %s dictionary parameter: %q", t, o.Name)
	}
	return nil
}

var dictionaries = sync.OnceValue(func() (out []*Dictionary) {
	for _, object := range types.TSObjects(types.RegdictionaryOID) {
		template, options := Template(object.Name), []Option(nil)
		if language, ok := strings.CutSuffix(object.Name, "_stem"); ok {
			template, options = SnowballTemplate, []Option{{"language", language}}
			if stopWords(language) != nil {
				options = append(options, Option{"stopwords", language})
			}
		} else if template == UnaccentTemplate {
			options = []Option{{"rules", "unaccent"}}
		}
		d, err := NewDictionary(object, template, options)
		if err != nil {
			panic("tsearch: " + err.Error()) // the options are the program's own
		}
		out = append(out, d)
	}
	return out
})

// Dictionaries returns the built-in dictionaries, that of the extension unaccent included; read only.
func Dictionaries() []*Dictionary { return dictionaries() }

// OptionText returns options as pg_ts_dict shows them.
func OptionText(options []Option) string {
	var list []string
	for _, o := range options {
		list = append(list, o.Name+" = '"+o.Value+"'") // no valid value has a quote
	}
	return strings.Join(list, ", ")
}

// stemmedBytesMax is the length above which a word is not stemmed.
const stemmedBytesMax = 1000

// Lexize returns the lexeme of a word, or "" for a stop word. known is false if the dictionary leaves
// the word to the next one. It is not for BigramTemplate.
func (d *Dictionary) Lexize(word string) (lexeme string, known bool) {
	if d.Template == UnaccentTemplate {
		bare := Unaccent(word)
		return bare, bare != word
	}
	lower := unicode15.Lower(word)
	switch {
	case lower == "" || d.stop[lower]:
		return "", true
	case d.stemmer == nil || len(word) > stemmedBytesMax:
		return lower, !d.passes
	}
	return cmp.Or(d.stemmer.stem(lower), lower), true
}

// Lexemes implements ts_lexize.
func (d *Dictionary) Lexemes(word string) (lexemes []string, known bool) {
	add := func(lexeme string) {
		if lexeme != "" {
			lexemes = append(lexemes, lexeme)
		}
	}
	if d.Template != BigramTemplate {
		lexeme, known := d.Lexize(word)
		add(lexeme)
		return lexemes, known
	}
	a := analyzer{emit: func(t term) { add(t.lexeme); add(t.after) }}
	a.bigrams(Token{Text: word}, word, nil)
	return lexemes, lexemes != nil
}
