package sqltext

import "strings"

// tokenKind is the lexical class of a token, as far as this package tells classes apart.
type tokenKind uint8

const (
	blank  tokenKind = iota // white space or a comment
	word                    // keyword or unquoted identifier
	quoted                  // string constant of any form
	number
	other // quoted identifier, parameter, or one character of an operator or punctuation
)

// scan returns the class and the end of the token that starts at text[i]. It follows PostgreSQL's
// lexer with standard_conforming_strings on; an unterminated token extends to the end of the text.
// The parser's own scanner would cost a cgo call and a protobuf message for each statement.
func scan(text string, i int) (tokenKind, int) {
	rest := text[i:]
	switch c := rest[0]; {
	case isSpace(c):
		return blank, skip(text, i, isSpace)
	case strings.HasPrefix(rest, "--"):
		return blank, skip(text, i, func(c byte) bool { return c != '\n' && c != '\r' })
	case strings.HasPrefix(rest, "/*"):
		return blank, commentEnd(text, i)
	case c == '\'':
		return quoted, stringEnd(text, i, false)
	case c == '"':
		return other, after(text, i+1, `"`)
	case c == '$':
		return scanDollar(text, i)
	case isDigit(c), c == '.' && len(rest) > 1 && isDigit(rest[1]):
		return number, numberEnd(text, i)
	case isLetter(c):
		return scanWord(text, i)
	}
	return other, i + 1
}

// scanWord scans an identifier, or a string constant with one of the prefixes E, B, X, N and U&.
func scanWord(text string, i int) (tokenKind, int) {
	end := skip(text, i, func(c byte) bool { return isLetter(c) || isDigit(c) || c == '$' })
	if end == i+1 {
		switch prefix := text[i] | 0x20; {
		case strings.HasPrefix(text[end:], "'") && strings.IndexByte("ebxn", prefix) >= 0:
			return quoted, stringEnd(text, end, prefix == 'e')
		case strings.HasPrefix(text[end:], "&'") && prefix == 'u':
			return quoted, stringEnd(text, end+1, false)
		}
	}
	return word, end
}

// scanDollar scans a parameter or a dollar-quoted string.
func scanDollar(text string, i int) (tokenKind, int) {
	if end := skip(text, i+1, isDigit); end > i+1 {
		return other, end
	}
	end := skip(text, i+1, func(c byte) bool { return isLetter(c) || isDigit(c) })
	if !strings.HasPrefix(text[end:], "$") {
		return other, i + 1
	}
	return quoted, after(text, end+1, text[i:end+1])
}

// stringEnd returns the end of the string whose opening quote is text[i].
func stringEnd(text string, i int, backslashes bool) int {
	for i++; i < len(text); i++ {
		switch {
		case text[i] == '\\' && backslashes, strings.HasPrefix(text[i:], "''"):
			i++
		case text[i] == '\'':
			next := continuation(text, i+1)
			if next < 0 {
				return i + 1
			}
			i = next
		}
	}
	return len(text)
}

// continuation returns the position of the quote that continues a string on another line, or -1.
func continuation(text string, from int) int {
	i := from
	for i < len(text) && (isSpace(text[i]) || strings.HasPrefix(text[i:], "--")) {
		_, i = scan(text, i)
	}
	if strings.HasPrefix(text[i:], "'") && strings.ContainsAny(text[from:i], "\n\r") {
		return i
	}
	return -1
}

func commentEnd(text string, i int) int {
	for depth := 0; i < len(text); {
		switch {
		case strings.HasPrefix(text[i:], "/*"):
			depth, i = depth+1, i+2
		case strings.HasPrefix(text[i:], "*/"):
			if depth, i = depth-1, i+2; depth == 0 {
				return i
			}
		default:
			i++
		}
	}
	return len(text)
}

func numberEnd(text string, start int) int {
	i := start
	for ; i < len(text); i++ {
		c := text[i]
		exponentSign := (c == '+' || c == '-') && text[i-1]|0x20 == 'e'
		if !isDigit(c) && !isLetter(c) && c != '.' && !exponentSign {
			break
		}
	}
	return i
}

// after returns the position behind the next occurrence of delimiter.
func after(text string, i int, delimiter string) int {
	if n := strings.Index(text[i:], delimiter); n >= 0 {
		return i + n + len(delimiter)
	}
	return len(text)
}

func skip(text string, i int, while func(byte) bool) int {
	for i < len(text) && while(text[i]) {
		i++
	}
	return i
}

func isSpace(c byte) bool  { return c == ' ' || c >= '\t' && c <= '\r' }
func isDigit(c byte) bool  { return c >= '0' && c <= '9' }
func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c >= 0x80 }
