package logical

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

const restartAdvice = "drop the pipeline, and run it again with --overwrite"

// Status is the state of a pipeline, as its two databases show it.
type Status struct {
	// State is copying, indexing, streaming, stopped while no process runs it, or error.
	State        string `json:"state"`
	Tables       int    `json:"tables"` // of the first copy
	TablesCopied int    `json:"tables_copied"`
	Transactions int64  `json:"transactions"`
	LSN          string `json:"lsn"`
	LagMs        int64  `json:"lag_ms"`
	Error        string `json:"error,omitempty"` // with its remedy
}

// Status reports on a pipeline that may be running on any machine, or on none.
func (p Pipeline) Status(ctx context.Context) (s Status, err error) {
	l, err := p.connect(ctx)
	if err != nil {
		return s, err
	}
	defer l.close()
	state, err := l.store.Load(ctx)
	if err != nil {
		return s, fmt.Errorf("pipeline %q: %w", l.Name, err)
	}
	s = Status{State: state.Phase(), Tables: len(state.Tables), TablesCopied: len(state.Tables) - len(state.Uncopied()), Transactions: state.Commits, LSN: state.LSN.String()}
	if state.SourceTime != nil {
		s.LagMs = max(0, time.Since(*state.SourceTime).Milliseconds())
	}
	slot, err := l.from.SlotState(ctx, state.Slot)
	if s.Error = state.LastError; slot == pgclient.SlotLost {
		s.Error = cmp.Or(s.Error, "the source no longer has the pipeline's changes; "+restartAdvice)
	}
	if s.Error != "" {
		s.State = "error"
	} else if slot == pgclient.SlotIdle && state.Uncopied() == nil && state.Statements == 0 {
		s.State = "stopped"
	}
	return s, err
}
