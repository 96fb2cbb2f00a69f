package sqlmetrics

import "github.com/prometheus/client_golang/prometheus"

// Certificates is a collector of when the certificates of a SQL port expire, in Unix seconds.
type Certificates func() (server, authority float64)

var certificateExpiry = prometheus.NewDesc("helios_certificate_expiry_timestamp_seconds",
	"When the server certificate, or the authority of client certificates, expires; infinite without one.", []string{"certificate"}, nil)

// Describe implements prometheus.Collector.
func (Certificates) Describe(to chan<- *prometheus.Desc) { to <- certificateExpiry }

// Collect implements prometheus.Collector.
func (c Certificates) Collect(to chan<- prometheus.Metric) {
	server, authority := c()
	to <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, server, "server")
	to <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, authority, "authority")
}
