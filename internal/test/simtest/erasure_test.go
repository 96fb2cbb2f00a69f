package simtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// noteWarning keeps a warning for the work that has caused it.
func (w *workload) noteWarning(conn *pgconn.PgConn, n *pgconn.Notice) {
	if n.Severity == "WARNING" {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.mu.warnings == nil {
			w.mu.warnings = map[*pgconn.PgConn][]string{}
		}
		w.mu.warnings[conn] = append(w.mu.warnings[conn], n.Message)
	}
}

// erase runs VACUUM FULL, and returns its warnings.
func (w *workload) erase(ctx context.Context, conn *pgconn.PgConn, tables string) (warnings []string, err error) {
	_, err = run(ctx, conn, "VACUUM FULL "+tables)
	w.mu.Lock()
	defer w.mu.Unlock()
	warnings = w.mu.warnings[conn]
	delete(w.mu.warnings, conn)
	w.sim.trace("VACUUM FULL %s: %q, %v", tables, warnings, err)
	return warnings, err
}

// filesWith lists the tables and value files of a machine that have one of some texts.
func (m *machine) filesWith(texts ...string) (found []string) {
	m.mu.Lock()
	fs := m.mu.files
	m.mu.Unlock()
	eachStoreFile(fs, "data", func(path string, data []byte) {
		for _, text := range texts {
			if bytes.Contains(data, []byte(text)) {
				found = append(found, fmt.Sprintf("%s of %s has %s", path, m.name, text))
			}
		}
	})
	return found
}

// eachStoreFile reads the tables and value files below a path. It skips those that are deleted meanwhile.
func eachStoreFile(fs vfs.FS, path string, visit func(path string, data []byte)) {
	if !strings.HasSuffix(path, ".sst") && !strings.HasSuffix(path, ".blob") {
		names, _ := fs.List(path) // other files have no entries
		for _, name := range names {
			eachStoreFile(fs, fs.PathJoin(path, name), visit)
		}
	} else if f, err := fs.Open(path); err == nil {
		defer f.Close()
		data, _ := io.ReadAll(f)
		visit(path, data)
	}
}

// leaver is the text of a row to erase.
const leaver = "Zq9Kx7Wv3Jy5Qz1"

// expectErased requires that VACUUM FULL of the table t takes the leaver out of all files, without a warning.
func (c *scenario) expectErased() {
	c.t.Helper()
	if warnings, err := c.w.erase(c.t.Context(), c.conn, "t"); warnings != nil || err != nil {
		c.t.Errorf("VACUUM FULL: %q, %v", warnings, err)
	}
	for _, m := range c.machines() {
		if found := m.filesWith(leaver); found != nil {
			c.t.Error(found)
		}
	}
}

// TestErasureAfterBaseBackup erases a row of which a base backup's checkpoint still has a copy.
func TestErasureAfterBaseBackup(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY, body text)", "INSERT INTO t VALUES (1, '"+leaver+"')",
			"CREATE TABLE filler AS SELECT repeat('x', 60000) FROM generate_series(1, 16)", "CHECKPOINT")
		time.Sleep(quiet)
		standby := c.groups[0].standby(c.rng)
		standby.powerOff()
		standby.newDisk()
		standby.powerOn()
		time.Sleep(5 * time.Second)
		c.awaitStandbys()
		c.run("DELETE FROM t")
		warnings, err := c.w.erase(c.t.Context(), c.conn, "t")
		if found := c.groups[0].primary().filesWith(leaver); found == nil {
			c.t.Fatal("no checkpoint has the row")
		} else if err != nil || len(warnings) != 1 || !namesBaseBackup(warnings[0]) {
			c.t.Errorf("%v, and VACUUM FULL says %q, %v", found, warnings, err)
		}
		time.Sleep(2 * time.Minute)
		c.expectErased()
	})
}

func namesBaseBackup(warning string) bool { return strings.Contains(warning, "a base backup") }

func namesComparison(warning string) bool { return strings.Contains(warning, "helios verify") }

func namesSetAside(text string) bool { return strings.Contains(text, "set-aside") }

// TestErasureAfterComparison erases rows right after a comparison of the nodes, however that has ended.
func TestErasureAfterComparison(t *testing.T) {
	for name, compare := range map[string]func(*scenario){
		"finished": func(c *scenario) { c.expect("SELECT result FROM helios.verify()", "equal") },
		"cancelled": func(c *scenario) {
			nodes := c.groups[0].nodes
			defer c.interruptComparison(1, func() { // the comparison must not end before the cancellation arrives
				c.net.Partition(nodes[0].name, nodes[1].name, true)
				defer c.net.Partition(nodes[0].name, nodes[1].name, false)
				_ = c.conn.CancelRequest(c.t.Context())
				time.Sleep(200 * time.Millisecond)
			})()
			_ = c.refuse("SELECT * FROM helios.verify()", "57014")
		},
		"with its primary": func(c *scenario) {
			primary := c.groups[0].primary()
			defer c.interruptComparison(1, func() { primary.powerOff(); primary.powerOn() })()
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
			defer cancel()
			_ = c.w.do(ctx, primary.sql, func(conn *pgconn.PgConn) error {
				_, err := run(ctx, conn, "SELECT * FROM helios.verify()")
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, ha.SemiSync, func(c *scenario) {
				c.run("CREATE TABLE t (id int PRIMARY KEY, body text)", "INSERT INTO t VALUES (1, '"+leaver+"')", "CHECKPOINT")
				if c.groups[0].primary().filesWith(leaver) == nil {
					c.t.Fatal("no file has the row")
				}
				c.run("DELETE FROM t")
				time.Sleep(65 * time.Second) // the erasure need not wait for the garbage horizon
				compare(c)
				c.awaitStandbys()
				c.expectErased()
			})
		})
	}
}

// interruptComparison calls f when a primary has asked its standbys for some checksums. The caller must wait for it.
func (c *scenario) interruptComparison(checksums int, f func()) (wait func()) {
	var watching sync.WaitGroup
	watching.Go(func() {
		for range checksums {
			if !c.net.Await("helios.sum_rows(", time.Minute) {
				c.t.Error("no comparison runs")
			}
		}
		f()
	})
	return watching.Wait
}

// TestErasureBesideComparison erases while a comparison waits for a slow standby, so that the other standby is idle. That
// must keep its state, and the warning must name the comparison.
func TestErasureBesideComparison(t *testing.T) {
	playShape(t, shape{shards: 1, nodes: 3, routers: 1, direct: true, mode: ha.Async}, func(c *scenario) {
		for i := range 24 { // more stretches than the primary may be ahead of a standby
			c.run(fmt.Sprintf("CREATE TABLE t%d AS SELECT 1 AS id", i))
		}
		c.run("CHECKPOINT")
		time.Sleep(65 * time.Second)
		nodes, other := c.groups[0].nodes, c.session(0)
		defer hangUp(other)
		defer c.interruptComparison(8, func() { // both standbys have begun by then
			c.net.Partition(nodes[0].name, nodes[2].name, true)
			defer time.AfterFunc(58*time.Second, func() { c.net.Partition(nodes[0].name, nodes[2].name, false) }).Stop()
			time.Sleep(21 * time.Second)
			warnings, err := c.w.erase(c.t.Context(), other, "t0")
			if err != nil || len(warnings) == 0 || !namesComparison(warnings[0]) {
				c.t.Errorf("VACUUM FULL: %q, %v", warnings, err)
			}
		})()
		c.expect("SELECT result, detail FROM helios.verify() WHERE node_id = '"+nodes[1].name+"'", "equal|")
	})
}
