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

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(to chan<- prometheus.Metric) {
	for _, s := range m.Statuses() {
		gauge := func(d *prometheus.Desc, value float64) {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value,
				strconv.FormatUint(uint64(s.Table), 10), strconv.FormatFloat(s.Target, 'g', -1, 64))
		}
		if gauge(aimed, s.Aim); s.Samples > 0 && time.Since(s.CheckedAt) < freshFor {
			_, high := s.Interval()
			gauge(observed, s.Mean())
			gauge(shortfall, max(0, s.Target-high))
		}
	}
}
