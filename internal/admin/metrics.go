package admin

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// gauge and counter are the two kinds of metric here.
const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

// metric is one number about a node, computed from a reading.
type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(r *reading) float64
}

// nodeLabels are on every metric of a node.
var nodeLabels = []string{"node", "shard"}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("helios_"+name, help, labels, nil)
}

func nodeMetric(name, help string, kind prometheus.ValueType, value func(r *reading) float64) metric {
	return metric{describe(name, help, nodeLabels...), kind, value}
}

// nodeMetrics are the metrics of a node of a shard that have one value each.
var nodeMetrics = []metric{
	nodeMetric("uptime_seconds", "Time since the node started.", gauge, func(r *reading) float64 { return r.uptime.Seconds() }),
	nodeMetric("term", "Fencing token: the highest term the node has accepted.", gauge, func(r *reading) float64 { return float64(r.status.Term) }),
	nodeMetric("is_primary", "1 if the node is primary or standalone.", gauge, func(r *reading) float64 { return number(r.role != "standby") }),
	nodeMetric("lease_valid", "1 while the node may serve writes and fresh reads.", gauge, func(r *reading) float64 {
		return number(r.role != "standby" && r.status.LeaseValid)
	}),
	nodeMetric("degraded", "1 while a semi-sync primary commits without a standby.", gauge, func(r *reading) float64 { return number(r.status.Degraded) }),
	nodeMetric("failsafe", "1 while a primary serves without reaching the control store.", gauge, func(r *reading) float64 {
		return number(r.role != "standby" && r.status.Failsafe)
	}),
	nodeMetric("wal_current_lsn", "LSN of the end of the write-ahead log.", gauge, func(r *reading) float64 { return float64(r.status.CurrentLSN) }),
	nodeMetric("wal_flush_lsn", "LSN up to which the write-ahead log is flushed to disk.", gauge, func(r *reading) float64 { return float64(r.status.Flush) }),
	nodeMetric("wal_commit_lsn", "LSN up to which the node knows the log to be committed.", gauge, func(r *reading) float64 { return float64(r.status.Commit) }),
	nodeMetric("wal_apply_lsn", "LSN up to which the log is applied and visible to queries.", gauge, func(r *reading) float64 { return float64(r.status.Apply) }),
	nodeMetric("wal_records_total", "Records appended to the log.", counter, func(r *reading) float64 { return float64(r.metrics.WALWrites) }),
	nodeMetric("wal_bytes_total", "Bytes appended to the log.", counter, func(r *reading) float64 { return float64(r.metrics.WALBytesWritten) }),
	nodeMetric("wal_groups_total", "Group commits.", counter, func(r *reading) float64 { return float64(r.stats.Log.Groups) }),
	nodeMetric("wal_fsyncs_total", "Syncs of log files.", counter, func(r *reading) float64 { return float64(r.stats.Log.Syncs) }),
	nodeMetric("wal_last_flush_seconds", "Time to write and sync the last group.", gauge, func(r *reading) float64 { return r.stats.Log.LastFlush.Seconds() }),
	nodeMetric("replicated_records_total", "Batches of records sent or received.", counter, func(r *reading) float64 { return float64(r.metrics.RecordsReplicated) }),
	nodeMetric("replicated_bytes_total", "Bytes of the log sent or received.", counter, func(r *reading) float64 { return float64(r.metrics.BytesReplicated) }),
	nodeMetric("heartbeats_sent_total", "Heartbeats sent.", counter, func(r *reading) float64 { return float64(r.metrics.HeartbeatsSent) }),
	nodeMetric("heartbeats_received_total", "Heartbeats received.", counter, func(r *reading) float64 { return float64(r.metrics.HeartbeatsReceived) }),
	nodeMetric("reconnects_total", "Reconnections of a standby to its primary.", counter, func(r *reading) float64 { return float64(r.metrics.ReconnectCount) }),
	nodeMetric("clock_skew_seconds", "Clock offset of a standby ahead of its primary.", gauge, func(r *reading) float64 {
		return number(r.role == "standby") * r.metrics.Skew.Seconds()
	}),
	nodeMetric("commits_logged_total", "Records appended as primary.", counter, func(r *reading) float64 { return float64(r.stats.LogWrites) }),
	nodeMetric("statement_restarts_total", "Statements restarted because they met a newer row version.", counter, func(r *reading) float64 { return float64(r.stats.Restarts) }),
	nodeMetric("oldest_prepared_seconds", "Age of the oldest prepared transaction, which holds back garbage collection.", gauge, func(r *reading) float64 {
		return r.stats.OldestPrepared.Seconds()
	}),
	nodeMetric("vector_backlog_rows", "Rows that the maintenance of vector indexes has yet to move to other lists.", gauge, func(r *reading) float64 {
		return float64(r.stats.VectorBacklog)
	}),
	nodeMetric("damaged", "1 while the node has a damaged file.", gauge, func(r *reading) float64 { return number(r.damaged) }),
	nodeMetric("file_check_age_seconds", "Time since the last complete check of all files began.", gauge, func(r *reading) float64 {
		return r.checkAge.Seconds()
	}),
	nodeMetric("file_check_interval_seconds", "Time within which all files are to be checked.", gauge, func(r *reading) float64 {
		return r.checkInterval.Seconds()
	}),
	nodeMetric("store_disk_bytes", "Size of the store on disk.", gauge, func(r *reading) float64 { return float64(r.stats.Store.DiskBytes) }),
	nodeMetric("store_memtables", "Memtables, active and queued.", gauge, func(r *reading) float64 { return float64(r.stats.Store.MemTables) }),
	nodeMetric("store_read_amplification", "Read amplification: sorted files that a point read may consult.", gauge, func(r *reading) float64 { return float64(r.stats.Store.ReadAmp) }),
	nodeMetric("store_compaction_debt_bytes", "Estimated bytes of pending compactions.", gauge, func(r *reading) float64 { return float64(r.stats.Store.CompactionsDebt) }),
	nodeMetric("store_open_snapshots", "Open snapshots that hold back garbage collection.", gauge, func(r *reading) float64 { return float64(r.stats.Store.OpenSnapshots) }),
}

// Metrics of a node that have a value for each standby, or one on standbys alone.
var (
	standbyLagBytes   = describe("standby_lag_bytes", "Bytes a standby has not applied, as its primary sees it.", "node", "shard", "standby")
	standbyLagSeconds = describe("standby_lag_seconds", "Age of the oldest record a standby has not applied, as its primary sees it.", "node", "shard", "standby")
	standbyConnected  = describe("standby_connected", "1 if the standby's stream is alive.", "node", "shard", "standby")
	ownLagBytes       = describe("replication_lag_bytes", "Bytes this standby has not applied.", nodeLabels...)
	ownLagSeconds     = describe("replication_lag_seconds", "Age of the oldest record this standby has not applied.", nodeLabels...)
)

// oldestSnapshot names its holder only from holderAgeMin on, so that short transactions add no series.
var oldestSnapshot = describe("oldest_snapshot_seconds", "Age of the oldest snapshot, which holds back garbage collection.",
	"node", "shard", "holder")

const holderAgeMin = time.Minute

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Describe is part of prometheus.Collector.
func (v *NodeViews) Describe(to chan<- *prometheus.Desc) {
	for _, m := range nodeMetrics {
		to <- m.desc
	}
	for _, d := range []*prometheus.Desc{standbyLagBytes, standbyLagSeconds, standbyConnected, ownLagBytes, ownLagSeconds, oldestSnapshot} {
		to <- d
	}
}

// Collect is part of prometheus.Collector.
func (v *NodeViews) Collect(to chan<- prometheus.Metric) { v.read().collect(to) }

func (r reading) collect(to chan<- prometheus.Metric) {
	shard := shardLabel(r.shard)
	for _, m := range nodeMetrics {
		to <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(&r), r.id, shard)
	}
	oldest := r.stats.OldestSnapshot
	if oldest.Age < holderAgeMin {
		oldest.Holder = ""
	}
	to <- prometheus.MustNewConstMetric(oldestSnapshot, gauge, oldest.Age.Seconds(), r.id, shard, strings.ToValidUTF8(oldest.Holder, "?"))
	for _, s := range r.standbys {
		to <- prometheus.MustNewConstMetric(standbyLagBytes, gauge, float64(s.LagBytes), r.id, shard, s.NodeID)
		to <- prometheus.MustNewConstMetric(standbyLagSeconds, gauge, s.Lag.Seconds(), r.id, shard, s.NodeID)
		to <- prometheus.MustNewConstMetric(standbyConnected, gauge, number(!s.ConnectedAt.IsZero()), r.id, shard, s.NodeID)
	}
	if p := r.primary; p != nil {
		to <- prometheus.MustNewConstMetric(ownLagBytes, gauge, float64(p.LagBytes), r.id, shard)
		to <- prometheus.MustNewConstMetric(ownLagSeconds, gauge, p.Lag.Seconds(), r.id, shard)
	}
}
