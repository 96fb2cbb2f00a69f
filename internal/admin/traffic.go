package admin

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/cluster"
)

// Traffic are a router's counters since it started; its fields are those of router.Stats.
type Traffic struct {
	Statements   int64 // run for clients
	OneShard     int64 // of these, sent whole to one shard
	RoundTrips   int64 // flights to shards that a client's statement or COMMIT waited for; parallel ones count once
	Restarts     int64 // statements run again above a newer version
	Yields       int64 // statements run again in the order of their locks, because they met one
	Deadlocks    int64 // autocommit statements run again as victims
	StaleMaps    int64 // answers that the router's map was old
	StaleSchemas int64 // answers that the router's catalog was old
	Gathers      int64 // snapshots gathered from all primaries
	Distributed  int64 // transactions committed over several shards
	Reloads      int64 // of the catalog
}

// trafficMetrics are the counters of a router.
var trafficMetrics = []struct {
	desc  *prometheus.Desc
	value func(t Traffic) int64
}{
	{describe("router_statements_total", "Statements run for clients."), func(t Traffic) int64 { return t.Statements }},
	{describe("router_one_shard_statements_total", "Statements sent whole to one shard."), func(t Traffic) int64 { return t.OneShard }},
	{describe("router_round_trips_total", "Round trips to shards that clients waited for."), func(t Traffic) int64 { return t.RoundTrips }},
	{describe("router_restarts_total", "Statements restarted because they met a newer row version."), func(t Traffic) int64 { return t.Restarts }},
	{describe("router_yields_total", "Statements that met a lock, and ran again one shard at a time."), func(t Traffic) int64 { return t.Yields }},
	{describe("router_deadlock_retries_total", "Autocommit statements that ran again after a deadlock."), func(t Traffic) int64 { return t.Deadlocks }},
	{describe("router_stale_maps_total", "Requests that a shard rejected because the router's cluster map was stale."), func(t Traffic) int64 { return t.StaleMaps }},
	{describe("router_stale_schemas_total", "Requests that a shard rejected because the router's catalog was stale."), func(t Traffic) int64 { return t.StaleSchemas }},
	{describe("router_gathers_total", "Snapshots gathered from all primaries."), func(t Traffic) int64 { return t.Gathers }},
	{describe("router_distributed_commits_total", "Transactions committed over several shards."), func(t Traffic) int64 { return t.Distributed }},
	{describe("router_catalog_reloads_total", "Catalog reloads."), func(t Traffic) int64 { return t.Reloads }},
}

// Metrics of the cluster as a router sees it.
var (
	routerUptime     = describe("uptime_seconds", "Time since the router started.")
	mapVersion       = describe("cluster_map_version", "Version of the cluster map that the router has.")
	shardSlots       = describe("shard_slots", "Slots that a shard owns.", "shard")
	shardHasPrimary  = describe("shard_has_primary", "1 if the map names a primary of the shard.", "shard")
	nodeUp           = describe("node_up", "1 if the node answered the proxy's last check.", "node")
	observerUp       = describe("observer_up", "1 if the observer answers within a second.", "node")
	reshardRows      = describe("reshard_rows_copied", "Rows copied by a reshard job.", "job")
	reshardBytes     = describe("reshard_bytes_copied", "Bytes copied by a reshard job.", "job")
	reshardMovesLeft = describe("reshard_moves_left", "Moves of a reshard job that have not ended.", "job")
	reshardMovesAll  = describe("reshard_moves", "Moves of a reshard job.", "job")
	reshardPaused    = describe("reshard_paused", "1 while a reshard job is paused.", "job")
	reshardRunning   = describe("reshard_running", "1 until a reshard job has ended.", "job")
)

// Describe is part of prometheus.Collector.
func (v *ClusterViews) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{routerUptime, mapVersion, shardSlots, shardHasPrimary, nodeUp, observerUp, reshardRows, reshardBytes, reshardMovesLeft, reshardMovesAll, reshardPaused, reshardRunning} {
		to <- d
	}
	for _, m := range trafficMetrics {
		to <- m.desc
	}
}

// Collect is part of prometheus.Collector. It asks observers and the control store alone.
func (v *ClusterViews) Collect(to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(routerUptime, gauge, time.Since(v.Started).Seconds())
	if v.Traffic != nil {
		t := v.Traffic()
		for _, m := range trafficMetrics {
			to <- prometheus.MustNewConstMetric(m.desc, counter, float64(m.value(t)))
		}
	}
	if m := v.Map(); m != nil {
		collectMap(m, to)
		for _, n := range describeMap(m, nil) {
			if v.State != nil {
				to <- prometheus.MustNewConstMetric(nodeUp, gauge, number(v.State(n.id) != Down), n.id)
			}
		}
	}
	v.collectObservers(to)
	v.collectJobs(to)
}

// collectObservers shows which observers answer: failovers end when a majority does not.
func (v *ClusterViews) collectObservers(to chan<- prometheus.Metric) {
	if v.Observer == nil {
		return
	}
	nodes, err := v.known(context.Background(), nil)
	if err != nil {
		to <- prometheus.NewInvalidMetric(observerUp, err)
		return
	}
	nodes = slices.DeleteFunc(nodes, func(n nodeInfo) bool { return n.role != "observer" })
	for i, a := range v.askAll(context.Background(), byName(clusterNodes), nodes) {
		to <- prometheus.MustNewConstMetric(observerUp, gauge, number(a.err == nil), nodes[i].id)
	}
}

func collectMap(m *cluster.Map, to chan<- prometheus.Metric) {
	to <- prometheus.MustNewConstMetric(mapVersion, gauge, float64(m.Version))
	owned := map[cluster.ShardID]int{}
	for _, o := range m.Slots {
		owned[o.Shard]++
	}
	for _, s := range m.Shards {
		to <- prometheus.MustNewConstMetric(shardSlots, gauge, float64(owned[s.ID]), shardLabel(s.ID))
		to <- prometheus.MustNewConstMetric(shardHasPrimary, gauge, number(s.Primary != ""), shardLabel(s.ID))
	}
}

// collectJobs shows the newest job; a store that does not answer shows as metrics that
// are missing from the scrape, with the error.
func (v *ClusterViews) collectJobs(to chan<- prometheus.Metric) {
	if v.Jobs == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), askLimit)
	defer cancel()
	jobs, err := v.Jobs(ctx)
	if err != nil {
		to <- prometheus.NewInvalidMetric(reshardMovesLeft, err)
		return
	}
	if len(jobs) > 0 {
		j := &jobs[len(jobs)-1]
		done, total, rows, bytes := j.Progress()
		id := strconv.FormatUint(j.ID, 10)
		to <- prometheus.MustNewConstMetric(reshardRows, gauge, float64(rows), id)
		to <- prometheus.MustNewConstMetric(reshardBytes, gauge, float64(bytes), id)
		to <- prometheus.MustNewConstMetric(reshardMovesLeft, gauge, float64(total-done), id)
		to <- prometheus.MustNewConstMetric(reshardMovesAll, gauge, float64(total), id)
		to <- prometheus.MustNewConstMetric(reshardPaused, gauge, number(j.Paused), id)
		to <- prometheus.MustNewConstMetric(reshardRunning, gauge, number(j.Finished.IsZero()), id)
	}
}

func shardLabel(id cluster.ShardID) string { return strconv.Itoa(int(id)) }
