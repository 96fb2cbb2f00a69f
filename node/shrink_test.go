package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// startShard starts the only node of a shard.
func (p *pair) startShard(id cluster.ShardID, change ...func(*memberOptions)) *member {
	p.t.Helper()
	return p.start(nodeID(id, "a"), append(change, first, func(o *memberOptions) { o.shard = id })...)
}

// sharded starts a cluster of n shards and returns a session on its router.
func (p *pair) sharded(n cluster.ShardID) *pgx.Conn {
	p.t.Helper()
	for id := range n {
		p.startShard(id + 1)
	}
	return p.route()
}

// awaitRemoved waits for a node to end because its shard was removed.
func (p *pair) awaitRemoved(id string) {
	p.t.Helper()
	select {
	case err := <-p.nodes[id].failed:
		if !errors.Is(err, errShardRemoved) {
			p.t.Fatalf("%s ended with %v", id, err)
		}
	case <-time.After(time.Minute):
		p.t.Fatalf("%s is still running", id)
	}
	p.kill(id)
}

func textOf(t *testing.T, conn *pgx.Conn, query string) (text string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), "SELECT coalesce(("+query+")::text, '')").Scan(&text); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return text
}

func wantText(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	if got := textOf(t, conn, query); got != want {
		t.Errorf("%s = %q, want %q", query, got, want)
	}
}

// awaitJob waits until the newest job satisfies a condition on helios.reshard_jobs.
func awaitJob(t *testing.T, conn *pgx.Conn, condition string) {
	t.Helper()
	eventually(t, condition, jobSatisfies(t, conn, condition))
}

func jobSatisfies(t *testing.T, conn *pgx.Conn, condition string) func() error {
	return func() error {
		got := textOf(t, conn, "SELECT concat_ws(' ', coalesce("+condition+", false), state, moves_done, moves_total, error) FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1")
		if !strings.HasPrefix(got, "t") {
			return errors.New(got)
		}
		return nil
	}
}

func runJob(t *testing.T, conn *pgx.Conn, call string) {
	t.Helper()
	mustExec(t, conn, "CALL helios."+call)
	awaitJob(t, conn, "state = 'done'")
}

func wantShards(t *testing.T, conn *pgx.Conn, want string) {
	t.Helper()
	eventually(t, "the router's map", func() error {
		if got := textOf(t, conn, "SELECT string_agg(shard || ' ' || state || ' ' || slots, ', ' ORDER BY shard) FROM helios.shards"); got != want {
			return fmt.Errorf("the shards are %q, want %q", got, want)
		}
		return nil
	})
}

var strategyTables = []string{"hashed", "ranged", "zoned", "near", "everywhere", "single"}

// createStrategies fills a table of each strategy, and returns a function that checks their rows and indexes.
func (p *pair) createStrategies(conn *pgx.Conn) (check func(*pgx.Conn)) {
	t := p.t
	t.Helper()
	mustExec(t, conn, `CREATE TABLE hashed (id serial PRIMARY KEY, u int UNIQUE);
		CREATE TABLE ranged (id int PRIMARY KEY) WITH (strategy = 'range', shard_key = 'id', split_at = '20, 40, 60');
		CREATE TABLE zoned (id int, z text, PRIMARY KEY (z, id)) WITH (strategy = 'geo', zone_column = 'z', zones = 'eu, us');
		CREATE TABLE near (id int PRIMARY KEY, e vector(2)) WITH (shard_key = 'e');
		CREATE TABLE everywhere (id int PRIMARY KEY, n int) WITH (strategy = 'reference');
		CREATE TABLE single (id int PRIMARY KEY) WITH (strategy = 'single')`)
	for table, values := range map[string]string{
		"hashed (u)": "g", "ranged": "g", "zoned": "g, (ARRAY['eu', 'us'])[1 + g % 2]", "near": "g, ARRAY[g, g % 7]::vector", "everywhere": "g, 0", "single": "g",
	} {
		mustExec(t, conn, "INSERT INTO "+table+" SELECT "+values+" FROM generate_series(1, 100) g")
	}
	return func(conn *pgx.Conn) {
		t.Helper()
		for _, table := range strategyTables {
			wantText(t, conn, "SELECT count(*) || ' ' || sum(id) FROM "+table, "100 5050")
		}
		wantText(t, conn, "SELECT id FROM near ORDER BY e <-> '[50, 1]' LIMIT 1", "50")
		found, err := p.front.check(t.Context())
		if err != nil {
			t.Error(err)
		}
		for _, c := range found {
			if c.Result != admin.Equal {
				t.Errorf("%s of %s: %s: %s", c.Index, c.Table, c.Result, c.Detail)
			}
		}
	}
}

// keepBusy repeats autocommit statements on a session of its own, and fails the test if one fails.
func (p *pair) keepBusy(statements ...string) (stop func()) {
	conn, done := p.connect(p.front.addr), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-time.After(2 * time.Millisecond):
			}
			text := statements[i%len(statements)]
			if _, err := conn.Exec(context.Background(), text); err != nil {
				p.t.Errorf("%s: %v", text, err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() { close(done); wg.Wait() })
	p.t.Cleanup(stop)
	return stop
}

// TestShrinkAndGrow drains the lowest shard, shrinks to one shard, and adds the lowest number again.
// Meanwhile no read, write or advisory lock fails.
func TestShrinkAndGrow(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(3)
	check := p.createStrategies(conn)
	mustExec(t, conn, "CALL helios.train('near', 6)")
	mustExec(t, conn, "CREATE TABLE drawn (id bigserial PRIMARY KEY)")
	stop := p.keepBusy("INSERT INTO drawn DEFAULT VALUES", "SELECT sum(n) FROM everywhere", "SELECT pg_advisory_xact_lock(1)", "SELECT count(*) FROM hashed")
	stopWriter := p.keepBusy("UPDATE everywhere SET n = n + 1 WHERE id = 1", "UPDATE hashed SET u = -u WHERE id < 9", "UPDATE ranged SET id = id RETURNING id")

	wantText(t, conn, "SELECT count(*) FILTER (WHERE from_shard <> 1) || ' ' || (sum(bytes) > 0) FROM helios.drain_shard_plan(1)", "0 true")
	runJob(t, conn, "drain_shard(1)")
	wantShards(t, conn, "2 active 8, 3 active 8")
	p.awaitRemoved("s1a")
	check(conn)
	mustExec(t, conn, "CREATE TABLE later (id int PRIMARY KEY) WITH (strategy = 'reference'); INSERT INTO later VALUES (1)")
	runJob(t, conn, "reshard(1)")
	wantShards(t, conn, "2 active 16")
	p.awaitRemoved("s3a")
	check(conn)
	if _, err := conn.Exec(t.Context(), "CALL helios.drain_shard(2)"); codeOf(err) != "22023" {
		t.Errorf("draining the last shard: %v, want 22023", err)
	}

	p.store.Cut("s1a", consensus.Connected)
	if err := p.refused("s1a", first, func(o *memberOptions) { o.data = p.dirs["s1a"] }); !errors.Is(err, errShardRemoved) {
		t.Errorf("a start with the old directory: %v", err)
	}
	delete(p.dirs, "s1a")
	again := p.startShard(1, func(o *memberOptions) { o.weight = 300 })
	runJob(t, conn, "reshard(2)")
	stop()
	stopWriter()
	wantShards(t, conn, "1 active 12, 2 active 4")
	check(conn)
	wantText(t, p.connect(again.sqlAddr), "SELECT sum(n) + (SELECT count(*) FROM later) FROM everywhere", textOf(t, p.connect(p.nodes["s2a"].sqlAddr), "SELECT sum(n) + 1 FROM everywhere"))
	mustExec(t, conn, "CREATE TABLE last (id int PRIMARY KEY)")
}

func TestReferenceWriteDuringJoin(t *testing.T) {
	t.Parallel()
	writeDuringJoin(t, "INSERT INTO r VALUES (1)", "SELECT count(*) FROM r")
}

func TestDefinitionDuringJoin(t *testing.T) {
	t.Parallel()
	writeDuringJoin(t, "CREATE TABLE later (id int)", "SELECT count(*) FROM pg_class WHERE relname = 'later'")
}

// writeDuringJoin checks that an autocommit statement which waits for the locks of a join succeeds, and
// also reaches the new shard, where count must return 1.
func writeDuringJoin(t *testing.T, statement, count string) {
	p := newPair(t)
	conn := p.sharded(1)
	writer := p.connect(p.front.addr)
	mustExec(t, conn, "CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = 'reference')")
	joining := p.startShard(2)
	written := make(chan error, 1)
	o := driverOptions(p.front)
	o.Query = func(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error) {
		if strings.Contains(text, "copy_catalog") && textOf(t, conn, "SELECT count(*) FROM pg_locks WHERE relation = 'r'::regclass") != "0" {
			go func() {
				_, err := writer.Exec(t.Context(), statement)
				written <- err
			}()
			eventually(t, "a waiting write", func() error {
				return conn.QueryRow(ctx, "SELECT 1 FROM pg_locks WHERE NOT granted").Scan(nil)
			})
		}
		return p.front.peers.one(ctx, id, text, args...)
	}
	if err := joinShard(t.Context(), p.calls(o), 2); err != nil {
		t.Fatal(err)
	}
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	wantText(t, p.connect(joining.sqlAddr), count, "1")
}

// TestDrainWaitsForDuties checks that the lowest shard stays while it holds an advisory lock or a
// client's prepared transaction, and that an abort returns it to service.
func TestDrainWaitsForDuties(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	holder := p.connect(p.front.addr)
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	mustExec(t, holder, "SELECT pg_advisory_lock(7)")
	mustExec(t, conn, "CALL helios.drain_shard(1)")
	awaitJob(t, conn, "error LIKE '%1 advisory locks and 0 prepared%'")
	wantText(t, conn, "SELECT pg_try_advisory_lock(7)", "false")
	mustExec(t, conn, "CALL helios.reshard_abort()")
	awaitJob(t, conn, "state = 'aborted'")
	wantShards(t, conn, "1 active 0, 2 active 16")

	mustExec(t, holder, "SELECT pg_advisory_unlock(7)")
	mustExec(t, holder, "BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'x'")
	mustExec(t, conn, "CALL helios.drain_shard(1)")
	awaitJob(t, conn, "error LIKE '%0 advisory locks and 1 prepared%'")
	mustExec(t, conn, "COMMIT PREPARED 'x'")
	awaitJob(t, conn, "state = 'done'")
	p.awaitRemoved("s1a")
	mustExec(t, holder, "BEGIN; INSERT INTO t VALUES (2); PREPARE TRANSACTION 'x'")
	mustExec(t, conn, "COMMIT PREPARED 'x'")
	wantText(t, conn, "SELECT count(*) || ' ' || pg_try_advisory_lock(7) FROM t", "2 true")
}

// TestDrainMovesLateUnits gives a draining shard a range after the job is planned, as a router with an
// older map can. Once the shard has left, that is refused.
func TestDrainMovesLateUnits(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	maps := consensus.ClusterMap(p.store.Client("test"))
	place := func(table uint32) error {
		_, err := storeCells(t.Context(), maps, table, cluster.CellSet{Cells: []cluster.CellOwner{{Owner: cluster.Owner{Shard: 2, Epoch: 1}}}})
		return err
	}
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	mustExec(t, conn, "BEGIN; INSERT INTO t SELECT generate_series(1, 50); PREPARE TRANSACTION 'holds up the move'")
	mustExec(t, conn, "CALL helios.drain_shard(2)")
	awaitJob(t, conn, "moves_total = 1")
	if err := place(90_000); err != nil {
		t.Fatal(err)
	}
	mustExec(t, conn, "COMMIT PREPARED 'holds up the move'")
	awaitJob(t, conn, "state = 'done' AND moves_done = 2")
	p.awaitRemoved("s2a")
	wantText(t, conn, "SELECT count(*) FROM t", "50")
	if err := place(90_001); types.CodeOf(err) != "40001" {
		t.Errorf("placing a range on the removed shard: %v, want 40001", err)
	}
}

// TestDrainedCoordinator checks that a shard stays until the transactions that it coordinates are
// resolved, and that no shard prepares another for it afterwards.
func TestDrainedCoordinator(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	runJob(t, conn, "set_weight(2, 0)")
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	prepare := func(n int) error { // as a router does that fails before the decision
		c, err := driverOptions(p.front).Conn(t.Context(), 1)
		if err != nil {
			return err
		}
		defer c.Discard()
		rows, err := c.Query(t.Context(), fmt.Sprintf("BEGIN; INSERT INTO t VALUES (%d); PREPARE TRANSACTION 'hx:1:%[1]d:2'", n))
		if err != nil {
			return err
		}
		return rows.Close()
	}
	if err := prepare(1); err != nil {
		t.Fatal(err)
	}
	runJob(t, conn, "drain_shard(2)")
	wantText(t, p.connect(p.nodes["s1a"].sqlAddr), "SELECT count(*) FROM pg_prepared_xacts", "0")
	p.awaitRemoved("s2a")
	if err := prepare(2); err == nil || !strings.Contains(err.Error(), "shard 2 has left") {
		t.Errorf("a prepare for the removed coordinator: %v", err)
	}
	mustExec(t, conn, "INSERT INTO t VALUES (1), (2)")
}

// holdJobLease keeps routers from driving jobs until release is called. It must precede their start.
func (p *pair) holdJobLease() (release func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	held, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- consensus.NewLock(p.store.Client("test"), "reshard", "test", time.Hour).Run(ctx, func(ctx context.Context) error {
			close(held)
			<-ctx.Done()
			return nil
		})
	}()
	<-held
	release = sync.OnceFunc(func() { cancel(); <-ended })
	p.t.Cleanup(release)
	return release
}

// crashingStore is the control store of a router that stops after each write that takes a job into a
// state that it has not been in: of the job, the shards in the map, or the documents of their nodes.
type crashingStore struct {
	consensus.Store
	steps *steps
}

func (s crashingStore) Swap(ctx context.Context, writes ...consensus.Write) (int64, error) {
	rev, err := s.Store.Swap(ctx, writes...)
	if err != nil {
		return rev, err
	}
	jobs, err := driver.Jobs(ctx, s.Store)
	m, _, mapErr := consensus.ClusterMap(s.Store).Load(ctx)
	if err != nil || mapErr != nil || len(jobs) == 0 {
		return rev, nil
	}
	job := jobs[len(jobs)-1]
	state := fmt.Sprint(job.ID, job.State)
	for _, shard := range m.Shards {
		_, lease, _ := consensus.Lease[consensus.Holder](s.Store, shard.ID).Load(ctx)
		state += fmt.Sprint(shard.ID, shard.State, shard.Weight, shard.Pinned, shard.Yielding, lease == 0)
	}
	for _, prefix := range []string{"nodes/", "removed/"} {
		items, _ := s.Store.List(ctx, prefix)
		state += fmt.Sprint(" ", len(items))
	}
	if job.State = reshard.State(state); ctx.Err() != nil || !s.steps.isNew(&job) {
		return rev, nil
	}
	select {
	case s.steps.stored <- struct{}{}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

// crashThrough runs a job with a new driver for each step, and calls between after each one.
func (p *pair) crashThrough(r reshard.Request, between func(step int)) {
	t := p.t
	t.Helper()
	o := driverOptions(p.front)
	id, err := driver.New(o).Submit(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	seen := &steps{stored: make(chan struct{}), seen: map[string]bool{}}
	o.Store = crashingStore{o.Store, seen}
	for step := 1; ; step++ {
		ctx, crash := context.WithCancel(t.Context())
		job, calls, err := driver.New(o).Open(ctx, id)
		if err != nil || job.State.Ended() {
			crash()
			if job.State != reshard.Done {
				t.Fatalf("the job is %s: %s %v", job.State, job.Error, err)
			}
			t.Logf("%s took %d drivers", r.Goal.Operation(), step)
			return
		}
		ended := make(chan error, 1)
		go func() { ended <- reshard.NewManager(calls, o.Logger).Run(ctx, &job) }()
		select {
		case <-seen.stored:
		case <-time.After(time.Minute):
			t.Errorf("no step after %d", step-1)
		}
		crash()
		if <-ended; t.Failed() {
			t.Fatalf("the job is %s: %s", job.State, job.Error)
		}
		between(step)
	}
}

// TestCrashAtEachStep runs a weight change, an isolation and the drain of the lowest shard. After each
// step the driver is replaced; during the drain, one of the nodes is also killed and restarted.
func TestCrashAtEachStep(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.holdJobLease()
	conn := p.sharded(3)
	check := p.createStrategies(conn)
	work := func(step int) {
		mustExec(t, conn, fmt.Sprintf("UPDATE hashed SET u = -u WHERE id %% 20 = %d", step%20))
	}
	p.crashThrough(reshard.Request{Streams: 2, Goal: reshard.Goal{Weights: map[cluster.ShardID]int{1: 100, 2: 300, 3: 0}}}, work)
	p.crashThrough(reshard.Request{Streams: 2, Goal: reshard.Goal{Units: []reshard.Unit{{N: 5}}, To: 3, Isolate: true}}, work)
	p.crashThrough(reshard.Request{Streams: 2, Goal: reshard.Goal{Remove: []cluster.ShardID{1}}}, func(step int) {
		id := cluster.ShardID(1 + step%2)
		if name := nodeID(id, "a"); !wasRemoved(t.Context(), p.nodes[name].o) {
			p.nodes[name].stop()
			p.startShard(id)
		}
		eventually(t, "a write", func() error {
			_, err := conn.Exec(t.Context(), "UPDATE everywhere SET n = n + 1")
			return err
		})
	})
	p.awaitRemoved("s1a")
	wantShards(t, conn, "2 active 15, 3 active 1")
	check(conn)
}

// TestAutocommitSurvivesCutover makes autocommit writes wait, after they have written on one shard,
// while those rows move. The router repeats each, and the client sees one result.
func TestAutocommitSurvivesCutover(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	holder, writer := p.connect(p.front.addr), p.connect(p.front.addr)
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (strategy = 'range', shard_key = 'id', split_at = '100')")
	mustExec(t, conn, "INSERT INTO t VALUES (1, 0), (101, 0)")
	returning := func(mode pgx.QueryExecMode) func() (string, error) {
		return func() (string, error) {
			rows, _ := writer.Query(t.Context(), "UPDATE t SET n = n + 1 RETURNING 't'::regclass, n", mode)
			got, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
				Table string
				N     int
			}])
			return fmt.Sprint(got), err
		}
	}
	plain := func(text string) func() (string, error) {
		return func() (string, error) {
			tag, err := writer.Exec(t.Context(), text)
			return tag.String(), err
		}
	}
	mustExec(t, writer, "SET helios.staged_commit = off") // a move would wait for the rows that a staged INSERT has prepared
	mustExec(t, writer, "PREPARE bump AS UPDATE t SET n = n + 1")
	for _, c := range []struct {
		block string
		write func() (string, error)
		want  string
	}{
		{"UPDATE t SET n = n WHERE id = 101", returning(pgx.QueryExecModeSimpleProtocol), "[{t 1} {t 1}]"},
		{"UPDATE t SET n = n WHERE id = 101", returning(pgx.QueryExecModeCacheStatement), "[{t 2} {t 2}]"},
		{"UPDATE t SET n = n WHERE id = 101", plain("EXECUTE bump"), "UPDATE 2"},
		{"INSERT INTO t VALUES (102)", plain("INSERT INTO t VALUES (2, 0), (102, 0)"), "INSERT 0 2"},
		{"INSERT INTO t VALUES (103)", func() (string, error) {
			tag, err := writer.PgConn().CopyFrom(t.Context(), strings.NewReader("3\t0\n103\t0\n"), "COPY t FROM STDIN")
			return tag.String(), err
		}, "COPY 2"},
	} {
		mustExec(t, holder, "BEGIN; "+c.block)
		var got string
		done := make(chan error, 1)
		go func() {
			var err error
			got, err = c.write()
			done <- err
		}()
		eventually(t, "a waiting write", func() error {
			return conn.QueryRow(t.Context(), "SELECT 1 FROM pg_locks WHERE NOT granted").Scan(nil)
		})
		// The first range goes away and returns, so that the next case finds two shards again.
		from := textOf(t, conn, "SELECT shard FROM helios.ranges WHERE upper_bound = '100'")
		runJob(t, conn, "move_cell('t', 0, 3 - "+from+")")
		mustExec(t, holder, "ROLLBACK")
		if err := <-done; err != nil || got != c.want {
			t.Errorf("got %q, %v; want %q", got, err, c.want)
		}
		runJob(t, conn, "move_cell('t', 0, "+from+")")
	}
	wantText(t, conn, "SELECT count(*) || ' ' || sum(n) FROM t", "6 6")
}

// TestStaleCellsAreRetryable stores a table's cells as they were before a reshard, as a definition
// does that a cutover overtakes.
func TestStaleCellsAreRetryable(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (shard_key = 'e')")
	var table uint32
	if err := conn.QueryRow(t.Context(), "SELECT 't'::regclass::oid").Scan(&table); err != nil {
		t.Fatal(err)
	}
	before := p.front.current.Load().CellSets[table]
	p.startShard(3)
	runJob(t, conn, "reshard(3)")
	if _, err := storeCells(t.Context(), consensus.ClusterMap(p.front.o.store), table, before); types.CodeOf(err) != "40001" {
		t.Errorf("got %v, want 40001", err)
	}
}
