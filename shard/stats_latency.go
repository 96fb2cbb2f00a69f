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

// add adds statements to the count, and the time since began, at most latencyCap, to the total time. It does
// nothing if m has no ownership version, which is so for direct clients and for the cluster's internal calls.
func (l *clientLatency) add(m *statementContext, statements int64, began time.Time) {
	if m.Ownership != 0 {
		l.statements.Add(statements)
		l.nanoseconds.Add(int64(min(time.Since(began), latencyCap)))
	}
}

// function returns the SQL function helios.client_latency(), which reports the two totals as text: statements, then
// nanoseconds.
func (l *clientLatency) function() *builtin.Func {
	return primaryQuery("client_latency", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
		return types.Text(fmt.Sprint(l.statements.Load(), l.nanoseconds.Load())), nil
	})
}
