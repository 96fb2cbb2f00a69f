package detour

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Outage describes a link whose direct route does not answer.
type Outage struct {
	Peer    string
	Address string
	Via     string // the carriers, separated by commas; empty if no route answers
	Since   time.Time
}

// Outages lists the links in use that are down, by peer and address. A stopped process on a machine that answers is
// not among them.
func (d *Dialer) Outages() (outages []Outage) {
	members := d.members.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	for addr, l := range d.links {
		o := Outage{Peer: members.name(addr), Address: addr, Since: l.since}
		if l.down.IsZero() {
			o.Via = members.describe(l.way.route)
		}
		if o.Via != "" || !l.down.IsZero() {
			outages = append(outages, o)
		}
	}
	slices.SortFunc(outages, func(a, b Outage) int { return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Address, b.Address)) })
	return outages
}

// describe names the carriers of a route.
func (d *directory) describe(r route) string {
	names := make([]string, len(r))
	for i, door := range r {
		names[i] = d.name(door)
	}
	return strings.Join(names, ", ")
}

var linkDown = prometheus.NewDesc("helios_link_down", "1 for each address of the cluster that this process cannot reach directly; via names the detour, if there is one.",
	[]string{"process", "peer", "address", "via"}, nil)

// Describe implements prometheus.Collector.
func (*Dialer) Describe(to chan<- *prometheus.Desc) { to <- linkDown }

// Collect implements prometheus.Collector.
func (d *Dialer) Collect(to chan<- prometheus.Metric) {
	for _, o := range d.Outages() {
		to <- prometheus.MustNewConstMetric(linkDown, prometheus.GaugeValue, 1, d.members.Load().self.Name, o.Peer, o.Address, o.Via)
	}
}
