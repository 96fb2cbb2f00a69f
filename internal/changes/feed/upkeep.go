package feed

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
)

const (
	inspectEvery = 10 * time.Second
	warnEvery    = 10 * time.Minute
)

// Run renews this process's leases until ctx ends. With inspect it also records which pins are
// lost, drops abandoned ones, and warns of those that have reached half their maximum age.
func (p *Pins) Run(ctx context.Context, inspect bool) {
	var inspector sync.WaitGroup
	defer inspector.Wait()
	if inspect {
		warned := map[string]time.Time{}
		inspector.Go(func() { every(ctx, inspectEvery, func() { p.inspect(ctx, warned) }) })
	}
	every(ctx, renewEvery, func() { p.renew(ctx) })
}

func every(ctx context.Context, interval time.Duration, f func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			f()
		case <-ctx.Done():
			return
		}
	}
}

func (p *Pins) renew(ctx context.Context) {
	p.mu.Lock()
	leased := maps.Clone(p.mu.leased)
	p.mu.Unlock()
	for name, pid := range leased {
		p.update(ctx, name, func(pin *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
			if p.leasedTo(pin, pid) {
				pin.Lease = p.lease(pid, now)
			}
			return pin, nil
		})
	}
}

// update is an edit that the next round repeats if it fails.
func (p *Pins) update(ctx context.Context, name string, edit history.Edit) {
	if err := p.o.Source.UpdatePin(ctx, name, false, edit); err != nil && ctx.Err() == nil {
		p.o.Logger.Debug("update a pin", "pin", name, "err", err)
	}
}

func (p *Pins) inspect(ctx context.Context, warned map[string]time.Time) {
	state, err := p.o.Source.Pins(ctx)
	if err != nil {
		p.last.Store(nil)
		return
	}
	p.last.Store(&state)
	maps.DeleteFunc(warned, func(_ string, at time.Time) bool { return time.Since(at) > warnEvery })
	for _, pin := range state.Pins {
		_, quiet := warned[pin.Name]
		switch age := pin.Age(state.Now); {
		case pin.Lost && !pin.Temporary:
		case p.orphaned(&pin, state.Now) || !pin.Lost && !state.Readable(&pin):
			p.update(ctx, pin.Name, func(pin *history.Pin, now hlc.Timestamp) (*history.Pin, error) {
				if pin == nil || p.orphaned(pin, now) {
					return nil, nil
				}
				if !pin.Lost && !state.Readable(pin) {
					pin.Lost = true
					p.o.Logger.Warn("a replication slot or pin is lost", "pin", pin.Name, "age", age)
				}
				return pin, nil
			})
		case !quiet && !pin.Lost && 2*age.Milliseconds() > pin.MaxAgeMs:
			warned[pin.Name] = time.Now()
			p.o.Logger.Warn("a replication slot or pin has reached half of helios.max_pin_age", "pin", pin.Name, "age", age)
		}
	}
}

var (
	pinAge    = prometheus.NewDesc("helios_pin_age_seconds", "How far a replication slot or pin is behind the present.", []string{"pin"}, nil)
	pinLost   = prometheus.NewDesc("helios_pin_lost", "1 if a replication slot or pin can no longer be read, so that its consumer must begin again.", []string{"pin"}, nil)
	pinMaxAge = prometheus.NewDesc("helios_pin_max_age_seconds", "Age at which a replication slot or pin is lost.", []string{"pin"}, nil)
)

// Describe implements prometheus.Collector.
func (p *Pins) Describe(to chan<- *prometheus.Desc) {
	to <- pinAge
	to <- pinMaxAge
	to <- pinLost
}

// Collect implements prometheus.Collector. Temporary pins are left out, because their names vary.
func (p *Pins) Collect(to chan<- prometheus.Metric) {
	state := p.last.Load()
	if state == nil {
		return
	}
	for _, pin := range state.Pins {
		if !pin.Temporary {
			lost := 1.0
			if state.Readable(&pin) {
				lost = 0
			}
			to <- prometheus.MustNewConstMetric(pinLost, prometheus.GaugeValue, lost, pin.Name)
			to <- prometheus.MustNewConstMetric(pinAge, prometheus.GaugeValue, pin.Age(state.Now).Seconds(), pin.Name)
			to <- prometheus.MustNewConstMetric(pinMaxAge, prometheus.GaugeValue, float64(pin.MaxAgeMs)/1000, pin.Name)
		}
	}
}
