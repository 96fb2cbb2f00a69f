package router

import (
	"context"

	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/exec"
)

// weighed is the context of a session's statements; package remote asks it how much memory one
// that changes rows takes while it waits for a primary.
type weighed struct {
	context.Context
	s *sessionState
}

// Value gives the weight of the statement under way.
func (w *weighed) Value(key any) any {
	if key == (remote.Weight{}) {
		if by := w.s.writes.Load(); by != nil {
			return by.weight
		}
	}
	return w.Context.Value(key)
}

// weighed gives what a statement waits under, or a function on its behalf.
func (s *sessionState) weighed(ctx context.Context) context.Context { return &weighed{ctx, s} }

// weight is about the size of the statement's text, arguments and the rows of a COPY; the router's
// own have neither session nor environment.
func (s *statement) weight() (n int64) {
	n = s.t.copying
	if s.t.o.Info != nil {
		n += int64(len(s.t.o.Info.Activity().Query))
	}
	if s.env != nil {
		n += exec.RowSize(s.env.Params)
	}
	return n
}
