package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// work measures one round of an item on a server.
type work func(ctx context.Context, o options, s *server) (float64, error)

// standardItem compares the standard set-up with PostgreSQL. first is the ratio that is wanted.
func standardItem(name, unit string, lower bool, first float64, d dataset, run work) *item {
	it := &item{name: "item=" + name + "/at=router/shards=3", helios: standardSetup, postgres: "postgres", first: first, data: d}
	it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		return it.turns(ctx, o, unit, lower, helios, postgres, func(ctx context.Context, s *server) (float64, error) {
			if err := quiesce(ctx, []*server{helios, postgres}); err != nil {
				return 0, err
			}
			return run(ctx, o, s)
		})
	}
	return it
}

// bulkItems are the writes and definitions of large tables, whose size is -rows.
func bulkItems() []*item {
	list := []*item{
		standardItem("queue", "1/s", false, 0.2, queue, func(ctx context.Context, o options, s *server) (float64, error) {
			return bench(ctx, o, s, queueScript, 4)
		}),
		standardItem("upsert-500", "ms", true, 0.25, contacts, func(ctx context.Context, o options, s *server) (float64, error) {
			rate, err := bench(ctx, o, s, upsertScript, 1)
			return 1000 / rate, err
		}),
		standardItem("pgbench-init", "s", true, 0.33, dataset{}, initPgbench),
		standardItem("pgbench-tpcb", "1/s", false, 0.33, pgbenchTables, func(ctx context.Context, o options, s *server) (float64, error) {
			return bench(ctx, o, s, pgbenchScript(pgbenchScale(o)), 8)
		}),
		standardItem("add-foreign-key", "s", true, 0.25, facts, addForeignKey),
		standardItem("restore-dump", "s", true, 0.33, facts, restoreDump),
	}
	if os.Getenv("HELIOS_DATA") != "" { // as for the other items that need pgvector
		list = append(list, standardItem("drop-embeddings", "ms", true, 0, dataset{}, dropEmbeddings))
	}
	return append(list, interferenceItems()...)
}

const contactRows = 20_000

var (
	contacts = dataset{"contacts", func(ctx context.Context, _ options, s *server) error {
		return table(ctx, s, "contacts", "id bigint PRIMARY KEY, email text NOT NULL UNIQUE, visits integer NOT NULL", contactRows,
			func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\tu%[1]d@example.com\t0\n", n+1) })
	}}
	pgbenchTables = dataset{"pgbench's tables", func(ctx context.Context, o options, s *server) error {
		_, err := initPgbench(ctx, o, s)
		return err
	}}

	// upsertScript finds 500 existing rows by a key that does not place them.
	upsertScript = fmt.Sprintf(`\set low random(1, %d)
INSERT INTO contacts SELECT -g, 'u' || g || '@example.com', 1 FROM generate_series(:low::int, :low::int + 499) g
ON CONFLICT (email) DO UPDATE SET visits = contacts.visits + 1;
`, contactRows-500)
)

func pgbenchScale(o options) int { return max(1, o.rows/100_000) }

// pgbenchScript is TPC-B on the tables of pgbench -i.
func pgbenchScript(scale int) string {
	return fmt.Sprintf(`\set aid random(1, 100000 * %d)
\set bid random(1, %[1]d)
\set tid random(1, 10 * %[1]d)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP);
END;
`, scale)
}

// timeProgram returns the seconds that one of PostgreSQL's programs takes.
func timeProgram(ctx context.Context, o options, name string, args ...string) (float64, error) {
	began := time.Now()
	err := run(exec.CommandContext(ctx, filepath.Join(o.postgres, name), args...))
	return time.Since(began).Seconds(), err
}

func initPgbench(ctx context.Context, o options, s *server) (float64, error) {
	return timeProgram(ctx, o, "pgbench", "-i", "-q", "-s", strconv.Itoa(pgbenchScale(o)), s.url)
}

func addForeignKey(ctx context.Context, _ options, s *server) (float64, error) {
	took, err := elapsed(ctx, s, "ALTER TABLE facts ADD CONSTRAINT facts_thing FOREIGN KEY (thing) REFERENCES things")
	if err != nil {
		return 0, err
	}
	return took, execute(ctx, s.url, "ALTER TABLE facts DROP CONSTRAINT facts_thing")
}

// restoreDump replaces two tables by their plain pg_dump, which adds keys and indexes after the rows.
func restoreDump(ctx context.Context, o options, s *server) (float64, error) {
	file := filepath.Join(s.dir, "dump.sql")
	defer os.Remove(file)
	if _, err := timeProgram(ctx, o, "pg_dump", "-t", "facts", "-t", "things", "-f", file, s.url); err != nil {
		return 0, err
	}
	if err := execute(ctx, s.url, "DROP TABLE facts, things"); err != nil {
		return 0, err
	}
	took, err := timeProgram(ctx, o, "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", file, s.url)
	if err != nil {
		return 0, err
	}
	return took, execute(ctx, s.url, "ANALYZE facts", "ANALYZE things")
}

func dropEmbeddings(ctx context.Context, o options, s *server) (float64, error) {
	if err := execute(ctx, s.url, "CREATE EXTENSION IF NOT EXISTS vector"); err != nil {
		return 0, err
	}
	r := rand.New(rand.NewPCG(1, 2))
	err := table(ctx, s, "embeddings", fmt.Sprintf("id bigint PRIMARY KEY, v vector(%d)", dimensions), o.rows,
		func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t%s\n", n, embedding(r)) })
	if err == nil {
		err = quiesce(ctx, []*server{s})
	}
	if err != nil {
		return 0, err
	}
	took, err := elapsed(ctx, s, "DROP TABLE embeddings")
	return 1000 * took, err
}
