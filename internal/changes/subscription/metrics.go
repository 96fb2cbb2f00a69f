package subscription

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

var subscriptionUp = prometheus.NewDesc("helios_subscription_up",
	"1 if a subscription that this process runs applies its changes; 0 while it fails, and once an error has disabled it.", []string{"database", "subscription"}, nil)

// Health is the metric of a process's subscriptions. The zero value is ready for use.
type Health struct {
	// Catalog returns the newest catalog, or nil while the process starts.
	Catalog func() *catalog.Catalog

	mu struct {
		sync.Mutex
		states map[types.OID]health
	}
}

type health struct {
	revision int // of the subscription that the applier ran
	up       bool
	ended    bool
}

func (h *Health) set(s subscription, state health) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.states == nil {
		h.mu.states = map[types.OID]health{}
	}
	if state.revision = s.Revision; state.revision >= h.mu.states[s.OID].revision { // its successor may have begun
		h.mu.states[s.OID] = state
	}
}

// Describe implements prometheus.Collector.
func (h *Health) Describe(to chan<- *prometheus.Desc) { to <- subscriptionUp }

// Collect implements prometheus.Collector.
func (h *Health) Collect(to chan<- prometheus.Metric) {
	cat := h.Catalog()
	if cat == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, db := range cat.Databases() {
		for _, s := range db.Subscriptions {
			state, known := h.mu.states[s.OID]
			if !known || state.ended && (state.up || s.Enabled) {
				continue
			}
			value := 0.0
			if state.up {
				value = 1
			}
			to <- prometheus.MustNewConstMetric(subscriptionUp, prometheus.GaugeValue, value, db.Name, s.Name)
		}
	}
}
