package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// dataset makes the tables that an item reads.
type dataset struct {
	name string
	make func(ctx context.Context, o options, s *server) error
}

const (
	accountRows = 100_000
	branchRows  = 50
	settledRows = 500_000
)

var (
	accounts = dataset{"accounts", func(ctx context.Context, _ options, s *server) error {
		return table(ctx, s, "accounts", "id bigint PRIMARY KEY, branch integer NOT NULL, balance bigint NOT NULL, filler char(84)", accountRows,
			func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t%d\t0\t\n", n+1, n%branchRows+1) })
	}}
	bank = dataset{"bank", func(ctx context.Context, o options, s *server) error {
		if err := ready(ctx, o, s, accounts); err != nil {
			return err
		}
		balance := func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t0\n", n+1) }
		if err := table(ctx, s, "tellers", "id bigint PRIMARY KEY, balance bigint NOT NULL", 10*branchRows, balance); err != nil {
			return err
		}
		if err := table(ctx, s, "branches", "id bigint PRIMARY KEY, balance bigint NOT NULL", branchRows, balance); err != nil {
			return err
		}
		return create(ctx, s, "history", "tid bigint, bid bigint, aid bigint, delta integer, at timestamp")
	}}
	facts = dataset{"facts", func(ctx context.Context, o options, s *server) error {
		things := o.rows / 10
		if err := table(ctx, s, "things", "id integer PRIMARY KEY, weight integer NOT NULL, name text NOT NULL", things,
			func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t%d\tthing number %d\n", n+1, n%100, n+1) }); err != nil {
			return err
		}
		r := rand.New(rand.NewPCG(1, 2))
		if err := table(ctx, s, "facts", "id bigint PRIMARY KEY, thing integer NOT NULL, quantity integer NOT NULL, price double precision NOT NULL, day integer NOT NULL, note text", o.rows,
			func(dst []byte, n int) []byte {
				return fmt.Appendf(dst, "%d\t%d\t%d\t%.2f\t%d\ta note of some length\n", n+1, r.IntN(things)+1, r.IntN(100), 1000*r.Float64(), n+1)
			}); err != nil {
			return err
		}
		return execute(ctx, s.url, "CREATE INDEX facts_day ON facts (day)", "ANALYZE facts", "CHECKPOINT")
	}}
)

// gigabyte is a table of 1 GiB that does not compress.
var gigabyte = dataset{"gigabyte", func(ctx context.Context, _ options, s *server) error {
	const rows, bytes = 1 << 18, 4 << 10
	r, noise := rand.NewChaCha8([32]byte{1}), make([]byte, bytes/4*3)
	return table(ctx, s, "gigabyte", "id bigint PRIMARY KEY, n integer NOT NULL, v text NOT NULL", rows, func(dst []byte, n int) []byte {
		_, _ = r.Read(noise)
		return append(base64.StdEncoding.AppendEncode(fmt.Appendf(dst, "%d\t0\t", n+1), noise), '\n')
	})
}}

// settled makes a table whose rows all lie in files.
func settled(ctx context.Context, s *server) error {
	return table(ctx, s, "settled", "id bigint PRIMARY KEY, v text NOT NULL", settledRows,
		func(dst []byte, n int) []byte { return fmt.Appendf(dst, "%d\t%s\n", n+1, strings.Repeat("v", 100)) })
}

// ready makes a data set unless the server has it.
func ready(ctx context.Context, o options, s *server, d dataset) error {
	if d.make == nil || s.loaded[d.name] {
		return nil
	}
	s.loaded[d.name] = true
	defer s.disconnect() // the server may be restarted before its next load
	if err := d.make(ctx, o, s); err != nil {
		return fmt.Errorf("load %s into %s: %w", d.name, s.name, err)
	}
	return nil
}

// create replaces a table by an empty one, which it spreads if s.shardKeys names it.
func create(ctx context.Context, s *server, name, columns string) error {
	statements := []string{"DROP TABLE IF EXISTS " + name, "CREATE TABLE " + name + " (" + columns + ")"}
	if s.name == citusName {
		statements = append(statements, fmt.Sprint("SET citus.shard_count = ", citusShards))
	}
	if key := s.shardKeys[name]; key != "" {
		statements = append(statements, fmt.Sprintf("SELECT create_distributed_table('%s', '%s')", name, key))
	}
	return execute(ctx, s.url, statements...)
}

// table makes and fills a table and lets the server settle.
func table(ctx context.Context, s *server, name, columns string, rows int, line func(dst []byte, n int) []byte) error {
	if err := create(ctx, s, name, columns); err != nil {
		return err
	}
	for from := 0; from < rows; from += 100_000 { // pieces, as loaders send them
		if _, err := load(ctx, s, name, min(100_000, rows-from), func(dst []byte, n int) []byte { return line(dst, from+n) }); err != nil {
			return err
		}
	}
	return execute(ctx, s.url, "VACUUM ANALYZE "+name, "CHECKPOINT")
}

// load copies rows into a table and gives how many came in a second. The text is made
// before the clock runs.
func load(ctx context.Context, s *server, table string, rows int, line func(dst []byte, n int) []byte) (float64, error) {
	var text []byte
	for n := range rows {
		text = line(text, n)
	}
	conn, err := s.connection(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	tag, err := conn.PgConn().CopyFrom(ctx, bytes.NewReader(text), "COPY "+table+" FROM STDIN")
	if err == nil && tag.RowsAffected() != int64(rows) {
		err = fmt.Errorf("%d of %d rows were copied", tag.RowsAffected(), rows)
	}
	return float64(rows) / time.Since(began).Seconds(), err
}

// execute runs statements one by one.
func execute(ctx context.Context, url string, statements ...string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, s := range statements {
		if _, err := conn.Exec(ctx, s, pgx.QueryExecModeSimpleProtocol); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

// bench measures an item with a pgbench script in prepared mode.
func (it *item) bench(script string, clients int) func(context.Context, options, *server, *server) (*line, error) {
	return func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		return it.turns(ctx, o, "1/s", false, helios, postgres, func(ctx context.Context, s *server) (float64, error) {
			return bench(ctx, o, s, script, clients)
		})
	}
}

// turns loads the data, warms both sides until they are level, and lets them work in turn. lower says that a
// smaller figure is better.
func (it *item) turns(ctx context.Context, o options, unit string, lower bool, helios, postgres *server, work func(context.Context, *server) (float64, error)) (*line, error) {
	l := &line{item: it, unit: unit, lower: lower}
	for _, s := range []*server{postgres, helios} {
		defer s.disconnect()
		if err := ready(ctx, o, s, it.data); err != nil {
			return nil, err
		}
		if err := warm(lower, func() (float64, error) { return work(ctx, s) }); err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	for range o.rounds {
		for _, side := range []struct {
			s    *server
			took *[]float64
			mb   *int64
		}{{postgres, &l.postgres, &l.postgresMB}, {helios, &l.helios, &l.heliosMB}} {
			x, err := work(ctx, side.s)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", side.s.name, err)
			}
			*side.took = append(*side.took, x)
			*side.mb = max(*side.mb, side.s.memoryMB())
		}
	}
	return l, nil
}
