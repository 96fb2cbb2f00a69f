package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/ha"
)

// TestCascade: a standby that follows a standby has what the primary has, reads and copies
// included, and the primary knows nothing of it; it goes on when the one in between takes over.
func TestCascade(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.world.SlotBytes = 4 << 20
		p.start("s1a", first)
		p.start("s1b")
		degrade := time.Minute
		behind := func(o *memberOptions) {
			o.upstream, o.class, o.profile.Degrade = "s1b", ha.Async, degrade
		}
		p.start("s1c", behind)
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
		p.published("s1a", "s1b")
		see := func(node, query, want string) {
			t.Helper()
			var at *pgx.Conn
			eventually(t, node+": "+query, func() (err error) {
				if at == nil {
					if at, err = connectURL(t.Context(), "postgres://helios:a%20password%20for%20tests@"+p.nodes[node].sqlAddr+"/heliosdb"); err != nil {
						return err
					}
				}
				var got string
				if err = at.QueryRow(t.Context(), query).Scan(&got); err == nil && got != want {
					err = errors.New(got)
				}
				return err
			})
			at.Close(t.Context()) //nolint:errcheck // it was only read
		}
		standbys := "SELECT coalesce(string_agg(node_id || ' ' || state, ', '), 'none') FROM pg_replication_standbys"
		mustExec(t, conn, "INSERT INTO t VALUES (1)")
		see("s1c", "SELECT count(*)::text FROM t", "1")
		see("s1a", standbys, "s1b streaming")
		see("s1b", standbys, "s1c streaming")
		see("s1c", standbys, "none")
		see("s1c", "SELECT node_id FROM pg_replication_primary", "s1b")
		see("s1a", "SELECT string_agg(slot_name, ' ') FROM pg_replication_slots", "s1b")

		// Away too long, it copies the standby.
		p.kill("s1c")
		for i := range 20 {
			mustExec(t, conn, fmt.Sprintf("INSERT INTO t VALUES (%d, repeat('x', 1000000))", 10+i))
		}
		see("s1b", "SELECT wal_status FROM pg_replication_slots", "lost")
		c := p.start("s1c", behind)
		see("s1c", "SELECT count(*)::text FROM t", "21")
		if c.shard.Log().Start() == 0 {
			t.Error("s1c made no base copy")
		}
		see("s1b", "SELECT state FROM helios.base_copies", "done")
		see("s1a", "SELECT string_agg(node_id || ' ' || result, ', ' ORDER BY node_id) FROM helios.verify()", "s1b equal, s1c equal")

		// Without it, s1c follows the primary, until it is back.
		degrade = 5 * time.Second
		p.kill("s1c")
		p.start("s1c", behind)
		p.kill("s1b")
		mustExec(t, conn, "INSERT INTO t VALUES (99)")
		see("s1c", "SELECT count(*)::text FROM t", "22")
		see("s1c", "SELECT node_id || ' ' || state FROM pg_replication_primary", "s1a streaming")
		see("s1a", standbys, "s1b disconnected, s1c streaming")
		p.start("s1b")
		see("s1c", "SELECT node_id || ' ' || state FROM pg_replication_primary", "s1b streaming")
		see("s1a", standbys, "s1b streaming")
		p.published("s1a", "s1b")

		p.kill("s1a")
		eventually(t, "a write after the failover", func() error {
			_, err := conn.Exec(t.Context(), "INSERT INTO t VALUES (100) ON CONFLICT DO NOTHING")
			return err
		})
		see("s1c", "SELECT count(*)::text FROM t", "23")
		p.start("s1a")
		p.published("s1b", "s1a")
	})
}

// TestUpstreamRefused: a standby does not start with an upstream that gives it no log.
func TestUpstreamRefused(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first)
	p.start("s1b")
	p.route()
	p.start("s1c", func(o *memberOptions) { o.upstream, o.class = "s1b", ha.Async })
	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	p.kill("s1b")
	for upstream, want := range map[string]string{
		"s1b": "its own upstream", "s1x": "s1a, s1c", "s2a": "s1a, s1c", "s1c": "s1c, which follows s1b",
	} {
		o := p.options
		o.id, o.data, o.store, o.class, o.upstream = "s1b", p.dirs["s1b"], p.store.Client("again"), ha.Async, upstream
		m, err := startMember(t.Context(), o)
		if err == nil {
			m.stop()
		}
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--ha-upstream "+upstream) {
			t.Errorf("--ha-upstream %s: %v, want %q", upstream, err, want)
		}
	}
}

// TestNameTaken: a second node of one name does not start, and the first one is left in peace; it
// does once the first one has gone.
func TestNameTaken(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		p.start("s1b")
		p.route()
		p.published("s1a", "s1b")
		o := p.options
		o.id, o.data, o.store = "s1b", t.TempDir(), p.store.Client("again")
		m, err := startMember(t.Context(), o)
		if err == nil {
			m.stop()
		}
		if want := "a node with this name is already running at " + p.nodes["s1b"].nativeAddr; err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("a second s1b: %v, want %q", err, want)
		}
		p.published("s1a", "s1b")
		p.kill("s1b")
		p.dirs["s1b"] = o.data
		p.start("s1b")
		p.published("s1a", "s1b")
	})
}
