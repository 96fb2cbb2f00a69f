package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/test/vectordata"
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
	return []benchmark{
		throughput("point select", accounts, 8, pointSelect),
		throughput("point select", accounts, 32, pointSelect),
		throughput("single-row update", accounts, 8, singleUpdate),
		throughput("pgbench simple-update", bank, 8, transaction("")),
		throughput("pgbench TPC-B", bank, 8, transaction(tellerAndBranch)),
		throughput("job queue with SKIP LOCKED", queue, 4, queueScript),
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

// vectorWorkloads builds an HNSW index on the word vectors in dir and then searches it.
func vectorWorkloads(dir string) []benchmark {
	const recall, clients = 0.95, 8
	words := &corpus{name: "glove100", read: func() (vectordata.Set, error) { return readWords(dir) }}
	settings := map[*server]string{}
	build := dataset{"word vectors", func(ctx context.Context, _ options, s *server) error {
		_, err := words.indexed(ctx, s, none)
		return err
	}}
	return []benchmark{{
		name: "vector index on 100,000 rows", unit: "seconds", lower: true, once: true, data: build,
		run: func(ctx context.Context, _ options, s *server) (float64, error) {
			t, err := words.indexed(ctx, s, none)
			if err != nil {
				return 0, err
			}
			conn, err := pgx.Connect(ctx, s.url)
			if err != nil {
				return 0, err
			}
			defer conn.Close(ctx)
			began := time.Now()
			if _, err = conn.Exec(ctx, "SET maintenance_work_mem = '1GB'; CREATE INDEX ON "+t.name+" USING hnsw (v vector_l2_ops)"); err == nil {
				err = t.measured(ctx, conn)
			}
			return time.Since(began).Seconds(), err
		},
	}, {
		name: fmt.Sprintf("its ten nearest rows at recall %v, %d clients", recall, clients), unit: "per second", data: build,
		run: func(ctx context.Context, o options, s *server) (float64, error) {
			t, err := words.indexed(ctx, s, none)
			if err != nil {
				return 0, err
			}
			sides := make([]*side, clients)
			for i := range sides {
				if sides[i], err = t.connect(ctx, "id, label", "", words.Queries); err != nil {
					return 0, err
				}
				defer sides[i].conn.Close(ctx)
			}
			if settings[s] == "" {
				if err := sides[0].reach(ctx, recall, truth(words.Rows, words.Queries, anyRow)); err != nil {
					return 0, err
				}
				if sides[0].recall < recall {
					return 0, fmt.Errorf("recall is only %.3f with %s", sides[0].recall, sides[0].setting)
				}
				settings[s] = sides[0].setting
			}
			return searchRate(ctx, sides, settings[s], time.Duration(o.seconds)*time.Second)
		},
	}}
}

// searchRate returns the searches per second that all sides complete together.
func searchRate(ctx context.Context, sides []*side, setting string, length time.Duration) (float64, error) {
	var searches atomic.Int64
	var group errgroup.Group
	began := time.Now()
	for _, x := range sides {
		group.Go(func() error {
			_, err := x.conn.Exec(ctx, "SET "+setting)
			for err == nil && time.Since(began) < length {
				_, err = x.search(ctx, x.queries[searches.Add(1)%int64(len(x.queries))])
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return 0, err
	}
	return float64(searches.Load()) / time.Since(began).Seconds(), nil
}
