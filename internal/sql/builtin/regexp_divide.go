package builtin

import (
	"cmp"
	"regexp/syntax"
	"slices"
	"sync"
	"unicode/utf8"
)

// PostgreSQL first finds a match, and then divides it among the pieces of the pattern, from the outside in and from
// left to right. Where Go may find other groups, the same is done here, in a few passes over the text for each piece.

// dividerSizeMax bounds the instructions of all programs that divide the matches of one pattern.
const dividerSizeMax = 1 << 21

// divider is a piece with the programs that divide its matches.
type divider struct {
	*piece
	parts             []*divider
	forward, backward func() *program
	rest              func() *program // backward over the parts that follow it in its sequence
}

func programOf(tree *syntax.Regexp) *program {
	code, err := syntax.Compile(tree.Simplify())
	if err != nil {
		panic(err) // every tree compiles
	}
	return &program{Prog: code}
}

// newDivider adds the size of its programs to a total.
func newDivider(p *piece, size *int) *divider {
	backward := func(tree *syntax.Regexp) func() *program {
		return sync.OnceValue(func() *program { return programOf(reversed(tree)) })
	}
	d := &divider{piece: p, forward: sync.OnceValue(func() *program { return programOf(p.tree) }), backward: backward(p.tree)}
	trees, after := make([]*syntax.Regexp, len(p.parts)), 0
	d.parts = make([]*divider, len(p.parts))
	for i, part := range slices.Backward(p.parts) {
		trees[i], d.parts[i] = part.tree, newDivider(part, size)
		if *size += part.size; p.kind == sequencePiece {
			d.parts[i].rest = backward(&syntax.Regexp{Op: syntax.OpConcat, Sub: trees[i+1:]})
			*size, after = *size+after, after+part.size
		}
	}
	return d
}

// findDivider returns nil if Go finds PostgreSQL's groups.
func (x *expression) findDivider() (*divider, error) {
	if x.re.NumSubexp() == 0 {
		return nil, nil
	}
	root := x.pieces()
	if root.dividedAsPerl() || !root.stale && !isAmbiguous(x.program().Prog) {
		return nil, nil
	}
	size := 0
	if d := newDivider(root, &size); size <= dividerSizeMax {
		return d, nil
	}
	return nil, errRegexpTooComplex()
}

// DividesMatches reports whether the groups of a valid pattern may be other than those that Go finds.
func DividesMatches(pattern, flags string) bool {
	x, err := compileRegexp(pattern, flags)
	if err != nil {
		return false
	}
	d, err := x.divider()
	return d != nil || err != nil
}

// placeGroups corrects the groups of some matches in a text.
func (x *expression) placeGroups(ctx *Context, s string, matches ...[]int) error {
	if len(matches) == 0 || len(matches[0]) <= 2 {
		return nil
	}
	d, err := x.divider()
	if d == nil {
		return err
	}
	run := division{ctx: ctx, text: s, marks: marks(x.program().looks, s)}
	for _, run.at = range matches {
		for i := range run.at[2:] {
			run.at[2+i] = -1
		}
		if run.divide(d, run.at[0], run.at[1]); run.err != nil {
			break
		}
	}
	return run.err
}

// division finds the groups of one match after the other.
type division struct {
	ctx     *Context
	text    string
	marks   [][]bool
	at      []int // the match and its groups
	threads [3]wordThreads
	ends    []bool
	err     error
}

// divide places the groups of a piece that matches a stretch of the text.
func (v *division) divide(d *divider, from, to int) {
	switch d.kind {
	case groupPiece:
		v.at[2*d.n], v.at[2*d.n+1] = from, to
		v.divide(d.parts[0], from, to)
	case choicePiece:
		if i := slices.IndexFunc(d.parts, func(part *divider) bool { return v.matches(part, from, to) }); i >= 0 {
			v.divide(d.parts[i], from, to)
		}
	case sequencePiece:
		for parts := d.parts; slices.ContainsFunc(parts, (*divider).hasGroups); parts = parts[1:] {
			end := to
			if len(parts) > 1 {
				end = v.endOf(parts[0], from, to)
			}
			v.divide(parts[0], from, end)
			from = end
		}
	case loopPiece:
		switch round := d.parts[0]; {
		case from < to:
			v.divide(round, v.lastRound(round, d.n, from, to), to)
		case round.greed != frugal && v.matches(round, from, to):
			v.divide(round, from, to)
		}
	}
}

func (v *division) matches(d *divider, from, to int) (found bool) {
	v.sweep(d.forward(), from, to, sweeper{arrive: func(at, _ int) { found = at == to }})
	return found
}

// endOf returns where a part of a sequence ends: as late or as early as the parts after it allow.
func (v *division) endOf(part *divider, from, to int) int {
	end, count := to, 0
	v.ends = v.ends[:0]
	v.sweep(part.forward(), from, to, sweeper{arrive: func(at, _ int) {
		v.ends, end, count = append(append(v.ends, make([]bool, at-from-len(v.ends))...), true), at, count+1
	}})
	if count <= 1 {
		return end
	}
	found := false
	v.sweep(part.rest(), to, from, sweeper{arrive: func(at, _ int) {
		if at-from < len(v.ends) && v.ends[at-from] && (!found || part.greed == frugal) {
			end, found = at, true
		}
	}})
	return end
}

// lastRound returns where the last round of a loop begins. No round is empty, and each is as long or as short as the
// later ones allow. most is -1 for any number of them.
func (v *division) lastRound(round *divider, most, from, to int) int {
	if most == 1 {
		return from
	}
	const placeBytes = 4
	start, err := reserving(v.ctx, 2*placeBytes*int64(to-from), func() (int, error) {
		// last has, for each place from which some rounds lead to the end, how long the last of them is.
		last, fewer := make([]int32, to-from+1), []int32(nil)
		pass := sweeper{
			newestFirst: round.greed == frugal,
			begin:       func(at int) (int, bool) { return int(fewer[at-from]), at == to || fewer[at-from] > 0 },
			arrive:      func(at, length int) { last[at-from] = int32(cmp.Or(length, to-at)) },
		}
		if most < 0 || most >= to-from {
			fewer = last
			v.sweep(round.backward(), to, from, pass)
			return to - int(last[0]), nil
		}
		fewer = slices.Clone(last)
		for range most { // each pass allows one more round
			last, fewer = fewer, last
			v.sweep(round.backward(), to, from, pass)
		}
		return to - int(last[0]), nil
	})
	v.err = cmp.Or(v.err, err)
	return max(start, from)
}

// sweeper directs a pass over the text.
type sweeper struct {
	// begin reports whether a run begins at a place, and the note that it carries. Such runs take at least one
	// character. If it is nil, one run begins at the start.
	begin       func(at int) (note int, ok bool)
	arrive      func(at, note int) // is called at each place where runs end, for the preferred one
	newestFirst bool               // of two runs, the one that began later is preferred
}

// sweep runs a program between two places: backward, and then it is a reversed one, if the second comes first.
func (v *division) sweep(p *program, from, to int, s sweeper) {
	for i := range v.threads {
		t := &v.threads[i]
		t.seen = slices.Grow(t.seen[:0], len(p.Inst))[:len(p.Inst)]
		t.reset()
	}
	now, then, fresh, b := &v.threads[0], &v.threads[1], &v.threads[2], gapAt(v.text, from, v.marks)
	if s.begin == nil {
		p.follow(now, uint32(p.Start), noNote, b)
	}
	for v.err == nil && (len(now.all) > 0 || s.begin != nil) {
		if i := slices.IndexFunc(now.all, func(t wordThread) bool { return p.Inst[t.pc].Op == syntax.InstMatch }); i >= 0 {
			s.arrive(b.at, now.all[i].groups[0])
		}
		if b.at == to {
			return
		}
		if fresh.all = fresh.all[:0]; s.begin != nil {
			if note, ok := s.begin(b.at); ok {
				fresh.reset()
				p.follow(fresh, uint32(p.Start), []int{note}, b)
			}
		}
		r, size := utf8.DecodeRuneInString(v.text[b.at:])
		if to < from {
			r, size = utf8.DecodeLastRuneInString(v.text[:b.at])
			size = -size
		}
		b = gapAt(v.text, b.at+size, v.marks)
		order := [...][]wordThread{now.all, fresh.all}
		if s.newestFirst {
			slices.Reverse(order[:])
		}
		for _, threads := range order {
			for _, t := range threads {
				if inst := &p.Inst[t.pc]; inst.MatchRune(r) {
					p.follow(then, inst.Out, t.groups, b)
				}
			}
		}
		now, then, v.err = then, now, v.ctx.check()
		then.reset()
	}
}

var noNote = []int{0}
