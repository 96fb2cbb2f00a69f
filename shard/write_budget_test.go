package shard

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
)

// TestTransactionMemory holds that the open transactions of a node share one bound, that
// none is refused for what others hold, and that every way to end gives back what
// a transaction had.
func TestTransactionMemory(t *testing.T) {
	budget := txn.NewBudget(1 << 20)
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.TxMemory, o.TxSpillBytes = budget, 1<<30 }))
	defer closeShard(t, s.Shard)
	c, other := s.session(), s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x text); CREATE TABLE u (id int PRIMARY KEY)")
	const (
		large  = "INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 600) i"
		larger = "INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1001, 1600) i"
	)
	empty := func(after string) {
		t.Helper()
		if got := budget.Held(); got != 0 {
			t.Errorf("after %s transactions hold %d bytes", after, got)
		}
	}
	c.run("BEGIN; " + large)
	if got := budget.Held(); got < 600_000 {
		t.Errorf("600 kB of rows count for %d bytes", got)
	}
	other.run("BEGIN; " + larger)
	if got := budget.Held(); got > budget.Limit() {
		t.Errorf("two transactions hold %d bytes", got)
	}
	other.run("ROLLBACK; INSERT INTO t VALUES (5000, 'small')")
	c.run("COMMIT")
	empty("COMMIT")
	other.run(larger)
	empty("a statement of its own")
	other.run("DELETE FROM t")

	c.run("BEGIN; " + large + "; ROLLBACK")
	empty("ROLLBACK")
	c.run("BEGIN; SAVEPOINT a; " + large + "; ROLLBACK TO a")
	empty("ROLLBACK TO")
	c.run("COMMIT")
	c.run("BEGIN; " + large)
	if _, err := c.try(t.Context(), "SELECT 1/0"); types.CodeOf(err) != "22012" {
		t.Error(err)
	}
	c.run("ROLLBACK")
	empty("an error")
	c.run("BEGIN; " + large + "; PREPARE TRANSACTION 'p'")
	c.run("COMMIT PREPARED 'p'")
	empty("COMMIT PREPARED")

	c.run("BEGIN; UPDATE t SET x = x || 'y'")
	c.Close()
	empty("a disconnection")

	c = s.session()
	for range 5 {
		c.run("INSERT INTO u SELECT (SELECT coalesce(max(id), 0) FROM u) + i FROM generate_series(1, 2000) i")
	}
	other.run("BEGIN; SELECT * FROM u FOR SHARE")
	c.run("BEGIN")
	c.run("SELECT * FROM u FOR SHARE")
	other.run("ROLLBACK")
	c.run("ROLLBACK")
	empty("locks")
	c.run("BEGIN; " + "UPDATE t SET x = 'z'")
	s.StepDown()
	c.refused("COMMIT", "40001")
	empty("the end of leadership")
}

// TestOpenLoadsShareMemory keeps four loads of one table open, which together exceed the least transaction memory
// of a server. None waits for another, so all must spill.
func TestOpenLoadsShareMemory(t *testing.T) {
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.TxMemory = txn.NewBudget(64 << 20) }))
	defer closeShard(t, s.Shard)
	s.session().run("CREATE TABLE t (id serial PRIMARY KEY, x text)")
	for range 4 {
		c := s.session()
		defer c.Close()
		c.run("BEGIN; INSERT INTO t (x) SELECT repeat('x', 2000) FROM generate_series(1, 12000)")
		if got := c.run("SELECT count(*), sum(length(x)) FROM t"); got != "12000 24000000" {
			t.Errorf("a load reads %q of its own rows", got)
		}
	}
}

// TestManyOpenTransactions has one client write and lock ten times the budget in transactions that all stay open, so a
// wait for memory would never end.
func TestManyOpenTransactions(t *testing.T) {
	const clients, rows, steps = 40, 500, 4
	budget := txn.NewBudget(8 << 20)
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.TxMemory = budget }))
	defer closeShard(t, s.Shard)
	s.session().run("CREATE TABLE t (client int, id int, x text, PRIMARY KEY (client, id))")
	var open []*sqlSession
	for i := range clients * steps {
		if i < clients {
			open = append(open, s.session())
			defer open[i].Close()
			open[i].run("BEGIN")
		}
		open[i%clients].run(fmt.Sprintf("INSERT INTO t SELECT %d, %d + i, repeat('x', 1100) FROM generate_series(1, %d) i", i%clients, i*rows, rows))
		if got, most := budget.Held(), budget.Limit()+clients*(320<<10); got > most {
			t.Fatalf("transactions hold %d bytes, want at most %d", got, most)
		}
	}
	for i, c := range open {
		if got, want := c.run("SELECT count(*), min(client), max(client) FROM t"), fmt.Sprint(rows*steps, i, i); got != want {
			t.Errorf("a transaction reads %q, want %q", got, want)
		}
	}
	for i, c := range open {
		c.run([]string{"COMMIT", "ROLLBACK", "ROLLBACK", "ROLLBACK"}[i%4])
	}
	if got, want := s.session().run("SELECT count(*), sum(length(x)) FROM t"), fmt.Sprint(clients/4*rows*steps, clients/4*rows*steps*1100); got != want {
		t.Errorf("committed %q, want %q", got, want)
	}
	if got := budget.Held(); got != 0 {
		t.Errorf("%d bytes are left", got)
	}
}

// TestSpillingSavesMemory grows transactions together, each to less than the files of a spill would be charged.
func TestSpillingSavesMemory(t *testing.T) {
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.TxMemory = txn.NewBudget(32 << 20) }))
	defer closeShard(t, s.Shard)
	s.session().run("CREATE TABLE t (id serial PRIMARY KEY, x text)")
	var grow []func()
	for range 7 {
		c := s.session()
		defer c.Close()
		c.run("BEGIN")
		grow = append(grow, func() { c.run("INSERT INTO t (x) SELECT repeat('x', 50000) FROM generate_series(1, 10)") })
	}
	for i := range 8 * len(grow) {
		grow[i%len(grow)]()
	}
}
