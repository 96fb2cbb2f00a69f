package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// interferenceItems measure a small writer beside large work on another table, against the same
// writer on the idle server.
func interferenceItems() (list []*item) {
	for _, large := range []struct{ name, statement string }{
		{"load", "INSERT INTO bulk SELECT -id, n, filler FROM bulk"},
		{"update", "UPDATE bulk SET n = n + 1"},
		{"index", "CREATE INDEX ON bulk (n)"},
		{"truncate", "TRUNCATE bulk"},
	} {
		list = append(list, standardItem("writer-p99/during="+large.name, "x of idle", true, 0, accounts,
			func(ctx context.Context, o options, s *server) (float64, error) {
				idle, busy, err := besideLarge(ctx, o, s, large.statement, writeInterval)
				return float64(percentile99(busy)) / float64(percentile99(idle)), err
			}))
	}
	return append(list, standardItem("writer-rate/during=truncate", "x of idle", false, 0, accounts,
		func(ctx context.Context, o options, s *server) (float64, error) {
			idle, busy, err := besideLarge(ctx, o, s, "TRUNCATE bulk", 0)
			return float64(mean(idle)) / float64(mean(busy)), err
		}))
}

// writeInterval paces the small writer. Its latencies count from the time at which each write was due,
// so that one long stall weighs as much as all the writes that it delays.
const writeInterval = 10 * time.Millisecond

// besideLarge returns the writer's latencies on the idle server, and from the start of a statement on
// the table bulk until -seconds after its end, which covers the work that follows its commit.
func besideLarge(ctx context.Context, o options, s *server, statement string, interval time.Duration) (idle, busy []time.Duration, err error) {
	err = table(ctx, s, "bulk", "id bigint PRIMARY KEY, n integer NOT NULL, filler char(84)", o.rows*6/10,
		func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t%d\t\n", n+1, n%1000) })
	if err = cmp.Or(err, quiesce(ctx, []*server{s})); err != nil {
		return nil, nil, err
	}
	length := time.Duration(o.seconds) * time.Second
	if idle, err = writeUntil(ctx, s, interval, time.After(length)); err != nil {
		return nil, nil, err
	}
	end := make(chan time.Time)
	var group errgroup.Group
	group.Go(func() error {
		defer close(end)
		err := execute(ctx, s.url, statement)
		time.Sleep(length)
		return err
	})
	busy, err = writeUntil(ctx, s, interval, end)
	return idle, busy, cmp.Or(group.Wait(), err)
}

// writeUntil updates single rows, one in each interval or, with 0, as fast as it can. It returns their latencies.
func writeUntil(ctx context.Context, s *server, interval time.Duration, end <-chan time.Time) (latencies []time.Duration, err error) {
	conn, err := pgx.Connect(ctx, s.url)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	for due := time.Now(); ; due = due.Add(interval) {
		if time.Sleep(time.Until(due)); interval == 0 {
			due = time.Now()
		}
		if _, err := conn.Exec(ctx, "UPDATE accounts SET balance = balance + 1 WHERE id = $1", len(latencies)%accountRows+1); err != nil {
			return nil, err
		}
		latencies = append(latencies, time.Since(due))
		select {
		case <-end:
			return latencies, nil
		default:
		}
	}
}

func percentile99(latencies []time.Duration) time.Duration {
	if len(latencies) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(latencies))[len(latencies)*99/100]
}

func mean(latencies []time.Duration) (sum time.Duration) {
	for _, d := range latencies {
		sum += d
	}
	return sum / time.Duration(max(1, len(latencies)))
}
