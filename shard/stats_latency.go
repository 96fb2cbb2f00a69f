package shard

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// clientLatency totals the statements that routers have sent for clients, and the time of these and of their
// commits. The reshard driver paces moves by it.
type clientLatency struct {
	statements, nanoseconds atomic.Int64
}

// latencyCap keeps one long query or lock wait from outweighing thousands of short statements.
const latencyCap = 100 * time.Millisecond

// add counts some statements and the time since began, if the context is that of a client's statement. Calls of
// the cluster's own work have no ownership version.
func (l *clientLatency) add(m *statementContext, statements int64, began time.Time) {
	if m.Ownership != 0 {
		l.statements.Add(statements)
		l.nanoseconds.Add(int64(min(time.Since(began), latencyCap)))
	}
}

// function is helios.client_latency().
func (l *clientLatency) function() *builtin.Func {
	return primaryQuery("client_latency", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
		return types.Text(fmt.Sprint(l.statements.Load(), l.nanoseconds.Load())), nil
	})
}
