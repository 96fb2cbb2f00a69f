package exec

import (
	"context"
	"errors"
	"io"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// recursion computes a recursive expression, round by round over the rows of the last one, as
// far as somebody reads: with a LIMIT it may have no end.
type recursion struct {
	env  *Env
	c    *ir.CTE
	in   Rows    // of the round to come; nil: there is none
	seen *KeySet // without ALL, so that no row comes twice
	all  *Spool
}

// recursion gives the only computation of an expression.
func (env *Env) recursion(c *ir.CTE) (*recursion, error) {
	for f := env.ctes; f != nil; f = f.up {
		if _, ok := f.rows[c]; !ok {
			continue
		}
		if r := f.recursions[c]; r != nil {
			return r, nil
		}
		in, err := f.env.open(c.Plan)
		if err != nil {
			return nil, err
		}
		l := env.run.ledger
		r := &recursion{env: f.env, c: c, in: in, seen: l.newKeySet(), all: l.newSpool()}
		if f.recursions == nil {
			f.recursions = make(map[*ir.CTE]*recursion)
		}
		f.recursions[c] = r
		return r, nil
	}
	return nil, types.Errorf("XX000", "WITH query %q is out of reach", c.Name)
}

// round computes the rows of the round to come, and begins the next one if there are any.
func (r *recursion) round(ctx context.Context) error {
	work, in := r.env.run.ledger.newSpool(), r.in
	r.in = nil
	err := eachBatch(ctx, in, func(batch []types.Row) (err error) {
		if !r.c.All {
			if batch, err = r.seen.fresh(ctx, batch); err != nil {
				return err
			}
		}
		if err := work.Add(batch...); err != nil {
			return err
		}
		return r.all.Add(batch...)
	})
	if err = closing(err, in); err != nil || work.Len() == 0 {
		return errors.Join(err, work.Close())
	}
	next := *r.env
	next.work = &workFrame{scope: r.env.within(), up: r.env.work, cte: r.c, rows: work}
	end := func() error { return next.work.close(next.run) }
	if in, err = next.open(r.c.Recursive); err != nil {
		return errors.Join(err, end())
	}
	r.in = &closingRows{Rows: in, also: end}
	return nil
}

func (r *recursion) close() error {
	err := errors.Join(r.seen.close(), r.all.Close())
	if r.in != nil {
		err = errors.Join(err, r.in.Close())
	}
	return err
}

// recursiveRows reads a recursion from its first row.
type recursiveRows struct {
	r     *recursion
	given int
}

func (s *recursiveRows) Next(ctx context.Context) ([]types.Row, error) {
	for s.given == s.r.all.Len() {
		if s.r.in == nil {
			return nil, io.EOF
		}
		if err := s.r.round(ctx); err != nil {
			return nil, err
		}
	}
	rows, err := s.r.all.from(s.given, batchSize)
	s.given += len(rows)
	return rows, err
}

func (s *recursiveRows) Close() error { return nil }
