// Package sqltext prepares statement texts for statistics and logs: it replaces constants with
// parameters, as pg_stat_statements does, and removes passwords. For the plan cache, it replaces
// vector literals with parameters.
package sqltext

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/sql"
)

// MaxBytes bounds Fingerprint.Text. The ID covers the whole statement.
const MaxBytes = 4096

// Fingerprint identifies the statements that differ only in constants, comments, white space and
// the case of keywords and unquoted names.
type Fingerprint struct {
	ID   int64
	Text string // shares no memory with the statement
}

// Normalize returns the fingerprint of a statement. text starts with the statement, whose positions
// count from there, and is read up to the first semicolon. As in PostgreSQL 15, only SELECT,
// INSERT, UPDATE, DELETE and MERGE lose their constants; other statements lose their passwords.
func Normalize(stmt sql.Statement, text string) *Fingerprint {
	var c constants
	switch stmt.(type) {
	case *sql.Select, *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge:
		c = findConstants(stmt)
	default:
		text = Redact(text)
	}
	out := builder{hash: fnvOffset}
	for i := 0; i < len(text) && text[i] != ';'; {
		kind, end := scan(text, i)
		if last, ok := c.endOf(text, i, kind, end); ok {
			c.lastParam++
			out.addConstant(c.lastParam)
			i = last
			continue
		}
		out.add(kind, text[i:end])
		i = end
	}
	return &Fingerprint{ID: int64(out.hash), Text: strings.TrimSpace(Truncate(string(out.text), MaxBytes))}
}

// constants holds what the syntax tree knows about a query's constants and the lexer does not.
type constants struct {
	query     bool
	literals  []int // sorted positions; NULL is among them in "= NULL", but not in "IS NULL"
	syntax    []int // sorted positions of numbers that are not values: ORDER BY 1, varchar(20)
	lastParam int
}

func findConstants(stmt sql.Statement) constants {
	c := constants{query: true}
	keep := func(list ...sql.Expr) {
		for _, e := range list {
			if l, ok := e.(*sql.Literal); ok && l.Kind == 'i' {
				c.syntax = append(c.syntax, int(l.At))
			}
		}
	}
	sql.Inspect(stmt, func(node any) bool {
		switch n := node.(type) {
		case *sql.Literal:
			c.literals = append(c.literals, int(n.At))
		case *sql.Param:
			c.lastParam = max(c.lastParam, n.N)
		case *sql.TypeName:
			keep(n.Mods...)
		case *sql.Select:
			keep(n.GroupBy...)
			keep(n.DistinctOn...)
			for _, item := range n.OrderBy {
				keep(item.Expr)
			}
		}
		return true
	})
	slices.Sort(c.literals)
	slices.Sort(c.syntax)
	return c
}

// endOf reports whether the token text[i:end] starts a constant, and where the constant ends.
func (c *constants) endOf(text string, i int, kind tokenKind, end int) (int, bool) {
	if !c.query || kind == blank {
		return 0, false
	}
	if kind == quoted || kind == number {
		_, kept := slices.BinarySearch(c.syntax, i)
		return end, !kept
	}
	if _, literal := slices.BinarySearch(c.literals, i); !literal {
		return 0, false
	}
	if next := skip(text, end, isSpace); text[i] == '-' && next < len(text) { // the sign belongs to the number
		kind, end = scan(text, next)
		return end, kind == number
	}
	return end, kind == word
}

// builder collects the normalized text and its FNV-1a hash.
type builder struct {
	text []byte
	hash uint64
}

const fnvOffset, fnvPrime = 14695981039346656037, 1099511628211

func (b *builder) add(kind tokenKind, token string) {
	if room := MaxBytes + 1 - len(b.text); room > 0 {
		b.text = append(b.text, token[:min(room, len(token))]...)
	}
	if kind == blank {
		return
	}
	for i := range len(token) {
		c := token[i]
		if kind == word && c >= 'A' && c <= 'Z' {
			c |= 0x20
		}
		b.hash = (b.hash ^ uint64(c)) * fnvPrime
	}
	b.hash *= fnvPrime // a zero byte ends the token
}

func (b *builder) addConstant(param int) {
	if len(b.text) <= MaxBytes {
		b.text = strconv.AppendInt(append(b.text, '$'), int64(param), 10)
	}
	b.hash = (b.hash ^ 1) * fnvPrime
}

// Truncate shortens a text to at most limit bytes, at a character boundary, and marks the cut.
func Truncate(text string, limit int) string {
	const mark = "..."
	if len(text) <= limit {
		return text
	}
	end := limit - len(mark)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + mark
}

// Redact replaces each string constant that follows PASSWORD or CONNECTION, and each that contains
// the first word, as the body of a DO block may. The text need not be valid SQL.
func Redact(text string) string {
	const keyword = "password"
	var out strings.Builder
	copied, follows := 0, false
	for i := 0; i < len(text); {
		kind, end := scan(text, i)
		token := text[i:end]
		if kind == quoted && (follows || strings.Contains(strings.ToLower(token), keyword)) {
			out.WriteString(text[copied:i])
			out.WriteString("'<redacted>'")
			copied = end
		}
		if kind != blank && token != "=" {
			follows = strings.EqualFold(token, keyword) || strings.EqualFold(token, "connection")
		}
		i = end
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

// RedactSubscription is Redact for a text that may define a subscription, and leaves others as they are.
func RedactSubscription(text string) string {
	if strings.Contains(strings.ToLower(text), "subscription") {
		return Redact(text)
	}
	return text
}

// WithoutConstants replaces each string and number with a question mark, and drops comments, in a
// statement of any kind. Names count as constants where they can be values: after PASSWORD, and in the
// value of a setting. The text need not be valid SQL, and may be cut short.
func WithoutConstants(text string) string {
	var out strings.Builder
	var values valueFinder
	for i := 0; i < len(text); {
		kind, end := scan(text, i)
		token := text[i:end]
		switch {
		case kind == blank:
			out.WriteByte(' ')
		case values.next(kind, token), kind == quoted, kind == number:
			out.WriteByte('?')
		default:
			out.WriteString(token)
		}
		i = end
	}
	return out.String()
}

// valueFinder follows the tokens of statements to find the names that are values.
type valueFinder struct {
	command  string // the statement's first word, in lower case
	previous string
	setting  bool // a SET that names a setting has begun
	value    bool // and its TO or = has passed
}

// next takes the next token that is not blank, and reports whether it is a name that stands for a value.
func (v *valueFinder) next(kind tokenKind, token string) bool {
	lower, previous := strings.ToLower(token), v.previous
	if token == ";" {
		*v = valueFinder{}
		return false
	}
	v.previous, v.command = lower, cmp.Or(v.command, lower)
	defines := v.command == "set" || v.command == "alter" || v.command == "create"
	switch isName := kind == word || token[0] == '"'; {
	case v.value, defines && previous == "password":
		return isName
	case defines && lower == "set":
		v.setting = true
	case v.setting && (lower == "to" || token == "="):
		v.value = true
	}
	return false
}
