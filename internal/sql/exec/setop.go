package exec

import (
	"context"
	"hash/maphash"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// openDistinct keeps the first of equal rows.
func (env *Env) openDistinct(n *ir.Distinct) (Rows, error) {
	on, err := env.compileAll(n.On)
	if err != nil {
		return nil, err
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	if len(on) == 0 {
		return env.distinct(n, in, 0), nil
	}
	var last, key []byte // rows equal in these expressions are neighbours
	var out []types.Row
	first, values := true, make(types.Row, len(on))
	return &pipe{input: in, each: func(_ context.Context, batch []types.Row) ([]types.Row, error) {
		out = out[:0]
		for _, row := range batch {
			if err := evalInto(values, env, on, row); err != nil {
				return nil, err
			}
			if key = hashKey(key[:0], values); first || string(key) != string(last) {
				out = append(out, row)
			}
			first, last, key = false, key, last
		}
		return out, nil
	}}, nil
}

// hashKey encodes values so that equal ones (NULL equal to NULL) have equal keys.
func hashKey(dst []byte, values types.Row) []byte {
	for _, v := range values {
		dst = types.AppendKey(dst, v, false, false)
	}
	return dst
}

// seenBytes is what it takes to remember a key besides its bytes.
const seenBytes = 64

// distinctRows passes the first of equal rows. When there is no room for more keys, rows with
// new ones go to a file, divided by their keys, and each part follows at the end.
type distinctRows struct {
	env   *Env
	n     ir.Node
	in    Rows
	depth int // how often the rows have been divided
	mem   account
	seen  map[string]struct{}
	key   []byte
	out   []types.Row
	file  *spill
	rest  *parted
	parts *chain // after the input
}

func (env *Env) distinct(n ir.Node, in Rows, depth int) *distinctRows {
	return &distinctRows{env: env, n: n, in: in, depth: depth, mem: account{l: env.run.ledger}, seen: make(map[string]struct{})}
}

func (d *distinctRows) Next(ctx context.Context) ([]types.Row, error) {
	for d.parts == nil {
		if err := interrupted(ctx); err != nil {
			return nil, err
		}
		batch, err := d.in.Next(ctx)
		if isEOF(err) {
			d.end()
			break
		}
		if err != nil {
			return nil, err
		}
		if err := d.take(batch); err != nil {
			return nil, err
		}
		if len(d.out) > 0 {
			return d.out, nil
		}
	}
	return d.parts.Next(ctx)
}

// take puts the rows of a batch that are new into out, as far as there is room.
func (d *distinctRows) take(batch []types.Row) error {
	d.out = d.out[:0]
	for _, row := range batch {
		d.key = hashKey(d.key[:0], row)
		if _, ok := d.seen[string(d.key)]; ok {
			continue
		}
		if d.rest != nil {
			if err := d.rest.add(d.key, row); err != nil {
				return err
			}
			continue
		}
		d.seen[string(d.key)] = struct{}{}
		d.out = append(d.out, row)
		if err := d.mem.grow(int64(len(d.key)) + seenBytes); err != nil {
			return err
		}
	}
	if d.rest == nil && d.depth < maxSplits && d.mem.full() {
		d.file = d.mem.l.newSpill()
		d.rest = d.file.parted(maphash.MakeSeed())
	}
	return nil
}

func (d *distinctRows) end() {
	if a := d.env.actual(d.n); a != nil {
		a.Hash.Batches++
		a.Hash.Bytes = max(a.Hash.Bytes, d.mem.peak)
		if d.file != nil {
			a.Hash.Disk += d.file.size
		}
	}
	d.seen = nil
	d.mem.close()
	d.parts = &chain{}
	if d.rest == nil {
		return
	}
	for _, t := range d.rest.tapes {
		if t.rows > 0 {
			d.parts.inputs = append(d.parts.inputs, d.env.distinct(d.n, t.read(), d.depth+1))
		}
	}
}

func (d *distinctRows) Close() error {
	d.seen = nil
	d.mem.close()
	err := d.in.Close()
	if d.parts != nil {
		err = closing(err, d.parts)
	}
	return freeing(err, d.file.close)
}

// openSetOp runs UNION, INTERSECT and EXCEPT.
func (env *Env) openSetOp(n *ir.SetOp) (Rows, error) {
	if len(n.Order) > 0 {
		return env.openMergeAppend(n)
	}
	left, err := env.open(n.Left)
	if err != nil {
		return nil, err
	}
	right, err := env.open(n.Right)
	if err != nil {
		return nil, closing(err, left)
	}
	if n.Op == "union" {
		both := &chain{inputs: []Rows{left, right}}
		if n.All {
			return both, nil
		}
		return env.distinct(n, both, 0), nil
	}
	return env.subtract(n, left, right, 0), nil
}

// subtraction gives INTERSECT and EXCEPT: rows of the left by how often the right has them.
// When there is no room for more keys, rows with new ones go to a file, divided by their
// keys, and the parts of both sides are compared at the end.
type subtraction struct {
	env    *Env
	n      *ir.SetOp
	depth  int
	mem    account
	counts map[string]int // how often the right side has a row still; gone for one that was decided
	key    []byte
	file   *spill
	lefts  *parted
	rights *parted
}

// gone marks a key whose rows are decided: without ALL each is given once.
const gone = -1 << 62

func (env *Env) subtract(n *ir.SetOp, left, right Rows, depth int) Rows {
	s := &subtraction{env: env, n: n, depth: depth, mem: account{l: env.run.ledger}, counts: make(map[string]int)}
	return &deferred{inputs: []Rows{left, right}, also: s.close, start: func(ctx context.Context) (Rows, error) {
		if err := eachBatch(ctx, right, s.count); err != nil {
			return nil, err
		}
		if err := right.Close(); err != nil {
			return nil, err
		}
		rest := &deferred{start: func(context.Context) (Rows, error) { return s.parts(), nil }}
		return &chain{inputs: []Rows{&pipe{input: left, each: s.decide}, rest}}, nil
	}}
}

func (s *subtraction) close() error {
	s.counts = nil
	s.mem.close()
	return s.file.close()
}

// remember notes a new key, and divides what comes after when it was the last with room.
func (s *subtraction) remember(count int) error {
	s.counts[string(s.key)] = count
	if err := s.mem.grow(int64(len(s.key)) + seenBytes); err != nil || s.depth == maxSplits || !s.mem.full() {
		return err
	}
	s.file = s.mem.l.newSpill()
	seed := maphash.MakeSeed()
	s.lefts, s.rights = s.file.parted(seed), s.file.parted(seed)
	return nil
}

// count takes rows of the right side.
func (s *subtraction) count(batch []types.Row) error {
	for _, row := range batch {
		s.key = hashKey(s.key[:0], row)
		had, known := s.counts[string(s.key)]
		var err error
		switch {
		case known:
			s.counts[string(s.key)] = had + 1
		case s.rights != nil:
			err = s.rights.add(s.key, row)
		default:
			err = s.remember(1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// decide gives the rows of the left side that belong to the result.
func (s *subtraction) decide(_ context.Context, batch []types.Row) ([]types.Row, error) {
	var out []types.Row
	for _, row := range batch {
		s.key = hashKey(s.key[:0], row)
		left, known := s.counts[string(s.key)]
		if !known && s.lefts != nil {
			if err := s.lefts.add(s.key, row); err != nil {
				return nil, err
			}
			continue
		}
		switch {
		case left == gone:
			continue
		case s.n.All && known:
			s.counts[string(s.key)] = left - 1
		case s.n.All:
		case known:
			s.counts[string(s.key)] = gone
		default:
			if err := s.remember(gone); err != nil {
				return nil, err
			}
		}
		if (left > 0) == (s.n.Op == "intersect") {
			out = append(out, row)
		}
	}
	return out, nil
}

// parts compares what had no room.
func (s *subtraction) parts() Rows {
	all := &chain{}
	if s.lefts == nil {
		return all
	}
	s.counts = nil
	s.mem.close()
	for i, left := range s.lefts.tapes {
		if left.rows > 0 {
			all.inputs = append(all.inputs, s.env.subtract(s.n, left.read(), s.rights.tapes[i].read(), s.depth+1))
		}
	}
	return all
}
