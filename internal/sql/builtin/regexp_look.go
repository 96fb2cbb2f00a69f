package builtin

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// Look-around keeps matching linear. Before a search, one pass over the text for each constraint marks
// the places where it holds: forwards for a look-behind, and backwards with the reversed pattern for a
// look-ahead. In the pattern a character that no text has stands for the constraint, as for \m.

const (
	firstLook = '\U0010FF00'
	maxLooks  = 64
)

func isLook(r rune) bool { return r >= firstLook && r < firstLook+maxLooks }

// isConstraint reports whether a character of a pattern stands for a condition on a place.
func isConstraint(r rune) bool { return r == wordStart || r == wordEnd || isLook(r) }

// look is a look-ahead or look-behind constraint.
type look struct {
	program         *program
	behind, negated bool
}

// leadingFlags matches the options at the start of a pattern, which hold for its constraints too.
var leadingFlags = regexp.MustCompile(`^\(\?[ims]+\)`)

// lookParser takes the constraints out of a pattern while that is translated.
type lookParser struct {
	flags  string
	groups []openGroup
	found  []look // inner ones first
}

type openGroup struct {
	prefix string // "(" unless the group is a constraint
	start  int    // in the translation
}

// open writes the opening of the group that rest begins with, and returns its length there.
func (p *lookParser) open(b *strings.Builder, rest string) int {
	group := openGroup{"(", b.Len()}
	for _, prefix := range []string{"(?=", "(?!", "(?<=", "(?<!"} {
		if strings.HasPrefix(rest, prefix) {
			group.prefix = prefix
		}
	}
	p.groups = append(p.groups, group)
	b.WriteByte('(')
	return len(group.prefix)
}

// close ends a group, and replaces it by its character if it is a constraint.
func (p *lookParser) close(b *strings.Builder) error {
	b.WriteByte(')')
	if len(p.groups) == 0 {
		return nil // RE2 complains
	}
	group := p.groups[len(p.groups)-1]
	if p.groups = p.groups[:len(p.groups)-1]; group.prefix == "(" {
		return nil
	}
	if len(p.found) == maxLooks {
		return types.Errorf("2201B", "invalid regular expression: regular expression is too complex")
	}
	text := b.String()
	tree, err := syntax.Parse(p.flags+text[group.start:], syntax.Perl)
	if err != nil {
		return types.Errorf("2201B", "invalid regular expression: %s", regexpFault(err))
	}
	l := look{behind: group.prefix[2] == '<', negated: strings.HasSuffix(group.prefix, "!")}
	if tree = withoutGroups(tree); !l.behind {
		tree = reversed(tree)
	}
	code, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return types.Errorf("2201B", "invalid regular expression: %s", regexpFault(err))
	}
	l.program = &program{Prog: code}
	// Twice, so that RE2 does not merge it with an alternative into a class of characters.
	mark := strings.Repeat(string(firstLook+rune(len(p.found))), 2)
	b.Reset()
	b.WriteString(text[:group.start] + "(?:" + mark + ")")
	p.found = append(p.found, l)
	return nil
}

// reversed returns an expression that matches the same texts from their ends. Anchors and other
// constraints are about places, so they stay as they are.
func reversed(re *syntax.Regexp) *syntax.Regexp {
	out := *re
	out.Sub = make([]*syntax.Regexp, len(re.Sub))
	for i, sub := range re.Sub {
		out.Sub[len(re.Sub)-1-i] = reversed(sub)
	}
	if re.Op == syntax.OpLiteral {
		out.Rune = slices.Clone(re.Rune)
		slices.Reverse(out.Rune)
	}
	return &out
}

// marks returns for each constraint at which byte offsets of a text it holds.
func marks(looks []look, text string) [][]bool {
	var all [][]bool
	for _, l := range looks {
		all = append(all, l.sweep(text, all))
	}
	return all
}

func (l look) sweep(text string, inner [][]bool) []bool {
	holds, run := make([]bool, len(text)+1), l.program.search(text)
	b := gapAt(text, len(text), inner)
	if l.behind {
		b = gapAt(text, 0, inner)
	}
	for {
		run.follow(run.now, uint32(run.Start), nil, b)
		r, size := utf8.DecodeRuneInString(text[b.at:])
		if !l.behind {
			r, size = utf8.DecodeLastRuneInString(text[:b.at])
			size = -size
		}
		after, matched := gapAt(text, b.at+size, inner), false
		for _, t := range run.now.all {
			if inst := &run.Inst[t.pc]; inst.Op == syntax.InstMatch {
				matched = true
			} else if size != 0 && inst.MatchRune(r) {
				run.follow(run.then, inst.Out, nil, after)
			}
		}
		if holds[b.at] = matched != l.negated; size == 0 {
			return holds
		}
		run.now, run.then, b = run.then, run.now, after
		run.then.reset()
	}
}

func gapAt(text string, at int, looks [][]bool) gap {
	b := gap{at, -1, -1, looks}
	if at > 0 {
		b.before, _ = utf8.DecodeLastRuneInString(text[:at])
	}
	if at < len(text) {
		b.next, _ = utf8.DecodeRuneInString(text[at:])
	}
	return b
}
