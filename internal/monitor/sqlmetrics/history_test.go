package sqlmetrics

import (
	"math"
	"testing"
	"time"
)

func TestHistory(t *testing.T) {
	a, b, start := NewStatements(), NewStatements(), time.Unix(1_000_000, 0)
	a.Observe(0, start.Add(-historyLength*intervalSeconds*time.Second), time.Minute, nil) // its slot is reused
	b.Observe(0, start.Add(-time.Hour+time.Minute), time.Minute, nil)                     // too old
	for range 90 {
		a.Observe(0, start, 750*time.Microsecond, []uint16{1})
	}
	for range 10 {
		b.Observe(1, start.Add(4*time.Second), 75*time.Millisecond, []uint16{1, 2})
	}
	b.Error("23505", start)
	now := start.Add(6 * time.Second)
	a.Observe(0, now, time.Second, nil) // its interval is incomplete

	rows := HistoryRows([]Load{a.Load(), b.Load()}, now)
	last := rows[len(rows)-1]
	if last[2].AsInt() != 100 || last[3].AsInt() != 1 || math.Abs(last[4].AsFloat()-0.778) > 0.001 || math.Abs(last[5].AsFloat()-75) > 0.001 {
		t.Errorf("statements %d, errors %d, p50 %v, p95 %v", last[2].AsInt(), last[3].AsInt(), last[4].AsFloat(), last[5].AsFloat())
	}
	for i, row := range rows[:len(rows)-1] {
		if row[2].AsInt() != 0 || !row[4].IsNull() {
			t.Errorf("interval %d has %d statements", i, row[2].AsInt())
		}
	}
	if got := b.Load().Shards; got[1] != 10 || got[2] != 10 {
		t.Errorf("statements per shard: %v", got)
	}
}
