package shard

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// TestBatchLeavesQueueAlone holds that a batch whose locks have spilled blocks exactly its own rows and values:
// while it is open, when it is prepared, and after a crash.
func TestBatchLeavesQueueAlone(t *testing.T) {
	fs, budget := syncedRoot(t), txn.NewBudget(64<<20)
	small := func(o *Options) { o.TxMemory, o.TxSpillBytes = budget, 256<<10 }
	s := sqlOn(t, openSlots(t, fs, testSlots, small))
	defer func() { closeShard(t, s.Shard) }()
	loader := s.session()
	loader.run("CREATE TABLE jobs (id int PRIMARY KEY, name int UNIQUE, n int); INSERT INTO jobs SELECT -i, -i FROM generate_series(1, 5) i")
	loader.run("BEGIN; INSERT INTO jobs SELECT 2 * i, 2 * i FROM generate_series(1, 3000) i")
	loader.run("UPDATE jobs SET n = 1 WHERE id = -5; SELECT FROM jobs WHERE id = -4 FOR SHARE; DELETE FROM jobs WHERE id = -3")
	loader.run("INSERT INTO jobs SELECT 2 * i, 2 * i FROM generate_series(3001, 6000) i")
	work := func(free int) {
		t.Helper()
		worker := s.session()
		worker.expect("SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "-2")
		worker.expect("SELECT id FROM jobs WHERE id = -5 FOR KEY SHARE NOWAIT", "-5")
		worker.expect("SELECT id FROM jobs WHERE id = -4 FOR SHARE NOWAIT", "-4")
		worker.refused("SELECT FROM jobs WHERE id = -3 FOR KEY SHARE NOWAIT", "55P03")
		worker.run("SET lock_timeout = 1")
		worker.run(fmt.Sprintf("INSERT INTO jobs VALUES (%d, %[1]d)", free))
		for _, taken := range []int{2, 5000, 12000} {
			worker.refused(fmt.Sprintf("INSERT INTO jobs VALUES (%d, 1)", taken), "55P03")
			worker.refused(fmt.Sprintf("INSERT INTO jobs VALUES (1, %d)", taken), "55P03")
		}
		if n := len(s.locks.List()); n > 1100 {
			t.Errorf("the lock table has %d locks", n)
		}
	}
	work(5001)
	loader.run("PREPARE TRANSACTION 'batch'")
	work(5003)
	closeShard(t, s.Shard)
	s = sqlOn(t, openSlots(t, crashed(fs), testSlots, small))
	work(5005)
	s.session().run("COMMIT PREPARED 'batch'")
	s.session().expect("SELECT count(*) FROM (SELECT FROM jobs FOR UPDATE NOWAIT) free", "6007")
	if held := budget.Held(); held != 0 {
		t.Errorf("transactions still hold %d bytes", held)
	}
}

// TestPreparedKeepsManyLocks prepares a transaction that has many locks and no write.
func TestPreparedKeepsManyLocks(t *testing.T) {
	fs, small := syncedRoot(t), func(o *Options) { o.TxSpillBytes = 32 << 10 }
	s := sqlOn(t, openSlots(t, fs, testSlots, small))
	defer func() { closeShard(t, s.Shard) }()
	const free = "SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free"
	s.session().run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5000)")
	s.session().run("BEGIN; SELECT FROM t WHERE id % 100 > 0 FOR SHARE; PREPARE TRANSACTION 'many'")
	closeShard(t, s.Shard)
	s = sqlOn(t, openSlots(t, crashed(fs), testSlots, small))
	s.session().expect(free, "50")
	s.session().run("ROLLBACK PREPARED 'many'")
	s.session().expect(free, "5000")
}

// TestBatchesShareRows locks the same rows twice, as two loads do with the parents of their foreign keys. In the
// lock table those locks would exceed the budget.
func TestBatchesShareRows(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.TxMemory, o.TxSpillBytes = txn.NewBudget(1<<20), 1<<30 }))
	defer closeShard(t, s.Shard)
	batches := [...]*sqlSession{s.session(), s.session()}
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	for i := range 5 {
		c.run(fmt.Sprintf("INSERT INTO t SELECT 5 * i + %d FROM generate_series(1, 2000) i", i))
	}
	for _, batch := range batches {
		batch.run("BEGIN; SELECT FROM t WHERE id % 100 > 0 FOR KEY SHARE")
	}
	const free = "SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free"
	for _, batch := range batches {
		c.expect(free, "100")
		batch.run("COMMIT")
	}
	c.expect(free, "10000")
}

// TestLocksFillTheirParts prepares many locks and no write on a shard where others commit. Each part costs a sync.
func TestLocksFillTheirParts(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(*Options) {}))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 10000)")
	c.run("BEGIN; SELECT FROM t FOR KEY SHARE")
	s.session().run("INSERT INTO t VALUES (0)")
	c.run("PREPARE TRANSACTION 'many'")
	records := 0
	if err := s.store().Prepared(func(storage.Prepared) error { records++; return nil }); err != nil || records > 10 {
		t.Errorf("%d records, %v", records, err)
	}
}
