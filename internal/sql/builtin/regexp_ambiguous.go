package builtin

import (
	"regexp/syntax"
	"slices"
	"unicode"
)

// comparedPairsMax bounds the work of isAmbiguous.
const comparedPairsMax = 1 << 13

// isAmbiguous reports whether a program may match some text in two ways. It follows two paths over the same
// characters, and sees whether they part and meet again. Constraints count as met.
func isAmbiguous(code *syntax.Prog) bool {
	type paths struct {
		a, b   uint32
		parted bool
	}
	queue, seen := []paths{{uint32(code.Start), uint32(code.Start), false}}, map[paths]bool{}
	for work := 0; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		first, once := nextCharacters(code, at.a)
		second, _ := nextCharacters(code, at.b)
		if work += len(first) * len(second); !once || work > comparedPairsMax {
			return true
		}
		for _, a := range first {
			for _, b := range second {
				if a == b && at.parted {
					return true
				}
				x, y := &code.Inst[a], &code.Inst[b]
				if next := (paths{x.Out, y.Out, at.parted || a != b}); !seen[next] && (beginsIn(x, y) || beginsIn(y, x)) {
					queue, seen[next] = append(queue, next), true
				}
			}
		}
	}
	return false
}

// nextCharacters returns the instructions that can take the next character or end the match, and whether only one
// path leads to each.
func nextCharacters(code *syntax.Prog, pc uint32) (found []uint32, once bool) {
	seen := map[uint32]bool{}
	for open := []uint32{pc}; len(open) > 0; open = open[1:] {
		if pc = open[0]; seen[pc] {
			return nil, false
		}
		seen[pc] = true
		switch inst := &code.Inst[pc]; {
		case inst.Op == syntax.InstAlt, inst.Op == syntax.InstAltMatch:
			open = append(open, inst.Out, inst.Arg)
		case inst.Op == syntax.InstFail:
		case inst.Op == syntax.InstMatch, len(inst.Rune) > 0 && (inst.Op != syntax.InstRune1 || !isConstraint(inst.Rune[0])):
			found = append(found, pc)
		default:
			open = append(open, inst.Out)
		}
	}
	return found, true
}

// beginsIn reports whether one of x's ranges of characters begins with one that y takes.
func beginsIn(x, y *syntax.Inst) bool {
	for span := range slices.Chunk(x.Rune, 2) {
		for r := span[0]; ; {
			if x.MatchRune(r) && y.MatchRune(r) {
				return true
			}
			if r = unicode.SimpleFold(r); r == span[0] || len(span) == 2 { // only a single letter stands for its other cases
				break
			}
		}
	}
	return false
}

// endsOnce reports whether no match of a piece is the beginning of another.
func endsOnce(p *piece) bool {
	anything := &syntax.Regexp{Op: syntax.OpStar, Sub: []*syntax.Regexp{{Op: syntax.OpAnyChar}}}
	return p.size < comparedPairsMax && !isAmbiguous(programOf(&syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{p.tree, anything}}).Prog)
}
