package builtin

import (
	"cmp"
	"regexp/syntax"
	"slices"
)

// survey is what a look at a parsed expression tells.
type survey struct {
	lazy         bool // a quantifier prefers less
	words, sided bool // it has word boundaries; starts or ends of words, or look-around
	back         bool // it looks at what is ahead of a place
}

// width is how many characters an expression matches; manyWide is more than can be counted.
type width struct{ least, most int }

const manyWide = 1 << 20

func (w width) times(least, most int) width {
	return width{min(w.least*least, manyWide), min(w.most*most, manyWide)}
}

func (w width) plus(o width) width {
	return width{min(w.least+o.least, manyWide), min(w.most+o.most, manyWide)}
}

// take surveys a part of the expression and gives its width.
func (v *survey) take(re *syntax.Regexp) width {
	var sum width
	subs := make([]width, len(re.Sub))
	for i, sub := range re.Sub {
		subs[i] = v.take(sub)
		sum = sum.plus(subs[i])
	}
	switch re.Op {
	case syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		v.words, v.back = true, true
	case syntax.OpBeginLine, syntax.OpBeginText:
		v.back = true
	case syntax.OpAlternate:
		return width{slices.MinFunc(subs, byLeast).least, sum.most}
	case syntax.OpLiteral:
		n := len(re.Rune)
		for _, r := range re.Rune {
			if isConstraint(r) {
				v.words, v.sided, v.back = true, true, true
				n--
			}
		}
		return width{n, n}
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return width{1, 1}
	}
	return sum.times(repeats(re))
}

// prefersLess tells whether an expression has such a quantifier. Then the order of alternatives
// decides what is matched, not only the groups.
func prefersLess(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		if re.Flags&syntax.NonGreedy != 0 {
			return true
		}
	}
	return slices.ContainsFunc(re.Sub, prefersLess)
}

// withoutWords gives an expression that matches wherever re does, and where its words are not.
func withoutWords(re *syntax.Regexp) *syntax.Regexp {
	out := *re
	switch re.Op {
	case syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		out.Op = syntax.OpEmptyMatch
	case syntax.OpLiteral:
		out.Rune = slices.DeleteFunc(slices.Clone(re.Rune), isConstraint)
		if len(out.Rune) == 0 {
			out.Op = syntax.OpEmptyMatch
		}
	}
	out.Sub = make([]*syntax.Regexp, len(re.Sub))
	for i, sub := range re.Sub {
		out.Sub[i] = withoutWords(sub)
	}
	return &out
}

// repeats tells how often an expression takes what is in it.
func repeats(re *syntax.Regexp) (least, most int) {
	switch re.Op {
	case syntax.OpStar:
		return 0, manyWide
	case syntax.OpPlus:
		return 1, manyWide
	case syntax.OpQuest:
		return 0, 1
	case syntax.OpRepeat:
		if re.Max < 0 {
			return re.Min, manyWide
		}
		return re.Min, re.Max
	}
	return 1, 1
}

func withoutGroups(re *syntax.Regexp) *syntax.Regexp {
	if re.Op == syntax.OpCapture {
		return withoutGroups(re.Sub[0])
	}
	out := *re
	out.Sub = make([]*syntax.Regexp, len(re.Sub))
	for i, sub := range re.Sub {
		out.Sub[i] = withoutGroups(sub)
	}
	return &out
}

func byLeast(a, b width) int { return cmp.Compare(a.least, b.least) }
