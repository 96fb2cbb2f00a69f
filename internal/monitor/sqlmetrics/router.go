package sqlmetrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/remote"
)

// Router measures a router's work on shards. Search and Commit do nothing on a nil Router.
type Router struct {
	searches prometheus.Histogram
	commits  *prometheus.HistogramVec
	pools    func() []remote.PoolStatus
}

// NewRouter returns the metrics of a router whose connection pools the function lists.
func NewRouter(pools func() []remote.PoolStatus) *Router {
	r := &Router{
		pools: pools,
		searches: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "helios_router_search_shards", Help: "Histogram of the shards that a nearest-neighbour search asked, in both passes.",
			Buckets: []float64{1, 2, 3, 4, 6, 8, 12, 16, 32, 64},
		}),
		commits: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "helios_router_distributed_commit_duration_seconds", Help: "Histogram of the time of cross-shard commits; the result is ok or error.",
			Buckets: bounds[:],
		}, []string{"result"}),
	}
	r.commits.WithLabelValues("ok")
	r.commits.WithLabelValues("error")
	return r
}

// Search counts a nearest-neighbour search.
func (r *Router) Search(shards int) {
	if r != nil {
		r.searches.Observe(float64(shards))
	}
}

// Commit counts a two-phase commit that started at began and has just returned err to its client.
func (r *Router) Commit(began time.Time, err error) {
	if r == nil {
		return
	}
	result := "ok"
	if err != nil {
		result = "error"
	}
	r.commits.WithLabelValues(result).Observe(time.Since(began).Seconds())
}

var poolConnections = describe("router_pool_connections", "Connections to a node, in the state busy or idle.", "address", "state")

// Describe implements prometheus.Collector.
func (r *Router) Describe(to chan<- *prometheus.Desc) {
	r.searches.Describe(to)
	r.commits.Describe(to)
	to <- poolConnections
}

// Collect implements prometheus.Collector. It adds up the pools of a node's databases, whose names
// a scraper is not entitled to.
func (r *Router) Collect(to chan<- prometheus.Metric) {
	r.searches.Collect(to)
	r.commits.Collect(to)
	busy, idle := map[string]int{}, map[string]int{}
	for _, p := range r.pools() {
		busy[p.Addr] += p.Open - p.Idle
		idle[p.Addr] += p.Idle
	}
	for addr := range busy {
		to <- prometheus.MustNewConstMetric(poolConnections, prometheus.GaugeValue, float64(busy[addr]), addr, "busy")
		to <- prometheus.MustNewConstMetric(poolConnections, prometheus.GaugeValue, float64(idle[addr]), addr, "idle")
	}
}
