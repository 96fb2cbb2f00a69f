package router

import (
	"sync"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// refusedRows holds the shards' reports of the rows that a search's filter has rejected, by which vectorpart
// decides whether the first pass is enough. A nil *refusedRows requests no reports, and its methods treat the
// number of rejected rows as unknown.
type refusedRows struct {
	wanted int // of each shard

	mu struct { // the goroutines of streams report
		sync.Mutex
		reports []shardproto.Refused
	}
}

// count returns how many rejected rows each shard should report, for Context.Refusals. r may be nil.
func (r *refusedRows) count() int {
	if r == nil {
		return 0
	}
	return r.wanted
}

// record stores the report of rejected rows that a shard has sent over l. r may be nil.
func (r *refusedRows) record(l *link) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.reports = append(r.mu.reports, shardproto.Refused(l.conn.Parameter(shardproto.RefusedParameter)))
	}
}

// within returns how many rows within the given distance of the query the filter has rejected, summed over the
// shards' reports, for vectorpart.Found.Refused. shards is the number of reports expected. It returns routedMax
// if a report is missing or does not cover that distance.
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
