package simtest

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/node"
)

// scenario is a simulated cluster that a test drives step by step, over one session.
type scenario struct {
	*sim
	w    *workload
	conn *pgconn.PgConn
}

// play runs a script against a cluster of pairs, in fake time.
func play(t *testing.T, shards int, mode ha.Mode, script func(*scenario)) {
	playShape(t, shape{shards: shards, nodes: 2, routers: 2, mode: mode}, script)
}

func playShape(t *testing.T, shape shape, script func(*scenario)) {
	t.Parallel()
	verifier := cheapVerifier(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShapedSim(t, 1, verifier, shape)
		s.log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: s.relative}))
		s.quiet = true
		defer s.holdProtocol()()
		s.startAll()
		defer s.stopAll()
		c := newScenario(s)
		defer c.close()
		script(c)
	})
}

func newScenario(s *sim) *scenario {
	c := &scenario{sim: s, w: newWorkload(s)}
	c.reconnect(0)
	c.awaitStandbys()
	return c
}

func (c *scenario) close() {
	if c.conn != nil {
		_ = c.conn.Close(context.Background()) // it may be broken
	}
}

// reconnect replaces the session by one of a router.
func (c *scenario) reconnect(router int) {
	c.close()
	c.conn = c.session(router)
}

// useDatabase continues in another database.
func (c *scenario) useDatabase(name string) {
	c.close()
	if c.within(time.Minute, "a connection", func(ctx context.Context) (err error) {
		c.conn, err = c.w.connectTo(ctx, c.routers[0].addr, name)
		return err
	}) != nil {
		c.t.FailNow()
	}
}

func (c *scenario) session(router int) (conn *pgconn.PgConn) {
	if c.within(time.Minute, "a connection", func(ctx context.Context) (err error) {
		conn, err = c.w.connect(ctx, c.routers[router].addr)
		return err
	}) != nil {
		c.t.FailNow()
	}
	return conn
}

// try returns the rows of the last statement, a line each with | between the values.
func (c *scenario) try(sql string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	rows, err := query(ctx, c.conn, sql)
	lines := make([]string, len(rows))
	for i, row := range rows {
		lines[i] = strings.Join(row, "|")
	}
	return strings.Join(lines, "\n"), err
}

// run runs each statement by itself, and returns the rows of the last.
func (c *scenario) run(statements ...string) (rows string) {
	c.t.Helper()
	for _, sql := range statements {
		var err error
		if rows, err = c.try(sql); err != nil {
			c.t.Fatalf("%s: %v", sql, err)
		}
	}
	return rows
}

func (c *scenario) expect(sql, want string) {
	c.t.Helper()
	if got := c.run(sql); got != want {
		c.t.Errorf("%s:\ngot  %q\nwant %q", sql, got, want)
	}
}

// refuse returns the error of a statement that must fail with a code.
func (c *scenario) refuse(sql, code string) error {
	c.t.Helper()
	_, err := c.try(sql)
	if codeOf(err) != code {
		c.t.Errorf("%s: got %v, want %s", sql, err, code)
	}
	return err
}

// await repeats a query until it returns what is wanted.
func (c *scenario) await(sql, want string) {
	c.t.Helper()
	for limit := time.Now().Add(3 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		got, err := c.try(sql)
		if err == nil && got == want {
			return
		}
		if time.Now().After(limit) {
			state, _ := c.try("SELECT * FROM helios.repairs")
			c.t.Fatalf("%s: got %q, %v; want %q. Repairs: %s", sql, got, err, want, state)
		}
	}
}

// awaitStandbys returns when the standbys of the founding shards have everything.
func (c *scenario) awaitStandbys() {
	c.t.Helper()
	shards, published := fmt.Sprint(c.shape.shards), c.shape.nodes-1
	if c.shape.cascade {
		published--
	}
	c.await("SELECT count(*) FROM helios.cluster_nodes WHERE published AND state = 'streaming' AND lag_bytes = 0 AND shard <= "+shards,
		fmt.Sprint(c.shape.shards*published))
}

// loseCommits has some shards of mode async fail over without what during commits.
func (c *scenario) loseCommits(during func(), groups ...*group) {
	c.t.Helper()
	c.awaitStandbys()
	time.Sleep(time.Second) // they receive what was committed before
	var primaries, standbys []*machine
	for _, g := range groups {
		primaries, standbys = append(primaries, g.primary()), append(standbys, g.standby(c.rng))
		standbys[len(standbys)-1].powerOff()
	}
	during()
	time.Sleep(time.Second) // the other shards resolve their parts
	for i := range groups {
		primaries[i].powerOff()
		standbys[i].powerOn()
	}
	for i := range groups {
		c.promote(standbys[i])
		primaries[i].powerOn()
		if c.seed >= firstDisaster && c.rng.IntN(3) == 0 { // at the next start it must still have what it could not put aside
			primaries[i].failWithin(1+c.rng.Int64N(4), "/lost")
			time.Sleep(5 * time.Second)
			primaries[i].powerOff()
			primaries[i].powerOn()
		}
	}
	c.reconnect(0) // a session that has lost commits gets 40001 once
}

// promote makes a standby the primary, whatever it lacks.
func (c *scenario) promote(m *machine) {
	if c.within(2*time.Minute, "a forced failover", func(ctx context.Context) error {
		var n *ha.Node
		if !m.inspect(func(member *node.Member) { n = member.HA() }) {
			return fmt.Errorf("%s does not run", m.name)
		}
		if n.LeaseValid() {
			return nil
		}
		return c.w.do(ctx, m.sql, func(conn *pgconn.PgConn) error {
			_, err := run(ctx, conn, "CALL helios.failover('"+m.name+"', allow_data_loss => true)")
			return err
		})
	}) != nil {
		c.t.FailNow()
	}
}

// awaitRepair returns when no repair is pending.
func (c *scenario) awaitRepair() {
	c.t.Helper()
	c.await("SELECT count(*) FROM helios.repairs", "0")
}

// wipe gives all nodes of a shard new disks.
func (g *group) wipe() {
	for _, m := range g.nodes {
		m.powerOff()
		m.newDisk()
	}
	for _, m := range g.nodes {
		m.powerOn()
	}
}

// shutDown stops the node as SIGTERM does, and then takes the power away.
func (m *machine) shutDown() {
	m.mu.Lock()
	l := m.mu.life
	m.mu.Unlock()
	if l != nil {
		stopped := make(chan struct{})
		select {
		case l.shutdown <- stopped:
			<-stopped
		case <-l.over.Done():
		}
		m.cut(l)
	}
}

const faultsOfCheck = "SELECT table_name, index_name, result, detail FROM helios.check() WHERE result <> 'equal'"

const lastJob = " FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1"
