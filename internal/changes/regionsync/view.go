package regionsync

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// report is a region as this process sees it.
type report struct {
	member
	role, state, problem string
	local                bool
	lag                  time.Duration // the age of the oldest local commit that it has not applied
}

func (a *Agent) reports(ctx context.Context) (self status, out []report, err error) {
	if self, err = a.status(ctx); err != nil || self.Group.ID == "" {
		return self, []report{{member: self.Self, role: "none", state: "joining", problem: self.Error, local: true}}, err
	}
	s, err := a.o.Host.OpenLocal(ctx, catalog.DatabaseOID, "", readerName)
	if err != nil {
		return self, nil, err
	}
	defer s.Close()
	responding := a.peers.responding(self.Self.ID)
	for _, m := range self.Group.active() {
		r := report{member: m, role: "branch", state: "active", local: m.ID == self.Self.ID}
		if m.ID == self.Group.term().Trunk {
			r.role = "trunk"
		}
		theirs := self
		if !r.local {
			theirs, _ = a.peers.lastHeard(m.ID)
		}
		switch r.problem = theirs.Error; {
		case !r.local && !slices.ContainsFunc(responding, func(s status) bool { return s.Self.ID == m.ID }):
			r.state, r.problem = "unreachable", ""
		case theirs.Stale || theirs.Group.ID != self.Group.ID:
			r.state = "copying"
		}
		rows, err := s.Query(ctx, "SELECT number FROM helios.region_queue WHERE queue = 'outbox' AND number > $1 ORDER BY number LIMIT 1", number(theirs.Group.Merged[self.Self.ID]))
		if err != nil {
			return self, nil, err
		}
		if len(rows) > 0 && !r.local {
			at, _ := strconv.ParseUint(*rows[0][0], 10, 64) // a bigint
			r.lag = max(0, time.Since(time.UnixMilli(hlc.Timestamp(at).Millis()))).Round(time.Millisecond)
		}
		out = append(out, r)
	}
	return self, out, nil
}

// Rows returns the view helios.regions. Errors can quote rows, so only superusers get them.
func (a *Agent) Rows(ctx context.Context, superuser bool) (rows []types.Row, err error) {
	self, reports, err := a.reports(ctx)
	for _, r := range reports {
		problem := types.Null
		if superuser && r.problem != "" {
			problem = types.Text(r.problem)
		}
		rows = append(rows, types.Row{
			types.Text(r.Name), types.Int(int64(r.Number)), types.Text(strings.Join(r.Endpoints, ",")), types.Text(r.role), types.Text(r.state),
			types.Bool(r.local), types.Int(r.lag.Milliseconds()), types.Text(string(self.Group.Strategy)), problem,
		})
	}
	return rows, err
}

var (
	regionUp    = prometheus.NewDesc("helios_region_up", "1 if a region responds and replicates without an error.", []string{"region"}, nil)
	regionTrunk = prometheus.NewDesc("helios_region_trunk", "1 for the region that is the trunk.", []string{"region"}, nil)
	regionLag   = prometheus.NewDesc("helios_region_lag_seconds", "Age of the oldest local commit that a region has not applied.", []string{"region"}, nil)
)

// Describe implements prometheus.Collector.
func (a *Agent) Describe(to chan<- *prometheus.Desc) {
	to <- regionUp
	to <- regionTrunk
	to <- regionLag
}

// Collect implements prometheus.Collector. A nil agent has no metrics.
func (a *Agent) Collect(to chan<- prometheus.Metric) {
	if a == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, reports, err := a.reports(ctx)
	if err != nil {
		return
	}
	one := map[bool]float64{true: 1}
	for _, r := range reports {
		to <- prometheus.MustNewConstMetric(regionUp, prometheus.GaugeValue, one[r.state == "active" && r.problem == ""], r.Name)
		to <- prometheus.MustNewConstMetric(regionTrunk, prometheus.GaugeValue, one[r.role == "trunk"], r.Name)
		to <- prometheus.MustNewConstMetric(regionLag, prometheus.GaugeValue, r.lag.Seconds(), r.Name)
	}
}
