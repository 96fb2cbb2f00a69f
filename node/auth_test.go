package node

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
)

// TestThrottledLogin: whoever failed often waits, but the right password still gets him in within
// the time that a login may take.
func TestThrottledLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, err := openDoor(doorOptions{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		g, err := newGatekeeper("a secret for tests", d, func() *catalog.Catalog { return &catalog.Catalog{} })
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			g.throttle.Failed("ann", "127.0.0.1", time.Now())
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		start := time.Now()
		_, err = g.Begin(ctx, &pgwire.ConnInfo{User: "ann", Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}})
		if waited := time.Since(start); err != nil || waited < time.Second || waited > 5*time.Second {
			t.Errorf("after %s: %v", waited, err)
		}
	})
}

// A router lets in by the roles as they are, though they were changed behind its back.
func TestLoginAfterChangeElsewhere(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	a := p.start("s1a", first)
	p.route()
	node := p.connect(a.sqlAddr)
	for _, c := range []struct{ change, password, code string }{
		{"CREATE ROLE eve LOGIN PASSWORD 'a'", "a", ""},
		{"ALTER ROLE eve PASSWORD 'b'", "a", "28P01"},
		{"DROP ROLE eve", "b", "28P01"},
	} {
		mustExec(t, node, c.change)
		code := ""
		if conn, err := pgx.Connect(t.Context(), "postgres://eve:"+c.password+"@"+p.front.addr+"/heliosdb?sslmode=disable"); err != nil {
			code = codeOf(err)
		} else {
			conn.Close(t.Context())
		}
		if code != c.code {
			t.Errorf("after %s: got %q, want %q", c.change, code, c.code)
		}
	}
}
