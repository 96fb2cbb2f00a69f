package node

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/internal/test/sample"
)

// regionStrategies are table options for the four conflict strategies. The table needs a column v.
var regionStrategies = []string{"conflict = 'last_write_wins'", "conflict = 'branch_wins'", "conflict = 'merge'", "resolve = 'v = least(earlier.v, later.v)'"}

// TestRegionsAmidFaults has concurrent writers in three regions. One region is a cluster, which
// reshards, trains cells, and loses a primary and the router that runs its agent. Then the trunk is
// lost, and the survivors choose a new one. Counters stay exact, and each region's dump loads into
// PostgreSQL with all constraints and the same rows.
func TestRegionsAmidFaults(t *testing.T) {
	t.Parallel()
	pg, g := startPostgres(t), newRegions(t, false)
	impatient := func(c *regionConfig) { c.Silence = slower * 2 * time.Second }
	a, b, c := g.start("a", 0, 0, impatient), g.start("b", 1, 10*time.Second, impatient), g.start("c", 0, 0, impatient)
	tables := createConflicting(t, a.conn)
	mustExec(t, a.conn, "CREATE TABLE near (id int PRIMARY KEY, e vector(2)) WITH (shard_key = 'e'); INSERT INTO near SELECT g, ARRAY[g, g % 7] FROM generate_series(1, 200) g")
	g.settle()
	stopFirstRouter := b.addRouter()
	var load regionLoad
	stop := load.start(g)

	replicated := func(o *memberOptions) { o.shard, o.world.region = 2, nil }
	b.start("s2a", first, replicated)
	b.start("s2b", replicated)
	runJob(t, b.conn, "reshard(2)")
	mustExec(t, b.conn, "CALL helios.train('near', 4)")
	b.published("s2a", "s2b")
	b.kill("s2a")
	b.expireLease("s2b")
	awaitText(t, b.conn, "SELECT primary_node FROM helios.shards WHERE shard = 2", "s2b")
	stopFirstRouter()
	g.isolate(a)
	mustExec(t, b.conn, "INSERT INTO counters VALUES (100, 0)")
	awaitText(t, c.conn, "SELECT n FROM counters WHERE id = 100", "0")
	defer time.AfterFunc(8*time.Second, stop).Stop() // on a starved machine the writers would outpace replication
	g.settle()
	stop()
	g.settle()

	g.wantEqual(append(tables, "near")...)
	g.want("SELECT sum(n) - (SELECT count(*) FROM increments) FROM counters", "0")
	g.want(fmt.Sprintf("SELECT count(*) - %d BETWEEN 0 AND %d FROM increments", load.acknowledged.Load(), load.unknown.Load()), "true")
	for _, r := range g.all {
		mustExec(t, pg, "CREATE DATABASE "+r.name)
		loaded := inDatabase(t, pg, r.name)
		loadDump(t, r.conn, loaded, "--exclude-table=near", "--extension=plpgsql") // PostgreSQL may lack pgvector
		wantText(t, loaded, "SELECT count(*) FROM pg_constraint WHERE contype IN ('f', 'u') AND convalidated AND connamespace = 'public'::regnamespace", "8")
		for _, table := range tables {
			wantText(t, loaded, allRows(table), textOf(t, a.conn, allRows(table)))
		}
	}
}

// createConflicting creates the tables that a regionLoad writes, and returns their names.
func createConflicting(t *testing.T, conn *pgx.Conn) []string {
	mustExec(t, conn, `CREATE TABLE counters (id int PRIMARY KEY, n bigint) WITH (helios.counters = 'n'); CREATE TABLE increments (id bigserial PRIMARY KEY);
		INSERT INTO counters SELECT g, 0 FROM generate_series(0, 4) g`)
	tables := []string{"counters", "increments"}
	for i, options := range regionStrategies {
		mustExec(t, conn, fmt.Sprintf(`CREATE TABLE parent%[1]d (id int PRIMARY KEY, v int UNIQUE) WITH (helios.%[2]s);
			CREATE TABLE child%[1]d (id int PRIMARY KEY, v int REFERENCES parent%[1]d ON DELETE CASCADE) WITH (helios.%[2]s)`, i, options))
		tables = append(tables, fmt.Sprint("parent", i), fmt.Sprint("child", i))
	}
	return tables
}

// regionLoad increments counters and writes colliding keys in every region.
type regionLoad struct{ acknowledged, unknown atomic.Int64 }

func (l *regionLoad) start(g *testRegions) (stop func()) {
	var writers sync.WaitGroup
	writing, cancel := context.WithCancel(g.t.Context())
	for i, r := range g.all {
		conn, random := r.connect(r.addr), rand.New(rand.NewPCG(sample.Number(g.t), uint64(i)))
		writers.Go(func() {
			for retry.Sleep(writing, slower*10*time.Millisecond) == nil && !g.t.Failed() {
				l.write(g.t, conn, random)
			}
		})
	}
	stop = func() { cancel(); writers.Wait() }
	g.t.Cleanup(stop)
	return stop
}

func (l *regionLoad) write(t *testing.T, conn *pgx.Conn, random *rand.Rand) {
	run := func(statement string, allowed ...string) error {
		_, err := conn.Exec(t.Context(), statement)
		if err != nil && !slices.Contains(append(allowed, "40001", "40003", "40P01", "57P03"), codeOf(err)) {
			t.Errorf("%s: %v", statement, err)
		}
		return err
	}
	if err := run(fmt.Sprintf("UPDATE counters SET n = n + 1 WHERE id = %d; INSERT INTO increments DEFAULT VALUES", random.IntN(5))); err == nil {
		l.acknowledged.Add(1)
	} else if codeOf(err) == "40003" {
		l.unknown.Add(1)
	}
	table := fmt.Sprint([]string{"parent", "child"}[random.IntN(2)], random.IntN(len(regionStrategies)))
	statement := fmt.Sprintf("INSERT INTO %s VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET v = excluded.v", table, random.IntN(5), random.IntN(6))
	if random.IntN(4) == 0 {
		statement = fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, random.IntN(5))
	}
	_ = run(statement, "23503", "23505") // run reports other errors
}

// addRouter starts a second router with an endpoint of its own, and moves the region's session there.
func (r *testRegion) addRouter() (stopFirst func()) {
	stopFirst = sync.OnceFunc(r.stop)
	r.t.Cleanup(stopFirst)
	second := *r.options.world.region
	second.bind, second.advertise = "second-"+r.endpoint, "second-"+r.endpoint
	r.options.world.region = &second
	r.open()
	return stopFirst
}

// loadDump runs the output of pg_dump in a database of PostgreSQL, and fails at the first error.
func loadDump(t *testing.T, from, to *pgx.Conn, flags ...string) {
	t.Helper()
	var errs bytes.Buffer
	dump := exec.Command(filepath.Join(postgres.Bin, "pg_dump"), append(flags, "--no-owner", from.Config().ConnString())...)
	dump.Stderr = &errs
	script, err := dump.Output()
	if err != nil {
		t.Fatalf("pg_dump: %v\n%s", err, &errs)
	}
	c := to.Config()
	load := exec.Command(filepath.Join(postgres.Bin, "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", "-h", c.Host, "-p", fmt.Sprint(c.Port), c.Database, c.User)
	load.Stdin = bytes.NewReader(script)
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("psql: %v\n%s\n%s", err, out, script)
	}
}

// TestRegionLargeTransaction sends a transaction that arrives in parts. Its child table was created
// before its parent table, so the order of the keys would violate the foreign key.
func TestRegionLargeTransaction(t *testing.T) {
	if !sample.Long() {
		t.Skip("needs HELIOS_LONG=1")
	}
	g := newRegions(t, true)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, a.conn, "CREATE TABLE child (id int PRIMARY KEY, v text); CREATE TABLE parent (id int PRIMARY KEY); ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent")
	g.settle()
	mustExec(t, b.conn, "INSERT INTO parent SELECT generate_series(1, 1100); INSERT INTO child SELECT id, repeat(md5(id::text), 2048) FROM parent")
	g.settle()
	g.want("SELECT count(*) FROM child JOIN parent USING (id) WHERE v = repeat(md5(id::text), 2048)", "1100")
	g.want("SELECT count(*) FROM helios.conflicts", "0")
}
