package cluster

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	textunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"golang.org/x/text/unicode/runenames"
)

// A cluster file that was pasted from a web page or typed in another editor often has characters that
// cannot be seen, or that YAML blames on another line. This file names them.

var (
	fence = regexp.MustCompile("^\\s*(```|~~~)")
	// tabIndent matches a tab before a line's first key or value, also behind the dash of a list entry.
	tabIndent = regexp.MustCompile(`^[ -]*\t`)
	// inert matches comments and quoted texts, in which any character may stand.
	inert = regexp.MustCompile(`(^|\s)#.*|"[^"]*"|'[^']*'`)
)

// stray reports whether r looks like a space, a quote or nothing, and is something else to YAML.
func stray(r rune) bool {
	return r > unicode.MaxASCII && unicode.In(r, unicode.Zs, unicode.Cf, unicode.Pi, unicode.Pf)
}

func strayMessage(r rune) string {
	fix := "remove it"
	switch {
	case unicode.Is(unicode.Zs, r):
		fix = "replace it by a plain space, or remove it"
	case unicode.In(r, unicode.Pi, unicode.Pf):
		fix = `replace it by a plain quote (")`
	}
	return fmt.Sprintf("a %s (%U): %s", strings.ToLower(runenames.Name(r)), r, fix)
}

// explainPasted replaces the faults of a file by their likely causes, if its text has such. syntax says
// that it is not valid YAML: only then is a tab to blame.
func (p *parser) explainPasted(text []byte, syntax bool) {
	if decoded, _, err := transform.Bytes(textunicode.BOMOverride(transform.Nop), text); err == nil {
		text = decoded
	}
	faults := p.faults
	p.faults = nil
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	for i, line := range strings.Split(string(text), "\n") {
		code := []rune(inert.ReplaceAllString(line, ""))
		switch at := slices.IndexFunc(code, stray); {
		case fence.MatchString(line):
			p.fail(i+1, "", "a Markdown code fence (%s): remove the line", fence.FindStringSubmatch(line)[1])
		case at >= 0:
			p.fail(i+1, "", "%s", strayMessage(code[at]))
		case syntax && tabIndent.MatchString(line):
			p.fail(i+1, "", "a tab character in the indentation: YAML indents with spaces")
		}
	}
	if len(p.faults) == 0 {
		p.faults = faults
	}
}

// strayAtEdge returns a stray character with which a value begins or ends, or 0. In a value without
// quotes it is a mistake that would else go unnoticed.
func strayAtEdge(value string) rune {
	runes := []rune(value)
	for _, r := range []rune{runes[0], runes[len(runes)-1]} {
		if stray(r) {
			return r
		}
	}
	return 0
}
