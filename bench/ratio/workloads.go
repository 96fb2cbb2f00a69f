package main

import (
	"context"
	"fmt"
	"time"
)

// workloads lists the rows of the headline table, except those that need pgvector.
func workloads(o options) []benchmark {
	throughput := func(name string, data dataset, clients int, script string) benchmark {
		return benchmark{
			name: fmt.Sprintf("%s, %d clients", name, clients), unit: "per second", data: data,
			run: func(ctx context.Context, o options, s *server) (float64, error) {
				return bench(ctx, o, s, script, clients, o.seconds)
			},
		}
	}
	latency := func(name, script string) benchmark {
		return benchmark{
			name: name, unit: "ms", lower: true, data: indexedFacts,
			run: func(ctx context.Context, o options, s *server) (float64, error) {
				rate, err := bench(ctx, o, s, script, 1, o.seconds)
				return 1000 / rate, err
			},
		}
	}
	brief := func(b benchmark) benchmark { b.brief = true; return b }
	return []benchmark{
		brief(throughput("point select", accounts, 8, pointSelect)),
		throughput("point select", accounts, 32, pointSelect),
		throughput("single-row update", accounts, 8, singleUpdate),
		throughput("pgbench simple-update", bank, 8, transaction("")),
		brief(throughput("pgbench TPC-B", bank, 8, transaction(tellerAndBranch))),
		brief(throughput("job queue with SKIP LOCKED", queue, 4, queueScript)),
		throughput("order entry after TPC-C", orderEntry, 8, orderEntryScript),
		{name: "COPY", unit: "rows per second", run: func(ctx context.Context, _ options, s *server) (float64, error) { return copyRows(ctx, s) }},
		{name: "DROP TABLE of 200,000 rows", unit: "ms", lower: true, run: func(ctx context.Context, _ options, s *server) (float64, error) {
			if _, err := copyRows(ctx, s); err != nil {
				return 0, err
			}
			took, err := elapsed(ctx, s, "DROP TABLE copied")
			return 1000 * took, err
		}},
		{name: "TRUNCATE of 200,000 rows", unit: "ms", lower: true, run: func(ctx context.Context, _ options, s *server) (float64, error) {
			if _, err := copyRows(ctx, s); err != nil {
				return 0, err
			}
			took, err := elapsed(ctx, s, "TRUNCATE copied")
			return 1000 * took, err
		}},
		latency("100 rows by a secondary index", rangeScan("day", o.rows)),
		latency("100 rows by the primary key", rangeScan("id", o.rows)),
		latency("20 rows, each with a count in a subquery", "SELECT t.id, (SELECT count(*) FROM facts f WHERE f.thing = t.id) FROM things t ORDER BY t.id LIMIT 20;\n"),
		latency("aggregate over "+significant(float64(o.rows), 3)+" rows", aggregateQuery),
		latency("the same rows joined to a tenth as many", joinQuery),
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

// elapsed returns the seconds that statements take.
func elapsed(ctx context.Context, s *server, statements ...string) (float64, error) {
	began := time.Now()
	err := execute(ctx, s.url, statements...)
	return time.Since(began).Seconds(), err
}
