package recall

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Tables go by OID, because a scraper is not entitled to their names.
func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("helios_vector_recall_"+name, help, []string{"table_oid", "target"}, nil)
}

var (
	observed  = describe("observed", "Mean recall of the sampled searches of a table.")
	shortfall = describe("shortfall", "By how much the upper end of the confidence interval of the observed recall is below the target.")
	aimed     = describe("effective_target", "Recall that searches plan for in order to reach the target.")
)

// freshFor is how long an estimate is exported after its last check.
const freshFor = time.Hour

// Describe implements prometheus.Collector.
func (m *Monitor) Describe(to chan<- *prometheus.Desc) {
	to <- observed
	to <- shortfall
	to <- aimed
}

// Collect implements prometheus.Collector. Of the shapes of a table's searches, each gauge shows the worst.
func (m *Monitor) Collect(to chan<- prometheus.Metric) {
	type worst struct {
		aim, mean, high float64
		fresh           bool
	}
	tables := map[Key]worst{}
	for _, s := range m.Statuses() {
		key := Key{Table: s.Table, Target: s.Target}
		w, ok := tables[key]
		if !ok {
			w.mean, w.high = 1, 1
		}
		if w.aim = max(w.aim, s.Aim); s.Samples > 0 && time.Since(s.CheckedAt) < freshFor {
			_, high := s.Interval()
			w.mean, w.high, w.fresh = min(w.mean, s.Mean()), min(w.high, high), true
		}
		tables[key] = w
	}
	for s, w := range tables {
		gauge := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value,
				strconv.FormatUint(uint64(s.Table), 10), strconv.FormatFloat(s.Target, 'g', -1, 64))
		}
		if gauge(aimed, w.aim); w.fresh {
			gauge(observed, w.mean)
			gauge(shortfall, max(0, s.Target-w.high))
		}
	}
}
