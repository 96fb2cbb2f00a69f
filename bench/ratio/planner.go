package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/shop"
)

// plannerItems compare the statements of a web shop, which has half of -rows orders.
func plannerItems() (list []*item) {
	for _, setup := range []struct {
		at, helios string
		mean       float64
	}{{"router/shards=3", standardSetup, 1 / 3.0}, {"shard", "shard", 1 / 1.3}} {
		add := func(name string, first float64, s *suite, summary func([]timing) timing) {
			it := &item{name: "item=" + name + "/at=" + setup.at, helios: setup.helios, postgres: "postgres", first: first}
			it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
				return s.line(ctx, o, it, helios, postgres, summary)
			}
			list = append(list, it)
		}
		everyday := &suite{statements: slices.Concat(shop.Pages, shop.Totals)}
		add("query-everyday/of=mean", setup.mean, everyday, geometricMean)
		add("query-everyday/of=worst", 1/10.0, everyday, worst)
		reports := &suite{statements: shop.Reports}
		add("query-reports/of=mean", 1/2.0, reports, geometricMean)
		add("query-reports/of=worst", 1/6.0, reports, worst)
		list = append(list, pageGrowth(setup.at, setup.helios))
	}
	return list
}

// shopData is the shop in a schema of its own, with one user for every divisor of -rows.
func shopData(schema string, divisor int) dataset {
	return dataset{schema, func(ctx context.Context, o options, s *server) error {
		create := []string{"DROP SCHEMA IF EXISTS " + schema + " CASCADE", "CREATE SCHEMA " + schema, "SET search_path = " + schema}
		return execute(ctx, s.url, slices.Concat(create, shop.Schema(shop.Placement{}, max(o.rows/divisor, 100)), []string{"VACUUM", "CHECKPOINT"})...)
	}}
}

var largeShop, smallShop = shopData("large_shop", 20), shopData("small_shop", 200)

// timing is the latency of a statement on both sides, in milliseconds.
type timing struct{ helios, postgres float64 }

func geometricMean(list []timing) timing {
	var logs timing
	for _, t := range list {
		logs.helios += math.Log(t.helios) / float64(len(list))
		logs.postgres += math.Log(t.postgres) / float64(len(list))
	}
	return timing{math.Exp(logs.helios), math.Exp(logs.postgres)}
}

// noticeableMs is by how much a statement must be slower to count as the worst.
const noticeableMs = 5

// worst returns the highest ratio among the statements that are noticeably slower, or else among all.
func worst(list []timing) timing {
	slower := slices.DeleteFunc(slices.Clone(list), func(t timing) bool { return t.helios < t.postgres+noticeableMs })
	if len(slower) == 0 {
		slower = list
	}
	return slices.MaxFunc(slower, func(a, b timing) int { return cmp.Compare(a.helios/a.postgres, b.helios/b.postgres) })
}

// suite is a list of statements over the large shop. Its items share one measurement.
type suite struct {
	statements []shop.Statement
	rounds     [][]timing
}

func (s *suite) line(ctx context.Context, o options, it *item, helios, postgres *server, summary func([]timing) timing) (*line, error) {
	for len(s.rounds) < o.rounds {
		round, err := timeStatements(ctx, o, largeShop, s.statements, helios, postgres)
		if err != nil {
			return nil, err
		}
		if s.rounds = append(s.rounds, round); len(s.rounds) == o.rounds {
			for i, t := range round {
				fmt.Fprintf(os.Stderr, "%-28s %9.2f ms, PostgreSQL %9.2f ms\n", s.statements[i].Name, t.helios, t.postgres)
			}
		}
	}
	l := &line{item: it, unit: "ms", lower: true, heliosMB: helios.memoryMB(), postgresMB: postgres.memoryMB()}
	for _, round := range s.rounds {
		t := summary(round)
		l.helios, l.postgres = append(l.helios, t.helios), append(l.postgres, t.postgres)
	}
	return l, nil
}

// pageGrowth measures how many times as long pages take at ten times the rows.
func pageGrowth(at, helios string) *item {
	it := &item{name: "item=query-page-growth/at=" + at, helios: helios, postgres: "postgres", first: 1 / 1.5}
	it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		l := &line{item: it, unit: "times", lower: true}
		for range o.rounds {
			var means [2]timing
			for i, d := range []dataset{smallShop, largeShop} {
				round, err := timeStatements(ctx, o, d, shop.Pages, helios, postgres)
				if err != nil {
					return nil, err
				}
				means[i] = geometricMean(round)
			}
			l.helios, l.postgres = append(l.helios, means[1].helios/means[0].helios), append(l.postgres, means[1].postgres/means[0].postgres)
		}
		l.heliosMB, l.postgresMB = helios.memoryMB(), postgres.memoryMB()
		return l, nil
	}
	return it
}

// timeStatements times each statement on both sides, and fails if their rows differ.
func timeStatements(ctx context.Context, o options, d dataset, list []shop.Statement, helios, postgres *server) (out []timing, err error) {
	var conns [2]*pgx.Conn
	for i, s := range []*server{helios, postgres} {
		if err := ready(ctx, o, s, d); err != nil {
			return nil, err
		}
		if conns[i], err = pgx.Connect(ctx, s.url); err != nil {
			return nil, err
		}
		defer conns[i].Close(ctx)
		if _, err := conns[i].Exec(ctx, "SET timezone = 'UTC'; SET search_path = "+d.name, pgx.QueryExecModeSimpleProtocol); err != nil {
			return nil, err
		}
	}
	if err := quiesce(ctx, []*server{helios, postgres}); err != nil {
		return nil, err
	}
	for _, s := range list {
		var took [2]float64
		var rows [2]map[string]int
		for i, conn := range conns {
			if took[i], rows[i], err = latency(ctx, conn, s.Text); err != nil {
				return nil, fmt.Errorf("%s: %w", s.Name, err)
			}
		}
		if !maps.Equal(rows[0], rows[1]) {
			return nil, fmt.Errorf("%s: the servers return different rows", s.Name)
		}
		out = append(out, timing{took[0], took[1]})
	}
	return out, nil
}

// latency returns the median milliseconds of up to 15 runs of an unprepared statement, and how often it
// returns each row.
func latency(ctx context.Context, conn *pgx.Conn, text string) (ms float64, rows map[string]int, err error) {
	var took []float64
	for first := time.Now(); len(took) < 15 && time.Since(first) < time.Second/2; {
		began := time.Now()
		results, err := conn.PgConn().Exec(ctx, text).ReadAll()
		if err != nil {
			return 0, nil, err
		}
		took, rows = append(took, time.Since(began).Seconds()*1000), map[string]int{}
		for _, row := range results[0].Rows {
			rows[fmt.Sprintf("%q", row)]++
		}
	}
	return median(took), rows, nil
}
