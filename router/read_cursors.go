package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// openResults are the results of a transaction's cursors and portals that may still send requests to
// shards. Such a request would see what the transaction has written since the query began, so they are
// read to their end before it writes.
type openResults struct{ list []*openResult }

type openResult struct {
	exec.Rows
	owner  *openResults
	memory exec.Memory
	err    error // of reading ahead; the reader gets it
}

// add registers the rows of a query that reads shards in several steps, and returns a wrapper to read in their
// place. It returns other queries' rows unchanged. That includes a query that calls routines or volatile
// functions: those calls must run when the client fetches, so openResults.tap registers only the part below
// them.
func (o *openResults) add(q *plan.Query, rows exec.Rows, memory exec.Memory) exec.Rows {
	if _, several, _ := shape(q.Root); !several || q.Volatile || q.Nests {
		return rows
	}
	return o.register(rows, memory)
}

// tap returns an exec.Tap that registers the part of a read-only plan below its routines and volatile
// functions. It returns nil if the plan has no such calls, or no separable part that reads in several steps.
func (o *openResults) tap(q *plan.Query, memory exec.Memory) *exec.Tap {
	if !q.Volatile && !q.Nests || !q.ReadOnly {
		return nil
	}
	reads := q.BelowCalls()
	if _, several, _ := shape(reads); !several {
		return nil
	}
	return &exec.Tap{Node: reads, Wrap: func(rows exec.Rows) exec.Rows { return o.register(rows, memory) }}
}

func (o *openResults) register(rows exec.Rows, memory exec.Memory) exec.Rows {
	r := &openResult{Rows: rows, owner: o, memory: memory}
	o.list = append(o.list, r)
	return r
}

// finish spools the remaining rows of all registered results, so that the transaction's later writes cannot
// affect them.
func (o *openResults) finish(ctx context.Context) {
	list := o.list
	o.list = nil
	for _, r := range list {
		if rows, err := spoolRows(ctx, r.Rows, r.memory); err != nil {
			r.err = err
		} else {
			r.Rows = rows
		}
	}
}

func (r *openResult) Next(ctx context.Context) ([]types.Row, error) {
	if r.err != nil {
		return nil, r.err
	}
	return r.Rows.Next(ctx)
}

func (r *openResult) Close() error {
	r.owner.list = slices.DeleteFunc(r.owner.list, func(other *openResult) bool { return other == r })
	return r.Rows.Close()
}
