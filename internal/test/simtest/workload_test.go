package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/test/simworld"
)

// outcome is what a client knows of a write.
type outcome byte

const (
	unknown outcome = iota // no answer, or SQLSTATE 40003: it may be there
	failed                 // an error that says so: it must not be there
	acked                  // it must be there
)

// write is one attempt: rows that must all be there or none.
type write struct {
	what     string
	rows     []row
	outcome  outcome
	note     string // the error
	answered time.Time
}

// row stands in a table with a key or in one without, where a second one would show.
type row struct {
	table string
	id    int64
}

// workload writes rows and remembers what was said of each.
type workload struct {
	sim      *sim
	host     *simworld.Host
	tables   []string // that hold the rows of writes
	loader   loader
	tended   tender
	outdater outdater
	branch   brancher
	definer  definer
	notifier notifier
	outbox   outbox
	parted   partSearcher
	tenants  tenants
	running  context.Context // ends when the clients are to stop
	mu       struct {
		sync.Mutex
		last   int64
		writes []*write
		seen   map[row]string  // by readers, and where
		missed map[row]string  // what a reader did not see though it should have, and where
		counts map[outcome]int // of increments of the one counter
		turns  map[string]bool // see takeTurn

		warnings map[*pgconn.PgConn][]string
	}
}

func newWorkload(s *sim) *workload {
	w := &workload{sim: s, host: s.net.Host("client"), tables: []string{"keyed", "loose"}}
	w.loader, w.tended.loader = loader{w: w, prefix: "vectors"}, loader{w: w, prefix: "tended"}
	w.branch.w, w.definer.w, w.notifier.w, w.mu.turns = w, w, w, map[string]bool{}
	w.outbox.w, w.parted.w, w.tenants.w, w.outdater.w = w, w, w, w
	if s.shape.sharded() {
		w.tables = append(w.tables, "claims")
	}
	w.mu.seen, w.mu.missed, w.mu.counts = map[row]string{}, map[row]string{}, map[outcome]int{}
	return w
}

const (
	statementTimeout = 4 * time.Second
	// patientTimeout outlasts the time for which a router holds a statement or asks for an outcome.
	patientTimeout = 3 * time.Minute
)

func (w *workload) connect(ctx context.Context, addr string) (*pgconn.PgConn, error) {
	return w.connectTo(ctx, addr, database)
}

func (w *workload) connectTo(ctx context.Context, addr, database string) (*pgconn.PgConn, error) {
	c, err := pgconn.ParseConfig("postgres://helios@" + addr + "/" + database + "?sslmode=disable&helios.shard_local=on")
	if err != nil {
		return nil, err
	}
	c.Password, c.ConnectTimeout, c.Fallbacks = password, 3*time.Second, nil
	c.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return w.host.Dial(ctx, addr) }
	c.OnNotification, c.OnNotice = w.notifier.hear, w.noteWarning
	c.OnPgError = func(_ *pgconn.PgConn, e *pgconn.PgError) bool {
		if expected := w.sim.shape.damages && e.Code == "XX001"; strings.HasPrefix(e.Code, "XX") && !expected {
			w.sim.fail("a client got an internal error: %v", e)
		}
		if e.Code == "42601" { // many clients ignore refusals, and would test nothing
			w.sim.fail("a client has a syntax error: %v", e)
		}
		return e.Severity != "FATAL"
	}
	return pgconn.ConnectConfig(ctx, c)
}

// do opens a connection for one piece of work and closes it.
func (w *workload) do(ctx context.Context, addr string, f func(*pgconn.PgConn) error) error {
	conn, err := w.connect(ctx, addr)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	return f(conn)
}

// beside does some work on another connection after a brief delay, so that it meets what the caller
// does next. The caller must wait for it.
func (w *workload) beside(ctx context.Context, rng *rand.Rand, other work) (wait func()) {
	own := stream(rng.Uint64(), 0)
	var working sync.WaitGroup
	working.Go(func() {
		_ = w.do(ctx, pick(own, w.sim.routers).addr, func(conn *pgconn.PgConn) error {
			time.Sleep(between(own, 100*time.Microsecond, 30*time.Millisecond))
			other(ctx, conn, own)
			return nil
		})
	})
	return working.Wait
}

// statement is the work of running sql, whatever its answer.
func statement(sql string) work {
	return func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) { _, _ = run(ctx, conn, sql) }
}

func hangUp(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	_ = conn.Close(ctx)
	<-conn.CleanupDone()
}

func run(ctx context.Context, conn *pgconn.PgConn, sql string) (tag string, err error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err == nil && len(results) > 0 {
		tag = results[len(results)-1].CommandTag.String()
	}
	return tag, err
}

// query returns the rows of the last statement, as text.
func query(ctx context.Context, conn *pgconn.PgConn, sql string) (rows [][]string, err error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	for _, r := range results[len(results)-1].Rows {
		var fields []string
		for _, field := range r {
			fields = append(fields, string(field))
		}
		rows = append(rows, fields)
	}
	return rows, nil
}

func rollBack(ctx context.Context, conn *pgconn.PgConn) {
	if _, err := run(ctx, conn, "ROLLBACK"); err != nil { // the next work must not run in this transaction
		hangUp(conn)
	}
}

// atRouter tries f on new connections to the first router until it succeeds, and fails the run
// after limit.
func (w *workload) atRouter(limit time.Duration, what string, f func(context.Context, *pgconn.PgConn) error) error {
	return w.sim.within(limit, what, func(ctx context.Context) error {
		return w.do(ctx, w.sim.routers[0].addr, func(conn *pgconn.PgConn) error { return f(ctx, conn) })
	})
}

func (w *workload) create(ctx context.Context, conn *pgconn.PgConn) error {
	statements := []string{
		"CREATE TABLE IF NOT EXISTS keyed (id bigint PRIMARY KEY, writer text)",
		"CREATE TABLE IF NOT EXISTS loose (id bigint, writer text)",
		"CREATE TABLE IF NOT EXISTS counter (id bigint PRIMARY KEY, n bigint)",
		"INSERT INTO counter VALUES (1, 0) ON CONFLICT DO NOTHING",
	}
	if w.sim.shape.sharded() {
		statements = append(append(statements, keyTables...), "CREATE EXTENSION IF NOT EXISTS vector")
	}
	if w.sim.decodes() {
		statements = append(statements, createSlot)
	}
	if w.sim.hasOutbox() {
		statements = append(statements, outboxTables...)
	}
	if w.sim.shape.tenants {
		statements = append(statements, createTenantTables...)
	}
	for _, sql := range statements {
		if _, err := run(ctx, conn, sql); err != nil {
			return err
		}
	}
	return nil
}

// load writes so much that the stores write their memory to disk.
func (w *workload) load() {
	_ = w.do(context.Background(), w.sim.routers[0].addr, func(conn *pgconn.PgConn) error {
		for range 16 {
			x := w.begin("load", "loose")
			_, err := run(context.Background(), conn, fmt.Sprintf("INSERT INTO loose VALUES (%d, repeat('x', 60000))", x.rows[0].id))
			w.settle(x, judge(err), err)
		}
		return nil
	})
}

// start starts the clients; stop ends them.
func (w *workload) start() (stop func()) {
	s := w.sim
	var cancel context.CancelFunc
	w.running, cancel = context.WithCancel(context.Background())
	s.activity.stir()
	var all sync.WaitGroup
	clients := uint64(0)
	add := func(way func(*rand.Rand) string, rest time.Duration, work work) {
		clients++
		rng := stream(s.seed, 200+clients)
		all.Go(func() { w.client(rng, way, rest, work) })
	}
	router := func(rng *rand.Rand) string { return pick(rng, s.routers[:s.shape.routers]).addr }
	add(router, 200*time.Millisecond, w.readOnce)
	if s.shape.sharded() {
		for range 4 {
			add(router, 20*time.Millisecond, w.writeAcross)
		}
		add(router, time.Second, w.holdSnapshot)
		add(router, 3*time.Second, w.loader.loadOnce)
		if s.shape.spare || s.rng.IntN(2) == 0 {
			add(router, 3*time.Second, w.moveOnce)
		}
		if s.seed >= firstParallel {
			add(router, time.Second, w.reweighOnce)
		}
	} else {
		for range 3 {
			add(w.wayIn(s.rng), 60*time.Millisecond, w.writeOnce)
		}
		for _, m := range s.machines() {
			add(func(*rand.Rand) string { return m.sql }, 500*time.Millisecond, w.lookOnce)
		}
	}
	add(router, 100*time.Millisecond, (&balancedReader{w: w}).readOnce)
	if s.searchesBlocks() {
		add(router, 500*time.Millisecond, (&blockSearcher{w: w}).searchOnce)
	}
	if s.shape.proxy {
		add(func(*rand.Rand) string { return s.routers[s.shape.routers].addr }, 200*time.Millisecond, (&balancedReader{w: w, proxied: true}).readOnce)
	}
	if s.tends() {
		add(router, time.Second, w.tended.workOnce)
		add(router, 300*time.Millisecond, w.outdater.workOnce)
	}
	if s.branches() {
		add(router, 3*time.Second, w.branch.workOnce)
	}
	if s.upgrades() {
		add(router, 5*time.Second, w.definer.defineOnce)
	}
	if s.notifies() {
		add(router, 100*time.Millisecond, w.notifier.notifyOnce)
	}
	if s.monitors() {
		add(s.anyProcess, 2*time.Second, w.monitorOnce)
	}
	if s.steers() {
		add(router, time.Second, w.steerOnce)
		add(router, 10*time.Second, w.deadlock)
	}
	if s.hasOutbox() {
		add(router, 100*time.Millisecond, w.outbox.sendOnce)
	}
	if s.movesLocks() {
		add(router, 3*time.Second, w.waitThroughMove)
	}
	if s.hasLargeVectors() {
		add(router, time.Second, (&patcher{w: w}).workOnce)
		add(router, time.Second, (&tallier{w: w}).workOnce)
	}
	if s.searchesAmidParts() {
		add(router, 3*time.Second, w.parted.workOnce)
	}
	if s.shape.tenants {
		add(router, 50*time.Millisecond, w.tenants.workOnce)
		add(router, 50*time.Millisecond, w.tenants.workOnce)
		add(router, 3*time.Second, w.tenants.eraseOnce)
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// hasLargeVectors reports whether the workload stores values out of line. Only a store without any has its derived data
// directly behind its rows.
func (s *sim) hasLargeVectors() bool { return s.seed%8 != 6 }

// wayIn draws where a writer connects to a cluster of one shard: at the router, at whoever is
// primary then, or at a standby, which async ones refuse.
func (w *workload) wayIn(rng *rand.Rand) func(*rand.Rand) string {
	g := w.sim.groups[0]
	ways := []func(*rand.Rand) string{
		func(*rand.Rand) string { return w.sim.routers[0].addr },
		func(*rand.Rand) string { return g.primary().sql },
		func(rng *rand.Rand) string { return g.standby(rng).sql },
	}
	if w.sim.shape.mode == ha.Async {
		ways = ways[:2]
	}
	return pick(rng, ways)
}

// work is what a client does between two rests.
type work func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand)

// client works on one connection for a while, then on another. In between it rests for up to rest,
// and through lulls.
func (w *workload) client(rng *rand.Rand, way func(*rand.Rand) string, rest time.Duration, work work) {
	ctx := w.running
	for ctx.Err() == nil {
		_ = w.do(ctx, way(rng), func(conn *pgconn.PgConn) error {
			timeout := pick(rng, []time.Duration{statementTimeout, statementTimeout, patientTimeout})
			for left := 1 + rng.IntN(100); left > 0 && ctx.Err() == nil && !conn.IsClosed(); left-- {
				limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
				work(limited, conn, rng)
				cancel()
				w.sim.activity.lull(ctx)
				_ = retry.Sleep(ctx, time.Duration(rng.Int64N(int64(rest))))
			}
			return nil
		})
		w.sim.activity.lull(ctx)
		_ = retry.Sleep(ctx, time.Duration(rng.Int64N(int64(100*time.Millisecond))))
	}
}

// begin notes a write before it is tried.
func (w *workload) begin(what string, tables ...string) *write {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := &write{what: what}
	for _, table := range tables {
		w.mu.last++
		x.rows = append(x.rows, row{table, w.mu.last})
	}
	w.mu.writes = append(w.mu.writes, x)
	return x
}

// settle notes what became of it.
func (w *workload) settle(x *write, o outcome, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x.outcome, x.answered = o, time.Now()
	if err != nil {
		x.note = err.Error()
	}
	if o == acked {
		x.note = w.sim.now()
		if len(x.rows) > 1 {
			offer(w.sim.activity.acks)
		}
	}
}

func (w *workload) writeOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	switch rng.IntN(6) {
	case 0, 1:
		x := w.begin("insert", "keyed")
		if w.insert(ctx, conn, x); x.outcome == acked && rng.IntN(4) == 0 {
			w.readBack(ctx, conn, x.rows[0])
		}
	case 2:
		w.insert(ctx, conn, w.begin("insert", "loose"))
	case 3:
		w.insert(ctx, conn, w.begin("insert of three", "keyed", "keyed", "keyed"))
	case 4:
		w.transaction(ctx, conn, w.begin("transaction", "keyed", "loose", "keyed"), rng)
	case 5:
		w.increment(ctx, conn, rng)
	}
}

// writeAcross mostly writes on several shards, by either kind of commit.
func (w *workload) writeAcross(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	switch rng.IntN(14) {
	case 13:
		w.transferUnlocked(ctx, conn, rng)
	case 12:
		w.takeTurn(ctx, conn)
	case 0:
		_, _ = run(ctx, conn, "SET helios.staged_commit = "+pick(rng, []string{"on", "off"}))
	case 1, 2:
		w.claim(ctx, conn, rng)
	case 3, 4:
		w.transfer(ctx, conn, rng)
	case 5, 6, 7:
		w.insert(ctx, conn, w.begin("insert of several", slices.Repeat([]string{"keyed"}, 2+rng.IntN(8))...))
	default:
		w.writeOnce(ctx, conn, rng)
	}
}

// increments are statements that add one to the counter, with their tags. The last two lock the row first, and
// send their commit with their write.
var increments = [][2]string{
	{"UPDATE counter SET n = n + 1 WHERE id = 1", "UPDATE 1"},
	{"INSERT INTO counter VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = counter.n + 1 + floor(random())", "INSERT 0 1"},
	{"UPDATE counter SET n = n + 1 WHERE id = (SELECT id FROM counter WHERE id = 1 FOR UPDATE) RETURNING id", "UPDATE 1"},
}

// increment reads and writes one row that all clients want.
func (w *workload) increment(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	chosen := increments[max(0, rng.IntN(len(increments)+2)-2)]
	tag, err := run(ctx, conn, chosen[0])
	if err == nil && tag != chosen[1] {
		w.sim.fail("an increment was answered %q", tag)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.counts[judge(err)]++
}

func insertText(rows ...row) string {
	var values []string
	for _, r := range rows {
		values = append(values, fmt.Sprintf("(%d, 'sim')", r.id))
	}
	return "INSERT INTO " + rows[0].table + " VALUES " + strings.Join(values, ", ")
}

// insert is one statement, its own transaction.
func (w *workload) insert(ctx context.Context, conn *pgconn.PgConn, x *write) {
	tag, err := run(ctx, conn, insertText(x.rows...))
	if err == nil && tag != fmt.Sprintf("INSERT 0 %d", len(x.rows)) {
		w.sim.fail("%s was answered %q", x.what, tag)
	}
	w.settle(x, judge(err), err)
}

// transaction runs some statements, inserts row by row and commits; what failed before COMMIT was
// sent is not there.
func (w *workload) transaction(ctx context.Context, conn *pgconn.PgConn, x *write, rng *rand.Rand, first ...string) {
	level := pick(rng, []string{"READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"})
	statements := append([]string{"BEGIN ISOLATION LEVEL " + level}, first...)
	for _, r := range x.rows {
		statements = append(statements, insertText(r))
	}
	for _, sql := range statements {
		if _, err := run(ctx, conn, sql); err != nil {
			w.settle(x, failed, err)
			rollBack(ctx, conn)
			return
		}
		_ = retry.Sleep(ctx, time.Duration(rng.Int64N(int64(5*time.Millisecond))))
	}
	tag, err := run(ctx, conn, "COMMIT")
	switch {
	case err == nil && tag == "COMMIT":
		w.settle(x, acked, nil)
	case err == nil:
		w.settle(x, failed, fmt.Errorf("COMMIT was answered %q", tag))
	default:
		w.settle(x, judge(err), err)
	}
}

// judge reads an error as PostgreSQL's manual tells clients to: an ERROR undid the
// statement unless it says that nobody knows; anything else broke the connection.
func judge(err error) outcome {
	var pg *pgconn.PgError
	switch {
	case err == nil:
		return acked
	case errors.As(err, &pg) && pg.Severity == "ERROR" && pg.Code != "40003" && !strings.HasPrefix(pg.Code, "08"):
		return failed
	}
	return unknown
}

// readOnce reads through a router: it sees every write that was confirmed before it
// began.
func (w *workload) readOnce(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
	want := w.confirmed()
	for _, table := range w.tables {
		got, err := w.read(ctx, conn, "a router", table)
		if err != nil {
			return
		}
		for _, r := range want {
			if r.table == table && got[r.id] == 0 {
				w.miss(r, "a read")
			}
		}
	}
	if w.sim.shape.sharded() {
		_ = w.audit(ctx, conn)
	}
}

// readBack reads what the same session has just written, wherever it is connected.
func (w *workload) readBack(ctx context.Context, conn *pgconn.PgConn, r row) {
	if got, err := readIDs(ctx, conn, r.table); err == nil && got[r.id] == 0 {
		w.miss(r, "its writer")
	}
}

// miss notes that a reader did not see a row that was confirmed before. Check judges it: a
// failover in mode async may have taken it back.
func (w *workload) miss(r row, who string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.missed[r] == "" {
		w.mu.missed[r] = who + " at " + w.sim.now()
	}
}

// lookOnce reads from a node directly, primary or standby: what it sees may be old.
func (w *workload) lookOnce(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
	_, _ = w.read(ctx, conn, "a node", "keyed")
}

// read reads a table, and holds that a write is seen as a whole or not at all. What
// anybody has seen must stay.
func (w *workload) read(ctx context.Context, conn *pgconn.PgConn, where, table string) (map[int64]int, error) {
	got, err := readIDs(ctx, conn, table)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for id := range got {
		if r := (row{table, id}); w.mu.seen[r] == "" {
			w.mu.seen[r] = where + " at " + w.sim.now()
		}
	}
	for _, x := range w.mu.writes {
		there, of := 0, 0
		for _, r := range x.rows {
			if r.table == table {
				there += min(1, got[r.id])
				of++
			}
		}
		if there != 0 && there != of {
			w.sim.fail("torn: a read from %s sees %d of %d rows of one %s %v", where, there, of, x.what, x.rows)
		}
	}
	return got, nil
}

func (w *workload) confirmed() []row { return w.confirmedBefore(time.Now().Add(time.Nanosecond)) }

// readIDs gives how often each id is in a table.
func readIDs(ctx context.Context, conn *pgconn.PgConn, table string) (map[int64]int, error) {
	results, err := conn.Exec(ctx, "SELECT id FROM "+table).ReadAll()
	if err != nil {
		return nil, err
	}
	ids := map[int64]int{}
	for _, r := range results[0].Rows {
		id, err := strconv.ParseInt(string(r[0]), 10, 64)
		if err != nil {
			return nil, err
		}
		ids[id]++
	}
	return ids, nil
}
