package sqltext

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

// TruncationNotices returns PostgreSQL's notice for each identifier of a text that the parser shortens.
func TruncationNotices(text string) (notices []*types.Error) {
	if types.TruncateName(text) == text {
		return nil
	}
	for i := 0; i < len(text); {
		kind, end := scan(text, i)
		for text[i] == '"' && strings.HasPrefix(text[end:], `"`) { // a doubled quote continues the name
			_, end = scan(text, end)
		}
		if token := text[i:end]; (kind == word || token[0] == '"') && len(types.TruncateName(token)) < len(token) {
			if name := nameOf(token); types.TruncateName(name) != name {
				notice := types.Errorf("42622", "identifier \"%s\" will be truncated to \"%s\"", name, types.TruncateName(name))
				notice.Severity = "NOTICE"
				notices = append(notices, notice)
			}
		}
		i = end
	}
	return notices
}

// nameOf returns the whole name that an identifier stands for.
func nameOf(token string) string {
	if token[0] == '"' {
		return strings.ReplaceAll(strings.TrimSuffix(token[1:], `"`), `""`, `"`)
	}
	name := []byte(token)
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			name[i] = c + 'a' - 'A'
		}
	}
	return string(name)
}
