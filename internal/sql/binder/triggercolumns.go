package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// ignoredColumns returns ir.Trigger.Ignores for a function. PL/pgSQL reaches its rows only by the names NEW and OLD, so the
// tokens of the body suffice. Each such name must select a column or be returned, and nothing else but NULL may be returned.
func ignoredColumns(f *catalog.Function, rel *catalog.Relation) *[]bool {
	tokens, err := sql.Scan(f.Source)
	if err != nil || f.Language != "plpgsql" {
		return nil
	}
	is := func(i int, texts ...string) bool {
		return i < len(tokens) && tokens[i].Kind != sql.StringToken && slices.Contains(texts, tokens[i].Text)
	}
	ignored := slices.Repeat([]bool{true}, len(rel.Columns))
	for i := 0; i < len(tokens); i++ {
		switch {
		case strings.HasPrefix(f.Source[tokens[i].Start:], `U&"`), strings.HasPrefix(f.Source[tokens[i].Start:], `u&"`): // it may spell any name
			return nil
		case is(i, "return"):
			if !is(i+1, "new", "old", "null") || !is(i+2, ";") || tokens[i].Kind != sql.WordToken || tokens[i+1].Kind != sql.WordToken {
				return nil
			}
			i++
		case is(i, "new", "old"):
			if !is(i+1, ".") || i+2 == len(tokens) || tokens[i+2].Kind == sql.SymbolToken {
				return nil
			}
			c, ok := rel.Column(tokens[i+2].Text)
			if !ok || c.Num < 1 {
				return nil
			}
			ignored[c.Num-1] = false
		}
	}
	return &ignored
}
