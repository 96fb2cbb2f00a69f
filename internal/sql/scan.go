package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/types"
)

// TokenKind classifies a token.
type TokenKind byte

// Kinds of tokens.
const (
	SymbolToken TokenKind = iota // an operator, punctuation or a number
	WordToken                    // a keyword or an identifier without quotes
	QuotedToken                  // an identifier in double quotes
	StringToken
	ParamToken // $1
)

// Token is a token of PostgreSQL's scanner. Text is the name that an identifier or keyword stands
// for, and the source text of any other token.
type Token struct {
	Kind       TokenKind
	Text       string
	Start, End int // byte offsets
}

// Scan splits a text into tokens and drops comments. Its errors are those of Parse.
func Scan(text string) ([]Token, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	scanned, err := pg.Scan(text)
	if err != nil {
		return nil, parseError(err)
	}
	var out []Token
	for _, s := range scanned.Tokens {
		t := Token{Start: int(s.Start), End: int(max(s.Start, s.End))}
		t.Text = text[t.Start:t.End]
		switch {
		case s.Token == pg.Token_SQL_COMMENT, s.Token == pg.Token_C_COMMENT:
			continue
		case s.Token == pg.Token_SCONST, s.Token == pg.Token_USCONST:
			t.Kind = StringToken
		case s.Token == pg.Token_PARAM:
			t.Kind = ParamToken
		case s.Token == pg.Token_IDENT && strings.HasPrefix(t.Text, `"`):
			t.Kind, t.Text = QuotedToken, types.TruncateName(strings.ReplaceAll(t.Text[1:len(t.Text)-1], `""`, `"`))
		case s.Token == pg.Token_IDENT, s.KeywordKind != pg.KeywordKind_NO_KEYWORD:
			t.Kind, t.Text = WordToken, types.TruncateName(strings.Map(lowerASCII, t.Text))
		}
		out = append(out, t)
	}
	return out, nil
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}
