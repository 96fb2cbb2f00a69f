package builtin

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// Go's engine tells words by ASCII letters, does not tell their starts from their ends, and
// does not see what is ahead of the place where a search begins. Where that matters a pattern
// is run here, over the same program and in linear time, too: a list of places in the program
// that goes on from character to character, each with the groups it has passed.

// wordStart and wordEnd stand for \m and \M in such a program; no text has these characters.
const (
	wordStart = '\U0010FFFE'
	wordEnd   = '\U0010FFFF'
)

type program struct {
	*syntax.Prog
	longest bool // else it finds the shortest of the matches that begin first
	groups  int
	looks   []look
}

func isWord(r rune) bool {
	return r == '_' || unicode15.IsAlnum(r)
}

// wordThread is a place in the program and where the groups on the way there lie.
type wordThread struct {
	pc     uint32
	groups []int
}

// wordThreads are the places for one character, those that are preferred first.
type wordThreads struct {
	all  []wordThread
	seen []bool
}

// search is one run of a program after the other over a text.
type search struct {
	*program
	ctx       *Context // once it has ended, nothing is found; may be nil
	text      string
	now, then *wordThreads
	marks     [][]bool
}

func (p *program) search(text string) *search {
	threads := func() *wordThreads { return &wordThreads{seen: make([]bool, len(p.Inst))} }
	return &search{program: p, text: text, now: threads(), then: threads(), marks: marks(p.looks, text)}
}

func (p *program) searchIn(ctx *Context, text string) *search {
	run := p.search(text)
	run.ctx = ctx
	return run
}

func (t *wordThreads) reset() {
	t.all = t.all[:0]
	clear(t.seen)
}

// gap is a place between two characters of the text, -1 for none.
type gap struct {
	at           int
	before, next rune
	looks        [][]bool // see marks
}

func (b gap) holds(r rune) bool {
	if isLook(r) {
		i := int(r - firstLook)
		return i < len(b.looks) && b.looks[i][b.at]
	}
	before, next := isWord(b.before), isWord(b.next)
	if r == wordStart {
		return !before && next
	}
	return before && !next
}

func (b gap) allows(want syntax.EmptyOp) bool {
	have := syntax.EmptyOpContext(b.before, b.next) &^ (syntax.EmptyWordBoundary | syntax.EmptyNoWordBoundary)
	if isWord(b.before) != isWord(b.next) {
		have |= syntax.EmptyWordBoundary
	} else {
		have |= syntax.EmptyNoWordBoundary
	}
	return want&^have == 0
}

// follow adds the places that are reached from pc without a character.
func (p *program) follow(t *wordThreads, pc uint32, groups []int, b gap) {
	if t.seen[pc] {
		return
	}
	t.seen[pc] = true
	switch inst := &p.Inst[pc]; inst.Op {
	case syntax.InstAlt, syntax.InstAltMatch:
		p.follow(t, inst.Out, groups, b)
		p.follow(t, inst.Arg, groups, b)
	case syntax.InstNop:
		p.follow(t, inst.Out, groups, b)
	case syntax.InstEmptyWidth:
		if b.allows(syntax.EmptyOp(inst.Arg)) {
			p.follow(t, inst.Out, groups, b)
		}
	case syntax.InstCapture:
		groups = slices.Clone(groups)
		groups[inst.Arg] = b.at
		p.follow(t, inst.Out, groups, b)
	case syntax.InstRune1:
		if r := inst.Rune[0]; !isConstraint(r) {
			t.all = append(t.all, wordThread{pc, groups})
		} else if b.holds(r) {
			p.follow(t, inst.Out, groups, b)
		}
	case syntax.InstFail:
	default:
		t.all = append(t.all, wordThread{pc, groups})
	}
}

// find gives the first match at or behind a place, as regexp does; there only if it is fixed.
func (r *search) find(from int, fixed bool) []int {
	s := r.text
	r.now.reset()
	r.then.reset()
	b := gap{at: from, before: -1, looks: r.marks}
	if from > 0 {
		b.before, _ = utf8.DecodeLastRuneInString(s[:from])
	}
	var found []int
	for {
		if r.ctx.check() != nil {
			return nil
		}
		size := 0
		if b.next = -1; b.at < len(s) {
			b.next, size = utf8.DecodeRuneInString(s[b.at:])
		}
		if found == nil && (!fixed || b.at == from) {
			groups := slices.Repeat([]int{-1}, r.groups)
			groups[0] = b.at
			r.follow(r.now, uint32(r.Start), groups, b)
		}
		after := gap{b.at + size, b.next, -1, r.marks}
		if after.at < len(s) {
			after.next, _ = utf8.DecodeRuneInString(s[after.at:])
		}
		found = r.step(r.now, r.then, b, after, found)
		if size == 0 || (found != nil || fixed) && len(r.then.all) == 0 {
			return found
		}
		r.now, r.then = r.then, r.now
		r.then.reset()
		b = after
	}
}

// step takes the places over the next character and gives the best match so far.
func (p *program) step(now, then *wordThreads, b, after gap, found []int) []int {
	for _, t := range now.all {
		if found != nil && (found[0] < t.groups[0] || !p.longest && found[0] == t.groups[0]) {
			continue
		}
		inst := &p.Inst[t.pc]
		if inst.Op != syntax.InstMatch {
			if b.next >= 0 && inst.MatchRune(b.next) {
				p.follow(then, inst.Out, t.groups, after)
			}
			continue
		}
		if found == nil || !p.longest || found[1] < b.at {
			found = slices.Clone(t.groups)
			found[1] = b.at
		}
	}
	return found
}

// findAll gives the first matches from a place on, all of them for a limit of -1.
func (r *search) findAll(from, limit int) [][]int {
	var out [][]int
	s := r.text
	for from <= len(s) && len(out) != limit {
		at := r.find(from, false)
		if at == nil {
			break
		}
		out = append(out, at)
		if from = at[1]; at[0] == at[1] {
			_, size := utf8.DecodeRuneInString(s[from:])
			from += max(size, 1)
		}
	}
	return out
}
