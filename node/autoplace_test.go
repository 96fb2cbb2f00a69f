package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/test/sample"
)

// TestGroupsMove deals the groups of databases and schemas out, and moves them under a client whose statements are relayed.
func TestGroupsMove(t *testing.T) {
	t.Parallel()
	p, each := newPair(t), 3
	if p.options.slots = 64; sample.Long() {
		each = 102
	}
	conn := p.sharded(3)
	mustExec(t, conn, "SET helios.default_strategy = 'auto'; SET helios.group_by = 'schema'")
	for i := range each {
		mustExec(t, conn, fmt.Sprint("CREATE DATABASE d", i))
		other := inDatabase(t, conn, fmt.Sprint("d", i))
		mustExec(t, other, "CREATE TABLE t (id int PRIMARY KEY) WITH (strategy = 'auto')")
		other.Close(t.Context()) //nolint:errcheck // it only frees the connection
		mustExec(t, conn, fmt.Sprintf(`CREATE SCHEMA s%d; SET search_path = s%[1]d; CREATE TABLE parent (id serial PRIMARY KEY, name text UNIQUE);
			CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE, filler text);
			INSERT INTO parent (name) VALUES ('a'); INSERT INTO child (parent, filler) SELECT 1, repeat(md5(g::text), 40) FROM generate_series(1, 100) g`, i))
	}
	const counts = "SELECT string_agg(n::text, ' ' ORDER BY shard) FROM (SELECT shard, count(*) AS n FROM helios.groups GROUP BY shard) s"
	wantText(t, conn, counts, fmt.Sprintf("%d %[1]d %[1]d", 2*each/3))

	stop := p.keepBusy("WITH p AS (INSERT INTO s0.parent DEFAULT VALUES RETURNING id) INSERT INTO s0.child (parent) SELECT id FROM p",
		"DELETE FROM s0.parent WHERE id IN (SELECT id FROM s0.parent WHERE id > 1 FOR UPDATE SKIP LOCKED)")
	home := textOf(t, conn, "SELECT shard FROM helios.groups WHERE schema = 's0'")
	move := func(call string) { // a long run has so many tables that runJob may give up too early
		mustExec(t, conn, "CALL helios."+call)
		for limit := time.Now().Add(5 * time.Minute); time.Now().Before(limit); time.Sleep(20 * time.Millisecond) {
			if textOf(t, conn, "SELECT count(*) FROM helios.reshard_jobs WHERE state NOT IN ('done', 'aborted')") == "0" {
				break
			}
		}
		awaitJob(t, conn, "state = 'done'")
	}
	move("drain_shard(" + home + ")")
	wantText(t, conn, "SELECT count(*) FROM helios.groups WHERE shard = "+home, "0")
	p.awaitRemoved("s" + home + "a")
	delete(p.dirs, "s"+home+"a")
	p.startShard(cluster.ShardID(home[0] - '0'))
	move("reshard(3)")
	move("rebalance('bytes')")
	stop()
	wantText(t, conn, "SELECT count(DISTINCT shard) FROM helios.groups WHERE schema IS NOT NULL", "3")
	wantText(t, conn, "SELECT count(*) FROM s0.parent p JOIN s0.child c ON c.parent = p.id WHERE name = 'a'", "100")
	wantText(t, conn, failedChecks, "")
}

const decisions = "SELECT string_agg(table_name || ' ' || state || ' ' || aborts, ', ' ORDER BY decided_at) FROM helios.placement_decisions"

// TestLeavingYields holds up the copy of a table, and does what a user's own placement change would forbid.
func TestLeavingYields(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.cells = 20 * time.Millisecond
	conn := p.sharded(2)
	const fill = "INSERT INTO big SELECT g, md5(g::text) FROM generate_series(1, 3000) g"
	mustExec(t, conn, "CALL helios.set_auto_placement('propose', table_bytes => 50000, rows_per_second => 20)")
	mustExec(t, conn, `SET helios.default_strategy = 'auto'; CREATE TABLE big (id int PRIMARY KEY, filler text);
		CREATE TABLE pinned (id int, filler text) WITH (strategy = 'single', colocate_with = 'big');`+fill+"; INSERT INTO pinned SELECT * FROM big")
	mustExec(t, conn, "ANALYZE")
	awaitText(t, conn, "SELECT string_agg(error, '') ~ 'no statement' FROM helios.placement_decisions", "true")
	for range 3 {
		mustExec(t, conn, "SELECT filler FROM big WHERE id = 1")
	}
	awaitText(t, conn, decisions, "big proposed 0")
	wantText(t, conn, "SELECT count(*) FROM helios.placement_changes", "0")

	mustExec(t, conn, "CALL helios.set_auto_placement('on')")
	awaitText(t, conn, decisions, "big copying 0")
	mustExec(t, conn, "CALL helios.set_auto_placement('pause')")
	awaitText(t, conn, decisions, "big paused 0")
	mustExec(t, conn, "CALL helios.set_auto_placement('on')")
	mustExec(t, conn, "BEGIN; ALTER TABLE big ADD n int; ROLLBACK")
	for _, step := range []struct{ after, text string }{
		{"big copying 0", "ALTER TABLE big ADD n int"},
		{"big copying 1", "TRUNCATE big"},
		{"big cancelled 1", fill + "; ANALYZE big"},
		{"big cancelled 1, big copying 0", "CALL helios.set_auto_placement(rows_per_second => 0)"}, // for the next copy
		{"big cancelled 1, big copying 0", "CALL helios.create_branch('dev')"},
	} {
		awaitText(t, conn, decisions, step.after)
		mustExec(t, conn, step.text)
	}
	awaitText(t, conn, decisions, "big cancelled 1, big done 1")
	wantText(t, conn, "SELECT string_agg(table_name || ' ' || strategy, ', ' ORDER BY table_name) FROM helios.tables", "big hash, pinned single")
	for _, c := range []*pgx.Conn{conn, inDatabase(t, conn, "dev")} {
		wantText(t, c, "SELECT count(*) FROM big JOIN pinned USING (id)", "3000")
	}
	wantText(t, conn, failedChecks, "")
}

// The schema of an application that knows nothing of Helios.
const tenantApplication = `CREATE EXTENSION vector;
	CREATE TABLE kinds (id int PRIMARY KEY, name text);
	CREATE TABLE tenants (id int PRIMARY KEY, name text UNIQUE, documents int NOT NULL DEFAULT 0);
	CREATE TABLE documents (id bigserial PRIMARY KEY, tenant_id int NOT NULL REFERENCES tenants, kind int REFERENCES kinds, mark bigint, body text, UNIQUE (tenant_id, id));
	CREATE TABLE comments (id bigserial PRIMARY KEY, tenant_id int NOT NULL, document_id bigint, FOREIGN KEY (tenant_id, document_id) REFERENCES documents (tenant_id, id));
	CREATE INDEX ON comments (tenant_id, document_id);
	CREATE TABLE embeddings (mark bigint PRIMARY KEY, body text, v vector(3));
	CREATE INDEX ON embeddings USING hnsw (v vector_cosine_ops);
	CREATE TABLE jobs (id bigserial PRIMARY KEY, mark bigint);
	INSERT INTO kinds VALUES (1, 'note'); INSERT INTO tenants SELECT g, 't' || g FROM generate_series(1, 400) g`

// application is the clients of that schema.
type application struct {
	t         *testing.T
	marks     atomic.Int64
	failover  atomic.Bool // pauses do not count
	mu        sync.Mutex
	confirmed []int64
	pause     time.Duration // the longest write
}

// step adds a document, and uses the others.
func (a *application) step(ctx context.Context, conn *pgx.Conn) error {
	mark, tenant, v := a.marks.Add(1), 1+rand.IntN(400), fmt.Sprintf("[%f, %f, 1]", rand.NormFloat64(), rand.NormFloat64())
	began, excused := time.Now(), a.failover.Load()
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var b pgx.Batch
		b.Queue("UPDATE tenants SET documents = documents + 1 WHERE id = $1", tenant)
		b.Queue(`WITH d AS (INSERT INTO documents (tenant_id, kind, mark, body) VALUES ($1, 1, $2, repeat('text ', 200)) RETURNING tenant_id, id)
			INSERT INTO comments (tenant_id, document_id) SELECT * FROM d`, tenant, mark)
		b.Queue("INSERT INTO embeddings VALUES ($1, repeat('text ', 100), $2::text::vector)", mark, v)
		b.Queue("INSERT INTO jobs (mark) VALUES ($1)", mark)
		return tx.SendBatch(ctx, &b).Close()
	})
	if err != nil {
		return err
	}
	a.mu.Lock()
	if a.confirmed = append(a.confirmed, mark); !excused && !a.failover.Load() {
		a.pause = max(a.pause, time.Since(began))
	}
	a.mu.Unlock()
	for text, arg := range map[string]any{
		"SELECT count(*) FROM documents d JOIN comments c ON (c.tenant_id, c.document_id) = (d.tenant_id, d.id) WHERE d.tenant_id = $1": tenant,
		"SELECT name FROM documents d JOIN kinds k ON k.id = d.kind WHERE d.tenant_id = $1 ORDER BY d.id DESC LIMIT 5":                  tenant,
		"SELECT mark FROM embeddings ORDER BY v <=> $1::text::vector LIMIT 5":                                                           v,
		"DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT $1 FOR UPDATE SKIP LOCKED)":                                2,
	} {
		if _, err := conn.Exec(ctx, text, arg); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

// run works on each connection until stop is called.
func (a *application) run(conns ...*pgx.Conn) (stop func()) {
	var wg sync.WaitGroup
	var done atomic.Bool
	for _, conn := range conns {
		wg.Go(func() {
			for !done.Load() {
				if err := a.step(context.Background(), conn); err != nil && codeOf(err) != "40001" && codeOf(err) != "40003" {
					a.t.Error(err)
					return
				}
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	stop = sync.OnceFunc(func() { done.Store(true); wg.Wait() })
	a.t.Cleanup(stop)
	return stop
}

// TestTablesLeaveUnderLoad lets an application's tables outgrow their group. The router that decides dies
// during one copy, and the group's shard fails over during another.
func TestTablesLeaveUnderLoad(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.cells = 50 * time.Millisecond
	for id := cluster.ShardID(1); id <= 3; id++ { // no table leaves for a shard with fewer standbys
		p.startShard(id)
		p.start(nodeID(id, "b"), func(o *memberOptions) { o.shard = id })
	}
	conn := p.route()
	mustExec(t, conn, "ALTER DATABASE heliosdb SET helios.default_strategy = 'auto'")
	if sample.Long() {
		mustExec(t, conn, "CALL helios.set_auto_placement(table_bytes => 1000000, rows_per_second => 1000)")
	} else {
		mustExec(t, conn, "CALL helios.set_auto_placement(table_bytes => 80000, rows_per_second => 400)")
	}
	mustExec(t, p.connect(p.front.addr), tenantApplication)
	wantText(t, conn, "SELECT string_agg(shard::text, ' ') FROM helios.groups", "1")
	other, err := startFront(t.Context(), frontOptions{
		world: p.options.world, id: "other", listen: "127.0.0.1:0", store: p.store.Client("other"),
		secret: p.options.secret, limits: cluster.DefaultLimits, cells: p.cells,
	})
	if err != nil {
		t.Fatal(err)
	}
	deciding := p.front
	t.Cleanup(deciding.stop)
	p.front, conn = other, p.connect(other.addr)
	app := &application{t: t}
	stop := app.run(p.connect(other.addr), p.connect(other.addr), p.connect(other.addr))
	p.published("s1a", "s1b")
	reader := p.connect(other.addr)
	mustExec(t, reader, "SET helios.read_from = 'balanced'")
	for range 20 { // a standby, too, runs relayed statements
		wantText(t, reader, "WITH k AS MATERIALIZED (SELECT * FROM kinds) SELECT count(*) FROM k, (SELECT FROM tenants LIMIT 9) t", "9")
	}
	await := func(table, states string) {
		t.Helper()
		for limit := time.Now().Add(90 * time.Second); textOf(t, conn, "SELECT count(*) FROM helios.placement_decisions WHERE table_name = '"+table+"' AND state IN ("+states+")") == "0"; {
			if t.Failed() || time.Now().After(limit) {
				t.Fatalf("%s is not %s: %s", table, states, textOf(t, conn, "SELECT string_agg(d::text, '; ') FROM helios.placement_decisions d"))
			}
			conn.Exec(t.Context(), "ANALYZE") //nolint:errcheck // it only hastens the routers' own
			time.Sleep(200 * time.Millisecond)
		}
		t.Logf("%s is %s after %d writes", table, states, app.marks.Load())
	}
	await("documents", "'copying', 'done'")
	if sample.Long() { // the other router must then wait for its lock to expire
		p.store.Cut("router", consensus.CutOff)
	}
	deciding.stop()
	await("embeddings", "'copying', 'done'")
	app.failover.Store(true)
	p.published("s1a", "s1b")
	p.kill("s1a")
	p.expireLease("s1b")
	eventually(t, "the failover", func() error { _, err := conn.Exec(t.Context(), "UPDATE kinds SET name = name"); return err })
	app.failover.Store(false)
	for _, table := range []string{"documents", "comments", "embeddings"} {
		await(table, "'done'")
	}
	stop()

	t.Log(textOf(t, conn, "SELECT string_agg(concat_ws(' ', table_name, options, reason, candidates), E'\\n') FROM helios.placement_decisions"))
	wantText(t, conn, "SELECT string_agg(concat_ws(' ', table_name, strategy, shard_key), ', ' ORDER BY table_name) FROM helios.tables",
		"comments hash tenant_id, documents hash tenant_id, embeddings vector v, jobs auto, kinds reference, tenants auto")
	var lost int
	err = conn.QueryRow(t.Context(), `SELECT count(*) FROM unnest($1::bigint[]) m WHERE m NOT IN (SELECT mark FROM documents JOIN embeddings USING (mark))`, app.confirmed).Scan(&lost)
	if err != nil || lost > 0 {
		t.Errorf("%d of %d confirmed writes are lost: %v", lost, len(app.confirmed), err)
	}
	wantText(t, conn, `SELECT count(DISTINCT n) FROM (VALUES ((SELECT sum(documents) FROM tenants)), ((SELECT count(*) FROM documents)),
		((SELECT count(*) FROM comments)), ((SELECT count(*) FROM embeddings))) counts (n)`, "1")
	wantText(t, conn, failedChecks, "")
	t.Logf("%d writes, the longest of %v", len(app.confirmed), app.pause)
}

// BenchmarkTablesLeaveUnderLoad runs the test at full size, and fails if a write outside the failover takes more than a second.
// The test runs in a child process, because the nodes of this package need a *testing.T.
func BenchmarkTablesLeaveUnderLoad(b *testing.B) {
	var longest time.Duration
	for b.Loop() {
		child := exec.CommandContext(b.Context(), os.Args[0], "-test.v", "-test.run=^TestTablesLeaveUnderLoad$")
		child.Env = append(os.Environ(), "HELIOS_LONG=1")
		out, err := child.CombinedOutput()
		logged := regexp.MustCompile(`writes, the longest of (\S+)`).FindSubmatch(out)
		if err != nil || logged == nil {
			b.Fatalf("%v\n%s", err, out)
		}
		pause, err := time.ParseDuration(string(logged[1]))
		if err != nil {
			b.Fatal(err)
		}
		longest = max(longest, pause)
	}
	if b.ReportMetric(longest.Seconds(), "longest-write-s"); longest > time.Second {
		b.Errorf("a write has paused for %v, more than a second", longest)
	}
}
