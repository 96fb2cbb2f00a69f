package shard

import (
	"fmt"
	"testing"
	"time"
)

// TestTenantLoadIsUnbiased has a tenant with many short statements, one with few long ones, and one with a single long one.
func TestTenantLoadIsUnbiased(t *testing.T) {
	type statements struct {
		count int
		each  time.Duration
	}
	for _, s := range []statements{{200_000, 10 * time.Microsecond}, {20_000, 300 * time.Microsecond}, {1, time.Second}} {
		var estimate float64
		for range s.count {
			if s.each >= drawSampleTime() {
				estimate += sampleWeight(s.each)
			}
		}
		if ratio := estimate / float64(s.count); ratio < 0.9 || ratio > 1.1 { // nine standard deviations
			t.Errorf("%+v: estimated as %.0f", s, estimate)
		}
	}
}

func TestTenantLogIsBounded(t *testing.T) {
	var l tenantLog
	now := time.Now()
	for i := range 3 * accessesKept {
		keys := []TenantKey{{Table: 1, Keyed: true, Key: fmt.Sprint(i)}, {Table: 1, Keyed: true, Key: "heavy"}}
		l.record(TenantLoad{Statements: 1, Running: time.Millisecond}, keys, now)
	}
	if got := l.heaviest(3, now.Add(accessWindow)); len(got) != 3 || got[0].Key != "heavy" || len(l.ring.mu.samples) > accessesKept {
		t.Errorf("%d samples give %+v", len(l.ring.mu.samples), got)
	}
	if got := l.heaviest(3, now.Add(2*accessWindow)); len(got) > 0 {
		t.Errorf("after a minute, %+v is left", got)
	}
}
