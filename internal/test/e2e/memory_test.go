//go:build e2e && linux

package e2e

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/heliosdb/helios/internal/test/cgroup"
)

var memoryCgroup = flag.Bool("memory-cgroup", false, "run each process of MemoryBudget in a cgroup that kills it at 1.15 times its budget")

const (
	budgetMB  = 400
	allowedMB = budgetMB * 115 / 100
	// So many clients' statements fit a router at once, and ten times as many come.
	clientsThatFit = 3
)

// TestMemoryBudget runs a drawn mix of heavy work with as many clients as fit, and with ten times as many. Slow and
// blocked clients stay connected meanwhile.
func TestMemoryBudget(t *testing.T) {
	rounds := 0
	overload(t, func() bool { rounds++; return rounds == 1 })
}

// BenchmarkMemoryBudget repeats the test's load for -benchtime. Ten times the clients must keep 70 % of the rate.
func BenchmarkMemoryBudget(b *testing.B) {
	fitting, crowded := overload(b, b.Loop)
	if b.Failed() {
		return
	}
	byProcessor := crowded.rate(crowded.processor) / fitting.rate(fitting.processor)
	byClock := crowded.rate(crowded.clock) / fitting.rate(fitting.clock)
	b.ReportMetric(byProcessor, "cpu-rate-ratio")
	b.ReportMetric(byClock, "clock-rate-ratio")
	if min(byProcessor, byClock) < 0.7 {
		b.Errorf("ten times the clients have %.2f of the rate by processor time, and %.2f by the clock; want 0.7", byProcessor, byClock)
	}
}

// overload alternates few and many clients while again returns true, and checks the memory of each process.
func overload(t testing.TB, again func() bool) (fitting, crowded effort) {
	env := []string{"HELIOS_SHARDS=2", fmt.Sprintf("HELIOS_MEMORY=%dMB", budgetMB)}
	if *memoryCgroup {
		groups := map[string]*cgroup.Group{}
		for _, name := range mixProcesses {
			groups[name] = cgroup.New(t, cgroup.Limits{MemoryBytes: allowedMB << 20})
		}
		env = append(env, "HELIOS="+cgroup.WrapNodes(t, helios, groups))
	}
	m := newMix(start(t, env...))
	const primaries = "SELECT string_agg(node_id || ' ' || term, ', ' ORDER BY shard) FROM helios.cluster_nodes WHERE role = 'primary'"
	before := value[string](t, connect(t, m.url), primaries)
	ctx, stop := context.WithCancel(t.Context())
	var beside sync.WaitGroup
	beside.Go(func() { m.operate(ctx) })
	m.stall()
	finishSlow := m.beSlow()

	// The speed of a shared machine drifts, so each crowded run lies between two with few clients.
	fitting = m.run(clientsThatFit, 2)
	for !t.Failed() && again() {
		crowded.add(m.run(10*clientsThatFit, 8))
		fitting.add(m.run(clientsThatFit, 2))
	}
	finishSlow()
	stop()
	beside.Wait()

	for _, name := range mixProcesses {
		peak := m.procField(name, "status", `VmHWM:\s+(\d+)`) >> 10
		if t.Logf("%s took %d MB", name, peak); peak > allowedMB*int(slowdown) {
			t.Errorf("%s took %d MB with a budget of %d MB", name, peak, budgetMB)
		}
	}
	if after := value[string](t, connect(t, m.url), primaries); after != before {
		t.Errorf("the primaries and terms were %s, and are %s", before, after)
	}
	return fitting, crowded
}

// effort is what some rounds of the mix have taken.
type effort struct {
	rounds           int
	processor, clock time.Duration
}

func (e *effort) add(more effort) {
	*e = effort{e.rounds + more.rounds, e.processor + more.processor, e.clock + more.clock}
}

func (e effort) rate(spent time.Duration) float64 { return float64(e.rounds) / spent.Seconds() }

var mixProcesses = []string{"router", "s1a", "s1b", "s2a", "s2b", "observer"}

// mix is heavy work on a cluster. Each job replaces rows of its client, so the data stays bounded.
type mix struct {
	*cluster
	embedding string
	names     atomic.Int64
	building  sync.Mutex
}

const mixPartitions = 300

func newMix(c *cluster) *mix {
	numbers := make([]string, 1536)
	for i := range numbers {
		numbers[i] = strconv.FormatFloat(math.Sin(float64(i)), 'f', 6, 64)
	}
	conn := connect(c.t, c.url)
	mustExec(c.t, conn, `CREATE TABLE chunk (client int, id int, embedding vector(1536), PRIMARY KEY (client, id));
		CREATE TABLE document (client int, id int, body text, PRIMARY KEY (client, id));
		CREATE TABLE counter (id int PRIMARY KEY, n int); CREATE TABLE item (id int PRIMARY KEY, embedding vector(64));
		CREATE TABLE ticket (tenant int, id int, a text, b text, c text, PRIMARY KEY (tenant, id)) PARTITION BY LIST (tenant)`)
	var partitions strings.Builder
	for i := range mixPartitions {
		fmt.Fprintf(&partitions, "CREATE TABLE ticket%d PARTITION OF ticket FOR VALUES IN (%[1]d);", i)
	}
	mustExec(c.t, conn, partitions.String())
	mustExec(c.t, conn, "INSERT INTO counter SELECT i, 0 FROM generate_series(0, 2) i")
	mustExec(c.t, conn, `INSERT INTO item SELECT i, ARRAY(SELECT sin(i * d) FROM generate_series(1, 64) d)::real[]::vector
		FROM generate_series(1, 5000) i`)
	mustExec(c.t, conn, "INSERT INTO document SELECT -1, i, repeat(md5(i::text), 1500) FROM generate_series(1, 400) i")
	return &mix{cluster: c, embedding: "[" + strings.Join(numbers, ",") + "]"}
}

// job is one piece of heavy work of a client.
type job func(ctx context.Context, conn *pgx.Conn, client int) error

// run deals some rounds of all jobs, shuffled, to so many clients. They stay connected until all are done.
func (m *mix) run(clients, rounds int) effort {
	jobs := []job{
		m.insertText, m.insertText, m.insertLocked, m.insertArrays, m.copyRows, m.longList, m.prepareMany, m.aggregate, m.analyze, m.build,
		m.readLarge, m.keepRows,
	}
	deck := make(chan job, rounds*len(jobs))
	for _, i := range rand.Perm(cap(deck)) {
		deck <- jobs[i%len(jobs)]
	}
	close(deck)
	processor, began := m.processorTime(), time.Now()
	var all sync.WaitGroup
	for client := range clients {
		conn := connect(m.t, m.url)
		defer conn.Close(m.t.Context())
		all.Go(func() {
			for work := range deck {
				if err := work(m.t.Context(), conn, client); err != nil {
					m.t.Errorf("with %d clients: %v", clients, err)
					return
				}
			}
		})
	}
	all.Wait()
	return effort{rounds, m.processorTime() - processor, time.Since(began)}
}

func (m *mix) batch(client int) string {
	var b strings.Builder
	b.WriteString("INSERT INTO chunk VALUES ")
	for id := range 500 {
		fmt.Fprintf(&b, "(%d, %d, '%s'),", client, id, m.embedding)
	}
	return strings.TrimSuffix(b.String(), ",")
}

func forget(ctx context.Context, conn *pgx.Conn, table string, client int) error {
	_, err := conn.Exec(ctx, "DELETE FROM "+table+" WHERE client = $1", client)
	return err
}

func wrote(rows int64, tag pgconn.CommandTag, err error) error {
	if err == nil && tag.RowsAffected() != rows {
		return fmt.Errorf("%s, want %d rows", tag, rows)
	}
	return err
}

func (m *mix) insertText(ctx context.Context, conn *pgx.Conn, client int) error {
	if err := forget(ctx, conn, "chunk", client); err != nil {
		return err
	}
	tag, err := conn.Exec(ctx, m.batch(client))
	return wrote(500, tag, err)
}

// insertLocked waits for memory while it holds a lock, for which large statements of others wait with their memory.
func (m *mix) insertLocked(ctx context.Context, conn *pgx.Conn, client int) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "UPDATE counter SET n = n + 1 WHERE id = $1", 1+client%2)
		if err = cmp.Or(err, forget(ctx, conn, "chunk", client)); err != nil {
			return err
		}
		res := conn.PgConn().ExecParams(ctx, m.batch(client), nil, nil, nil, nil).Read()
		return wrote(500, res.CommandTag, res.Err)
	})
}

var documentBody = strings.Repeat("0123456789abcdef", 3000)

func (m *mix) insertArrays(ctx context.Context, conn *pgx.Conn, client int) error {
	if err := forget(ctx, conn, "document", client); err != nil {
		return err
	}
	bodies := make([]string, 100)
	for i := range bodies {
		bodies[i] = documentBody
	}
	tag, err := conn.Exec(ctx, `WITH locked AS (UPDATE counter SET n = n + 1 WHERE id = $3)
		INSERT INTO document SELECT $1, id, body FROM unnest($2::text[]) WITH ORDINALITY AS u (body, id)`, client, bodies, 1+client%2)
	return wrote(100, tag, err)
}

func (m *mix) copyRows(ctx context.Context, conn *pgx.Conn, client int) error {
	if err := forget(ctx, conn, "document", client); err != nil {
		return err
	}
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"document"}, []string{"client", "id", "body"},
		pgx.CopyFromSlice(200, func(i int) ([]any, error) { return []any{client, i, documentBody}, nil }))
	return err
}

func (m *mix) longList(ctx context.Context, conn *pgx.Conn, _ int) error {
	var b strings.Builder
	for id := range 30_000 {
		fmt.Fprintf(&b, "%d,", id)
	}
	tag, err := conn.Exec(ctx, "SELECT id FROM item WHERE id + 0 IN ("+b.String()+"0)")
	return wrote(5000, tag, err)
}

func (m *mix) prepareMany(ctx context.Context, conn *pgx.Conn, _ int) error {
	for range 20 {
		n := m.names.Add(1)
		for _, text := range []string{"tenant = $1", "id = $1"}[:1+n%10/9] { // a tenth is planned for all partitions
			if _, err := conn.Exec(ctx, fmt.Sprintf("SELECT *, %d FROM ticket WHERE %s", n, text), n%mixPartitions); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *mix) aggregate(ctx context.Context, conn *pgx.Conn, _ int) error {
	_, err := conn.Exec(ctx, "SELECT cardinality(array_agg(repeat(md5(i::text), 30))) FROM generate_series(1, 30000) i")
	return err
}

// readLarge reads a result of 19 MB, whose beginning a shard holds back.
func (m *mix) readLarge(ctx context.Context, conn *pgx.Conn, _ int) error {
	tag, err := conn.Exec(ctx, "SELECT body FROM document WHERE client = -1")
	return wrote(400, tag, err)
}

// keepRows leaves 19 MB in a temporary table and in a cursor, until the client's next such job.
func (m *mix) keepRows(ctx context.Context, conn *pgx.Conn, _ int) error {
	tag, err := conn.Exec(ctx, `CLOSE ALL; DROP TABLE IF EXISTS scratch; CREATE TEMP TABLE scratch AS SELECT * FROM document WHERE client = -1;
		DECLARE held CURSOR WITH HOLD FOR SELECT * FROM scratch`)
	if err == nil {
		tag, err = conn.Exec(ctx, "MOVE ALL FROM held")
	}
	return wrote(400, tag, err)
}

func (m *mix) analyze(ctx context.Context, conn *pgx.Conn, _ int) error {
	_, err := conn.Exec(ctx, "ANALYZE document")
	return err
}

func (m *mix) build(ctx context.Context, conn *pgx.Conn, _ int) error {
	m.building.Lock()
	defer m.building.Unlock()
	if _, err := conn.Exec(ctx, "CREATE INDEX item_near ON item USING hnsw (embedding vector_l2_ops)"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, "DROP INDEX item_near")
	return err
}

// stall leaves connections that have announced 30 MB and sent a part of it.
func (m *mix) stall() {
	for range 10 {
		if _, err := connect(m.t, m.url).PgConn().Conn().Write(append([]byte{'Q', 1, 200, 0, 0}, make([]byte, 1<<20)...)); err != nil {
			m.t.Fatal(err)
		}
	}
}

// So many clients of each kind are slow or blocked throughout.
const slowReaders, slowLoaders, blockedWriters = 40, 6, 2

// beSlow leaves clients that do not read a large result, that pause within a COPY, and whose large upserts wait for a
// lock. finish lets the loaders and writers go on, and requires that they succeed.
func (m *mix) beSlow() (finish func()) {
	ctx, holder := m.t.Context(), connect(m.t, m.url)
	mustExec(m.t, holder, "CREATE TABLE shipped (client int, id int, body text, PRIMARY KEY (client, id)); INSERT INTO shipped VALUES (-1, 1)")
	mustExec(m.t, holder, "BEGIN; UPDATE shipped SET body = '' WHERE client = -1")
	for range slowReaders {
		frontend := connect(m.t, m.url).PgConn().Frontend()
		frontend.Send(&pgproto3.Query{String: "SELECT body FROM document WHERE client = -1"})
		if err := frontend.Flush(); err != nil {
			m.t.Fatal(err)
		}
	}
	var clients sync.WaitGroup
	goOn := make(chan struct{})
	succeed := func(what string, rows int64, tag pgconn.CommandTag, err error) {
		if err := wrote(rows, tag, err); err != nil {
			m.t.Errorf("%s: %v", what, err)
		}
	}
	for client := range slowLoaders {
		conn := connect(m.t, m.url)
		clients.Go(func() {
			n, err := conn.CopyFrom(ctx, pgx.Identifier{"shipped"}, []string{"client", "id", "body"}, pgx.CopyFromSlice(20, func(i int) ([]any, error) {
				if i == 10 {
					<-goOn
				}
				return []any{client, i, documentBody}, nil
			}))
			succeed("a slow COPY", 20, pgconn.NewCommandTag(fmt.Sprint("COPY ", n)), err)
		})
	}
	for range blockedWriters {
		conn := connect(m.t, m.url)
		clients.Go(func() {
			tag, err := conn.Exec(ctx, `INSERT INTO shipped SELECT -1, id, body FROM unnest($1::text[]) WITH ORDINALITY AS u (body, id)
				ON CONFLICT (client, id) DO UPDATE SET body = excluded.body`, slices.Repeat([]string{documentBody}, 100))
			succeed("a blocked upsert", 100, tag, err)
		})
	}
	return func() {
		close(goOn)
		mustExec(m.t, holder, "COMMIT")
		clients.Wait()
	}
}

// operate logs in and commits, again and again.
func (m *mix) operate(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
		soon, cancel := context.WithTimeout(m.t.Context(), slowdown*20*time.Second)
		conn, err := pgx.Connect(soon, m.url)
		if err == nil {
			_, err = conn.Exec(soon, "UPDATE counter SET n = n + 1 WHERE id = 0")
			err = errors.Join(err, conn.Close(soon))
		}
		if cancel(); err != nil {
			m.t.Errorf("an operator: %v", err)
			return
		}
	}
}

// procField returns the sum of the numbers that a pattern finds in a file of a process under /proc.
func (m *mix) procField(name, file, pattern string) (sum int) {
	pid, _ := os.ReadFile(filepath.Join(m.dir, name+".pid"))
	text, _ := os.ReadFile(filepath.Join("/proc", strings.TrimSpace(string(pid)), file))
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		m.t.Fatalf("%s is not running", name)
	}
	for _, digits := range found[1:] {
		n, _ := strconv.Atoi(string(digits))
		sum += n
	}
	return sum
}

func (m *mix) processorTime() (sum time.Duration) {
	for _, name := range mixProcesses {
		sum += 10 * time.Millisecond * time.Duration(m.procField(name, "stat", `\) (?:\S+ ){11}(\d+) (\d+)`))
	}
	return sum
}
