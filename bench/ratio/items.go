package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// item is one comparison. Its name has key=value parts, as benchmarks here do.
type item struct {
	name        string
	helios      string // kind of server, see startHelios
	postgres    string // "postgres" or "postgres+standby"
	first, goal float64
	data        dataset
	measure     func(ctx context.Context, o options, helios, postgres *server) (*line, error)
}

// items lists all comparisons; those of the same servers stand together.
func items(o options) (list []*item) {
	list = append(list, queries(o, "shard", "postgres", "shard")...)
	list = append(list, copies("shard", "postgres", "shard", 0.5, 1.5), restarted(), started())
	list = append(list, applications()...)
	list = append(list, updates("primary", "primary")...)
	list = append(list, updates("router/shards=1", "router")...)
	list = append(list, queries(o, "router/shards=2", "postgres+standby", "router")...)
	list = append(list, transfers("router/shards=2"), copies("router/shards=2", "postgres+standby", "router", 0.5, 1.5))
	return slices.Concat(nearest(o), list, bulkItems(), plannerItems())
}

// The pgbench scripts that items share with the headline table.
const (
	aggregateQuery  = "SELECT count(*), sum(quantity), avg(price), min(price), max(day) FROM facts WHERE quantity < 90;\n"
	joinQuery       = "SELECT count(*), sum(f.quantity) FROM facts f JOIN things t ON t.id = f.thing WHERE t.weight < 50;\n"
	tellerAndBranch = `UPDATE tellers SET balance = balance + :delta WHERE id = :tid;
UPDATE branches SET balance = balance + :delta WHERE id = :bid;
`
)

var (
	pointSelect  = fmt.Sprintf("\\set id random(1, %d)\nSELECT balance FROM accounts WHERE id = :id;\n", accountRows)
	singleUpdate = fmt.Sprintf("\\set id random(1, %d)\n\\set delta random(-5000, 5000)\nUPDATE accounts SET balance = balance + :delta WHERE id = :id;\n", accountRows)
)

// rangeScan is a script that reads 100 consecutive values of a column of facts.
func rangeScan(column string, rows int) string {
	return fmt.Sprintf("\\set low random(1, %d)\nSELECT id, quantity, price FROM facts WHERE %[2]s >= :low AND %[2]s < :low + 100 ORDER BY %[2]s;\n", rows-100, column)
}

// queries are the reading items.
func queries(o options, helios, postgres, at string) (list []*item) {
	add := func(name, script string, clients int, first, goal float64, d dataset) {
		it := &item{
			name:   fmt.Sprintf("item=%s/at=%s/clients=%d", name, at, clients),
			helios: helios, postgres: postgres, first: first, goal: goal, data: d,
		}
		it.measure = it.bench(script, clients)
		list = append(list, it)
	}
	targets := map[int][2]float64{8: {1, 1.5}}
	if at == "router" {
		targets = map[int][2]float64{8: {0.6, 1}, 32: {1, 1.5}}
	}
	for _, clients := range []int{1, 8, 32} {
		add("select", pointSelect, clients, targets[clients][0], targets[clients][1], accounts)
	}
	first := func(x float64) float64 { // the large reads have targets at a shard
		if at == "shard" {
			return x
		}
		return 0
	}
	add("range", rangeScan("day", o.rows), 1, first(1), 0, facts)
	add("key-range", rangeScan("id", o.rows), 1, 0, 0, facts)
	add("aggregate", aggregateQuery, 1, first(1), 0, facts)
	add("group", "SELECT quantity, count(*), sum(price) FROM facts GROUP BY quantity;\n", 1, 0, 0, facts)
	add("join", joinQuery, 1, first(0.8), 0, facts)
	return list
}

// updates are writes under synchronous replication: one row by itself, and pgbench's
// simple-update.
func updates(helios, at string) (list []*item) {
	for _, kind := range []struct {
		name, script string
		data         dataset
	}{{"update", singleUpdate, accounts}, {"simple-update", transaction(""), bank}} {
		for _, clients := range []int{1, 8, 32} {
			it := &item{
				name:   fmt.Sprintf("item=%s/at=%s/sync=semi-sync/clients=%d", kind.name, at, clients),
				helios: helios, postgres: "postgres+standby", data: kind.data,
			}
			if clients > 1 {
				it.first, it.goal = 1, 2
			}
			it.measure = it.bench(kind.script, clients)
			list = append(list, it)
		}
	}
	return list
}

// transfers is TPC-B with more branches than clients.
func transfers(helios string) *item {
	it := &item{name: "item=tpcb/at=router/shards=2/clients=8", helios: helios, postgres: "postgres+standby", first: 0.3, goal: 1, data: bank}
	it.measure = it.bench(transaction(tellerAndBranch), 8)
	return it
}

// transaction is the script of pgbench's transactions: simple-update as it is, TPC-B with
// the updates of teller and branch.
func transaction(updates string) string {
	return fmt.Sprintf(`\set aid random(1, %d)
\set bid random(1, %d)
\set tid random(1, %d)
\set delta random(-5000, 5000)
BEGIN;
UPDATE accounts SET balance = balance + :delta WHERE id = :aid;
SELECT balance FROM accounts WHERE id = :aid;
%sINSERT INTO history (tid, bid, aid, delta, at) VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP);
END;
`, accountRows, branchRows, 10*branchRows, updates)
}

// copies is COPY of pgbench-like rows into a new table with a primary key.
func copies(helios, postgres, at string, first, goal float64) *item {
	it := &item{name: "item=copy/at=" + at, helios: helios, postgres: postgres, first: first, goal: goal}
	it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		return it.turns(ctx, o, "rows/s", false, helios, postgres, copyRows)
	}
	return it
}

// copyRows loads 200,000 rows into a new table, and returns the rows per second.
func copyRows(ctx context.Context, s *server) (float64, error) {
	if err := execute(ctx, s.url, "DROP TABLE IF EXISTS copied",
		"CREATE TABLE copied (id bigint PRIMARY KEY, branch integer, balance integer, filler char(84))"); err != nil {
		return 0, err
	}
	return load(ctx, s, "copied", 200_000, func(dst []byte, n int) []byte {
		return fmt.Appendf(dst, "%d\t%d\t0\t\n", n+1, n/1000+1)
	})
}

// started is how long a server with 1 GiB of rows takes from a kill -9 in the midst of writes
// to its first answer.
func started() *item {
	it := &item{name: "item=start/at=shard", helios: "shard", postgres: "postgres", data: gigabyte}
	it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		return it.turns(ctx, o, "s", true, helios, postgres, func(ctx context.Context, s *server) (float64, error) {
			if s.restart == nil {
				return 0, fmt.Errorf("the server cannot be restarted from here")
			}
			if err := execute(ctx, s.url, "UPDATE gigabyte SET n = n + 1 WHERE id % 10 = 0"); err != nil {
				return 0, err
			}
			began := time.Now()
			err := s.restart(ctx)
			return time.Since(began).Seconds(), err
		})
	}
	return it
}

// restarted is what a point read costs right after a kill -9 with many newer versions
// that no checkpoint has seen, over what it costs on settled data.
func restarted() *item {
	it := &item{name: "item=select-after-restart/at=shard/clients=1", helios: "shard", postgres: "postgres"}
	it.measure = func(ctx context.Context, o options, helios, postgres *server) (*line, error) {
		script := fmt.Sprintf("\\set id random(1, %d)\nSELECT v FROM settled WHERE id = :id;\n", settledRows)
		l := &line{item: it, unit: "x of settled", lower: true}
		for range o.rounds {
			for _, side := range []struct {
				s    *server
				cost *[]float64
				mb   *int64
			}{{postgres, &l.postgres, &l.postgresMB}, {helios, &l.helios, &l.heliosMB}} {
				if side.s.restart == nil {
					return nil, fmt.Errorf("the server cannot be restarted from here")
				}
				if err := settled(ctx, side.s); err != nil {
					return nil, err
				}
				before, err := benchOnce(ctx, o, side.s, script, 1, o.seconds)
				if err != nil {
					return nil, err
				}
				if err := execute(ctx, side.s.url, fmt.Sprintf("UPDATE settled SET v = v || 'x' WHERE id %% 10 < 3 AND id <= %d", settledRows)); err != nil {
					return nil, err
				}
				if err := side.s.restart(ctx); err != nil {
					return nil, err
				}
				after, err := benchOnce(ctx, o, side.s, script, 1, o.seconds)
				if err != nil {
					return nil, err
				}
				*side.cost = append(*side.cost, before/after)
				*side.mb = max(*side.mb, side.s.memoryMB())
			}
		}
		return l, nil
	}
	return it
}
