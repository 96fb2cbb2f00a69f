package simtest

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// login connects to an address as a role, and disconnects.
func (c *scenario) login(addr, role, password string) error {
	config, err := pgconn.ParseConfig("postgres://" + role + "@" + addr + "/heliosdb?sslmode=disable&connect_timeout=60")
	if err != nil {
		return err
	}
	config.Password = password
	config.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return c.w.host.Dial(ctx, addr) }
	conn, err := pgconn.ConnectConfig(c.t.Context(), config)
	if err != nil {
		return err
	}
	return conn.Close(c.t.Context())
}

// TestPasswordAtCutRouter changes a password while a router misses more and more of the nodes. Any node that it
// still reaches tells it of the change. The cluster has no detours, by which that node would lead to the others.
func TestPasswordAtCutRouter(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 2, mode: ha.SemiSync, direct: true}, func(c *scenario) {
		other := &scenario{sim: c.sim, w: c.w, conn: c.session(1)}
		defer other.close()
		c.run("CREATE ROLE app LOGIN PASSWORD 'first'")
		old, router := "first", c.routers[0]
		for _, m := range []*machine{c.groups[0].primary(), c.groups[1].primary(), c.groups[0].standby(c.rng)} {
			c.net.Partition(router.name, m.name, true)
			defer c.net.Partition(router.name, m.name, false)
			fresh := "without-" + m.name
			other.run("ALTER ROLE app PASSWORD '" + fresh + "'")
			time.Sleep(time.Second)
			if err := c.login(router.addr, "app", old); codeOf(err) != "28P01" {
				c.t.Errorf("without %s, a login with the old password: got %v, want 28P01", m.name, err)
			}
			if err := c.login(router.addr, "app", fresh); err != nil {
				c.t.Errorf("without %s, a login with the new password: %v", m.name, err)
			}
			old = fresh
		}
	})
}
