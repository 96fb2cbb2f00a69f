package repair

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	pendingShards = prometheus.NewDesc("helios_repair_pending_shards", "Shards that have lost commits and are not reconciled yet.", nil, nil)
	conflicts     = prometheus.NewDesc("helios_repair_conflicts", "Conflicts that the last repair has left for a person to decide.", nil, nil)
)

// Describe implements prometheus.Collector.
func (r *Repairer) Describe(to chan<- *prometheus.Desc) {
	to <- pendingShards
	to <- conflicts
}

// Collect implements prometheus.Collector. It reports nothing while the control store is silent.
func (r *Repairer) Collect(to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), storeWait)
	defer cancel()
	if status, err := r.Status(ctx); err == nil {
		to <- prometheus.MustNewConstMetric(pendingShards, prometheus.GaugeValue, float64(len(status.Pending)))
		to <- prometheus.MustNewConstMetric(conflicts, prometheus.GaugeValue, float64(len(status.Conflicts)))
	}
}
