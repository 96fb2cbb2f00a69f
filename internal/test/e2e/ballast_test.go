//go:build e2e

package e2e

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

// ballast writes so many bytes to the log, and to a table that is dropped when the test ends.
func (c *trio) ballast(bytes int) {
	c.t.Helper()
	conn := connect(c.t, c.url("router"))
	mustExec(c.t, conn, "CREATE TABLE IF NOT EXISTS ballast (n bigserial, text text)")
	for began := time.Now(); bytes > 0; {
		_, err := conn.Exec(c.t.Context(), "INSERT INTO ballast (text) SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 262144) i GROUP BY i % 64")
		switch {
		case err == nil:
			bytes -= 8 << 20
		case time.Since(began) < 2*time.Minute && !conn.IsClosed(): // much to write has cost the primary its short lease
			c.t.Log(err)
		default:
			c.t.Fatal(err)
		}
	}
}

// writeUntil writes until something becomes of a log. A primary keeps it for a minute after it has given
// a copy, for who got that.
func (c *trio) writeUntil(what string, done func() bool) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < 3*time.Minute; {
		c.ballast(16 << 20)
		if done() {
			return
		}
		if time.Since(began) > 15*time.Second {
			time.Sleep(2 * time.Second)
		}
	}
	c.t.Errorf("for three minutes much is written, and not: %s", what)
}

// outrun writes until the log that a standby needs is given up.
func (c *trio) outrun(standby string) {
	c.t.Helper()
	c.writeUntil("the log is given up", func() bool {
		return value[bool](c.t, connect(c.t, c.url(c.primary())), "SELECT wal_status = 'lost' FROM pg_replication_slots WHERE slot_name = $1", standby)
	})
	mustExec(c.t, connect(c.t, c.url("router")), "DROP TABLE ballast")
}

// asked waits until a node answers a question with yes.
func (c *trio) asked(node, question string) {
	c.t.Helper()
	eventually(c.t, time.Minute, question, func() (yes bool, state string) {
		conn, err := pgx.Connect(c.t.Context(), c.url(node))
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close(c.t.Context())
		err = conn.QueryRow(c.t.Context(), question).Scan(&yes)
		return yes, errorText(err)
	})
}

// showsCopy holds that helios status tells how far the copy is that a standby gets, unless it is over.
func (c *trio) showsCopy(from, to string) {
	c.t.Helper()
	c.signal(to, syscall.SIGSTOP) // or it may be over soon
	defer c.signal(to, syscall.SIGCONT)
	conn, people := connect(c.t, c.url(from)), regexp.MustCompile(`(?m)^`+to+` .*\(\d+ \w+ of \d+ \w+\)`)
	eventually(c.t, 30*time.Second, "a copy in helios status", func() (bool, string) {
		table, errs, _ := command(c.t, "status", "--url", c.url("router"))
		object, more, _ := command(c.t, "status", "--json", "--url", c.url("router"))
		shown := people.FindString(table)
		over := value[string](c.t, conn, "SELECT state FROM helios.base_copies WHERE node_id = $1", to) != "copying"
		c.t.Logf("helios status: %q, over: %v", shown, over)
		return over || shown != "" && regexp.MustCompile(`"copy_total": \d`).MatchString(object), table + errs + object + more
	})
}

// forgetful writes until the primary has removed the beginning of its log, and names it: who has nothing
// needs a copy.
func (c *trio) forgetful() (primary string) {
	c.t.Helper()
	c.writeUntil("the beginning of the log is removed", func() bool {
		primary = c.primary()
		first, err := filepath.Glob(filepath.Join(c.dir, "data-"+primary, "wal", "0000000000000000*"))
		return err != nil || len(first) == 0
	})
	return primary
}

// dieAmid kills the primary while a statement runs that makes count give all, not 0. It has taken effect
// as a whole or not at all.
func (c *trio) dieAmid(statement, count string, all int64) {
	c.t.Helper()
	p, conn := c.primary(), connect(c.t, c.url("router"))
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), slowdown*2*time.Minute)
		defer cancel()
		_, err := conn.Exec(ctx, statement)
		ended <- err
	}()
	time.Sleep(time.Duration(rand.IntN(2000)) * time.Millisecond)
	early := len(ended) > 0
	c.stop(syscall.SIGKILL, p)
	c.primary(p)
	c.start(p)
	err := <-ended
	got := value[int64](c.t, connect(c.t, c.url("router")), count)
	o := judge(err)
	if got != 0 && got != all || o == failed && got != 0 || o == acked && got == 0 && c.mode != "async" {
		c.t.Errorf("%s: answered %v, and %s gives %d", statement, err, count, got)
	}
	c.t.Logf("%s: %v, over before the kill: %v, then %d", statement, err, early, got)
}
