package deferral

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestReportText(t *testing.T) {
	const text = "QAAAAD6AAAC/gAAAPwAAAA==" // it may never change
	report := Report{Rule{2, 0.25}, []Candidate{{-1, 0.5}}}
	if got, err := ParseReport(text); report.String() != text || err != nil || !reflect.DeepEqual(got, report) {
		t.Errorf("wrote %q, and read %+v, %v", report, got, err)
	}
	for _, malformed := range []string{"?", "QAAAAD6AAAA=", text + "AAAA"} {
		if _, err := ParseReport(malformed); err == nil {
			t.Errorf("%q is accepted", malformed)
		}
	}
}

// TestLastPassIsEnough holds the two properties on which a router ends a search: nearer rows beat what farther ones did, and a
// trimmed report contests whatever the whole one does.
func TestLastPassIsEnough(t *testing.T) {
	distance := rapid.Float64Range(-4, 4)
	candidate := rapid.Custom(func(t *rapid.T) Candidate {
		return Candidate{float32(distance.Draw(t, "bound")), rapid.Float32Range(0, 2).Draw(t, "margin")}
	})
	rapid.Check(t, func(t *rapid.T) {
		found := rapid.SliceOfN(distance, 1, 100).Draw(t, "found")
		k := rapid.IntRange(1, len(found)).Draw(t, "k")
		report := Report{Rule{2, rapid.Float32Range(0, 0.05).Draw(t, "slack")}, rapid.SliceOfN(candidate, 1, 5).Draw(t, "deferred")}
		rivals := RivalsAmong(found, k)
		if len(rivals) > sampled || float64(rivals[len(rivals)-1]) < found[k-1] || RivalsAmong(found, len(found)+1) != nil {
			t.Fatalf("the rivals are %v", rivals)
		}
		contested := report.Contests(rivals)
		nearer := RivalsAmong(slices.Concat(found, rapid.SliceOf(distance).Draw(t, "more")), k)
		if !contested && report.Contests(nearer) {
			t.Errorf("%v are contested, but not %v", nearer, rivals)
		}
		if report.Trim(2); contested && !report.Contests(rivals) {
			t.Errorf("%v does not contest %v", report, rivals)
		}
	})
}
