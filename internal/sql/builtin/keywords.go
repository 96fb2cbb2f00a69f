package builtin

import (
	_ "embed"
	"iter"
	"sync"

	"github.com/heliosdb/helios/types"
)

// keywordData lists PostgreSQL 15's key words: word, category, whether it may be a label
// without AS.
//
//go:embed data/keywords.tsv
var keywordData string

// keywordKinds explains the categories of key words.
var keywordKinds = map[string]string{
	"U": "unreserved", "C": "unreserved (cannot be function or type name)",
	"T": "reserved (can be function or type name)", "R": "reserved",
}

// quotedKeywords gives the words that an identifier must be quoted for.
var quotedKeywords = sync.OnceValue(func() map[string]bool {
	m := make(map[string]bool)
	for f := range rowsOf(keywordData) {
		if f[1] != "U" {
			m[f[0]] = true
		}
	}
	return m
})

// getKeywords is pg_get_keywords: word, category, label, and both in words.
func getKeywords(*Context, []types.Value) (iter.Seq2[types.Row, error], error) {
	var rows []types.Row
	for f := range rowsOf(keywordData) {
		bare := "requires AS"
		if f[2] == "t" {
			bare = "can be bare label"
		}
		rows = append(rows, types.Row{
			types.Text(f[0]), types.Int(int64(f[1][0])), types.Bool(f[2] == "t"), types.Text(keywordKinds[f[1]]), types.Text(bare),
		})
	}
	return eachRow(rows), nil
}
