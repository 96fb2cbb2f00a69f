package plpgsql

import (
	"context"

	"github.com/heliosdb/helios/types"
)

// Looped is a Query whose rows may depend on when a FOR loop fetches them.
type Looped interface {
	// RunForLoop is Run without a limit. It may set Result.Locked.
	RunForLoop(ctx context.Context) (*Result, error)
}

// LockedRows skips the rows of a locking query that the transaction changes before they are fetched.
type LockedRows interface {
	// Fetch takes the result's next row, and returns its columns unless it is skipped.
	Fetch(row types.Row) (_ types.Row, ok bool, err error)
	// End follows the last row.
	End() error
	Close()
}

// forLoop is the limit that asks runQuery for the rows of a FOR loop.
const forLoop = -1

// run is Query.Run for a limit that may be forLoop.
func (p *cachedPlan) run(ctx context.Context, limit int) (*Result, error) {
	if looped, ok := p.Query.(Looped); ok && limit == forLoop {
		return looped.RunForLoop(ctx)
	}
	return p.Run(ctx, max(limit, 0))
}

// PostgreSQL's FOR loop fetches this many rows at first, and then at a time, unless its routine may end the transaction.
const firstPrefetch, laterPrefetch = 10, 50

// eachFetched is eachRow for a FOR loop. It fetches locked rows at the same moments as PostgreSQL.
func (f *frame) eachFetched(res *Result, visit func(types.Row) error) error {
	if res.Locked == nil {
		return f.eachRow(res, visit)
	}
	size, later := 1, 1
	if f.atomic || res.InBlock {
		size, later = firstPrefetch, laterPrefetch
	}
	for read := 0; ; size = later {
		var batch []types.Row
		for ; len(batch) < size && read < res.Rows.Len(); read++ {
			row, err := res.Rows.Row(read)
			if err != nil {
				return err
			}
			if row, ok, err := res.Locked.Fetch(row); err != nil {
				return err
			} else if ok {
				batch = append(batch, row)
			}
		}
		var end error // it is due after the rows
		if read == res.Rows.Len() {
			end = res.Locked.End()
		}
		for _, row := range batch {
			if err := f.in.host.Interrupted(f.ctx); err != nil {
				return err
			}
			if err := visit(row); err != nil {
				return err
			}
		}
		if read == res.Rows.Len() {
			return end
		}
	}
}
