package builtin

import (
	"cmp"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
)

// greed is the length that PostgreSQL prefers for a piece of a match: that of its first quantifier.
type greed uint8

const (
	indifferent greed = iota
	greedy
	frugal
)

type pieceKind uint8

const (
	plainPiece    pieceKind = iota // has no group
	groupPiece                     // its one part is captured
	sequencePiece                  // each part in turn takes the length that it prefers
	choicePiece                    // the first part that matches counts
	loopPiece                      // its one part is repeated up to a number of times, or not at all
)

// piece is a stretch of a pattern that PostgreSQL gives a stretch of the match, before it looks inside.
type piece struct {
	kind  pieceKind
	parts []*piece
	n     int            // the number of a group, or the most rounds of a loop; -1: any
	tree  *syntax.Regexp // without groups
	size  int            // about the instructions of its program
	width width
	greed greed
	mixed bool // it has both greedy and frugal quantifiers

	// Go tries the ways to match a pattern in Perl's order. That often leads to PostgreSQL's match and groups.
	steady   bool // Perl's order tries its lengths as its greed prefers them
	flat     bool // it is steady, and repeats only single characters, so a sequence of its like is steady too
	optional bool // a group may take no part in a match
	stale    bool // Go may report such a group from an earlier round
}

func (p *piece) fixed() bool { return p.width.least == p.width.most && p.width.most < manyWide }

func (p *piece) hasGroups() bool { return p.kind != plainPiece }

// pieceToken matches an escape, a class, a parenthesis with its flags, a quantifier or a character of RE2's syntax.
var pieceToken = regexp.MustCompile(`(?s)\\[xpP]\{[^}]*\}|\\x..|\\0[0-7]{0,2}|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]|` +
	`\(\?[A-Za-z-]*[:)]|\(\?P?<\w+>|(?:[*+?]|\{(?:0|[1-9]\d*)(?:,(?:0|[1-9]\d*)?)?\})\??|.`)

// pieceParser reads a pattern as it was written, since Go's parser rewrites alternatives and counts.
type pieceParser struct {
	tokens []string
	groups int
}

// parsePieces takes a valid pattern of RE2.
func parsePieces(pattern string) *piece {
	return (&pieceParser{tokens: pieceToken.FindAllString(pattern, -1)}).alternatives("")
}

// alternatives reads up to a closing parenthesis.
func (s *pieceParser) alternatives(flags string) *piece {
	var branches, atoms []*piece
	for len(s.tokens) > 0 {
		token := s.tokens[0]
		if s.tokens = s.tokens[1:]; token == ")" {
			break
		}
		switch {
		case token == "|":
			branches, atoms = append(branches, branchOf(atoms)), nil
		case token[0] != '(':
			atoms = append(atoms, s.quantified(atomOf(flags+token)))
		case strings.HasSuffix(token, ")"):
			flags += token
		case strings.HasSuffix(token, ":"):
			atoms = append(atoms, s.quantified(s.alternatives(flags+strings.TrimSuffix(token, ":")+")")))
		default:
			s.groups++
			number := s.groups
			inner := s.alternatives(flags)
			group := *inner
			group.kind, group.n, group.parts = groupPiece, number, []*piece{inner}
			atoms = append(atoms, s.quantified(&group))
		}
	}
	if branches == nil {
		return branchOf(atoms)
	}
	return choiceOf(append(branches, branchOf(atoms)))
}

// atomOf returns the piece of one character or constraint.
func atomOf(pattern string) *piece {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		tree = &syntax.Regexp{Op: syntax.OpNoMatch}
	}
	return &piece{tree: tree, size: 1, width: new(survey).take(tree), steady: true, flat: true}
}

// joined returns what a sequence and a choice have in common.
func joined(kind pieceKind, op syntax.Op, parts []*piece) *piece {
	p := &piece{tree: &syntax.Regexp{Op: op}, size: 1}
	if kind == choicePiece {
		p.greed = greedy
	}
	for _, part := range parts {
		p.tree.Sub, p.size = append(p.tree.Sub, part.tree), p.size+part.size
		p.mixed = p.mixed || part.mixed || p.greed|part.greed == greedy|frugal
		p.greed = cmp.Or(p.greed, part.greed)
		p.optional, p.stale = p.optional || part.optional, p.stale || part.stale
		if part.hasGroups() {
			p.kind, p.parts = kind, parts
		}
	}
	return p
}

func choiceOf(branches []*piece) *piece {
	p := joined(choicePiece, syntax.OpAlternate, branches)
	p.width = branches[0].width
	for _, b := range branches {
		p.width = width{min(p.width.least, b.width.least), max(p.width.most, b.width.most)}
	}
	p.steady, p.flat, p.optional = p.fixed(), p.fixed(), p.hasGroups()
	return p
}

func sequenceOf(parts []*piece) *piece {
	if len(parts) == 1 {
		return parts[0]
	}
	p := joined(sequencePiece, syntax.OpConcat, parts)
	steady, flat, varying := true, true, 0
	for _, part := range parts {
		if p.width = p.width.plus(part.width); !part.fixed() {
			steady, flat, varying = steady && part.steady && part.greed == p.greed, flat && part.flat, varying+1
		}
	}
	p.steady, p.flat = steady && (flat || varying <= 1), steady && flat
	return p
}

// branchOf returns a sequence of atoms. Neighbours without groups that agree in their greed form one part.
func branchOf(atoms []*piece) *piece {
	var parts []*piece
	start, run := 0, indifferent
	for i, atom := range atoms {
		if run |= atom.greed; atom.hasGroups() || atom.mixed || run == greedy|frugal {
			if start < i {
				parts = append(parts, sequenceOf(atoms[start:i]))
			}
			parts, start, run = append(parts, atom), i+1, indifferent
		}
	}
	if start < len(atoms) {
		parts = append(parts, sequenceOf(atoms[start:]))
	}
	return sequenceOf(parts)
}

// quantified returns an atom with the quantifier that may follow it.
func (s *pieceParser) quantified(atom *piece) *piece {
	if len(s.tokens) == 0 || !strings.Contains("*+?{", s.tokens[0][:1]) || s.tokens[0] == "{" {
		return atom
	}
	q, prefers := s.tokens[0], greedy
	if s.tokens = s.tokens[1:]; len(q) > 1 && strings.HasSuffix(q, "?") {
		q, prefers = q[:len(q)-1], frugal
	}
	bounds := cmp.Or(map[string]string{"*": "0,", "+": "1,", "?": "0,1"}[q], strings.Trim(q, "{}"))
	from, to, ranged := strings.Cut(bounds, ",")
	least, _ := strconv.Atoi(from)
	most, _ := strconv.Atoi(cmp.Or(to, "-1"))
	if !ranged {
		most, prefers = least, indifferent
	}
	if most == 0 {
		return sequenceOf(nil)
	}
	p := repeated(atom, least, most, prefers)
	switch {
	case !atom.hasGroups():
	case least == 0:
		p.kind, p.n, p.parts = loopPiece, most, []*piece{atom}
	default: // the last round, which has the groups, gets what the others leave: (\w+ ?)+ has the last letter of a text
		p.kind, p.parts = sequencePiece, []*piece{repeated(atom, least-1, max(most-1, -1), p.greed), atom}
		p.parts[0].steady = atom.fixed() && !atom.optional || most == 1
	}
	p.optional = atom.optional || p.kind == loopPiece
	p.stale = atom.stale || atom.optional && most != 1
	return p
}

// repeated returns the repetition of an atom without its groups. most is -1 for no limit.
func repeated(atom *piece, least, most int, prefers greed) *piece {
	p := &piece{
		tree:  &syntax.Regexp{Op: syntax.OpRepeat, Min: least, Max: most, Sub: []*syntax.Regexp{atom.tree}},
		size:  min(1+atom.size*max(1, least, most), manyWide),
		greed: cmp.Or(prefers, atom.greed),
		mixed: atom.mixed || prefers|atom.greed == greedy|frugal,
	}
	if most < 0 {
		most = manyWide
	}
	p.width = atom.width.times(least, most)
	agrees := atom.steady && p.greed == atom.greed
	p.flat = p.fixed() || atom.width == width{1, 1} || least == most && agrees && atom.flat
	p.steady = p.flat || atom.fixed() || most == 1 && agrees
	return p
}

// dividedAsPerl reports whether the first way in Perl's order to match a given text has PostgreSQL's groups.
func (p *piece) dividedAsPerl() bool {
	if p.stale || slices.ContainsFunc(p.parts, func(part *piece) bool { return !part.dividedAsPerl() }) {
		return false
	}
	switch p.kind {
	case loopPiece:
		return p.parts[0].width.least > 0 && (p.n == 1 || p.parts[0].fixed())
	case sequencePiece:
		varies, hasGroups := false, false // of the parts after the one at hand
		for _, part := range slices.Backward(p.parts) {
			if hasGroups = hasGroups || part.hasGroups(); hasGroups && varies && !part.steady && !endsOnce(part) {
				return false
			}
			varies = varies || !part.fixed()
		}
		return p.tree.Op != syntax.OpRepeat || p.parts[0].steady
	}
	return true
}
