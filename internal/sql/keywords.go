package sql

import (
	"errors"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	pg "github.com/pganalyze/pg_query_go/v6"
	"github.com/pganalyze/pg_query_go/v6/parser"
)

// newerKeywords are plain names in PostgreSQL 15, and not free to be any name in the parser's later
// grammar. Helios has none of the syntax that they introduce, so the parser gets them in quotes.
var newerKeywords = makeSet(`json json_array json_arrayagg json_exists json_object json_objectagg json_query
	json_scalar json_serialize json_table json_value merge_action system_user`)

// quoting is the ascending list of the words of a text that were put in quotes for the parser.
type quoting []span

type span struct{ start, end int }

// quotingBytes is what apply adds to a word: quotes, and spaces that keep them from a neighbour's.
const quotingBytes = len(` "" `)

// parseTree runs PostgreSQL's parser. The tree's locations have to pass through quoting.original.
func parseTree(text string) (tree *pg.ParseResult, q quoting, err error) {
	// As a type, json means the same to both grammars. It is too common to scan a text for.
	if hasNewerKeyword(text, false) {
		q = newerKeywordsIn(text)
	}
	if tree, err = q.parse(text); err == nil {
		return tree, q, nil
	}
	if q != nil { // SQL/JSON syntax is unsupported rather than wrong
		if tree, again := quoting(nil).parse(text); again == nil {
			return tree, nil, nil
		}
	} else if hasNewerKeyword(text, true) {
		q = newerKeywordsIn(text)
		tree, err = q.parse(text)
	}
	return tree, q, err
}

// hasNewerKeyword looks at all words, also those in literals. Unless anyJSON is set, json counts only
// where a bracket or a comment follows it.
func hasNewerKeyword(text string, anyJSON bool) bool {
	for i := 0; i < len(text); i++ {
		start := i
		for i < len(text) && isNameByte(text[i]) {
			i++
		}
		word := text[start:i]
		if len(word) < len("json") || len(word) > len("json_objectagg") || !slices.Contains([]byte("jms"), word[0]|0x20) {
			continue
		}
		if strings.EqualFold(word, "json") {
			if rest := strings.TrimLeft(text[i:], " \t\r\n\f\v"); anyJSON || strings.HasPrefix(rest, "(") || strings.HasPrefix(rest, "/*") || strings.HasPrefix(rest, "--") {
				return true
			}
		} else if strings.Contains(word, "_") && newerKeywords[strings.ToLower(word)] {
			return true
		}
	}
	return false
}

func newerKeywordsIn(text string) (q quoting) {
	scan, _ := pg.Scan(text) // the parser reports the error
	for _, t := range scan.GetTokens() {
		if t.KeywordKind != pg.KeywordKind_NO_KEYWORD && newerKeywords[strings.ToLower(text[t.Start:t.End])] {
			q = append(q, span{int(t.Start), int(t.End)})
		}
	}
	return q
}

func (q quoting) apply(text string) string {
	if q == nil {
		return text
	}
	var b strings.Builder
	from := 0
	for _, word := range q {
		b.WriteString(text[from:word.start] + ` "` + strings.ToLower(text[word.start:word.end]) + `" `)
		from = word.end
	}
	return b.String() + text[from:]
}

// original returns the offset in a text of an offset in the result of apply.
func (q quoting) original(at int) int {
	before := sort.Search(len(q), func(i int) bool { return q[i].end+(i+1)*quotingBytes > at })
	if at -= before * quotingBytes; before < len(q) {
		return min(at, q[before].start)
	}
	return at
}

// parse returns errors in terms of the text without the added quotes.
func (q quoting) parse(text string) (tree *pg.ParseResult, err error) {
	quoted := q.apply(text)
	onLargeStack(func() { tree, err = pg.Parse(quoted) })
	e, ok := errors.AsType[*parser.Error](err)
	if !ok || q == nil || e.Cursorpos == 0 {
		return tree, err
	}
	at := 0
	for range e.Cursorpos - 1 {
		_, size := utf8.DecodeRuneInString(quoted[at:])
		at += size
	}
	at = q.original(at)
	e.Cursorpos = utf8.RuneCountInString(text[:at]) + 1
	if i := slices.IndexFunc(q, func(word span) bool { return word.start == at }); i >= 0 {
		word := text[at:q[i].end]
		e.Message = strings.Replace(e.Message, `""`+strings.ToLower(word)+`""`, `"`+word+`"`, 1)
	}
	return nil, e
}
