package router

import (
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// primaryWait bounds how long a statement is retried while a shard has no primary.
type primaryWait struct {
	hold    time.Duration
	limit   time.Time
	refused bool
}

func newPrimaryWait(hold time.Duration) primaryWait {
	return primaryWait{hold: hold, limit: time.Now().Add(hold)}
}

// expired reports whether the statement must stop retrying after the transient error refusal. If its first such
// error is the loss of a primary (see lostPrimary), the time limit restarts, so that the statement's earlier
// running time does not count. Other errors may end a wait for a primary, which does count.
func (w *primaryWait) expired(refusal error) bool {
	first := !w.refused
	switch w.refused = true; {
	case remote.Held(refusal):
		return true
	case shardproto.WasHeld(refusal): // the shard gives up a little early, and would wait as long again
		return time.Until(w.limit) < w.hold/10
	case first && lostPrimary(refusal):
		w.limit = time.Now().Add(w.hold)
	}
	return time.Until(w.limit) <= 0
}

// lostPrimary reports whether a transient error is a broken connection, or a node's denial that it is
// primary.
func lostPrimary(err error) bool { return classify(err) != noPrimary || shardproto.IsNotPrimary(err) }

// unavailable returns the client's error 57P03 for a primary that was not found in time. Other transient
// errors are returned unchanged.
func unavailable(err error) error {
	if !lostPrimary(err) {
		return err
	}
	e := types.Errorf("57P03", "a shard of the statement cannot be reached").
		WithHint("Try again. helios status shows whether every shard has a primary.")
	e.Detail, e.Cause = types.AsError(err).Message, err
	return e
}
