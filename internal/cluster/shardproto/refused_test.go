package shardproto

import "testing"

func TestRefused(t *testing.T) {
	if got := RefusedAt([]float64{-2, 0.1, 3}); got != "=-2,0.1,3" {
		t.Errorf("the report is %q", got)
	}
	for report, want := range map[Refused]int{"=-2,0.1,3": 2, RefusedAt(nil): 0, RefusedUnknown: -1, "": -1, "=1,x": -1} {
		if got, known := report.Within(0.1); known != (want >= 0) || known && got != want {
			t.Errorf("%q has %d rows within 0.1, known %t; want %d", report, got, known, want)
		}
	}
}
