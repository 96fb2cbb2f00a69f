package explain

import (
	"fmt"

	"github.com/heliosdb/helios/internal/monitor/stmttrace"
)

// traceProperties returns the parts of a trace that a statement has: no round trips on a single node,
// no commit after a read.
func traceProperties(t stmttrace.Summary) (out []property) {
	if t.RoundTrips > 0 {
		var shards [][]property
		for _, s := range t.Shards {
			shards = append(shards, []property{{name: "Shard", value: s.ID}, {name: "Requests", value: s.Requests}, {name: "Time", value: millis(s.Time.Seconds() * 1000)}})
		}
		out = append(out, property{name: "Round Trips", value: t.RoundTrips}, property{name: "Shards", value: shards})
	}
	if t.LockWait > 0 {
		out = append(out, property{name: "Lock Wait Time", value: millis(t.LockWait.Seconds() * 1000)})
	}
	if t.Commit > 0 {
		out = append(out, property{name: "Commit Time", value: millis(t.Commit.Seconds() * 1000)})
	}
	return out
}

// traceLines is traceProperties for the text format.
func traceLines(t stmttrace.Summary) (lines []string) {
	for _, p := range traceProperties(t) {
		switch v := p.value.(type) {
		case int:
			lines = append(lines, fmt.Sprintf("%s: %d", p.name, v))
		case millis:
			lines = append(lines, fmt.Sprintf("%s: %.3f ms", p.name, float64(v)))
		default:
			for _, s := range t.Shards {
				lines = append(lines, fmt.Sprintf("  Shard %d: requests=%d time=%.3f ms", s.ID, s.Requests, s.Time.Seconds()*1000))
			}
		}
	}
	return lines
}
