package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lazyCTE computes a common table expression as far as its foremost reader has come.
type lazyCTE struct {
	in  Rows  // nil once it has ended
	err error // why it has ended; each reader that comes so far gets it
	all *Spool
}

// lazyCTE returns the only computation of an expression.
func (env *Env) lazyCTE(c *ir.CTE) (*lazyCTE, error) {
	for f := env.ctes; f != nil; f = f.up {
		if _, ok := f.rows[c]; !ok {
			continue
		}
		if l := f.lazy[c]; l != nil {
			return l, nil
		}
		in, err := f.env.open(c.Plan)
		if err != nil {
			return nil, err
		}
		if f.lazy == nil {
			f.lazy = make(map[*ir.CTE]*lazyCTE)
		}
		f.lazy[c] = &lazyCTE{in: in, all: env.run.ledger.newSpool()}
		return f.lazy[c], nil
	}
	return nil, types.Errorf("XX000", "WITH query %q is out of reach", c.Name)
}

// advance adds one batch, or ends the computation.
func (l *lazyCTE) advance(ctx context.Context) {
	batch, err := l.in.Next(ctx)
	if err == nil {
		err = l.all.Add(batch...)
	}
	if err == nil {
		return
	}
	if isEOF(err) {
		err = nil
	}
	if l.err, l.in = closing(err, l.in), nil; l.err == nil {
		l.err = eof
	}
}

func (l *lazyCTE) close() (err error) {
	if l.in != nil {
		err = l.in.Close()
	}
	l.in, l.err = nil, eof
	return errors.Join(err, l.all.Close())
}

// lazyRows reads a lazyCTE from its first row.
type lazyRows struct {
	cte   *lazyCTE
	given int
}

func (r *lazyRows) Next(ctx context.Context) ([]types.Row, error) {
	for r.given >= r.cte.all.Len() {
		if r.cte.in == nil {
			return nil, r.cte.err
		}
		r.cte.advance(ctx)
	}
	rows, err := r.cte.all.from(r.given, batchSize)
	r.given += len(rows)
	return rows, err
}

func (r *lazyRows) Close() error { return nil }
