//go:build linux

package search

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// table is the data set on one side of the comparison.
type table struct {
	side   string // hash, vector or peer
	suffix string // of its name
	server *server
	data   *dataset
	loaded bool
}

func (t *table) name() string { return "bench_" + t.side + t.suffix }

// BenchmarkLoad loads each table with one COPY, gives it its cells if the COPY has not, and indexes
// it. The processor time of a step includes the background work that it leaves behind.
func BenchmarkLoad(b *testing.B) {
	for _, t := range tables(b) {
		var metrics map[string]float64
		b.Run("side="+t.side, func(b *testing.B) {
			if metrics == nil { // a load is too long to repeat for b.N
				metrics = t.load(b)
			}
			for unit, value := range metrics {
				b.ReportMetric(value, unit)
			}
		})
	}
}

// ensureLoaded loads the table, unless this run or an earlier one with -keep has done so.
func (t *table) ensureLoaded(b *testing.B) {
	if !t.loaded && *keep != "" {
		var last, dims int
		err := t.server.connect(b).QueryRow(b.Context(), "SELECT id, vector_dims(v) FROM "+t.name()+" WHERE id IN ($1::bigint, $1::bigint + 1) ORDER BY id DESC",
			t.data.rows-1).Scan(&last, &dims)
		t.loaded = err == nil && last == t.data.rows-1 && dims == t.data.dims
	}
	if !t.loaded {
		t.load(b)
	}
}

// load creates, fills and indexes the table, and returns its measurements by unit.
func (t *table) load(b *testing.B) map[string]float64 {
	conn, metrics := t.server.connect(b), map[string]float64{"ns/op": 0}
	step := func(name string, work func(*testing.B, *pgx.Conn)) {
		used, _ := t.server.during(func() {
			began := time.Now()
			work(b, conn)
			metrics[name+"-s"] = time.Since(began).Seconds()
			t.server.awaitIdle(b)
		})
		metrics[name+"-cpu-s"] = used.total().Seconds()
	}
	t.create(b, conn)
	step("copy", t.copy)
	if t.side == "vector" {
		step("cells", t.train)
	}
	step("index", t.index)
	if t.side == "vector" {
		step("validation", t.awaitValidation)
	}
	metrics["all-MB"], metrics["process-peak-MB"] = t.server.memoryMB()
	t.loaded = true
	return metrics
}

func (t *table) create(b *testing.B, conn *pgx.Conn) {
	create := fmt.Sprintf("CREATE TABLE %s ("+columns+", owner bigint GENERATED ALWAYS AS (id %% 100) STORED)", t.name(), t.data.dims)
	if t.side == "vector" {
		create += " WITH (helios.strategy = 'vector', helios.shard_key = 'v', helios.metric = 'cosine')"
	}
	execute(b, conn, "CREATE EXTENSION IF NOT EXISTS vector", "DROP TABLE IF EXISTS "+t.name(), create)
	if t.side == "peer" { // its best case: no TOAST, and a graph that is built in memory
		execute(b, conn, "ALTER TABLE bench_peer ALTER v SET STORAGE PLAIN", *peerDDL,
			"SET maintenance_work_mem = '4GB'", "SET max_parallel_maintenance_workers = 0")
	}
}

func (t *table) copy(b *testing.B, conn *pgx.Conn) { t.copyWhere(b, conn, "") }

func (t *table) copyWhere(b *testing.B, conn *pgx.Conn, where string) {
	copyRows(b, conn, "COPY "+t.name()+" FROM STDIN (FORMAT binary)"+where, t.data.rows, t.data.fields)
}

func copyRows(b testing.TB, conn *pgx.Conn, statement string, rows int, fields func(id int) [][]byte) {
	r, w := io.Pipe()
	defer r.Close()
	go func() { w.CloseWithError(writeCopy(w, rows, fields)) }()
	_, err := conn.PgConn().CopyFrom(b.Context(), r, statement)
	check(b, err)
}

func (t *table) train(b *testing.B, conn *pgx.Conn) {
	if t.count(b, conn, "helios.cells", "kind = 'vector'") == 0 {
		execute(b, conn, "CALL helios.train('"+t.name()+"')")
	}
}

// awaitValidation waits for the maintenance worker to check the recall of the loaded rows.
func (t *table) awaitValidation(b *testing.B, conn *pgx.Conn) {
	for deadline := time.Now().Add(10 * time.Minute); t.unvalidated(b, conn); time.Sleep(2 * time.Second) {
		if time.Now().After(deadline) {
			b.Fatal("the recall of the loaded rows was not validated")
		}
	}
	time.Sleep(12 * time.Second) // its next pass checks the cells against the new statistics
}

// unvalidated reports whether a search still asks more cells because it finds new rows.
func (t *table) unvalidated(b *testing.B, conn *pgx.Conn) bool {
	r := conn.PgConn().ExecParams(b.Context(), "EXPLAIN ANALYZE SELECT id FROM bench_vector ORDER BY v <=> $1 LIMIT 10",
		[][]byte{encodeVector(t.data.query(0))}, nil, []int16{1}, nil).Read()
	check(b, r.Err)
	return strings.Contains(fmt.Sprintf("%s", r.Rows), "since calibration")
}

func (t *table) index(b *testing.B, conn *pgx.Conn) {
	execute(b, conn, "ANALYZE "+t.name(), "CREATE INDEX ON "+t.name()+" USING hnsw (v vector_cosine_ops)")
	nodes := len(t.server.processes()) - 2 // all but the router and the observer
	for t.side != "peer" && t.count(b, conn, "helios.vector_indexes", "state = 'ready'") < nodes {
		time.Sleep(250 * time.Millisecond)
	}
}

// count counts the table's rows in a system view that meet a condition.
func (t *table) count(b *testing.B, conn *pgx.Conn, view, condition string) (n int) {
	check(b, conn.QueryRow(b.Context(), "SELECT count(*) FROM "+view+" WHERE table_name = $1 AND "+condition, t.name()).Scan(&n))
	return n
}
