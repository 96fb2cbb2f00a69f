package router

import (
	"sync"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// refusedRows holds the shards' reports of the rows that a search's filter has rejected, by which
// vectorpart decides whether the first pass is enough. A nil *refusedRows asks for none, and knows nothing.
type refusedRows struct {
	wanted int // of each shard

	mu struct { // the goroutines of streams report
		sync.Mutex
		reports []shardproto.Refused
	}
}

// count returns Context.Refusals.
func (r *refusedRows) count() int {
	if r == nil {
		return 0
	}
	return r.wanted
}

// hear takes the report of a shard that has answered.
func (r *refusedRows) hear(l *link) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.reports = append(r.mu.reports, shardproto.Refused(l.conn.Parameter(shardproto.RefusedParameter)))
	}
}

// within returns vectorpart.Found.Refused for a pass that has asked so many shards.
func (r *refusedRows) within(distance float64, shards int) (rows int) {
	if r == nil {
		return routedMax
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.reports) < shards {
		return routedMax
	}
	for _, report := range r.mu.reports {
		n, known := report.Within(distance)
		if !known {
			return routedMax
		}
		rows += n
	}
	return rows
}
