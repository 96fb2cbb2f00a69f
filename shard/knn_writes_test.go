package shard

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// TestNearestOfExpression makes an index over an expression that fails for some rows, while others
// write: nobody waits for anybody.
func TestNearestOfExpression(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s, other := db.session(), db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(4), n int)")
	s.run("INSERT INTO v SELECT g, ARRAY[g, g % 7, g % 5, 1]::vector, 2 FROM generate_series(1, 600) g")
	s.run("UPDATE v SET n = 9 WHERE id = 5")
	const (
		create  = "CREATE INDEX near ON v USING hnsw ((subvector(e, 1, n)::vector(2)) vector_l2_ops)"
		partial = "CREATE INDEX part ON v USING hnsw (e vector_l2_ops) WHERE 1 / (n - 9) < 0"
	)
	s.run("SET lock_timeout = '1s'") // nobody is to be waited for at all
	other.run("BEGIN; INSERT INTO v VALUES (1001, '[1,1,1,1]', 2)")
	s.refused(create, "22000")
	s.refused(partial, "22012")
	s.run("UPDATE v SET n = 2 WHERE id = 5")
	s.refused("BEGIN; UPDATE v SET n = 9 WHERE id = 6; "+create, "22000")
	s.run("ROLLBACK")

	other.run("INSERT INTO v VALUES (1002, '[2,2,2,2]', 9)") // which fails, but is not there yet
	s.run("BEGIN")
	s.run(create)
	writer := db.session()
	writer.run("SET lock_timeout = '1s'; INSERT INTO v VALUES (1003, '[3,3,3,3]', 2)")
	s.run("COMMIT")
	other.run("INSERT INTO v VALUES (1004, '[4,4,4,4]', 2); COMMIT")
	s.refused("INSERT INTO v VALUES (1005, '[5,5,5,5]', 9)", "22000")
	db.ready("near")
	s.run("DELETE FROM v WHERE id <= 600")
	s.expect("SELECT id FROM v WHERE n = 2 ORDER BY subvector(e, 1, n)::vector(2) <-> '[3,3]' LIMIT 1", "1003")
	s.refused("UPDATE v SET e = '[1,2,3,4]' WHERE id = 1002", "22000")
	s.run("DELETE FROM v WHERE id = 1002")
	s.same("SELECT id FROM v ORDER BY subvector(e, 1, n)::vector(2) <-> '[3,3]' LIMIT 5")
	db.sound()
}

// stalledHost stalls the loader of an index after the centroids: when it asks to pause the applier
// for the second time, to finish loading.
type stalledHost struct {
	vectorHost
	pauses  atomic.Int32
	release chan struct{}
}

func (h *stalledHost) PauseApply() (resume func()) {
	if h.pauses.Add(1) == 2 {
		<-h.release
	}
	return h.vectorHost.PauseApply()
}

// TestInsertWhileIndexIsRead checks that an insert waits only for the centroids of an index that is
// being loaded, and that the loaded index has the row.
func TestInsertWhileIndexIsRead(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	// Too few rows to train on, so the worker of the replaced indexes never writes.
	s.run(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(3)); INSERT INTO v SELECT g, ARRAY[g, g %% 7, g %% 5]::vector FROM generate_series(2, %d) g", vecindex.TrainRows/2))
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	rows := db.ready("near").View().Rows()

	host := &stalledHost{vectorHost: vectorHost{db.Shard}, release: make(chan struct{})}
	release := sync.OnceFunc(func() { close(host.release) })
	defer release()
	db.applying.Lock()
	db.vectors = vecstore.New(db.ctx, host, 0, db.logger)
	db.applying.Unlock()
	s.run("SET statement_timeout = '10s'")
	s.run("INSERT INTO v VALUES (1001, '[1,1,1]')")
	release()
	if got := db.ready("near").View().Rows(); got != rows+1 {
		t.Errorf("the index has %d rows, want %d", got, rows+1)
	}
	s.same("SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 5")
	db.sound()
}
