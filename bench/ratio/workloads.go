package main

import (
	"context"
	"fmt"
	"time"
)

// workloads lists the rows of the headline table, except the everyday transactions and those that need pgvector.
func workloads(o options) []benchmark {
	latency := func(name, script string) benchmark {
		return benchmark{
			name: name, unit: "ms", lower: true,
			enter: onEachServer(indexedFacts, reads, func(ctx context.Context, o options, s *server) (float64, error) {
				rate, err := bench(ctx, o, s, script, 1)
				return 1000 / rate, err
			}),
		}
	}
	afterCopy := func(command string) benchmark {
		return benchmark{
			name: command + " of 200,000 rows", unit: "ms", lower: true,
			enter: onEachServer(dataset{}, writes, repeated(func(ctx context.Context, _ options, s *server) (float64, error) {
				if _, err := copyRows(ctx, s); err != nil {
					return 0, err
				}
				took, err := elapsed(ctx, s, command+" copied")
				return 1000 * took, err
			})),
		}
	}
	jobs := throughput("job queue with SKIP LOCKED", queue, writes, 4, queueScript) // Citus refuses it
	jobs.section = transactions
	return []benchmark{
		throughput("point select", accounts, reads, 32, pointSelect),
		throughput("pgbench simple-update", bank, writes, 8, transaction("")),
		jobs,
		throughput("order entry after TPC-C", orderEntry, writes, 8, orderEntryScript),
		{name: "COPY", unit: "rows per second", enter: onEachServer(dataset{}, writes, repeated(func(ctx context.Context, _ options, s *server) (float64, error) {
			return copyRows(ctx, s)
		}))},
		afterCopy("DROP TABLE"),
		afterCopy("TRUNCATE"),
		latency("100 rows by a secondary index", rangeScan("day", o.rows)),
		latency("100 rows by the primary key", rangeScan("id", o.rows)),
		latency("20 rows, each with a count in a subquery", "SELECT t.id, (SELECT count(*) FROM facts f WHERE f.thing = t.id) FROM things t ORDER BY t.id LIMIT 20;\n"),
		latency("aggregate over "+significant(float64(o.rows), 3)+" rows", aggregateQuery),
		latency("the same rows joined to a tenth as many", joinQuery),
	}
}

// throughput is the rate of a pgbench script.
func throughput(name string, data dataset, writing bool, clients int, script string) benchmark {
	return benchmark{
		name: fmt.Sprintf("%s, %d clients", name, clients), unit: "per second",
		enter: onEachServer(data, writing, func(ctx context.Context, o options, s *server) (float64, error) {
			return bench(ctx, o, s, script, clients)
		}),
	}
}

// repeated returns the median of five runs of a statement, one of which is too short for a steady figure.
func repeated(run work) work {
	return func(ctx context.Context, o options, s *server) (_ float64, err error) {
		figures := make([]float64, 5)
		for i := range figures {
			if figures[i], err = run(ctx, o, s); err != nil {
				return 0, err
			}
		}
		return median(figures), nil
	}
}

// Whether a workload writes.
const reads, writes = false, true

// onEachServer returns a benchmark.enter whose contenders all do the same work. PostgreSQL without a standby
// takes part only in writes, because a standby does not change its reads.
func onEachServer(data dataset, writing bool, run work) func(context.Context, options, *field) ([]*contender, error) {
	return func(ctx context.Context, o options, f *field) (all []*contender, err error) {
		for _, s := range f.all() {
			if s == f.alone && !writing {
				continue
			}
			if err := ready(ctx, o, s, data); err != nil {
				return nil, err
			}
			all = append(all, &contender{name: f.nameOf(s), server: s, turn: func(ctx context.Context) (float64, error) { return run(ctx, o, s) }})
		}
		return all, nil
	}
}

const queueScript = `INSERT INTO jobs (payload) SELECT 'x' FROM generate_series(1, 20);
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED);
`

var (
	queue = dataset{"queue", func(ctx context.Context, _ options, s *server) error {
		return execute(ctx, s.url, "CREATE TABLE jobs (id bigserial PRIMARY KEY, at timestamptz DEFAULT now(), payload text)", "CREATE INDEX ON jobs (at)")
	}}
	indexedFacts = dataset{"facts with an index on the reference", func(ctx context.Context, o options, s *server) error {
		if err := ready(ctx, o, s, facts); err != nil {
			return err
		}
		return execute(ctx, s.url, "CREATE INDEX ON facts (thing)", "ANALYZE facts", "CHECKPOINT")
	}}
)

// elapsed returns the seconds that a statement takes on an open connection.
func elapsed(ctx context.Context, s *server, statement string) (float64, error) {
	conn, err := s.connection(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	err = conn.PgConn().Exec(ctx, statement).Close()
	return time.Since(began).Seconds(), err
}
