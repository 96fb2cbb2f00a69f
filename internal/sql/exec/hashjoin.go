package exec

import (
	"context"
	"errors"
	"hash/maphash"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A hash join reads its right side into a table and looks the partners of each left row up
// in it. When the table has no room both sides are divided by their keys and joined part by
// part. Where that does not help, because there are no keys or too many rows have the same
// one, the right side is taken in pieces, and the left side is read again for each.

// innerBytes is what the table needs for a row besides its values.
const innerBytes = hashIndexBytes + 8

// built is a table of right rows: without keys all are candidates.
type built struct {
	j       *joiner
	mem     account
	all     []types.Row
	matched []bool // of each row: it has found a partner
	index   hashIndex
	seed    maphash.Seed

	// Unless the key is one integer, which is its own code, keys has the encoded key of each row.
	byInt bool
	keys  []byte
	ends  []int
	key   []byte // of the row at hand
}

func (j *joiner) newBuilt() *built {
	keys := j.n.Keys
	byInt := len(keys) == 1 && sameNumbers(keys[0].Left.Type(), keys[0].Right.Type())
	return &built{j: j, mem: account{l: j.env.run.ledger}, seed: maphash.MakeSeed(), byInt: byInt}
}

// codeOf returns the hashIndex code of a row's keys; null reports that one is NULL.
func (b *built) codeOf(j *joiner, exprs []evaluator, row types.Row) (code int64, null bool, err error) {
	if b.byInt {
		v, err := exprs[0](j.env, row)
		return v.AsInt(), v.IsNull(), err
	}
	b.key, null, err = j.key(b.key[:0], exprs, row)
	return int64(maphash.Bytes(b.seed, b.key)), null, err
}

func (b *built) add(row types.Row) error {
	code, null, err := b.codeOf(b.j, b.j.right, row)
	if err != nil {
		return err
	}
	b.all = appendDoubling(b.all, row)
	if b.index.add(code, null); !b.byInt {
		b.keys = append(b.keys, b.key...)
		b.ends = append(b.ends, len(b.keys))
	}
	return b.mem.grow(rowSize(row) + innerBytes + int64(len(b.key)))
}

// fill takes rows until there is no more room; done tells that all have come, and the
// stream is closed.
func (b *built) fill(ctx context.Context, right *cursor) (done bool, err error) {
	for !done && !b.mem.full() {
		row, ok, err := right.next(ctx)
		if done = !ok; err == nil && ok {
			err = b.add(row)
		} else if err == nil {
			err = right.rows.Close()
		}
		if err != nil {
			return true, err
		}
	}
	b.index.seal()
	b.matched = make([]bool, len(b.all))
	return done, nil
}

// hasKey reports whether a row has the key that codeOf has seen last.
func (b *built) hasKey(row int32) bool {
	if b.byInt {
		return true
	}
	from := 0
	if row > 0 {
		from = b.ends[row-1]
	}
	return string(b.keys[from:b.ends[row]]) == string(b.key)
}

// join emits the pairs of a left row of j, and reports whether it has a match.
func (b *built) join(j *joiner, l types.Row, emit func(types.Row)) (found bool, err error) {
	code, null, err := b.codeOf(j, j.left, l)
	if err != nil || null {
		return false, err
	}
	for at := b.index.first(code); at != noRow; at = b.index.after(at, code) {
		if !b.hasKey(at) {
			continue
		}
		ok, err := j.matches(l, b.all[at])
		if err != nil || ok && j.decidedByOne() {
			return ok, err
		}
		if ok {
			found, b.matched[at] = true, true
			emit(j.pair(l, b.all[at]))
		}
	}
	return found, nil
}

func (b *built) close() error {
	b.all, b.matched, b.index, b.keys, b.ends = nil, nil, hashIndex{}, nil, nil
	b.mem.close()
	return nil
}

// hash joins two sides that have been divided depth times.
func (j *joiner) hash(ctx context.Context, left, right Rows, depth int) (Rows, error) {
	b := j.newBuilt()
	rest := &cursor{rows: right}
	done, err := b.fill(ctx, rest)
	if err != nil {
		return nil, err
	}
	return j.hashed(ctx, b, done, left, rest, depth)
}

// hashed continues a hash join whose table is full, or has the whole right side if done.
func (j *joiner) hashed(ctx context.Context, b *built, done bool, left Rows, rest *cursor, depth int) (rows Rows, err error) {
	j.note(b)
	switch {
	case done:
		return j.stream(b, left, b.close), nil
	case len(j.n.Keys) > 0 && depth < maxSplits:
		rows, err = j.split(ctx, b, left, rest, depth)
	default:
		rows, err = j.pieces(ctx, b, left, rest)
	}
	if err != nil || depth > 0 || len(j.n.Order) == 0 {
		return rows, err
	}
	return j.env.sorted(rows, j.n.Order) // spilling has lost the order
}

// note tells EXPLAIN ANALYZE of a table.
func (j *joiner) note(b *built) {
	if a := j.env.actual(j.n); a != nil {
		a.Hash.Batches++
		a.Hash.Buckets = max(a.Hash.Buckets, int64(len(b.index.heads)))
		a.Hash.Bytes = max(a.Hash.Bytes, b.mem.peak)
	}
}

// stream joins the left rows with a table that has the whole right side. free may be nil.
func (j *joiner) stream(b *built, left Rows, free func() error) Rows {
	outer := cursor{rows: left}
	rest, leftDone := 0, j.n.First > 0 && len(b.all) == 0 && !j.keepsUnmatched() // no left row can pass
	pause := func() bool { return j.n.First > 0 && len(outer.batch) == 0 }
	return &feed{inputs: []Rows{left}, also: free, pause: pause, step: func(ctx context.Context, emit func(types.Row)) (bool, error) {
		if !leftDone {
			l, ok, err := outer.next(ctx)
			if err != nil {
				return false, err
			}
			if ok {
				found, err := b.join(j, l, emit)
				if err == nil {
					j.finish(l, found, emit)
				}
				return false, err
			}
			leftDone = true
		}
		return j.unmatched(b, &rest, emit), nil
	}}
}

// unmatched gives some of the right rows without a partner, where the join shows them; at
// is how far it has come.
func (j *joiner) unmatched(b *built, at *int, emit func(types.Row)) (done bool) {
	if j.n.Kind != ir.RightJoin && j.n.Kind != ir.FullJoin {
		return true
	}
	for end := min(*at+batchSize, len(b.all)); *at < end; *at++ {
		if !b.matched[*at] {
			emit(j.pair(nil, b.all[*at]))
		}
	}
	return *at == len(b.all)
}

// split divides both sides by their keys. Of rows with a NULL among them any part will do.
func (j *joiner) split(ctx context.Context, b *built, left Rows, right *cursor, depth int) (Rows, error) {
	file, seed := j.env.run.ledger.newSpill(), maphash.MakeSeed()
	rights, lefts := file.parted(seed), file.parted(seed)
	add := func(to *parted, exprs []evaluator, row types.Row) (err error) {
		if b.key, _, err = j.key(b.key[:0], exprs, row); err != nil {
			return err
		}
		return to.add(b.key, row)
	}
	for _, r := range b.all {
		if err := add(rights, j.right, r); err != nil {
			return nil, err
		}
	}
	if err := b.close(); err != nil {
		return nil, err
	}
	for _, side := range []struct {
		rows  *cursor
		to    *parted
		exprs []evaluator
	}{{right, rights, j.right}, {&cursor{rows: left}, lefts, j.left}} {
		for {
			row, ok, err := side.rows.next(ctx)
			if err != nil {
				return nil, err
			}
			if !ok {
				break
			}
			if err := add(side.to, side.exprs, row); err != nil {
				return nil, err
			}
		}
		if err := side.rows.rows.Close(); err != nil {
			return nil, err
		}
	}
	if a := j.env.actual(j.n); a != nil {
		a.Hash.Batches-- // the table that had no room
		a.Hash.Disk += file.size
	}
	parts := &chain{}
	for i := range lefts.tapes {
		l, r := lefts.tapes[i], rights.tapes[i]
		if l.rows == 0 && r.rows == 0 {
			continue
		}
		parts.inputs = append(parts.inputs, &deferred{start: func(ctx context.Context) (Rows, error) {
			return j.hash(ctx, l.read(), r.read(), depth+1)
		}})
	}
	return &closingRows{Rows: parts, also: file.close}, nil
}

// pieces joins all left rows with one piece of the right side after another.
func (j *joiner) pieces(ctx context.Context, b *built, left Rows, right *cursor) (Rows, error) {
	lefts := j.env.run.ledger.newSpool()
	if err := lefts.fill(ctx, left); err != nil {
		return nil, err
	}
	p := &piecewise{j: j, b: b, lefts: lefts, right: right, found: make([]bool, lefts.Len()), outer: cursor{rows: lefts.Read()}}
	if err := lefts.mem.grow(int64(len(p.found))); err != nil {
		return nil, err
	}
	return &feed{inputs: []Rows{right.rows}, also: p.close, step: p.step}, nil
}

// piecewise is a join with a right side that is read in pieces.
type piecewise struct {
	j     *joiner
	b     *built // the piece
	lefts *Spool
	right *cursor
	last  bool   // no piece comes after this one
	found []bool // of each left row: it had a partner in some piece
	outer cursor // over the left rows
	at    int    // in them
	rest  int    // of the piece's rows without a partner
	state pieceState
}

type pieceState byte

const (
	pieceJoins pieceState = iota // the left rows meet the piece
	pieceEnds                    // its rows without a partner are shown
	piecesEnd                    // the left rows without a partner are shown
)

func (p *piecewise) close() error { return errors.Join(p.b.close(), p.lefts.Close()) }

func (p *piecewise) step(ctx context.Context, emit func(types.Row)) (bool, error) {
	switch p.state {
	case pieceJoins:
		l, ok, err := p.outer.next(ctx)
		if err != nil {
			return false, err
		}
		if !ok {
			p.state, p.rest = pieceEnds, 0
			return false, nil
		}
		p.at++
		return false, p.meet(l, p.at-1, emit)
	case pieceEnds:
		if !p.j.unmatched(p.b, &p.rest, emit) {
			return false, nil
		}
		return false, p.next(ctx)
	}
	l, ok, err := p.outer.next(ctx)
	if err != nil || !ok {
		return true, err
	}
	if p.at++; !p.found[p.at-1] {
		if p.j.n.Kind == ir.AntiJoin {
			emit(l)
		} else {
			emit(p.j.pair(l, nil))
		}
	}
	return false, nil
}

// meet joins a left row with the piece.
func (p *piecewise) meet(l types.Row, at int, emit func(types.Row)) error {
	if p.j.decidedByOne() && p.found[at] {
		return nil
	}
	found, err := p.b.join(p.j, l, emit)
	if p.found[at] = p.found[at] || found; found && p.j.n.Kind == ir.SemiJoin {
		emit(l)
	}
	return err
}

// next reads the next piece, or ends with the left rows that have found nothing.
func (p *piecewise) next(ctx context.Context) error {
	if p.last {
		p.state = piecesEnd
		if !p.j.keepsUnmatched() {
			p.outer = cursor{rows: sliceRows(nil)}
			return nil
		}
	} else {
		if err := p.b.close(); err != nil {
			return err
		}
		p.b, p.state = p.j.newBuilt(), pieceJoins
		var err error
		if p.last, err = p.b.fill(ctx, p.right); err != nil {
			return err
		}
	}
	p.outer, p.at = cursor{rows: p.lefts.Read()}, 0
	return nil
}
