package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

// server is one side of a comparison.
type server struct {
	name    string
	dir     string // of its files
	url     string // of where the items' clients connect
	pids    func() []int
	restart func(ctx context.Context) error // after a kill -9; nil if it cannot be
	stop    func() error
	loaded  map[string]bool // data sets

	shardKeys map[string]string // by table; the server places other tables by its default

	// The clients of the current workload, which stay connected from turn to turn.
	clients *pgbench
	conn    *pgx.Conn
	opened  []*pgx.Conn // conn among them

	operations float64 // transactions and searches that clients have completed
}

// connection returns the current workload's connection for single statements.
func (s *server) connection(ctx context.Context) (_ *pgx.Conn, err error) {
	if s.conn == nil {
		if s.conn, err = pgx.Connect(ctx, s.url); err != nil {
			return nil, err
		}
		s.opened = append(s.opened, s.conn)
	}
	return s.conn, nil
}

// disconnect ends the clients of the current workload.
func (s *server) disconnect() {
	if s.clients != nil {
		s.clients.close()
	}
	for _, conn := range s.opened {
		_ = conn.Close(context.Background()) // their work is done
	}
	s.clients, s.conn, s.opened = nil, nil, nil
}

// startLimit bounds the start of a server.
const startLimit = 2 * time.Minute

// await waits until a server answers.
func await(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		conn, err := pgx.Connect(ctx, url)
		if err == nil {
			return conn.Close(ctx)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the server does not answer: %w", err)
		}
	}
}

// world holds the servers that run: at most one of each kind, each as long as items in a
// row want it.
type world struct {
	o       options
	dir     string
	n       int // directories made
	running map[string]*server
}

// servers gives an item's two sides, started if they do not run. What the item does not
// want is stopped first.
func (w *world) servers(ctx context.Context, it *item) (helios, postgres *server, err error) {
	for name, s := range w.running {
		if name != it.helios && name != it.postgres {
			delete(w.running, name)
			if err := s.stop(); err != nil {
				return nil, nil, fmt.Errorf("stop %s: %w", name, err)
			}
		}
	}
	if helios, err = w.start(ctx, it.helios); err != nil {
		return nil, nil, err
	}
	postgres, err = w.start(ctx, it.postgres)
	return helios, postgres, err
}

// start returns the server of a kind, which it starts on first use.
func (w *world) start(ctx context.Context, kind string) (s *server, err error) {
	if s := w.running[kind]; s != nil {
		return s, nil
	}
	w.n++
	dir := filepath.Join(w.dir, fmt.Sprint(w.n))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	switch foreign := cmp.Or(w.o.peer, os.Getenv("HELIOS_BENCH_POSTGRES")); {
	case !strings.HasPrefix(kind, "postgres"):
		s, err = startHelios(ctx, w.o, dir, kind)
	case foreign != "" && !w.o.headline:
		s, err = foreignPostgres(ctx, foreign)
	default:
		s, err = startPostgres(ctx, w.o, dir, kind == "postgres+standby")
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", kind, err)
	}
	s.name, s.dir, s.loaded = kind, dir, map[string]bool{}
	w.running[kind] = s
	return s, nil
}

func (w *world) stop() (err error) {
	for name, s := range w.running {
		if e := s.stop(); e != nil {
			err = errors.Join(err, fmt.Errorf("stop %s: %w", name, e))
		}
	}
	return err
}

// startHelios starts a standalone shard ("shard"), or a cluster of separate processes:
// "router/shards=N" or autoSetup to connect to its router, "primary" for the primary of its only shard.
func startHelios(ctx context.Context, o options, dir, kind string) (*server, error) {
	if kind == "shard" {
		return startStandalone(ctx, o, dir)
	}
	shards := "1"
	if _, n, ok := strings.Cut(kind, "shards="); ok {
		shards = n
	}
	port, err := freePorts(100)
	if err != nil {
		return nil, err
	}
	script := func(ctx context.Context, verb string) error {
		cmd := exec.CommandContext(ctx, "scripts/cluster", verb, dir)
		cmd.Env = append(os.Environ(), "HELIOS="+o.helios, "HELIOS_SHARDS="+shards, fmt.Sprint("HELIOS_PORT=", port))
		return run(cmd)
	}
	if err := script(ctx, "up"); err != nil {
		return nil, err
	}
	password, err := os.ReadFile(filepath.Join(dir, "password"))
	if err != nil {
		return nil, err
	}
	at := port + 9
	if kind == "primary" {
		at = port + 10
	}
	s := &server{
		url: fmt.Sprintf("postgres://helios:%s@127.0.0.1:%d/heliosdb?sslmode=disable", password, at),
		pids: func() (pids []int) {
			files, _ := filepath.Glob(filepath.Join(dir, "*.pid"))
			for _, f := range files {
				if text, err := os.ReadFile(f); err == nil {
					if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
						pids = append(pids, pid)
					}
				}
			}
			return pids
		},
		stop: func() error { return script(context.Background(), "down") },
	}
	if err := await(ctx, s.url); err != nil {
		return s, err
	}
	if kind == autoSetup { // no table leaves its group in the middle of the rounds
		return s, cmp.Or(execute(ctx, s.url, "ALTER DATABASE heliosdb SET helios.default_strategy = 'auto'"), execute(ctx, s.url, "CALL helios.set_auto_placement('pause')"))
	}
	return s, nil
}

// startStandalone starts a shard that is a database of its own.
func startStandalone(ctx context.Context, o options, dir string) (*server, error) {
	const password = "benchmark"
	file := filepath.Join(dir, "password")
	if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
		return nil, err
	}
	port, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	s := &server{url: fmt.Sprintf("postgres://helios:%s@127.0.0.1:%d/heliosdb?sslmode=disable", password, port)}
	var process *exec.Cmd
	begin := func(ctx context.Context) error {
		process = exec.Command(o.helios, "server", "--data", filepath.Join(dir, "data"), "--listen", fmt.Sprint("127.0.0.1:", port), "--password-file", file)
		process.Stdout, process.Stderr = log, log
		if err := process.Start(); err != nil {
			return err
		}
		return await(ctx, s.url)
	}
	end := func(signal syscall.Signal) error {
		if err := process.Process.Signal(signal); err != nil {
			return err
		}
		_ = process.Wait() // it ends by the signal
		return nil
	}
	s.pids = func() []int { return []int{process.Process.Pid} }
	s.restart = func(ctx context.Context) error {
		if err := end(syscall.SIGKILL); err != nil {
			return err
		}
		return begin(ctx)
	}
	s.stop = func() error { return errors.Join(end(syscall.SIGTERM), log.Close()) }
	return s, begin(ctx)
}

// run runs a command; its error has what the command said.
func run(cmd *exec.Cmd) error {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// freePorts gives the first of n loopback ports in a row that were free a moment ago. They are below the
// ephemeral range, from which the first servers' connections could take one before its own server starts.
func freePorts(n int) (int, error) {
	first := 10_000 + rand.IntN(10_000)
	for port := first; port < 32_000; port++ {
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err != nil {
			first = port + 1
		} else if l.Close(); port-first+1 == n {
			return first, nil
		}
	}
	return 0, fmt.Errorf("no %d free ports in a row", n)
}

// memoryMB is the proportional set of a server's processes, in MB: what several share
// counts once.
func (s *server) memoryMB() (sum int64) {
	for _, pid := range s.pids() {
		f, err := os.Open(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		if err != nil {
			continue // it has just ended
		}
		for lines := bufio.NewScanner(f); lines.Scan(); {
			if rest, ok := strings.CutPrefix(lines.Text(), "Pss:"); ok {
				kb, _ := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(rest, "kB")), 10, 64)
				sum += kb
			}
		}
		f.Close()
	}
	return sum >> 10
}
