// Package quote escapes text for SQL. It lies below both the parser's package and the built-in
// functions, which cannot import each other; other code calls sql.QuoteIdent and sql.QuoteLiteral.
package quote

import "strings"

// Ident returns a delimited identifier, whether or not the name needs the quotes.
func Ident(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Literal returns a string constant. One with a backslash gets the E prefix, so that it means the
// same under either value of standard_conforming_strings.
func Literal(s string) string {
	quoted := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}
	return quoted
}
