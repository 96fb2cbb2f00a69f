package exec

import (
	"context"
	"math"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// joiner is what the three ways to join share.
type joiner struct {
	env         *Env
	n           *ir.Join
	cond        evaluator // over left ++ right, nil for none
	leftWidth   int
	rightWidth  int
	buffer      types.Row // left ++ right for the condition
	slab        types.Row // for the next output rows
	pairs       int       // made so far
	left, right []evaluator
	ahead       account // of left rows read to know whether there are few
	shared      *rejoin // nil unless earlier runs of the join may help
}

func (env *Env) joiner(n *ir.Join) (*joiner, error) {
	j := &joiner{env: env, n: n, leftWidth: len(n.Left.Cols()), rightWidth: len(n.Right.Cols()), ahead: account{l: env.run.ledger}}
	j.buffer = make(types.Row, j.leftWidth+j.rightWidth)
	var err error
	if n.Cond != nil {
		if j.cond, err = env.compile(n.Cond); err != nil {
			return nil, err
		}
	}
	for _, k := range n.Keys {
		l, err := env.compile(k.Left)
		if err != nil {
			return nil, err
		}
		r, err := env.compile(k.Right)
		if err != nil {
			return nil, err
		}
		j.left, j.right = append(j.left, l), append(j.right, r)
	}
	return j, nil
}

func (env *Env) openJoin(n *ir.Join) (Rows, error) {
	j, err := env.joiner(n)
	if err != nil {
		return nil, err
	}
	left, err := env.open(n.Left)
	if err != nil {
		return nil, err
	}
	if n.First > 0 {
		growth := 2
		if env.run.framed { // each batch may be a round trip
			growth = 4
		}
		left = &paced{cursor: cursor{rows: left}, size: n.First, growth: growth, inSteps: inSteps(n.Left), quota: n.Quota, pages: env.tentative}
	}
	if n.Lateral {
		return j.lateral(left)
	}
	if n.Merge != nil {
		return j.merge(left)
	}
	j.shared = env.rejoin(n)
	if n.Probe != nil {
		return &seeker{joiner: j, from: left}, nil
	}
	inputs := []Rows{left}
	var right Rows
	if j.shared == nil { // its shards may start now
		if right, err = env.open(n.Right); err != nil {
			return nil, closing(err, left)
		}
		inputs = append(inputs, right)
	}
	return &deferred{inputs: inputs, start: func(ctx context.Context) (Rows, error) { return j.hashRight(ctx, left, right) }}, nil
}

// seeker is a join that looks the partners of left rows up by an index while there have been few, and
// reads the right side to hash it when there are many. Few rows may take more memory than an operator
// should hold: those read so far are joined then before it reads on. So is each batch if the
// consumer is likely to stop early.
type seeker struct {
	*joiner
	from Rows // the left rows
	read int  // how many of them have come
	rows Rows // the join of those held
	more bool // others come after them
}

func (s *seeker) Next(ctx context.Context) ([]types.Row, error) {
	for {
		if s.rows == nil {
			rows, err := s.begin(ctx)
			if err != nil {
				return nil, err
			}
			s.rows = rows
		}
		batch, err := s.rows.Next(ctx)
		if !isEOF(err) || !s.more {
			return batch, err
		}
		err, s.rows = s.rows.Close(), nil
		s.ahead.close()
		if err != nil {
			return nil, err
		}
	}
}

func (s *seeker) Close() error {
	var err error
	if s.rows != nil {
		err = s.rows.Close()
	}
	return freeing(closing(err, s.from), s.forget)
}

// begin joins the next left rows, or all that are left.
func (s *seeker) begin(ctx context.Context) (Rows, error) {
	var held []types.Row
	for size := 0; s.lookups() <= s.n.Probes; size = len(held) {
		if s.more = s.ahead.l.tight(s.ahead.held) || size > 0 && s.n.First > 0; s.more {
			return s.look(ctx, held)
		}
		batch, err := s.from.Next(ctx)
		if isEOF(err) {
			return s.look(ctx, held)
		}
		if err != nil {
			return nil, err
		}
		held, s.read = append(held, batch...), s.read+len(batch)
		if err := s.ahead.grow(rowsSize(batch)); err != nil {
			return nil, err
		}
	}
	s.more = false
	read := &closingRows{Rows: sliceRows(held), also: s.forget}
	return s.hashRight(ctx, &chain{inputs: []Rows{read, s.from}}, nil)
}

// lookups returns the number of left rows that count against ir.Join.Probes.
func (s *seeker) lookups() int {
	switch {
	case s.shared == nil || s.n.Probes == math.MaxInt32 || s.env.found.partners[s.n] != nil:
		return s.read
	case s.shared.table != nil:
		return math.MaxInt
	}
	return s.read + s.shared.lookups
}

// look joins a few left rows by the index.
func (s *seeker) look(ctx context.Context, left []types.Row) (Rows, error) {
	j := s.joiner
	if right, ok := j.foreseen(left); ok { // their lookups have been counted
		s.read -= len(left)
		return j.hash(ctx, sliceRows(left), sliceRows(right), 0)
	}
	if j.shared != nil && len(left) > 0 {
		s.read -= len(left)
		if j.shared.lookups += len(left); j.env.run.framed {
			j.shared.lookups += roundTripRows
		}
	}
	return j.lookUp(ctx, left)
}

// lookUp joins left rows with what the join's Probe finds for them.
func (j *joiner) lookUp(ctx context.Context, left []types.Row) (Rows, error) {
	if _, remote := j.n.Probe.(*ir.Gather); remote || j.n.Batched {
		return j.partners(ctx, left)
	}
	if rows := j.byPrimaryKey(left); rows != nil {
		return rows, nil
	}
	return j.repeat(sliceRows(left), j.n.Probe, j.left), nil
}

// forget gives back the memory of the rows that were read ahead.
func (j *joiner) forget() error {
	j.ahead.close()
	return nil
}

// partners joins a few left rows with what a batched probe finds for their keys.
func (j *joiner) partners(ctx context.Context, left []types.Row) (Rows, error) {
	if len(left) == 0 {
		return sliceRows(nil), nil
	}
	frame := make(types.Row, len(j.left))
	for i, f := range j.left {
		seen, key := make(map[string]struct{}, len(left)), []byte(nil)
		var values []types.Value
		for _, row := range left {
			v, err := f(j.env, row)
			if err != nil {
				return nil, err
			}
			key = types.AppendKey(key[:0], v, false, false)
			if _, twice := seen[string(key)]; !twice && !v.IsNull() {
				seen[string(key)] = struct{}{}
				values = append(values, v)
			}
		}
		frame[i] = types.NewArray(j.n.Keys[i].Left.Type().OID, values)
	}
	right, err := j.env.inFrame(frame).open(j.n.Probe)
	if err != nil {
		return nil, err
	}
	rows, err := j.hash(ctx, sliceRows(left), right, 0)
	if err != nil {
		return nil, closing(err, right)
	}
	return rows, nil
}

// matches tests the condition for a pair.
func (j *joiner) matches(l, r types.Row) (bool, error) {
	if j.cond == nil {
		return true, nil
	}
	copy(j.buffer, l)
	copy(j.buffer[j.leftWidth:], r)
	v, err := j.cond(j.env, j.buffer)
	return v.IsTrue(), err
}

// slabRows bounds the output rows that share an allocation, all of which one of them keeps alive.
const slabRows = 32

// pair makes the output row; a nil side is filled with NULL.
func (j *joiner) pair(l, r types.Row) types.Row {
	width := j.leftWidth + j.rightWidth
	if j.slab == nil || len(j.slab) < width {
		j.slab = make(types.Row, width*min(1+j.pairs/4, slabRows))
	}
	row := j.slab[:width:width]
	j.slab, j.pairs = j.slab[width:], j.pairs+1
	copy(row, l)
	copy(row[j.leftWidth:], r)
	return row
}

// probe joins one left row with its candidates. It gives the row once for semi and
// anti joins.
func (j *joiner) probe(l types.Row, candidates []types.Row, emit func(types.Row)) error {
	found := false
	for _, r := range candidates {
		ok, err := j.matches(l, r)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		found = true
		if j.decidedByOne() {
			break
		}
		emit(j.pair(l, r))
	}
	j.finish(l, found, emit)
	return nil
}

// decidedByOne reports whether the first match of a left row is enough.
func (j *joiner) decidedByOne() bool { return j.n.Kind == ir.SemiJoin || j.n.Kind == ir.AntiJoin }

// keepsUnmatched reports whether a left row without a match appears in the result.
func (j *joiner) keepsUnmatched() bool {
	return j.n.Kind == ir.LeftJoin || j.n.Kind == ir.FullJoin || j.n.Kind == ir.AntiJoin
}

// finish emits what the join returns for a left row apart from its pairs.
func (j *joiner) finish(l types.Row, found bool, emit func(types.Row)) {
	switch {
	case j.n.Kind == ir.SemiJoin && found, j.n.Kind == ir.AntiJoin && !found:
		emit(l)
	case !found && (j.n.Kind == ir.LeftJoin || j.n.Kind == ir.FullJoin):
		emit(j.pair(l, nil))
	}
}

// key encodes the join keys of a row; null tells that one is NULL, so that nothing
// equals it.
func (j *joiner) key(dst []byte, exprs []evaluator, row types.Row) (key []byte, null bool, err error) {
	for _, f := range exprs {
		v, err := f(j.env, row)
		if err != nil {
			return dst, false, err
		}
		if v.IsNull() {
			return dst, true, nil
		}
		dst = types.AppendKey(dst, v, false, false)
	}
	return dst, false, nil
}

// drain reads a stream to its end, and tells what it has taken from the ledger for that: nothing
// for the first batch, which is small.
func drain(ctx context.Context, rows Rows, l *ledger) (out []types.Row, held int64, err error) {
	for {
		batch, err := rows.Next(ctx)
		if isEOF(err) {
			return out, held, rows.Close()
		}
		if err != nil {
			return nil, held, closing(err, rows)
		}
		if len(out) > 0 {
			size := rowsSize(batch)
			held += size
			if err := l.take(size); err != nil {
				return nil, held, closing(err, rows)
			}
		}
		out = append(out, batch...)
	}
}
