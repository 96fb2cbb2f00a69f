package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// generated reports whether a plan's rows come from set-returning functions, such as unnest, and
// from no table.
func generated(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Project:
		return generated(n.Input)
	case *ir.ProjectSet:
		return OneBatch(n.Input) || generated(n.Input)
	case *ir.FuncScan:
		return true
	}
	return false
}

// eachInsertBatch is eachBatch that looks one batch ahead after a small first one, to set Env.OnlyBatch.
// An error of the look ahead comes after f has seen the first batch.
func (env *Env) eachInsertBatch(ctx context.Context, in Rows, f func([]types.Row) error) error {
	first, err := in.Next(ctx)
	if isEOF(err) {
		return nil
	} else if err != nil {
		return err
	}
	if len(first) <= batchSize/2 {
		first = append([]types.Row(nil), first...) // the next call reuses the slice
		second, ahead := in.Next(ctx)
		env.OnlyBatch = isEOF(ahead)
		if err := f(first); err != nil || env.OnlyBatch {
			return err
		}
		if first = second; ahead != nil {
			return ahead
		}
	}
	if err := f(first); err != nil {
		return err
	}
	return eachBatch(ctx, in, f)
}
