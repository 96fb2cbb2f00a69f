package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

const agedSchema = `CREATE TABLE docs (id int PRIMARY KEY, tenant int, n int, body text); CREATE INDEX ON docs (tenant);
	CREATE TABLE queue (id int PRIMARY KEY, body text); CREATE TABLE vectors (id int PRIMARY KEY, e vector(768));
	CREATE TABLE incoming (id int PRIMARY KEY, u text UNIQUE)`

// The rows of the tables from one id to another. Their values hardly compress.
const (
	loadDocs    = "INSERT INTO docs SELECT g, g %% 100, 0, md5(g::text) || md5((-g)::text) FROM generate_series(%d, %d) g"
	loadQueue   = "INSERT INTO queue SELECT g, md5(g::text) FROM generate_series(%d, %d) g"
	loadVectors = "INSERT INTO vectors SELECT g, ARRAY(SELECT sin(g * 1000 + d) FROM generate_series(1, 768) d)::vector FROM generate_series(%d, %d) g"
)

var ordinaryStatements = []string{
	"SELECT * FROM docs WHERE id = 4000",
	"SELECT * FROM docs WHERE id = 30000",
	"SELECT count(*) FROM docs WHERE tenant = 7",
	"SELECT sum(n) FROM docs WHERE tenant = 7",
	"SELECT * FROM docs ORDER BY id DESC LIMIT 10",
	"SELECT sum(n) FROM docs",
	"SELECT * FROM queue ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
	"SELECT id FROM vectors ORDER BY e <-> (SELECT e FROM vectors WHERE id = 1) LIMIT 5",
	"UPDATE docs SET n = n + 1 WHERE tenant = 8",
	"DELETE FROM docs WHERE id BETWEEN 7000 AND 20000",
	"INSERT INTO incoming SELECT g, g FROM generate_series(1, 500) g",
	fmt.Sprintf(loadVectors, 5001, 5100),
}

// TestAgedCluster loads, updates, deletes, moves and drops, and then leaves the cluster idle for ten minutes.
// It must then cost at most twice what a new cluster with the same rows costs, in blocks read and on disk.
func TestAgedCluster(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		aged, young := newPair(t), newPair(t)
		old, fresh := aged.sharded(2), young.sharded(2)
		mustExec(t, old, agedSchema)
		mustExec(t, old, "CREATE TABLE dropped AS SELECT g AS id, md5(g::text) FROM generate_series(1, 10000) g")
		for round := range 4 {
			for load, rows := range map[string]int{loadDocs: 8000, loadQueue: 5000, loadVectors: 300} {
				mustExec(t, old, fmt.Sprintf(load, round*rows+1, (round+1)*rows))
			}
			mustExec(t, old, "UPDATE docs SET n = n + 1, tenant = (tenant + 25) % 100 WHERE id <= 8000")
			mustExec(t, old, "CHECKPOINT")
			runJob(t, old, fmt.Sprintf("set_weight(2, %d)", []int{300, 100}[round%2]))
		}
		mustExec(t, old, "DELETE FROM docs WHERE id > 8000; DELETE FROM queue WHERE id <= 19900; DELETE FROM vectors WHERE id > 200; DROP TABLE dropped")
		mustExec(t, old, "SELECT count(*) FROM docs WHERE tenant = 1") // only indexes with index-only scans are vacuumed

		mustExec(t, fresh, agedSchema)
		mustExec(t, fresh, fmt.Sprintf(loadDocs+";"+loadQueue+";"+loadVectors, 1, 8000, 19901, 20000, 1, 200))
		mustExec(t, fresh, "CHECKPOINT")
		time.Sleep(10 * time.Minute)

		compare := func(what string, got, want, slack int64) {
			if t.Logf("%s: %d, and %d when new", what, got, want); got > 2*want+slack {
				t.Errorf("%s: %d is more than twice %d", what, got, want)
			}
		}
		compare("bytes on disk", aged.diskBytes(), young.diskBytes(), 0)
		for _, statement := range ordinaryStatements {
			const levels = 4 // each further level of a store costs a seek its index block and a data block
			compare(statement, aged.blocksRead(old, statement), young.blocksRead(fresh, statement), levels)
		}
	})
}

func (p *pair) diskBytes() (bytes int64) {
	for _, m := range p.nodes {
		bytes += int64(m.shard.Stats().Store.DiskBytes)
	}
	return bytes
}

// blocksRead returns how many blocks the stores read for a statement that is then rolled back. It takes the least
// of three runs, because background work reads too.
func (p *pair) blocksRead(conn *pgx.Conn, statement string) int64 {
	read := func() (blocks int64) {
		for _, m := range p.nodes {
			stats := m.shard.Stats().Store
			blocks += stats.CacheHits + stats.CacheMisses
		}
		return blocks
	}
	var runs [3]int64
	for i := range runs {
		before := read()
		mustExec(p.t, conn, "BEGIN;"+statement+"; ROLLBACK")
		runs[i] = read() - before
	}
	return slices.Min(runs[:])
}
