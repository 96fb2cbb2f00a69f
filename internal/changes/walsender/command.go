package walsender

import (
	"regexp"
	"strings"

	"github.com/heliosdb/helios/types"
)

// command is a command of the replication protocol, as a list of tokens to take from.
type command struct{ tokens []token }

// token is a keyword or identifier in lower case, a position, a punctuation mark, or the content
// of a quoted name or string.
type token struct {
	text   string
	quoted bool
}

// option is an option of a command or of an output plugin. One without a value is "true".
type option struct{ name, value string }

var (
	commandStart = regexp.MustCompile(`(?i)^\s*(IDENTIFY_SYSTEM|(?:CREATE|DROP|READ)_REPLICATION_SLOT|START_REPLICATION|BASE_BACKUP|TIMELINE_HISTORY)\b`)
	nextToken    = regexp.MustCompile(`^\s*(?:([\w$/]+|[(),])|"((?:[^"]|"")*)"|'((?:[^']|'')*)')`)
)

func errSyntax() error { return types.Errorf("42601", "syntax error in replication command") }

// parseCommand returns the name of a replication command in upper case, or "" for SQL.
func parseCommand(text string) (name string, c *command, err error) {
	m := commandStart.FindStringSubmatch(text)
	if m == nil {
		return "", nil, nil
	}
	name, c = strings.ToUpper(m[1]), &command{}
	for rest := strings.TrimRight(text[len(m[0]):], "; \t\r\n"); rest != ""; rest = rest[len(m[0]):] {
		switch m = nextToken.FindStringSubmatch(rest); {
		case m == nil:
			return name, nil, errSyntax()
		case m[1] != "":
			c.tokens = append(c.tokens, token{text: strings.ToLower(m[1])})
		default:
			c.tokens = append(c.tokens, token{strings.ReplaceAll(m[2], `""`, `"`) + strings.ReplaceAll(m[3], "''", "'"), true})
		}
	}
	return name, c, nil
}

// accept takes the next token if it is the given keyword or punctuation.
func (c *command) accept(word string) bool {
	if len(c.tokens) == 0 || c.tokens[0] != (token{text: word}) {
		return false
	}
	c.tokens = c.tokens[1:]
	return true
}

// word takes the next token if it is a name or a value.
func (c *command) word() (text string, ok bool) {
	if len(c.tokens) == 0 || !c.tokens[0].quoted && strings.ContainsAny(c.tokens[0].text, "(),") {
		return "", false
	}
	text, c.tokens = c.tokens[0].text, c.tokens[1:]
	return text, true
}

// options takes the rest of the command, which is empty or a list in parentheses.
func (c *command) options() (list []option, err error) {
	for separator := "("; c.accept(separator); separator = "," {
		name, ok := c.word()
		if !ok {
			return nil, errSyntax()
		}
		value, ok := c.word()
		if !ok {
			value = "true"
		}
		list = append(list, option{name, value})
	}
	if list != nil && !c.accept(")") || len(c.tokens) > 0 {
		return nil, errSyntax()
	}
	return list, nil
}

func (o option) boolean() (bool, error) {
	v, err := types.ParseText(types.T(types.BoolOID), o.value, nil)
	if err != nil {
		return false, types.Errorf("22023", "could not parse value %q for parameter %q", o.value, o.name)
	}
	return v.AsBool(), nil
}

func formatLSN(lsn uint64) string {
	return types.ToText(types.T(types.PGLSNOID), types.Int(int64(lsn)))
}
