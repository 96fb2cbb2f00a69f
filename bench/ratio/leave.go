package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	leaveKept     = 0.5 // of its rate that an application must keep while a table leaves, and afterwards
	leaveRowBytes = 30  // less than a row of pgbench_accounts takes, so that only this table is too large
	leaveLimit    = 15 * time.Minute
)

// leave runs TPC-B on a group, and lets its accounts leave. It prints the rates before, during and after the
// copy, and fails if the median of a later phase is below leaveKept of the first.
func leave(ctx context.Context, w *world) error {
	s, err := w.start(ctx, autoSetup)
	if err != nil {
		return err
	}
	if err := ready(ctx, w.o, s, pgbenchTables); err != nil {
		return err
	}
	if err := errors.Join(execute(ctx, s.url, "ANALYZE"), quiesce(ctx, []*server{s})); err != nil {
		return err
	}
	fmt.Println("| second | pgbench_accounts | transactions a second |\n|--:|---|--:|")
	rates, began := map[string][]float64{}, time.Now()
	for step := 0; len(rates["done"]) < w.o.rounds; step++ {
		if step == w.o.rounds+1 {
			if err := execute(ctx, s.url, fmt.Sprintf("CALL helios.set_auto_placement('on', table_bytes => %d)", pgbenchScale(w.o)*100_000*leaveRowBytes)); err != nil {
				return err
			}
		}
		rate, phase, err := leaveStep(ctx, w.o, s)
		if err != nil {
			return err
		}
		if phase == "failed" || time.Since(began) > leaveLimit {
			return fmt.Errorf("the table has not left its group: it is %s", phase)
		}
		if fmt.Printf("| %.0f | %s | %s |\n", time.Since(began).Seconds(), phase, number(rate)); step > 0 { // step 0 is the warm-up
			rates[phase] = append(rates[phase], rate)
		}
	}
	before := median(rates["grouped"])
	during, after := median(rates["copying"])/before, median(rates["done"])/before
	fmt.Printf("\nOf the rate in the group: %.2f during the copy (%.2f in its slowest step), and %.2f afterwards.\n", during, slices.Min(rates["copying"])/before, after)
	if min(during, after) < leaveKept {
		return fmt.Errorf("the rate fell below %.2f", leaveKept)
	}
	return nil
}

// leaveStep runs TPC-B once. A step in which the table's state changes counts as copying.
func leaveStep(ctx context.Context, o options, s *server) (rate float64, phase string, err error) {
	conn, err := pgx.Connect(ctx, s.url)
	if err != nil {
		return 0, "", err
	}
	defer conn.Close(ctx)
	const state = "SELECT coalesce(min(state), 'grouped') FROM helios.placement_decisions WHERE table_name = 'pgbench_accounts' AND state <> 'waiting'"
	var first string
	if err := conn.QueryRow(ctx, state).Scan(&first); err != nil {
		return 0, "", err
	}
	if rate, err = benchOnce(ctx, o, s, pgbenchScript(pgbenchScale(o)), 8, o.seconds); err != nil {
		return 0, "", err
	}
	if err = conn.QueryRow(ctx, state).Scan(&phase); phase != first {
		phase = "copying"
	}
	return rate, phase, err
}
