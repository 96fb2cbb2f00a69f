package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/types"
)

// alone makes the shard a cluster by itself.
func alone(o *memberOptions) { o.alone = true }

// TestMayRead: a standby that is far behind, or hears nothing of a primary that is there, gets no
// reads; without any primary it does.
func TestMayRead(t *testing.T) {
	for _, c := range []struct {
		state string
		lag   time.Duration
		led   bool
		want  bool
	}{
		{"serving", 0, true, true},
		{"fenced", 0, false, false},
		{"streaming", time.Second, true, true},
		{"streaming", time.Minute, true, false},
		{"disconnected", time.Second, true, true},
		{"disconnected", time.Minute, true, false},
		{"disconnected", time.Minute, false, true},
		{"copying", 0, true, false},
		{"copying", 0, false, false},
	} {
		if got := mayRead(c.state, c.lag, c.led) == nil; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// TestAskState: a standby without a primary lacks nothing, but tells for how long it has heard
// nothing.
func TestAskState(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		conn := p.connect(p.nodes["s1b"].sqlAddr)
		asks := func(want string) {
			t.Helper()
			eventually(t, want, func() error {
				var state string
				var lag, silent *int64
				if err := conn.QueryRow(t.Context(), askState+"'s1b'").Scan(&state, &lag, &silent); err != nil {
					return err
				}
				if got := fmt.Sprint(lag != nil && *lag == 0, silent != nil && *silent >= 2); got != want {
					return fmt.Errorf("%s, lag %v, silent %v", state, lag, silent)
				}
				return nil
			})
		}
		asks("true false")
		p.kill("s1a")
		asks("false true") // without a stream it does not know its lag
	})
}

// TestSessionToken: what a session has committed, another one sees that is given its token, on
// every node and through a proxy.
func TestSessionToken(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first, alone)
	p.start("s1b", alone)
	primary := p.connect(p.nodes["s1a"].sqlAddr)
	mustExec(t, primary, "CREATE TABLE t (id int PRIMARY KEY)")
	p.published("s1a", "s1b")
	proxy, _ := p.proxied(20 * time.Second)
	standby := p.connect(p.nodes["s1b"].sqlAddr)
	conns := []*pgx.Conn{primary, standby, proxy}
	for i, from := range conns {
		var token, got string
		mustExec(t, from, fmt.Sprintf("INSERT INTO t VALUES (%d)", i))
		if err := from.QueryRow(t.Context(), "SHOW helios.last_commit_ts").Scan(&token); err != nil || token == "0" {
			t.Fatalf("token %s of %d: %v", token, i, err)
		}
		for j, to := range conns {
			mustExec(t, to, "SET helios.session_token = "+token)
			if err := to.QueryRow(t.Context(), "SHOW helios.session_token").Scan(&got); err != nil || got != token {
				t.Errorf("%d to %d: SHOW gives %s, %v, want %s", i, j, got, err, token)
			}
			if n := count(t, to, "SELECT count(*) FROM t"); n != i+1 {
				t.Errorf("%d to %d: %d rows", i, j, n)
			}
		}
	}
	for i, c := range conns {
		if _, err := c.Exec(t.Context(), "SET helios.session_token = x"); !strings.Contains(fmt.Sprint(err), "22023") {
			t.Errorf("%d: %v", i, err)
		}
	}
}

// logText keeps what a router logs.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// backends counts the nodes that served a kind of statement.
func (l *logText) backends(kind string) map[string]int {
	found := map[string]int{}
	for _, m := range regexp.MustCompile(`msg=routing .*kind=`+kind+` backend=(\S+)`).FindAllStringSubmatch(l.String(), -1) {
		found[m[1]]++
	}
	return found
}

// proxied starts a proxy whose writes wait for so long; change alters its options.
func (p *pair) proxied(wait time.Duration, change ...func(*frontOptions)) (*pgx.Conn, *logText) {
	p.t.Helper()
	log := &logText{}
	w := p.options.world
	w.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	o := frontOptions{
		world: w, id: "proxy", listen: "127.0.0.1:0", http: "127.0.0.1:0", store: p.store.Client("proxy"),
		secret: p.options.secret, limits: cluster.DefaultLimits, hold: wait, proxy: true,
	}
	for _, f := range change {
		f(&o)
	}
	var err error
	if p.front, err = startFront(ctx, o); err != nil {
		p.t.Fatal(err)
	}
	return p.connect(p.front.addr), log
}

func count(t *testing.T, conn *pgx.Conn, text string) int {
	t.Helper()
	var n int
	if err := conn.QueryRow(t.Context(), text).Scan(&n); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return n
}

// TestProxy runs a shard without a router's file, all of whose nodes and whose proxy know one
// another by certificates: reads are spread, see what their session wrote, and go on without
// the primary; writes wait for one. Proves S45, S81, S89, S90.
func TestProxy(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		var err error
		if p.options.world.Trust, err = auth.NewTrust(p.options.secret, auth.NodeRole, "test", time.Now()); err != nil {
			t.Fatal(err)
		}
		p.options.auto = false
		p.options.observers = []string{"o1:7000", "o2:7000"}
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.start("s1c", alone, func(o *memberOptions) { o.class = ha.Async })
		const wait = 3 * time.Second
		conn, log := p.proxied(wait)
		mustExec(t, conn, "CREATE TABLE t (id serial PRIMARY KEY, v int)")
		eventually(t, "all nodes are up", func() error {
			for id := range p.nodes {
				if !p.front.fleet.up(id) {
					return errors.New(id + " is down")
				}
			}
			return nil
		})
		nodes := []string{"127.0.0.1:1", p.nodes["s1b"].sqlAddr} // nobody is at the first
		if got, err := askObservers(t.Context(), p.options.world, p.options.secret, nodes); err != nil || !slices.Equal(got, p.options.observers) {
			t.Errorf("a standby says that the observers are %v, %v", got, err)
		}
		for i := range 30 {
			mustExec(t, conn, fmt.Sprintf("INSERT INTO t (v) VALUES (%d)", i))
			if n := count(t, conn, "SELECT count(*) FROM t"); n != i+1 {
				t.Fatalf("after %d writes the session sees %d rows", i+1, n)
			}
		}
		if n := count(t, conn, "SELECT count(*) FROM t a, t b WHERE a.v = b.id - 1 AND (SELECT max(v) FROM t) = 29"); n == 0 {
			t.Error("a join over one snapshot finds nothing")
		}
		if got := log.backends("read"); len(got) != 3 {
			t.Errorf("reads went to %v, want all three nodes", got)
		}
		if got := log.backends("write"); len(got) != 1 || got["s1a"] == 0 {
			t.Errorf("writes went to %v, want the primary alone", got)
		}
		mustExec(t, conn, "SET helios.read_from = 'primary'")
		before := log.backends("read")["s1a"]
		for range 4 {
			count(t, conn, "SELECT count(*) FROM t")
		}
		if got := log.backends("read")["s1a"]; got != before+4 {
			t.Errorf("with helios.read_from = primary %d of 4 reads went there", got-before)
		}
		mustExec(t, conn, "SET helios.read_from = 'any'")

		standby := p.connect(p.nodes["s1b"].sqlAddr)
		mustExec(t, standby, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
		was := count(t, standby, "SELECT count(*) FROM t")
		mustExec(t, p.connect(p.nodes["s1b"].sqlAddr), "INSERT INTO t (v) VALUES (0)")
		eventually(t, "the row arrives at the standby", func() error {
			if n := count(t, p.connect(p.nodes["s1b"].sqlAddr), "SELECT count(*) FROM t"); n != 31 {
				return fmt.Errorf("%d rows", n)
			}
			return nil
		})
		if n := count(t, standby, "SELECT count(*) FROM t"); n != was {
			t.Errorf("REPEATABLE READ on a standby sees %d rows, then %d", was, n)
		}
		mustExec(t, standby, "COMMIT")
		mustExec(t, conn, "DELETE FROM t WHERE id = (SELECT max(id) FROM t)")

		p.nodes["s1a"].stop()
		delete(p.nodes, "s1a")
		for range 10 {
			if n := count(t, conn, "SELECT count(*) FROM t"); n != 30 {
				t.Errorf("without the primary %d rows are there", n)
			}
		}
		began := time.Now()
		_, err = conn.Exec(t.Context(), "INSERT INTO t (v) VALUES (99)")
		var pg *pgconn.PgError
		if !errors.As(err, &pg) || pg.Code != "57P03" {
			t.Errorf("a write without a primary: %v, want 57P03", err)
		}
		if took := time.Since(began); took < wait-500*time.Millisecond || took > 2*wait {
			t.Errorf("the write waited for %v, want about %v", took, wait)
		}
		written := make(chan error, 1)
		other := p.connect(p.front.addr)
		go func() {
			_, err := other.Exec(t.Context(), "INSERT INTO t (v) VALUES (100)")
			written <- err
		}()
		p.start("s1a", first, alone)
		if err := <-written; err != nil {
			t.Errorf("the primary came back, and the write that waited failed: %v", err)
		}
		if n := count(t, other, "SELECT count(*) FROM t WHERE v = 100"); n != 1 {
			t.Errorf("the write that waited is there %d times", n)
		}
	})
}

// TestReadFrom: helios.read_from is a setting as others are: of a connection, a role, a
// transaction.
func TestReadFrom(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		p.published("s1a", "s1b")
		conn, log := p.proxied(time.Minute)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		reads := func(conn *pgx.Conn, want string, nodes int) {
			t.Helper()
			var got string
			if err := conn.QueryRow(t.Context(), "SHOW helios.read_from").Scan(&got); err != nil || got != want {
				t.Errorf("SHOW helios.read_from gives %q, %v, want %q", got, err, want)
			}
			before := log.backends("read")
			for range 4 {
				count(t, conn, "SELECT count(*) FROM t")
			}
			after, used := log.backends("read"), 0
			for id, n := range after {
				if n > before[id] {
					used++
				}
			}
			if used != nodes || nodes == 1 && after["s1a"] != before["s1a"]+4 {
				t.Errorf("with %q reads went to %v, before %v", want, after, before)
			}
		}
		reads(conn, "any", 2)
		mustExec(t, conn, "BEGIN READ ONLY; SET LOCAL helios.read_from = 'primary'")
		reads(conn, "primary", 1)
		mustExec(t, conn, "COMMIT")
		reads(conn, "any", 2)
		mustExec(t, conn, "SET helios.read_from = 'primary'; RESET helios.read_from")
		reads(conn, "any", 2)
		options := conn.Config()
		options.RuntimeParams["options"] = "-c helios.read_from=primary"
		other, err := pgx.ConnectConfig(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close(context.Background()) //nolint:errcheck // the test is over
		reads(other, "primary", 1)
		mustExec(t, conn, "ALTER ROLE helios SET helios.read_from = 'primary'")
		reads(p.connect(p.front.addr), "primary", 1)
		if _, err := conn.Exec(t.Context(), "SET helios.read_from = 'nobody'"); codeOf(err) != "22023" {
			t.Errorf("another value: %v, want 22023", err)
		}
	})
}

// TestHandover gives the operators' orders through a proxy: the role goes to a standby and
// back without a lost write, and to a standby whose primary is gone. Proves S87.
func TestHandover(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		p.start("s1a", first, alone)
		p.start("s1b", alone)
		conn, _ := p.proxied(20 * time.Second)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		done := make(chan error, 1)
		stop := make(chan struct{})
		writer := p.connect(p.front.addr)
		written := 0
		go func() {
			for {
				select {
				case <-stop:
					done <- nil
					return
				default:
				}
				if _, err := writer.Exec(context.Background(), fmt.Sprintf("INSERT INTO t VALUES (%d)", written)); err != nil {
					done <- fmt.Errorf("write %d: %w", written, err)
					return
				}
				written++
			}
		}()
		mustExec(t, conn, "CALL helios.switchover('s1b')")
		eventually(t, "the map names s1b", func() error { return p.led("s1b") })
		p.published("s1b", "s1a")
		mustExec(t, p.connect(p.nodes["s1a"].sqlAddr), "CALL helios.switchover()")
		eventually(t, "the map names s1a", func() error { return p.led("s1a") })
		close(stop)
		if err := <-done; err != nil {
			t.Errorf("a switchover failed a statement: %v", err)
		}
		if n := count(t, conn, "SELECT count(*) FROM t"); n != written {
			t.Errorf("%d writes succeeded, %d rows are there", written, n)
		}

		_, err := conn.Exec(t.Context(), "CALL helios.failover('s1b')")
		if types.CodeOf(asTypes(err)) != "55000" {
			t.Errorf("failover with a primary that serves: %v, want 55000", err)
		}
		p.published("s1a", "s1b")
		p.kill("s1a")
		mustExec(t, conn, "CALL helios.failover()")
		eventually(t, "the map names s1b", func() error { return p.led("s1b") })
		mustExec(t, conn, "INSERT INTO t VALUES (-1)")
	})
}

func (p *pair) led(by string) error {
	if s, _ := p.front.current.Load().Shard(1); s.Primary != by {
		return fmt.Errorf("it names %s", s.Primary)
	}
	return nil
}

func asTypes(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		return types.Errorf(pg.Code, "%s", pg.Message).WithHint("%s", pg.Hint)
	}
	return err
}

// TestThroughStandby does a day's work on a standby: what writes is the primary's to do, whole
// transactions included, and who may not write there may not write here.
// Proves S54, S55, S56, S57, S58, S59, S60, S61, S62.
func TestThroughStandby(t *testing.T) {
	p := newPair(t)
	p.options.auto = false
	p.start("s1a", first, alone)
	p.start("s1b", alone)
	p.start("s1c", alone, func(o *memberOptions) { o.class = ha.Async })
	eventually(t, "the standby has the catalog", func() error {
		if p.nodes["s1b"].catalog() == nil || p.nodes["s1c"].catalog() == nil {
			return errors.New("none yet")
		}
		return nil
	})
	primary, standby := p.connect(p.nodes["s1a"].sqlAddr), p.connect(p.nodes["s1b"].sqlAddr)
	ctx := t.Context()
	mustExec(t, standby, "CREATE TABLE t (id serial PRIMARY KEY, v text NOT NULL, n int)")
	var id int
	if err := standby.QueryRow(ctx, "INSERT INTO t (v) VALUES ($1) RETURNING id", "one").Scan(&id); err != nil || id != 1 {
		t.Errorf("INSERT … RETURNING gives %d, %v", id, err)
	}
	for text, tag := range map[string]string{
		"INSERT INTO t (v, n) SELECT 'x', i FROM generate_series(1, 5) i": "INSERT 0 5",
		"COMMENT ON TABLE t IS 'forwarded'":                               "COMMENT",
	} {
		if got, err := standby.Exec(ctx, text); err != nil || got.String() != tag {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	for _, x := range []struct{ text, tag string }{
		{"UPDATE t SET n = n * 10 WHERE n > 2", "UPDATE 3"},
		{"DELETE FROM t WHERE n = 1", "DELETE 1"},
		{"ALTER TABLE t ADD COLUMN later text DEFAULT 'd'", "ALTER TABLE"},
		{"CREATE INDEX ON t (n)", "CREATE INDEX"},
		{"CREATE TABLE w (id int PRIMARY KEY, e vector(2)) WITH (strategy = 'vector', shard_key = 'e')", "CREATE TABLE"},
		{"INSERT INTO w VALUES (1, '[1,2]')", "INSERT 0 1"},
		{"CREATE VIEW seen AS SELECT v, n FROM t", "CREATE VIEW"},
	} {
		if got, err := standby.Exec(ctx, x.text); err != nil || got.String() != x.tag {
			t.Errorf("%s: %s, %v, want %s", x.text, got, err, x.tag)
		}
	}
	if n, err := standby.CopyFrom(ctx, pgx.Identifier{"t"}, []string{"v", "n"}, pgx.CopyFromRows([][]any{{"c", 7}, {"d", 8}})); err != nil || n != 2 {
		t.Errorf("COPY: %d rows, %v", n, err)
	}
	tx, err := standby.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"INSERT INTO t (v) VALUES ('kept')", "SAVEPOINT a", "INSERT INTO t (v) VALUES ('undone')", "ROLLBACK TO a",
		"DECLARE c CURSOR FOR SELECT v FROM t ORDER BY id", "SELECT v FROM t WHERE v = 'kept' FOR UPDATE",
	} {
		if _, err := tx.Exec(ctx, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	var v string
	if err := tx.QueryRow(ctx, "FETCH 1 FROM c").Scan(&v); err != nil || v != "one" {
		t.Errorf("FETCH gives %q, %v", v, err)
	}
	if err := tx.Commit(ctx); err != nil {
		t.Fatal(err)
	}
	const all = "SELECT count(*) FROM t WHERE later = 'd' AND v <> 'undone'"
	if here, there := count(t, standby, all), count(t, primary, all); here != there || here != 8 {
		t.Errorf("the standby shows %d rows, the primary %d, want 8", here, there)
	}
	if n := count(t, standby, "SELECT count(*) FROM seen"); n != 8 {
		t.Errorf("a view made through the standby shows %d rows there", n)
	}

	mustExec(t, standby, "CREATE ROLE reader LOGIN PASSWORD 'r'; GRANT SELECT ON t TO reader") // one commit, so both arrive together
	var reader *pgx.Conn
	eventually(t, "the role arrives", func() (err error) {
		reader, err = connectURL(ctx, fmt.Sprintf("postgres://reader:r@%s/heliosdb", p.nodes["s1b"].sqlAddr))
		return err
	})
	defer reader.Close(context.Background())
	count(t, reader, "SELECT count(*) FROM t")
	if _, err := reader.Exec(ctx, "DELETE FROM t"); types.CodeOf(asTypes(err)) != "42501" {
		t.Errorf("a reader deletes through the standby: %v, want 42501", err)
	}
	for _, text := range []string{"INSERT INTO t (v) VALUES ('a')", "TRUNCATE t", "CREATE TABLE u (i int)", "SELECT nextval('t_id_seq')"} {
		_, err := p.connect(p.nodes["s1c"].sqlAddr).Exec(ctx, text)
		if e := asTypes(err); types.CodeOf(e) != "25006" || !strings.Contains(types.AsError(e).Hint, "s1a at "+p.nodes["s1a"].sqlAddr) {
			t.Errorf("%s on an async standby: %v, want 25006 and where s1a is", text, err)
		}
	}
	asynchronous := p.connect(p.nodes["s1c"].sqlAddr)
	mustExec(t, asynchronous, "SET helios.twr_async = on")
	before := count(t, standby, "SELECT count(*) FROM t")
	mustExec(t, asynchronous, "INSERT INTO t (v) VALUES ('forwarded')")
	if n := count(t, asynchronous, "SELECT count(*) FROM t"); n != before+1 {
		t.Errorf("%d rows after a write forwarded by an async standby, want %d", n, before+1)
	}
	if _, err := p.connect(p.nodes["s1c"].sqlAddr).Exec(ctx, "TRUNCATE t"); types.CodeOf(asTypes(err)) != "25006" {
		t.Errorf("who has not asked for it: %v, want 25006", err)
	}
	for _, text := range []string{"TRUNCATE t", "DROP VIEW seen", "DROP TABLE t"} {
		mustExec(t, standby, text)
	}
}
