package sqlmetrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

// Connections is a collector of the connection counts that the function returns.
type Connections func() ConnectionCounts

// ConnectionCounts describes a SQL port.
type ConnectionCounts struct {
	Clients, Peers, Limit int
	Accepted, Refused     int64
}

var (
	clientConnections = describe("sql_connections", "Open connections of clients.")
	connectionLimit   = describe("sql_max_connections", "Value of max_connections.")
	peerConnections   = describe("sql_peer_connections", "Open connections of routers and nodes, which max_connections does not count.")
	acceptedTotal     = describe("sql_connections_accepted_total", "Connections accepted on the SQL port.")
	refusedTotal      = describe("sql_connections_refused_total", "Connections closed by a limit or a failed login.")
)

// Describe implements prometheus.Collector.
func (Connections) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{clientConnections, connectionLimit, peerConnections, acceptedTotal, refusedTotal} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (read Connections) Collect(to chan<- prometheus.Metric) {
	c := read()
	to <- prometheus.MustNewConstMetric(clientConnections, prometheus.GaugeValue, float64(c.Clients))
	to <- prometheus.MustNewConstMetric(connectionLimit, prometheus.GaugeValue, float64(c.Limit))
	to <- prometheus.MustNewConstMetric(peerConnections, prometheus.GaugeValue, float64(c.Peers))
	to <- prometheus.MustNewConstMetric(acceptedTotal, prometheus.CounterValue, float64(c.Accepted))
	to <- prometheus.MustNewConstMetric(refusedTotal, prometheus.CounterValue, float64(c.Refused))
}
