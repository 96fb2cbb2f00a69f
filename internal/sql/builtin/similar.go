package builtin

import (
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// similarParser turns SIMILAR TO's pattern into a regular expression.
type similarParser struct {
	strings.Builder
	depth  int  // of open brackets
	inside bool // a bracket that closes would do so: it is not the first in its class
	caret  bool // the class has begun with ^
	quotes int  // separators that were read
}

// similarPattern translates a pattern with its escape character, "" for none. Escaped double
// quotes part it in three, for substring: the second part is what is wanted.
func similarPattern(pattern, escape string) (types.Value, error) {
	if utf8.RuneCountInString(escape) > 1 {
		return types.Null, errEscapeLength
	}
	var p similarParser
	p.WriteString("^(?:")
	for i := 0; i < len(pattern); i++ {
		if escape == "" || !strings.HasPrefix(pattern[i:], escape) {
			p.take(pattern[i])
			continue
		}
		if i += len(escape); i == len(pattern) {
			break
		}
		if pattern[i] != '"' || p.depth > 0 {
			p.WriteByte('\\')
			p.WriteByte(pattern[i])
			p.inside = true
		} else if err := p.separate(); err != nil {
			return types.Null, err
		}
	}
	p.WriteString(")$")
	return types.Text(p.String()), nil
}

func (p *similarParser) separate() error {
	p.quotes++
	switch p.quotes {
	case 1:
		p.WriteString("){1,1}?(") // the first part is as short as possible, and the second as long
	case 2:
		p.WriteString("){1,1}(?:")
	default:
		return types.Errorf("2200C", "SQL regular expression may not contain more than two escape-double-quote separators")
	}
	return nil
}

func (p *similarParser) take(c byte) {
	switch {
	case p.depth > 0:
		p.takeInClass(c)
	case c == '[':
		p.WriteByte(c)
		p.depth, p.inside, p.caret = 1, false, false
	case c == '%':
		p.WriteString(".*")
	case c == '_':
		p.WriteByte('.')
	case c == '(':
		p.WriteString("(?:")
	case strings.IndexByte(`\.^$`, c) >= 0:
		p.WriteByte('\\')
		p.WriteByte(c)
	default:
		p.WriteByte(c)
	}
}

// takeInClass copies a class: a bracket right behind its begin, or behind a caret there, is
// one of its characters.
func (p *similarParser) takeInClass(c byte) {
	if c == '\\' {
		p.WriteByte('\\')
	}
	p.WriteByte(c)
	switch {
	case c == ']' && p.inside:
		p.depth--
	case c == '[':
		p.depth++
	}
	first := !p.inside && !p.caret
	p.caret = first && c == '^'
	p.inside = p.inside || !p.caret
}
