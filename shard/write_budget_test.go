package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// TestTransactionMemory holds that the open transactions of a node share one bound, that a
// small one is never refused for what others hold, and that every way to end gives back what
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
	other.refused(larger, "53200")
	other.run("INSERT INTO t VALUES (5000, 'small')")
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
	c.run("BEGIN")
	c.refused("SELECT * FROM u FOR UPDATE", "53200")
	c.run("ROLLBACK")
	empty("locks")
	c.run("BEGIN; " + "UPDATE t SET x = 'z'")
	s.StepDown()
	c.refused("COMMIT", "40001")
	empty("the end of leadership")
}
