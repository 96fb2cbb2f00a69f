package shard

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/txn"
)

// TestLocksEscalateForEachTable writes two tables in turn, as a load does with a table and its global
// unique index. The one that escalates first must not keep the other from doing so.
func TestLocksEscalateForEachTable(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.TxSpillBytes = 128 << 10 }))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)")
	c.run("BEGIN")
	for i := range 16 {
		for _, table := range []string{"t", "u"} {
			c.run(fmt.Sprintf("INSERT INTO %s SELECT 100 * i + %d FROM generate_series(1, 200) i", table, i))
		}
	}
	if n := len(s.locks.List()); n > s.escalationThreshold() {
		t.Errorf("%d locks are left", n)
	}
	c.run("ROLLBACK")
}

// TestBatchLeavesQueueAlone gives a shard the transaction memory of the smallest node.
func TestBatchLeavesQueueAlone(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.TxMemory, o.TxSpillBytes = txn.NewBudget(64<<20), 16<<20 }))
	defer closeShard(t, s.Shard)
	loader, worker := s.session(), s.session()
	loader.run("CREATE TABLE jobs (id bigserial PRIMARY KEY, n int); INSERT INTO jobs (n) VALUES (1), (2)")
	loader.run("BEGIN; INSERT INTO jobs (n) SELECT generate_series(1, 20000); INSERT INTO jobs (n) VALUES (0)")
	worker.run("SET lock_timeout = 10")
	worker.expect("SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "1")
	worker.expect("SELECT id FROM jobs WHERE id = 2 FOR UPDATE NOWAIT", "2")
	worker.run("INSERT INTO jobs (n) VALUES (3)")
	loader.run("ROLLBACK")
}
