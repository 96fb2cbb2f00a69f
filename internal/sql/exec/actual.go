package exec

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// actual is where a node notes what it does, nil when nobody asks.
func (env *Env) actual(n ir.Node) *ir.Actual {
	if env.Actuals == nil {
		return nil
	}
	a := env.Actuals[n]
	if a == nil {
		a = &ir.Actual{}
		env.Actuals[n] = a
	}
	return a
}

// Removed notes rows that did not pass the filter of a scan.
func (env *Env) Removed(n ir.Node, rows int64) {
	if a := env.actual(n); a != nil {
		a.Removed += rows
	}
}

// timed notes the time of a node and the rows it gives.
func (env *Env) timed(n ir.Node, open func() (Rows, error)) (Rows, error) {
	a := env.actual(n)
	start := time.Now()
	rows, err := open()
	a.Total += time.Since(start)
	if err != nil {
		return nil, err
	}
	return &timedRows{Rows: rows, a: a, spent: time.Since(start)}, nil
}

type timedRows struct {
	Rows
	a     *ir.Actual
	spent time.Duration
	begun bool
}

func (r *timedRows) Next(ctx context.Context) ([]types.Row, error) {
	start := time.Now()
	batch, err := r.Rows.Next(ctx)
	took := time.Since(start)
	r.a.Total += took
	r.a.Rows += int64(len(batch))
	if r.spent += took; !r.begun {
		r.begun = true
		r.a.Loops++
		r.a.First += r.spent
	}
	return batch, err
}

// timedVectors is timedRows over columns.
type timedVectors struct {
	vectors
	a     *ir.Actual
	spent time.Duration
	begun bool
}

func (r *timedVectors) next(ctx context.Context) (*Batch, []int32, error) {
	start := time.Now()
	b, sel, err := r.vectors.next(ctx)
	took := time.Since(start)
	r.a.Total += took
	r.a.Rows += int64(len(sel))
	if r.spent += took; !r.begun {
		r.begun = true
		r.a.Loops++
		r.a.First += r.spent
	}
	return b, sel, err
}
