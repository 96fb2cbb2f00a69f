package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/regionsync"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/region"
	"github.com/heliosdb/helios/types"
)

// testRegions are regions in one process, on a network that a test can cut.
type testRegions struct {
	spillBytes int64 // of the shards' transactions; 0 for the default

	t      *testing.T
	manual bool // the test takes the agents' steps
	secret string
	all    []*testRegion

	mu    sync.Mutex
	cut   map[string]bool   // by endpoint
	ports map[string]string // endpoint → loopback address
	links []regionLink
}

type regionLink struct {
	from, to string
	net.Conn
}

type testRegion struct {
	*pair
	name, endpoint, addr, dir string
	shards                    cluster.ShardID // 0 for a standalone server
	conn                      *pgx.Conn
	changes                   *changes
	stop                      func()
}

func newRegions(t *testing.T, manual bool) *testRegions {
	return &testRegions{t: t, manual: manual, secret: auth.NewPassword(), cut: map[string]bool{}, ports: map[string]string{}}
}

// start starts a region whose peer is the first one. Its clock is skew ahead.
func (g *testRegions) start(name string, shards cluster.ShardID, skew time.Duration, change ...func(*regionConfig)) *testRegion {
	g.t.Helper()
	r := &testRegion{pair: newPair(g.t), name: name, shards: shards, dir: g.t.TempDir(), endpoint: fmt.Sprintf("%s-%d.invalid:5433", name, len(g.all))}
	trust, err := auth.NewTrust(g.secret, auth.NodeRole, name, time.Now())
	if err != nil {
		g.t.Fatal(err)
	}
	w := &r.options.world
	w.Wall = func() int64 { return time.Now().Add(skew).UnixMilli() }
	w.TxSpillBytes = g.spillBytes
	for id := range shards {
		r.startShard(id + 1)
	}
	w.region = &regionConfig{bind: r.endpoint, advertise: r.endpoint, manual: g.manual, Options: regionsync.Options{Name: name, Cluster: "test", Trust: trust, Silence: time.Hour}}
	if len(g.all) > 0 {
		w.region.Peers = []string{g.all[0].endpoint}
	}
	for _, f := range change {
		f(w.region)
	}
	w.Listen, w.Dial = g.listen, func(ctx context.Context, addr string) (net.Conn, error) { return g.dial(ctx, r.endpoint, addr) }
	g.all = append(g.all, r)
	r.open()
	return r
}

// open starts the process that runs the agent.
func (r *testRegion) open() {
	if r.shards > 0 {
		r.conn = r.route()
		r.addr, r.changes, r.stop = r.front.addr, &r.front.changes, r.front.stop
		return
	}
	s, err := startStandalone(r.t.Context(), standaloneOptions{
		world: r.options.world, id: r.name, cluster: "test", sql: "127.0.0.1:0", data: r.dir, database: "heliosdb", verifier: r.options.verifier,
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.addr, r.changes, r.stop = s.addr, &s.changes, sync.OnceFunc(s.stop)
	r.t.Cleanup(r.stop)
	r.conn = r.connect(s.addr)
}

// listen gives a region's endpoint, which no resolver sees, a free loopback port.
func (g *testRegions) listen(addr string) (net.Listener, error) {
	if !strings.Contains(addr, ".invalid:") {
		return listenAt(addr)
	}
	l, err := listenAt("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ports[addr] = l.Addr().String()
	return l, nil
}

func (g *testRegions) dial(ctx context.Context, from, to string) (net.Conn, error) {
	if !strings.Contains(to, ".invalid:") {
		return dial(ctx, to)
	}
	g.mu.Lock()
	addr, cut := g.ports[to], g.cut[from] || g.cut[to]
	g.mu.Unlock()
	if cut || addr == "" {
		return nil, errors.New("the link is cut")
	}
	conn, err := dial(ctx, addr) // without the mutex, whose waiters would stop a fake clock
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.cut[from] || g.cut[to] {
		return nil, errors.Join(errors.New("the link is cut"), conn.Close())
	}
	g.links = append(g.links, regionLink{from, to, conn})
	return conn, nil
}

// isolate cuts some regions off, and reconnects all others.
func (g *testRegions) isolate(regions ...*testRegion) {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.cut)
	for _, r := range regions {
		g.cut[r.endpoint] = true
	}
	for _, l := range g.links {
		if g.cut[l.from] || g.cut[l.to] {
			l.Close()
		}
	}
}

// step has a region poll its peers and act once.
func (r *testRegion) step() {
	r.t.Helper()
	r.changes.region.Poll(r.t.Context())
	if err := r.changes.region.Step(r.t.Context()); err != nil && types.CodeOf(err) != "08006" {
		r.t.Errorf("%s: %v", r.name, err)
	}
}

// settle reconnects the regions and waits until they have exchanged everything.
func (g *testRegions) settle() {
	g.t.Helper()
	g.isolate()
	if g.manual {
		for range 8 {
			for _, r := range g.all {
				r.step()
			}
		}
		return
	}
	for _, r := range g.all {
		awaitText(g.t, r.conn, "SELECT count(*) FROM helios.regions WHERE state = 'active'", fmt.Sprint(len(g.all)))
	}
	eventuallyWithin(g.t, slower*30*time.Second, "equal regions", func() error {
		ctx, cancel := context.WithTimeout(g.t.Context(), slower*20*time.Second)
		defer cancel()
		return cmp.Or(g.all[0].changes.region.Sync(ctx), g.all[0].changes.region.Sync(ctx))
	})
}

// want requires the same answer in all regions.
func (g *testRegions) want(query, want string) {
	g.t.Helper()
	for _, r := range g.all {
		if got := textOf(g.t, r.conn, query); got != want {
			g.t.Errorf("%s: %s\n got %s\nwant %s", r.name, query, got, want)
		}
	}
}

func (g *testRegions) wantEqual(tables ...string) {
	g.t.Helper()
	for _, table := range append(tables, "helios.conflicts") {
		g.want(allRows(table), textOf(g.t, g.all[0].conn, allRows(table)))
	}
}

func allRows(table string) string {
	return "SELECT string_agg(x::text, ' ' ORDER BY x::text) FROM " + table + " x"
}

const trunkQuery = "SELECT region FROM helios.regions WHERE role = 'trunk'"

// TestRegionStrategies covers S3, S22, S23, S24, S25 and S26 between a standalone server and a sharded cluster.
func TestRegionStrategies(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	rules := func(c *regionConfig) {
		c.Functions = map[string]conflict.Func{"first": func(_, earlier, _ conflict.Row) (conflict.Row, error) { return earlier, nil }}
	}
	a, b := g.start("a", 0, 0, rules), g.start("b", 2, 10*time.Second, rules)
	cases := []struct{ name, columns, options, row, inA, inB, want, losers string }{
		{"S22_later", "v text", "conflict = 'last_write_wins'", "'x'", "v = 'a'", "v = 'b'", "(1,b)", "a"},
		{"S23_order", "v text", "conflict = 'branch_wins'", "'x'", "v = 'a'", "v = 'b'", "(1,a)", "b"},
		{"S23_home", "v text, h text", "home_column = 'h'", "'x', 'b'", "v = 'a'", "v = 'b'", "(1,b,b)", "a"},
		{"S24_columns", "v int, w int, g int GENERATED ALWAYS AS (v + w) STORED", "conflict = 'merge'", "0, 0", "v = 1", "w = 2", "(1,1,2,3)", ""},
		{"S24_counter", "n numeric", "counters = 'n'", "1.5", "n = n + 1", "n = n + 1", "(1,3.5)", ""},
		{"S24_set", "s int[]", "sets = 's'", "'{1,2}'", "s = '{2,3}'", "s = s || 4", `(1,"{2,3,4}")`, ""},
		{"S24_jsonb", "j jsonb", "conflict = 'merge'", `'{"x": 1}'`, "j = j - 'x'", `j = j || '{"y": 2}'`, `(1,"{""y"": 2}")`, ""},
		{"S25_sql", "n int", "resolve = 'n = greatest(earlier.n, later.n, base.n)'", "0", "n = 9", "n = 5", "(1,9)", "b"},
		{"S25_failing", "n int", "resolve = 'n = later.n / base.n'", "0", "n = 9", "n = 5", "(1,5)", "a"},
		{"S25_go", "n int", "resolve = 'go:first'", "0", "n = 9", "n = 5", "(1,9)", "b"},
	}
	mustExec(t, b.conn, "CREATE TABLE orders (id int PRIMARY KEY, total int)")
	for _, c := range cases {
		mustExec(t, a.conn, fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, %s) WITH (helios.%s); INSERT INTO %[1]s VALUES (1, %[4]s)", c.name, c.columns, c.options, c.row))
	}
	g.settle()
	g.isolate(b)
	mustExec(t, a.conn, "INSERT INTO orders VALUES (1, 100)")
	mustExec(t, b.conn, "INSERT INTO orders VALUES (2, 200)")
	for _, c := range cases {
		mustExec(t, a.conn, "UPDATE "+c.name+" SET "+c.inA)
		mustExec(t, b.conn, "UPDATE "+c.name+" SET "+c.inB)
	}
	wantCode(t, b.conn, "CREATE TABLE cut_off ()", "55000")
	g.settle()
	for _, c := range cases {
		t.Run(c.name, func(*testing.T) {
			g.want(allRows(c.name), c.want)
			g.want("SELECT loser_region FROM helios.conflicts WHERE table_name = lower('"+c.name+"')", c.losers)
		})
	}
	t.Run("S3_S26", func(*testing.T) {
		g.want(allRows("orders"), "(1,100) (2,200)")
		g.want("SELECT count(*) FROM helios.conflicts WHERE table_name = 'orders'", "0")
	})
	mustExec(t, a.conn, "UPDATE S22_later SET v = 'seen'") // by a clock that is behind
	g.settle()
	g.want(allRows("S22_later"), "(1,seen)")
	for options, code := range map[string]string{
		"resolve = 'total = random()'": "42P17", "resolve = 'id = 1'": "22023", "resolve = 'total = (SELECT 1)'": "0A000", "resolve = 'total = 1; DROP TABLE orders'": "22023",
		"resolve = 'total = mine.total'": "42703", "conflict = 'custom'": "22023", "conflict = 'newest'": "22023", "sets = 'total'": "42804", "counters = 'nothing'": "42703",
	} {
		wantCode(t, b.conn, "ALTER TABLE orders SET (helios."+options+")", code)
	}
}

// TestRegionSchema changes the schema while rows are under way, and has a late region copy it.
func TestRegionSchema(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 2, 0), g.start("b", 0, 0)
	g.settle()
	for _, statement := range []string{
		"CREATE ROLE app LOGIN PASSWORD 'secret'", "CREATE TYPE mood AS ENUM ('sad', 'ok')",
		"CREATE TABLE t (id serial PRIMARY KEY, u text, m mood DEFAULT 'ok', gone int)", "ALTER TABLE t OWNER TO app",
		"CREATE TABLE keyless (n int)", "CREATE TABLE vacant (n int)", "CREATE TABLE rewritten (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int)",
		"CREATE TABLE near (id int PRIMARY KEY, e vector(2)) WITH (shard_key = 'e')", "CREATE INDEX CONCURRENTLY ON near USING hnsw (e vector_l2_ops)",
		"CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO keyless VALUES (1); RETURN NULL; END'",
		"CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note()",
		"INSERT INTO t (id, u) SELECT g, g FROM generate_series(1, 20) g", "SELECT setval('t_id_seq', 20)", "INSERT INTO rewritten (n) VALUES (1)",
		"INSERT INTO near SELECT g, ARRAY[g, g % 7] FROM generate_series(1, 200) g",
		"CREATE TABLE copied AS SELECT id FROM t", "CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM t", "CREATE TEMP TABLE mine AS SELECT 1",
		"SET TimeZone = 'Asia/Tokyo'", "ALTER TABLE near ADD since timestamptz DEFAULT '2026-01-01 09:00'", "RESET TimeZone",
	} {
		mustExec(t, b.conn, statement)
	}
	wantCode(t, b.conn, "SELECT 1; CREATE TABLE in_block ()", "0A000")
	g.settle()
	g.isolate(b)
	mustExec(t, a.conn, "CALL helios.train('near', 4)")
	mustExec(t, a.conn, "INSERT INTO t (u) VALUES ('same'); ALTER TABLE t DROP gone, ADD at timestamptz DEFAULT now(), ADD r float8 DEFAULT random()")
	mustExec(t, a.conn, "ALTER TABLE t ADD filled int; UPDATE t SET filled = 1; ALTER TABLE t ALTER filled SET DEFAULT 2, ALTER filled SET NOT NULL")
	mustExec(t, a.conn, "CREATE UNIQUE INDEX ON t (lower(u)); ALTER TABLE t RENAME TO renamed; ALTER TABLE rewritten ALTER n TYPE numeric USING n * 100")
	mustExec(t, b.conn, "INSERT INTO t (u) VALUES ('SAME'), ('b'), ('B'); UPDATE t SET m = 'sad' WHERE id = 1; UPDATE rewritten SET n = 2; UPDATE near SET e = '[500, 0]' WHERE id = 1")
	mustExec(t, a.conn, "ALTER TABLE vacant ADD r float8 DEFAULT random()")
	mustExec(t, b.conn, "INSERT INTO vacant VALUES (1)")
	before := textOf(t, b.conn, "SELECT 'near'::regclass::oid")
	g.settle()
	wantText(t, b.conn, "SELECT 'near'::regclass::oid", before) // it did not copy the database anew
	c := g.start("c", 2, 0)
	mustExec(t, c.conn, "TRUNCATE copied")
	for _, r := range g.all {
		mustExec(t, r.conn, "INSERT INTO renamed (u) SELECT '"+r.name+"' || g FROM generate_series(1, 10) g")
	}
	g.settle()
	g.wantEqual("renamed", "keyless", "rewritten", "near", "copied", "counted", "vacant")
	g.want("SELECT (count(*), sum(filled), count(*) FILTER (WHERE m = 'sad')) FROM renamed", "(52,83,1)")
	g.want("SELECT count(*) FROM keyless", "54")
	g.want("SELECT DISTINCT since FROM near", "2026-01-01 00:00:00+00")
	g.want("SELECT n FROM rewritten", "200")
	g.want("SELECT string_agg(table_name, ' ' ORDER BY table_name) FROM helios.conflicts", "renamed renamed")
	g.want("SELECT id FROM near ORDER BY e <-> '[499, 0]' LIMIT 1", "1")
	g.want("SELECT rolpassword FROM pg_authid a JOIN pg_class c ON relowner = a.oid WHERE relname = 'renamed'", textOf(t, a.conn, "SELECT rolpassword FROM pg_authid WHERE rolname = 'app'"))
	wantText(t, c.conn, "SELECT string_agg(DISTINCT result, ' ') FROM helios.verify_regions()", "equal")
	for _, r := range g.all {
		awaitText(t, r.conn, "SELECT count(*) FROM helios.region_queue", "0")
	}
}

// TestS19S21RegionMembers adds, refuses, promotes and removes regions through the Go API (S19, S21).
func TestS19S21RegionMembers(t *testing.T) {
	t.Parallel()
	g, ctx := newRegions(t, false), t.Context()
	alone := func(c *regionConfig) { c.Peers = nil }
	a, b := g.start("a", 0, 0), g.start("b", 0, 0, alone)
	mustExec(t, a.conn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	awaitText(t, b.conn, trunkQuery, "b")
	manager := region.SyncManager{}.AddRegion("a", a.endpoint).AddRegion("b", b.endpoint).ConflictResolution(conflict.Merge)
	if err := manager.Start(ctx, a.conn); err != nil {
		t.Fatal(err)
	}
	g.want("SELECT string_agg(region || ' ' || conflict_strategy, ', ' ORDER BY number) FROM helios.regions, t", "a merge, b merge")

	filled := g.start("filled", 0, 0, alone)
	mustExec(t, filled.conn, "CREATE TABLE own AS SELECT 1")
	wantCode(t, a.conn, "CALL helios.add_region('filled', '"+filled.endpoint+"')", "55000")
	wantCode(t, a.conn, "CALL helios.add_region('misnamed', '"+filled.endpoint+"')", "22023")
	wantText(t, filled.conn, allRows("own"), "(1)")
	for problem, change := range map[string]func(*regionConfig){
		"already named":      func(c *regionConfig) { c.Name = "b" },
		"belongs to cluster": func(c *regionConfig) { c.Cluster = "other" },
		"another secret":     func(c *regionConfig) { c.Trust, _ = auth.NewTrust(auth.NewPassword(), auth.NodeRole, "x", time.Now()) },
	} {
		r := g.start("x", 0, 0, change)
		awaitText(t, r.conn, "SELECT state FROM helios.regions WHERE error LIKE '%"+problem+"%'", "joining")
		r.stop()
	}
	g.all = g.all[:2]

	g.isolate(a)
	mustExec(t, a.conn, "INSERT INTO t VALUES (2); CREATE TABLE lost AS SELECT 7 AS n")
	coordinator := region.Coordinator{Conn: b.conn}
	if err := coordinator.Promote(ctx); err != nil {
		t.Fatal(err)
	}
	wantCode(t, b.conn, "CALL helios.remove_region('a')", "55000")
	mustExec(t, b.conn, "INSERT INTO t VALUES (3); CREATE TABLE kept (n int)")
	g.settle()
	g.want(trunkQuery, "b")
	g.want(allRows("t"), "(1) (2) (3)")
	g.want("SELECT string_agg(coalesce(loser_row ->> 'n', reason), '; ' ORDER BY table_name) FROM helios.conflicts", "7; the new trunk lacks this statement: CREATE TABLE lost (n integer)")
	if found, err := coordinator.Verify(ctx); err != nil || len(found) != 6 || slices.ContainsFunc(found, func(c region.Comparison) bool { return c.Result != "equal" }) {
		t.Errorf("verify: %v, %v", found, err)
	}
	if err := coordinator.Remove(ctx, "a", false); err != nil {
		t.Fatal(err)
	}
	awaitText(t, a.conn, "SELECT string_agg(region || ' ' || role, ', ') FROM helios.regions", "a trunk")
	if list, err := coordinator.List(ctx); err != nil || len(list) != 1 || !list[0].Trunk {
		t.Errorf("list: %v, %v", list, err)
	}
}

// TestRegionsUnderLoad has concurrent writers in three regions while one reshards and the trunk is
// lost. The survivors choose a new trunk by themselves, and counters stay exact.
func TestRegionsUnderLoad(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		g := newRegions(t, false)
		impatient := func(c *regionConfig) { c.Silence = 2 * time.Second }
		a, b, c := g.start("a", 0, 0, impatient), g.start("b", 2, 10*time.Second, impatient), g.start("c", 0, 0, impatient)
		mustExec(t, a.conn, `CREATE TABLE counters (id int PRIMARY KEY, n bigint) WITH (helios.counters = 'n'); CREATE TABLE churn (id int PRIMARY KEY, u int UNIQUE);
		INSERT INTO counters SELECT g, 0 FROM generate_series(0, 4) g`)
		g.settle()
		var added atomic.Int64
		var writers sync.WaitGroup
		writing, stop := context.WithCancel(t.Context())
		defer writers.Wait()
		defer stop()
		for _, r := range g.all {
			conn := r.connect(r.addr)
			writers.Go(func() {
				for i := 0; retry.Sleep(writing, 5*time.Millisecond) == nil; i++ {
					if tag, err := conn.Exec(t.Context(), "UPDATE counters SET n = n + 1 WHERE id = $1", i%5); err == nil && tag.RowsAffected() == 1 {
						added.Add(1)
					} else if codeOf(err) != "40P01" {
						t.Errorf("%s: %v, %v", r.name, tag, err)
					}
					_, _ = conn.Exec(t.Context(), []string{"INSERT INTO churn VALUES ($1, random() * 20)", "DELETE FROM churn WHERE id = $1"}[i%2], i%17) // keys collide
				}
			})
		}
		b.startShard(3, func(o *memberOptions) { o.world.region = nil })
		runJob(t, b.conn, "reshard(3)")
		g.isolate(a)
		mustExec(t, b.conn, "INSERT INTO counters VALUES (100, 0)")
		awaitText(t, c.conn, "SELECT n FROM counters WHERE id = 100", "0")
		g.settle()
		stop()
		writers.Wait()
		g.settle()
		g.wantEqual("counters", "churn")
		g.want("SELECT sum(n) FROM counters", fmt.Sprint(added.Load()))
	})
}

// TestRegionLosesHistory takes the change stream away from a region with a write that it has not sent.
func TestRegionLosesHistory(t *testing.T) {
	t.Parallel()
	g := newRegions(t, true)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, a.conn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	for _, r := range []*testRegion{b, a} {
		g.settle()
		mustExec(t, r.conn, "INSERT INTO t VALUES (ascii('"+r.name+"'))")
		mustExec(t, r.conn, "CHECKPOINT")
		r.stop()
		store, err := storage.Open(storage.Options{Dir: filepath.Join(r.dir, "db")})
		if err != nil {
			t.Fatal(err)
		}
		_, err = store.Collect(t.Context(), store.Visible()) // as on a full disk
		if err = errors.Join(err, store.Flush(), store.Close()); err != nil {
			t.Fatal(err)
		}
		r.open()
	}
	g.settle()
	g.want(allRows("t"), "(1) (97)")
	g.want("SELECT loser_row FROM helios.conflicts", `{"id": 98}`)
}

// TestRegionFlags also covers the feature flag of S6.
func TestRegionFlags(t *testing.T) {
	restricted, _ := feature.Parse("ha-tier1")
	if _, err := (RegionOptions{Name: "eu"}).config(World{features: restricted}, "", ""); !strings.Contains(fmt.Sprint(err), "ha-tier2") {
		t.Errorf("without the feature: %v", err)
	}
	for flag, o := range map[string]RegionOptions{
		"need --ha-region": {Peers: "a:1"}, "--ha-region": {Name: "EU West"}, "--ha-peers": {Name: "eu", Peers: "a:1, b"},
		"--ha-conflict": {Name: "eu", Conflict: "custom"}, "--ha-max-regions": {Name: "eu", MaxRegions: 17},
	} {
		if _, err := o.config(World{}, "", ""); !strings.Contains(fmt.Sprint(err), flag) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// TestPromotionBesideWriters promotes a region whose transactions lock tables against the order of
// their creation. Neither the promotion nor a transaction fails with a deadlock.
func TestPromotionBesideWriters(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 1, 0)
	mustExec(t, a.conn, "CREATE TABLE early (n int); CREATE TABLE late (n int)")
	g.settle()
	stop := b.keepBusy("INSERT INTO late VALUES (1); SELECT pg_sleep(0.03); INSERT INTO early VALUES (1)")
	mustExec(t, b.conn, "CALL helios.promote_region()")
	stop()
	g.settle()
	g.want(trunkQuery, "b")
	g.wantEqual("early", "late")
}

// TestEmptyRegionStaysInItsGroup has an empty region learn of another through add_region alone.
func TestEmptyRegionStaysInItsGroup(t *testing.T) {
	t.Parallel()
	g := newRegions(t, true)
	alone := func(c *regionConfig) { c.Peers = nil }
	a, b := g.start("a", 0, 0, alone), g.start("b", 0, 0, alone)
	a.step()
	b.step()
	wantCode(t, b.conn, "CALL helios.add_region('misnamed', '"+a.endpoint+"')", "22023")
	b.step()
	wantText(t, b.conn, trunkQuery, "b")
	mustExec(t, b.conn, "CALL helios.add_region('a', '"+a.endpoint+"')")
	g.settle()
	g.want(trunkQuery, "b")
}

// TestRegionsIgnoreOutputSettings requires exact values where the database's defaults round or reformat them.
// The regtype column makes the session format the whole row.
func TestRegionsIgnoreOutputSettings(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a := g.start("a", 0, 0)
	mustExec(t, a.conn, "ALTER DATABASE heliosdb SET extra_float_digits = -10; ALTER DATABASE heliosdb SET bytea_output = escape")
	mustExec(t, a.conn, "CREATE TABLE t (id bytea PRIMARY KEY, x float8, n int, kind regtype DEFAULT 'text'); INSERT INTO t VALUES ('a', pi(), 0)")
	b := g.start("b", 0, 0)
	g.settle()
	g.want("SELECT count(*) FROM t WHERE x = pi()", "1")
	mustExec(t, b.conn, "UPDATE t SET n = 1")
	g.settle()
	g.want("SELECT sum(n) FROM t WHERE x = pi()", "1")
	g.want("SELECT count(*) FROM helios.verify_regions() WHERE result <> 'equal'", "0")
}

// TestRegionTemporaryTables hides a table behind a temporary one, which the trunk cannot see.
func TestRegionTemporaryTables(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	mustExec(t, a.conn, "CREATE TABLE t AS SELECT 1 AS n; CREATE TABLE other (); CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
	g.settle()
	mustExec(t, b.conn, "CREATE TEMP TABLE t AS SELECT 2 AS n; CREATE TRIGGER f AFTER TRUNCATE ON t EXECUTE FUNCTION f()")
	mustExec(t, b.conn, "TRUNCATE t")
	wantText(t, b.conn, "SELECT count(*) FROM t", "0")
	for _, statement := range []string{"TRUNCATE t, other", "CREATE TABLE copied AS SELECT * FROM t", "CREATE MATERIALIZED VIEW v AS TABLE t", "REFRESH MATERIALIZED VIEW t"} {
		wantCode(t, b.conn, statement, "0A000")
	}
	g.settle()
	g.want(allRows("public.t"), "(1)")
}

// TestRegionDeleteMeetsNewColumn records a write to a column that the deleting region has not seen.
func TestRegionDeleteMeetsNewColumn(t *testing.T) {
	t.Parallel()
	g := newRegions(t, true)
	a, b := g.start("a", 0, 0), g.start("b", 0, time.Minute)
	g.settle()
	mustExec(t, a.conn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
	g.settle()
	mustExec(t, a.conn, "ALTER TABLE t ADD c int DEFAULT 0; UPDATE t SET c = 4 WHERE id = 1")
	mustExec(t, b.conn, "DELETE FROM t")
	g.settle()
	g.want(allRows("t"), "")
	g.want("SELECT string_agg(loser_row::text, ' ') FROM helios.conflicts", `{"c": 4, "id": 1}`)
}
