package subscription

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

func TestHealth(t *testing.T) {
	for _, c := range []struct {
		enabled bool
		state   health
		want    float64 // -1 for no series
	}{
		{true, health{up: true}, 1},
		{true, health{}, 0},
		{false, health{ended: true}, 0},            // an error has disabled it
		{false, health{up: true, ended: true}, -1}, // the operator has
		{true, health{ended: true}, -1},            // another process runs it now
	} {
		first, _, err := catalog.Bootstrap("db", "helios", "")
		if err != nil {
			t.Fatal(err)
		}
		edit, db := catalog.NewEdit(first), first.Database()
		db.Subscriptions = []catalog.Subscription{{OID: 17000, Name: "sub", Enabled: c.enabled}}
		edit.PutDatabase(db)
		h := &Health{Catalog: edit.Catalog}
		h.set(subscription{db.Subscriptions[0], db.OID}, c.state)
		registry := prometheus.NewRegistry()
		registry.MustRegister(h)
		families, err := registry.Gather()
		got := -1.0
		if len(families) > 0 {
			got = families[0].GetMetric()[0].GetGauge().GetValue()
		}
		if err != nil || got != c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
