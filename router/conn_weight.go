package router

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
)

// weighed is a context that carries a weight: the bytes of memory that the session's running write statement
// holds. Package remote reads the weight while the statement waits for a primary.
type weighed struct {
	context.Context
	s *sessionState
}

// Value returns the running write's weight function for the key remote.Weight, and otherwise the parent's
// value.
func (w *weighed) Value(key any) any {
	if key == (remote.Weight{}) {
		if by := w.s.writes.Load(); by != nil {
			return by.weight
		}
	}
	return w.Context.Value(key)
}

// weighed wraps ctx so that waits for a primary under it count the memory of the session's running write.
func (s *sessionState) weighed(ctx context.Context) context.Context { return &weighed{ctx, s} }

// weight estimates the bytes that the statement holds: its text, its arguments and the rows of a COPY.
// Internal statements have neither session nor environment.
func (s *statement) weight() (n int64) {
	n = s.t.copying
	if s.t.o.Info != nil {
		n += int64(s.t.o.Info.Activity().QueryBytes)
	}
	if s.env != nil {
		n += exec.RowSize(s.env.Params)
	}
	return n
}
