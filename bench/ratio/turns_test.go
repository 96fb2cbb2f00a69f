package main

import (
	"bufio"
	"context"
	"slices"
	"strings"
	"testing"
)

// scripted returns a contender whose turn number n has the figure rate(n).
func scripted(rate func(n int) float64) *contender {
	n := -1
	return &contender{server: &server{pids: func() []int { return nil }}, turn: func(context.Context) (float64, error) {
		n++
		return rate(n), nil
	}}
}

func TestInterleave(t *testing.T) {
	run := func(all ...*contender) error {
		return interleave(t.Context(), all, options{rounds: 4, stretch: 3}, false, func() error { return nil })
	}

	cold := scripted(func(n int) float64 { return float64(min(100*(n+1), 400)) })
	if err := run(cold); err != nil || !slices.Equal(cold.figures, []float64{400, 400, 400, 400}) {
		t.Errorf("a side that needs four turns to warm up: %v, %v", cold.figures, err)
	}

	level, decaying := scripted(func(int) float64 { return 100 }), scripted(func(n int) float64 { return 1000 / float64(n+1) })
	if err := run(level, decaying); err != nil || decaying.steady() || !level.steady() || len(level.figures) != 12 {
		t.Errorf("a side that slows down must get all rounds and stay unsteady: %v and %v, %v", level.figures, decaying.figures, err)
	}

	if err := run(scripted(func(n int) float64 { return float64(int(1) << n) })); err == nil {
		t.Error("a side whose rate never levels was measured")
	}
}

func TestReadProgress(t *testing.T) {
	reports := bufio.NewScanner(strings.NewReader(`progress: 100.500 s, 0.3 tps, lat 1 ms
progress: 101.000 s, 200.0 tps, lat 1 ms
progress: 102.000 s, 400.0 tps, lat 1 ms
pgbench: error: client 0 aborted
`))
	if transactions, seconds, err := readProgress(reports, 2); transactions != 500 || seconds != 1.5 || err != nil {
		t.Errorf("%v transactions in %v s, %v; want 500 in 1.5", transactions, seconds, err)
	}
	if _, _, err := readProgress(reports, 2); err == nil || !strings.Contains(err.Error(), "aborted") {
		t.Errorf("got %v, want pgbench's error", err)
	}
}

func TestAtRecallDiscardsRunsThatLostIt(t *testing.T) {
	for losses := range tunedRunsMax + 1 {
		runs := 0
		c := &contender{tune: func(context.Context) (bool, error) { return runs <= losses, nil }}
		err := atRecall(t.Context(), []*contender{c, {}}, func() error {
			runs++
			c.figures = append(c.figures, float64(runs))
			return nil
		})
		if (err != nil) != (losses == tunedRunsMax) || err == nil && (len(c.figures) != 1 || runs != losses+1) {
			t.Errorf("%d losses of recall: the figures of runs %v, and %v", losses, c.figures, err)
		}
	}
}
