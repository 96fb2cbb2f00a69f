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
	changed      bool // the expression was rewritten for the sake of its groups
}

// width is how many characters an expression matches; manyWide is more than can be counted.
type width struct{ least, most int }

const manyWide = 1 << 20

func (w width) times(least, most int) width {
	return width{min(w.least*least, manyWide), min(w.most*most, manyWide)}
}

// take surveys a part of the expression and gives its width.
func (v *survey) take(re *syntax.Regexp) width {
	var sum width
	subs := make([]width, len(re.Sub))
	for i, sub := range re.Sub {
		subs[i] = v.take(sub)
		sum = width{min(sum.least+subs[i].least, manyWide), min(sum.most+subs[i].most, manyWide)}
	}
	switch re.Op {
	case syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		v.words, v.back = true, true
	case syntax.OpBeginLine, syntax.OpBeginText:
		v.back = true
	case syntax.OpAlternate:
		v.changed = !v.lazy && longestFirst(re.Sub, subs) || v.changed
		return width{slices.MinFunc(subs, byLeast).least, subs[0].most}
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
	least, most := repeats(re)
	if !v.lazy && least > 0 && most > 1 && len(groupsOf(re, nil)) > 0 && nodes(re) < 1000 {
		lastApart(re, least, most)
		v.changed = true
	}
	return sum.times(least, most)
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

// lastApart makes x{m,n} to x{m-1,n-1}x with groups in the last x alone, as PostgreSQL does.
// They then have what the others leave to it: (\w+ ?)+ has the last letter of a text.
func lastApart(re *syntax.Regexp, least, most int) {
	first := &syntax.Regexp{Op: syntax.OpRepeat, Flags: re.Flags, Min: least - 1, Max: most - 1, Sub: []*syntax.Regexp{withoutGroups(re.Sub[0])}}
	if most == manyWide {
		first.Max = -1
	}
	*re = syntax.Regexp{Op: syntax.OpConcat, Flags: re.Flags, Sub: []*syntax.Regexp{first, re.Sub[0]}}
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

// groupsOf adds the numbers of the groups in an expression as they follow one another.
func groupsOf(re *syntax.Regexp, groups []int) []int {
	if re.Op == syntax.OpCapture {
		groups = append(groups, re.Cap)
	}
	for _, sub := range re.Sub {
		groups = groupsOf(sub, groups)
	}
	return groups
}

func nodes(re *syntax.Regexp) int {
	n := 1
	for _, sub := range re.Sub {
		n += nodes(sub)
	}
	return n
}

func byLeast(a, b width) int { return cmp.Compare(a.least, b.least) }

// longestFirst puts alternatives that can match more ahead of those that match less: of several
// ways to the same match Go takes the first, PostgreSQL the one whose first parts are longest.
func longestFirst(alternatives []*syntax.Regexp, widths []width) (changed bool) {
	order := make([]int, len(widths))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int {
		return cmp.Or(cmp.Compare(widths[j].most, widths[i].most), cmp.Compare(widths[j].least, widths[i].least))
	})
	if slices.IsSorted(order) {
		return false
	}
	subs, were := slices.Clone(alternatives), slices.Clone(widths)
	for to, from := range order {
		alternatives[to], widths[to] = subs[from], were[from]
	}
	return true
}
