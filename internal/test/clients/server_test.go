//go:build e2e

package clients

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

const password = "of-the-clients"

// server is what clients connect to.
type server struct {
	name     string
	postgres bool
	vectors  bool // has pgvector, or is Helios
	url      url.URL
	binary   string // of Helios
}

// start runs a router over three shards and a standalone server until the test ends, and
// gives a PostgreSQL with a database of its own, too, when one is named.
func start(t *testing.T) []*server {
	t.Helper()
	helios := os.Getenv("HELIOS")
	if helios == "" {
		helios = filepath.Join(t.TempDir(), "helios")
		command(t, "../../..", "go", "build", "-o", helios, "./cmd/helios")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
	servers := []*server{
		launch(t, "standalone", helios, "server", "--data", filepath.Join(dir, "standalone"), "--log-level", "warn", "--password-file", file),
		launch(t, "router", helios, "demo", "--empty", "--password-file", file),
	}
	for _, s := range servers {
		s.binary = helios
		s.ready(t)
		exec1(t, s.connect(t), "CREATE EXTENSION vector")
	}
	if p := os.Getenv("HELIOS_POSTGRES"); p != "" {
		servers = append([]*server{postgres(t, p)}, servers...) // first: it is what -rewrite records
	}
	return servers
}

// launch starts a process that ends with the test, however the test ends: a shell beside it
// waits for the end of a pipe that only the test holds open.
func launch(t *testing.T, name string, args ...string) *server {
	t.Helper()
	address := freeAddress(t)
	args = append([]string{"-c", `"$@" < /dev/null & cat > /dev/null; kill $!; wait $!`, name}, append(args, "--listen", address)...)
	cmd := exec.Command("/bin/sh", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not end it before its clients
	path := filepath.Join(t.TempDir(), name+".log")
	log, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	hold, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		hold.Close()
		_ = cmd.Wait() // the status is that of a process that a signal ended
		if t.Failed() {
			text, _ := os.ReadFile(path)
			t.Logf("%s says\n%s", name, tail(string(text)))
		}
	})
	return &server{name: name, vectors: true, url: url.URL{Scheme: "postgres", User: url.UserPassword("helios", password), Host: address, Path: "/heliosdb"}}
}

// lastPort is the port that freeAddress has tried last. The ports lie below those of the end-to-end tests,
// and below those that the system hands out, one of which another process may take before a server binds it.
var lastPort = 10000 + rand.IntN(1500)

// freeAddress is one on loopback that nobody listens on now.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 400 {
		lastPort++
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", lastPort)); err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no free port")
	return ""
}

// ready waits until the server answers.
func (s *server) ready(t *testing.T) {
	t.Helper()
	began := time.Now()
	for {
		conn, err := pgx.Connect(t.Context(), s.url.String())
		if err == nil {
			conn.Close(t.Context())
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("%s does not answer: %v", s.name, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// connect opens a connection that the test ends.
func (s *server) connect(t *testing.T) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), s.url.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func exec1(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if _, err := conn.Exec(context.Background(), sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// schema makes a schema for a client and gives the address that leads there.
func (s *server) schema(t *testing.T, client string) string {
	t.Helper()
	exec1(t, s.connect(t), "CREATE SCHEMA "+client)
	to := s.url
	to.RawQuery = url.Values{"options": {"-csearch_path=" + client + ",public"}}.Encode()
	return to.String()
}

// postgres makes a database on a PostgreSQL, which goes when the test ends.
func postgres(t *testing.T, dsn string) *server {
	t.Helper()
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprint("helios_clients_", os.Getpid())
	exec1(t, conn, "CREATE DATABASE "+name+" TEMPLATE template0 ENCODING 'UTF8' LOCALE 'C'")
	exec1(t, conn, "ALTER DATABASE "+name+" SET timezone = 'UTC'")
	exec1(t, conn, "CREATE ROLE "+name+" SUPERUSER LOGIN PASSWORD '"+password+"'")
	t.Cleanup(func() {
		exec1(t, conn, "DROP DATABASE "+name+" WITH (FORCE)")
		exec1(t, conn, "DROP ROLE "+name)
		conn.Close(context.Background())
	})
	s := &server{name: "postgres", postgres: true, url: url.URL{
		Scheme: "postgres", User: url.UserPassword(name, password), Host: fmt.Sprintf("127.0.0.1:%d", config.Port), Path: "/" + name,
	}}
	_, err = s.connect(t).Exec(t.Context(), "CREATE EXTENSION vector")
	s.vectors = err == nil
	return s
}
