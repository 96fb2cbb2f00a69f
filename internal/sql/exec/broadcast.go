package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// broadcastBytesMax bounds the sides of a Broadcast in memory, well below the size of a message.
const broadcastBytesMax = 32 << 20

// openBroadcast reads the sides and runs the body with them, or runs the fallback if they are too large.
func (env *Env) openBroadcast(n *ir.Broadcast) Rows {
	mem := &account{l: env.run.ledger}
	free := func() error {
		mem.close()
		return nil
	}
	return &deferred{also: free, start: func(ctx context.Context) (Rows, error) {
		body := *env
		body.shipped = make([]types.Row, len(n.Sides))
		for i, side := range n.Sides {
			arrays, err := env.arraysOf(ctx, side, n.Limits[i], mem)
			if err != nil {
				return nil, err
			}
			if body.shipped[i] = arrays; arrays == nil {
				mem.close()
				return env.open(n.Fallback)
			}
		}
		return body.open(n.Body)
	}}
}

// arraysOf returns an array for each column of a plan, or nil if it has more than limit rows or they do
// not fit in memory.
func (env *Env) arraysOf(ctx context.Context, n ir.Node, limit int, mem *account) (types.Row, error) {
	rows, err := env.open(n)
	if err != nil {
		return nil, err
	}
	columns := make([][]types.Value, len(n.Cols()))
	for {
		batch, err := rows.Next(ctx)
		if isEOF(err) {
			break
		}
		if err != nil {
			return nil, closing(err, rows)
		}
		if len(columns[0])+len(batch) > limit || mem.grow(rowsSize(batch)) != nil || mem.held > broadcastBytesMax || mem.l.tight(mem.held) {
			return nil, rows.Close()
		}
		for _, row := range batch {
			for i := range columns {
				columns[i] = append(columns[i], row[i])
			}
		}
	}
	arrays := make(types.Row, len(columns))
	for i, c := range n.Cols() {
		arrays[i] = types.NewArray(c.Type.OID, columns[i])
	}
	return arrays, rows.Close()
}

func compileShipped(e *ir.Shipped) evaluator {
	return func(env *Env, _ types.Row) (types.Value, error) { return env.shipped[e.Side][e.Column], nil }
}
