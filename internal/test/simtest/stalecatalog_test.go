package simtest

import (
	"context"
	"errors"
	"net"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// TestStaleCatalogInOutage: a router that cannot renew its catalog must not deny what another has created.
func TestStaleCatalogInOutage(t *testing.T) {
	nestedCode := regexp.MustCompile(`\b\d\w{4}: `)
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE old (id int PRIMARY KEY)", "CREATE PROCEDURE old() LANGUAGE sql AS 'SELECT 1'")
		for _, m := range c.machines() {
			m.powerOff()
		}
		for _, sql := range []string{"TABLE new", "COPY new FROM STDIN", "SELECT new FROM old", "SELECT new()", "SELECT NULL::new", "CALL new()", "CALL old(1)"} {
			e, ok := errors.AsType[*pgconn.PgError](c.refuse(sql, "57P03"))
			if ok && nestedCode.MatchString(e.Message+e.Detail) {
				c.t.Errorf("%s: the text has other SQLSTATEs: %s. %s", sql, e.Message, e.Detail)
			}
		}
		c.refuse("CALL set_weight()", "42883") // the router's own procedures need no catalog
		c.refuse("SELECT id, count(*) FROM old", "42803")
		config, err := pgconn.ParseConfig("postgres://helios@" + c.routers[0].addr + "/new?sslmode=disable&connect_timeout=300")
		if err != nil {
			c.t.Fatal(err)
		}
		config.Password = password
		config.DialFunc = func(ctx context.Context, _, addr string) (net.Conn, error) { return c.w.host.Dial(ctx, addr) }
		if _, err := pgconn.ConnectConfig(c.t.Context(), config); codeOf(err) != "57P03" {
			c.t.Errorf("a connection to an unknown database: %v", err)
		}
		c.startAll()
		c.await("SELECT count(*) FROM old", "0")
		c.refuse("TABLE new", "42P01")
	})
}

// TestStaleCatalogInPartition creates a table through one router while the other reaches no shard.
func TestStaleCatalogInPartition(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		partition := func(cut bool) {
			c.net.Partition(c.routers[0].name, c.routers[1].name, cut)
			for _, m := range c.machines() {
				c.net.Partition(c.routers[0].name, m.name, cut)
			}
		}
		other := &scenario{sim: c.sim, w: c.w, conn: c.session(1)}
		defer other.close()
		partition(true)
		other.run("CREATE TABLE new (id int PRIMARY KEY)", "INSERT INTO new VALUES (1)")
		c.refuse("TABLE new", "57P03")
		partition(false)
		c.await("TABLE new", "1")
	})
}
