package logical

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/node"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got error %v, want %q", err, want)
	}
}

// startCluster returns the URL of a router over two shards.
func startCluster(t *testing.T) string {
	ctx, stop := context.WithCancel(context.Background())
	ready, ended := make(chan string), make(chan error, 1)
	go func() {
		ended <- node.Demo(ctx, node.DemoOptions{
			Listen: "127.0.0.1:0", Shards: 2, Empty: true, LogLevel: "error", Out: io.Discard, Ready: func(url string) { ready <- url },
		})
		close(ready)
	}()
	t.Cleanup(func() {
		stop()
		must(t, <-ended)
	})
	url, ok := <-ready
	if !ok {
		t.FailNow()
	}
	return url
}

// database is a session in a database.
type database struct {
	t    *testing.T
	url  string
	conn *pgconn.PgConn
}

func open(t *testing.T, url string) database {
	conn, err := pgconn.Connect(t.Context(), url+"?timezone=UTC")
	must(t, err)
	t.Cleanup(func() { pgclient.Disconnect(conn) })
	return database{t, url, conn}
}

func newDatabase(t *testing.T, server string) database {
	name := pgclient.UniqueName("db")
	open(t, server).run("CREATE DATABASE " + name)
	return open(t, server[:strings.LastIndex(server, "/")+1]+name)
}

// run returns the sorted rows of statements.
func (d database) run(text string) string {
	d.t.Helper()
	results, err := d.conn.Exec(d.t.Context(), text).ReadAll()
	for pgclient.Code(err) == "40001" { // an applier ran DDL in the same cluster
		results, err = d.conn.Exec(d.t.Context(), text).ReadAll()
	}
	if err != nil {
		d.t.Fatalf("%s: %v", text, err)
	}
	var rows []string
	for _, r := range results {
		for _, row := range r.Rows {
			rows = append(rows, string(bytes.Join(row, []byte("|"))))
		}
	}
	slices.Sort(rows)
	return strings.Join(rows, "\n")
}

func (d database) want(query, want string) {
	d.t.Helper()
	if got := d.run(query); got != want {
		d.t.Errorf("%s:\ngot  %.600s\nwant %.600s", query, got, want)
	}
}

// awaitIdleSlots returns when the server has noticed that its consumers have disconnected.
func (d database) awaitIdleSlots() {
	d.t.Helper()
	const active = "SELECT slot_name FROM pg_replication_slots WHERE active AND database = current_database()"
	for limit := time.Now().Add(time.Minute); d.run(active) != ""; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			d.t.Fatalf("slots are still active: %s", d.run(active))
		}
	}
}

func (d database) equals(source database, tables ...string) {
	d.t.Helper()
	for _, table := range tables {
		query := fmt.Sprintf("SELECT r::text FROM %s r", table)
		d.want(query, source.run(query))
	}
}

func start(t *testing.T, p Pipeline) *Running {
	t.Helper()
	if p.Notice == nil {
		p.Notice = func(text string) { t.Log(text) }
	}
	r, err := p.Start(t.Context())
	must(t, err)
	t.Cleanup(func() { _ = r.Stop() }) // tests check it where they expect an error
	return r
}

func catchUp(t *testing.T, r *Running) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return r.CatchUp(ctx)
}

// tap is a proxy that records what a server sends, and can cut its connections.
type tap struct {
	url string
	mu  struct {
		sync.Mutex
		seen  []byte
		conns []net.Conn
	}
}

func newTap(t *testing.T, target string) *tap {
	u, err := url.Parse(target)
	must(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p := &tap{url: strings.Replace(target, u.Host, l.Addr().String(), 1) + "?sslmode=disable"}
	var running sync.WaitGroup
	forward := func(to net.Conn, from io.Reader) {
		running.Go(func() {
			defer to.Close()
			_, _ = io.Copy(to, from) // it ends when either side is cut
		})
	}
	running.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			if server, err := net.Dial("tcp", u.Host); err == nil {
				p.mu.Lock()
				p.mu.conns = append(p.mu.conns, client, server)
				p.mu.Unlock()
				forward(server, client)
				forward(client, io.TeeReader(server, p))
			}
		}
	})
	t.Cleanup(func() {
		l.Close()
		p.cut()
		running.Wait()
	})
	return p
}

func (p *tap) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.seen = append(p.mu.seen, b...)
	return len(b), nil
}

func (p *tap) saw(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Contains(p.mu.seen, []byte(text))
}

func (p *tap) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.mu.conns {
		c.Close()
	}
	p.mu.conns = nil
}
