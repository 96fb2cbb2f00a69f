//go:build e2e

package e2e

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/sample"
)

var wholeAcceptance = flag.Bool("acceptance", false, "TestAcceptance runs all its combinations")

// journey is one way in which a new user fills a table.
type journey struct {
	data       string // "words" or "passages"
	placement  string
	indexFirst bool
	byCopy     bool // else by INSERTs of many rows
}

func (j journey) String() string {
	return fmt.Sprintf("%s/%s/%s/%s", j.data, j.placement, map[bool]string{true: "index-load", false: "load-index"}[j.indexFirst],
		map[bool]string{true: "copy", false: "insert"}[j.byCopy])
}

// TestAcceptance does what a new user does, at full size and on separate processes, and checks rows,
// recall and helios check after each step. "make acceptance" runs every journey. Any other run takes one:
// a COPY of the word vectors into a table that has its index.
func TestAcceptance(t *testing.T) {
	if !*wholeAcceptance {
		t.Parallel()
		journey{"words", []string{"hash", "vector"}[sample.Number(t)%2], true, true}.run(t)
		return
	}
	for _, data := range []string{"words", "passages"} {
		for _, placement := range []string{"hash", "vector"} {
			for way := range 4 {
				j := journey{data, placement, way&1 == 0, way&2 == 0}
				t.Run(j.String(), j.run)
			}
		}
	}
}

func (j journey) run(t *testing.T) {
	c := start(t, "HELIOS_SHARDS=2")
	m, repository := newCollection(t, j.data), t.TempDir()
	url := c.url
	step := func(name string, do func(conn *pgx.Conn)) {
		began := time.Now()
		do(connect(t, url))
		took := time.Since(began)
		recall := m.verify(t, url)
		awaitSound(t, url)
		c.noPanics()
		t.Logf("%s: %s in %.1f s, recall %.3f, checked in %.1f s", j, name, took.Seconds(), recall, (time.Since(began) - took).Seconds())
		if t.Failed() {
			t.FailNow()
		}
	}
	step("load", func(conn *pgx.Conn) { j.load(t, conn, m) })
	step("upsert and delete", func(conn *pgx.Conn) { m.change(t, conn) })
	step("add a shard", func(*pgx.Conn) { c.do("add", "3"); c.reshardTo("3") })
	step("kill and restart", func(*pgx.Conn) {
		for _, verb := range []string{"kill", "start"} {
			for _, node := range []string{"s1a", "s2a", "s2b", "router"} {
				c.do(verb, node)
			}
		}
		c.awaitRouter()
		c.awaitStandbys()
	})
	step("back up and restore", func(*pgx.Conn) {
		mustRun(t, "backup", "--to", repository, "--url", url)
		mustRun(t, "restore", "--from", repository, "--url", url, "--database", "heliosdb", "--as", "restored")
		url = inDatabase(url, "restored")
	})
}

func (j journey) load(t *testing.T, conn *pgx.Conn, m *collection) {
	const index = "CREATE INDEX ON items USING hnsw (embedding vector_cosine_ops)"
	options := ""
	if j.placement == "vector" {
		options = "WITH (helios.strategy = 'vector', helios.shard_key = 'embedding', helios.metric = 'cosine')"
	}
	mustExec(t, conn, "CREATE EXTENSION vector")
	mustExec(t, conn, fmt.Sprintf("CREATE TABLE items (id int PRIMARY KEY, version int NOT NULL, embedding vector(%d)) %s", m.dims(), options))
	if j.indexFirst {
		mustExec(t, conn, index)
	}
	if j.byCopy {
		m.copyAll(t, conn)
	} else {
		m.insertAll(t, conn)
	}
	if !j.indexFirst {
		mustExec(t, conn, index)
	}
}

// awaitRouter waits until the router accepts connections.
func (c *cluster) awaitRouter() {
	c.t.Helper()
	eventually(c.t, time.Minute, "the router", func() (bool, string) {
		conn, err := pgx.Connect(c.t.Context(), c.url)
		return err == nil && conn.Close(c.t.Context()) == nil, errorText(err)
	})
}

// noPanics requires that every process runs, and that none has logged a panic, which an optional step survives.
func (c *cluster) noPanics() {
	c.t.Helper()
	logs, _ := filepath.Glob(filepath.Join(c.dir, "*.log")) // the pattern is valid
	for _, path := range logs {
		node := strings.TrimSuffix(filepath.Base(path), ".log")
		if _, err := c.try("pid", c.dir, node); err != nil {
			c.t.Errorf("%s has ended", node)
		}
		log, err := os.ReadFile(path)
		if at := bytes.Index(log, []byte("panic")); at >= 0 || err != nil {
			c.t.Errorf("%s: %v\n%.3000s", node, err, log[max(at, 0):])
		}
	}
}
