package sql

import "strings"

const (
	// runCostMax bounds how many bytes the C scanner may look at again.
	runCostMax = 1 << 28
	// runMax is the length of a run of operator characters outside of comments: an
	// operator has at most 63, a chain of signs may be longer.
	runMax = 10_000
	// tokensMax bounds the memory of a statement's tree: each token takes up to 450 bytes.
	tokensMax = 4 << 20
)

// checkRuns refuses a text that would keep the C scanner busy for hours, where no timeout
// reaches it. At each "/*" within a comment, and at each sign in a chain of them, it reads
// on to the end of the run of operator characters and then goes back: a run of n of them
// costs n². Everything else it reads once or twice.
//
// It also refuses one of more than tokensMax tokens, where no budget counts the memory they take. It
// counts a literal as one, however long, and each sign of an operator.
func checkRuns(text string, tokensMax int) error {
	tokens := 0
	cost, end := 0, 0 // of the run at hand
	runFrom := func(i int) int {
		if i >= end {
			for end = i; end < len(text) && isOperator(text[end]); end++ {
			}
		}
		return end - i
	}
	depth := 0
	for i := 0; i < len(text); {
		if tokens > tokensMax {
			return tooManyTokens()
		}
		rest := text[i:]
		if depth == 0 && beginsToken(text, i) {
			tokens++
		}
		switch {
		case strings.HasPrefix(rest, "/*"):
			if cost += runFrom(i); cost > runCostMax {
				return tooComplex()
			}
			depth++
			i += 2
		case depth > 0 && strings.HasPrefix(rest, "*/"):
			depth--
			i += 2
		case depth > 0:
			i++
		case strings.HasPrefix(rest, "--"):
			i += lengthTo(rest, "\n")
		case rest[0] == '\'', rest[0] == '"':
			i += quoted(text, i)
		case rest[0] == '$':
			i += dollarQuoted(text, i)
		case isOperator(rest[0]):
			n := chain(rest[:runFrom(i)])
			if n > runMax {
				return tooComplex()
			}
			tokens += n - 1
			i += n
		default:
			i++
		}
	}
	return nil
}

// beginsToken tells whether a token begins at i, which is in no literal and no comment.
func beginsToken(text string, i int) bool {
	switch c := text[i]; {
	case c == ' ', c >= '\t' && c <= '\r':
		return false
	case c == '.':
		return !endsInteger(text[:i])
	case c == '$', !isNameByte(c):
		return true
	case i > 0 && text[i-1] == '.' && isDigit(c):
		return false
	}
	return i == 0 || !isNameByte(text[i-1])
}

// endsInteger tells whether a text ends with an integer, of which a point makes a decimal.
func endsInteger(text string) bool {
	head := strings.TrimRight(text, "0123456789")
	return len(head) < len(text) && (head == "" || head[len(head)-1] != '.' && !isNameByte(head[len(head)-1]))
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// chain is the length of a run of operator characters up to a comment in it.
func chain(run string) int {
	n := len(run)
	for _, comment := range []string{"/*", "--"} {
		if i := strings.Index(run[:n], comment); i > 0 {
			n = i
		}
	}
	return n
}

func isOperator(c byte) bool { return strings.IndexByte("~!@#^&|`?+-*/%<>=", c) >= 0 }

func isNameByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '$' || c >= 0x80
}

// lengthTo is how long text is up to and with the first end.
func lengthTo(text, end string) int {
	if n := strings.Index(text, end); n >= 0 {
		return n + len(end)
	}
	return len(text)
}

// quoted is the length of the literal or name that begins at i; a doubled quote ends one and
// begins the next.
func quoted(text string, i int) int {
	quote := text[i]
	escapes := quote == '\'' && i > 0 && text[i-1]|0x20 == 'e' && (i == 1 || !isNameByte(text[i-2]))
	for n := 1; i+n < len(text); n++ {
		switch c := text[i+n]; {
		case c == quote:
			return n + 1
		case c == '\\' && escapes:
			n++
		}
	}
	return len(text) - i
}

// dollarQuoted is the length of the dollar-quoted literal that begins at i, 1 for a dollar
// sign that begins none.
func dollarQuoted(text string, i int) int {
	n := 1
	for i+n < len(text) && isNameByte(text[i+n]) && text[i+n] != '$' {
		n++
	}
	digit := n > 1 && text[i+1] >= '0' && text[i+1] <= '9'
	if i+n == len(text) || text[i+n] != '$' || digit || i > 0 && isNameByte(text[i-1]) {
		return 1
	}
	tag := text[i : i+n+1]
	return len(tag) + lengthTo(text[i+len(tag):], tag)
}
