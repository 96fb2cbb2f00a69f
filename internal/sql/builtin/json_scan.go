package builtin

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

// A filter reads one or two members of each document. The functions of this file find a member in the
// document's text without building a tree. The text was validated on input; for any other they return
// arbitrary parts of it, and never panic.

// rawJSON is the text of one json or jsonb value, without white space around it.
type rawJSON struct {
	text   string
	binary bool
}

// rawJSONOf returns a document's text. Like PostgreSQL, it refuses a json document with an escape that text
// cannot hold, wherever that is.
func rawJSONOf(v types.Value) (rawJSON, error) {
	r := rawJSON{v.AsText(), v.Kind() == types.KindJSONB}
	if r.binary {
		return r, nil
	}
	r.text = strings.Trim(r.text, " \t\r\n")
	if !strings.Contains(r.text, `\u`) || hasOnlyTextEscapes(r.text) {
		return r, nil
	}
	_, err := types.ParseJSONText(v.AsText())
	return r, err
}

// hasOnlyTextEscapes reports whether a JSON text has neither \u0000 nor an unpaired surrogate.
func hasOnlyTextEscapes(s string) bool {
	surrogate := func(s, second string) bool {
		return len(s) >= 6 && s[0] == '\\' && s[1] == 'u' && s[2]|0x20 == 'd' && strings.IndexByte(second, s[3]|0x20) >= 0
	}
	for {
		i := strings.IndexByte(s, '\\')
		if i < 0 || i+2 > len(s) {
			return true
		}
		switch s = s[i:]; {
		case surrogate(s, "89ab") && surrogate(s[6:], "cdef"):
			s = s[12:]
		case surrogate(s, "89abcdef"), strings.HasPrefix(s, `\u0000`):
			return false
		default:
			s = s[2:]
		}
	}
}

func (r rawJSON) isObject() bool { return strings.HasPrefix(r.text, "{") }

// member returns the value of an object's key. Of duplicate keys, which only json has, the last one counts.
func (r rawJSON) member(key string) (found rawJSON, ok bool) {
	if !r.isObject() {
		return found, false
	}
	for name, value, rest := cutMember(r.text[1:]); name != ""; name, value, rest = cutMember(rest) {
		if len(name) >= len(key)+2 && jsonStringOf(name) == key {
			if found, ok = (rawJSON{value, r.binary}), true; r.binary {
				break
			}
		}
	}
	return found, ok
}

// value returns r as json or jsonb. It is a copy, so that it does not keep the whole document in memory.
func (r rawJSON) value() types.Value {
	if r.binary {
		return types.JSONB(strings.Clone(r.text))
	}
	return types.Text(strings.Clone(r.text))
}

// asText returns a string's own text, NULL for null, and the JSON text of any other value.
func (r rawJSON) asText() types.Value {
	switch {
	case r.text == "null":
		return types.Null
	case strings.HasPrefix(r.text, `"`):
		return types.Text(jsonStringOf(r.text))
	}
	return types.Text(strings.Clone(r.text))
}

func (r rawJSON) parse() (document, error) {
	parse := types.ParseJSONText
	if r.binary {
		parse = types.ParseJSON
	}
	j, err := parse(r.text)
	return document{j, r.binary}, err
}

// jsonStringOf returns the characters of a quoted JSON string.
func jsonStringOf(quoted string) string {
	if len(quoted) >= 2 && strings.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	j, _ := types.ParseJSON(quoted) // rawJSONOf has checked the escapes
	return j.Str
}

// cutMember returns the texts of the key and the value with which the rest of an object begins. s follows
// the opening brace or a value. The key is "" at the object's end.
func cutMember(s string) (key, value, rest string) {
	i := skipJSONSeparators(s, 0)
	if i == len(s) || s[i] != '"' {
		return "", "", ""
	}
	keyEnd := jsonStringEnd(s, i)
	start := skipJSONSeparators(s, keyEnd)
	end := jsonValueEnd(s, start)
	return s[i:keyEnd], s[start:end], s[end:]
}

func isJSONSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

func skipJSONSeparators(s string, i int) int {
	for i < len(s) && isJSONSeparator(s[i]) {
		i++
	}
	return i
}

// jsonStringEnd returns the position after the string whose opening quote is s[i].
func jsonStringEnd(s string, i int) int {
	for {
		n := strings.IndexByte(s[i+1:], '"')
		if n < 0 {
			return len(s)
		}
		i += n + 1
		backslashes := 0
		for s[i-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return i + 1
		}
	}
}

// jsonValueEnd returns the position after the value that begins at s[i].
func jsonValueEnd(s string, i int) int {
	for depth := 0; i < len(s); {
		switch c := s[i]; {
		case c == '"':
			if i = jsonStringEnd(s, i); depth == 0 {
				return i
			}
			continue
		case c == '{', c == '[':
			depth++
		case depth == 0 && (c == '}' || c == ']' || isJSONSeparator(c)):
			return i
		case c == '}', c == ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
		i++
	}
	return len(s)
}

// jsonMember makes the functions behind -> and ->> with a key.
func jsonMember(show func(rawJSON) types.Value) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		r, err := rawJSONOf(a[0])
		if err != nil {
			return types.Null, err
		}
		if found, ok := r.member(a[1].AsText()); ok {
			return show(found), nil
		}
		return types.Null, nil
	}
}

// scannedStepsMax bounds the steps of a path that are followed in the text, because each reads its whole object.
const scannedStepsMax = 4

// jsonAtPath makes the functions behind #> and #>>. It parses only what remains after the leading keys.
func jsonAtPath(showRaw func(rawJSON) types.Value, show func(document) types.Value) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		r, err := rawJSONOf(a[0])
		if err != nil {
			return types.Null, err
		}
		steps, ok := a[1].AsArray().Elems, true
		for n := 0; len(steps) > 0 && n < scannedStepsMax && r.isObject() && !steps[0].IsNull(); n, steps = n+1, steps[1:] {
			if r, ok = r.member(steps[0].AsText()); !ok {
				return types.Null, nil
			}
		}
		if len(steps) == 0 {
			return showRaw(r), nil
		}
		d, err := r.parse()
		if err != nil {
			return types.Null, err
		}
		if d, ok = d.path(steps); !ok {
			return types.Null, nil
		}
		return show(d), nil
	}
}
