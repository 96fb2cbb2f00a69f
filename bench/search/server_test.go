//go:build linux

package search

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"

	"github.com/heliosdb/helios/internal/test/cgroup"
)

// server is a Helios cluster or the peer.
type server struct {
	url       string
	dir       string                // of a cluster
	processes func() map[string]int // process IDs by name
	clients   int                   // concurrent ones; 0 for -clients
	idle      usage                 // per second

	groups   []*cgroup.Group // of the shard nodes, or of the peer; none without quotas
	launcher string          // the setting with which scripts/cluster starts a node in its group
}

func clusterScript(verb, dir string, env ...string) (string, error) {
	cmd := exec.Command("../../scripts/cluster", verb, dir)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("scripts/cluster %s %s: %w", verb, dir, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// startCluster starts a cluster in dir, or in a temporary directory if dir is empty.
func startCluster(b *testing.B, dir string, shards int, env ...string) *server {
	s := &server{dir: dir}
	var err error
	if dir == "" {
		s.dir, err = os.MkdirTemp("", "helios-search-")
		check(b, err)
	}
	s.url, err = clusterScript("up", s.dir, append(env,
		fmt.Sprint("HELIOS_SHARDS=", shards), fmt.Sprint("HELIOS_PORT=", freePorts(b, 20*shards+20)), "HELIOS_MEMORY="+*memory)...)
	if err != nil {
		_, _ = clusterScript("down", s.dir) // keeps the logs, and reports its own failure
		b.Fatal(err)
	}
	s.url += "?sslmode=disable"
	s.processes = s.pidFiles
	s.measureIdle()
	return s
}

// startConfined starts a cluster that ends with the benchmark, with each shard node in a cgroup of its own. It may grow
// to shardsMax shards. dir is as in startCluster.
func startConfined(b *testing.B, dir string, shards, shardsMax int, limits cgroup.Limits) *server {
	groups, launcher := confineNodes(b, shardsMax, limits)
	s := startCluster(b, dir, shards, launcher)
	b.Cleanup(func() { check(b, s.stop()) })
	s.groups, s.launcher = groups, launcher
	return s
}

// confineNodes creates a cgroup for each node of some shards, and returns the fields of a server that uses them.
func confineNodes(b *testing.B, shards int, limits cgroup.Limits) (groups []*cgroup.Group, launcher string) {
	binary, err := filepath.Abs(cmp.Or(os.Getenv("HELIOS"), "../../bin/helios"))
	check(b, err)
	byNode := map[string]*cgroup.Group{}
	for shard := 1; shard <= shards; shard++ {
		for _, letter := range []string{"a", "b"} {
			byNode[fmt.Sprint("s", shard, letter)] = cgroup.New(b, limits)
		}
	}
	return slices.Collect(maps.Values(byNode)), "HELIOS=" + cgroup.WrapNodes(b, binary, byNode)
}

// setCores sets the processor quota of each shard node.
func (s *server) setCores(b *testing.B, cores float64) {
	for _, g := range s.groups {
		g.SetCores(b, cores)
	}
}

// diskReads returns the reads that all groups have sent to disks.
func (s *server) diskReads(b *testing.B) (sum int) {
	for _, g := range s.groups {
		sum += g.DiskReads(b)
	}
	return sum
}

// pidFiles returns the processes that scripts/cluster has started, by name.
func (s *server) pidFiles() map[string]int {
	files, _ := filepath.Glob(filepath.Join(s.dir, "*.pid"))
	pids := map[string]int{}
	for _, file := range files {
		pids[strings.TrimSuffix(filepath.Base(file), ".pid")] = numberIn(file, "")
	}
	return pids
}

// stop ends a cluster and deletes its data.
func (s *server) stop() error {
	if _, err := clusterScript("down", s.dir); err != nil {
		return err
	}
	return os.RemoveAll(s.dir)
}

// freePorts returns the first of n consecutive free loopback ports below the ephemeral range.
func freePorts(b *testing.B, n int) int {
	first := 10_000 + rand.IntN(10_000)
	for port := first; port < 32_000; port++ {
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err != nil {
			first = port + 1
		} else if l.Close(); port-first+1 == n {
			return first
		}
	}
	b.Fatalf("no %d consecutive ports are free", n)
	return 0
}

// findPeer finds the processes of running PostgreSQL servers. Clients connect to the first.
func findPeer(b *testing.B, urls []string) *server {
	var postmasters []int
	for _, url := range urls {
		backend := (&server{url: url}).connect(b).PgConn().PID()
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", backend)); !strings.HasPrefix(string(name), "post") {
			b.Fatal("-peer: the server's processes are not visible on this machine, so their processor time is unknown")
		}
		postmasters = append(postmasters, numberIn(fmt.Sprintf("/proc/%d/status", backend), "PPid:"))
	}
	return &server{url: urls[0], processes: func() map[string]int {
		pids := map[string]int{}
		for _, parent := range postmasters {
			children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", parent))
			for _, pid := range append(strings.Fields(string(children)), strconv.Itoa(parent)) {
				pids[pid], _ = strconv.Atoi(pid)
			}
		}
		return pids
	}}
}

// numberIn returns the number that follows a label in a file, or 0 if there is none.
func numberIn(file, label string) (n int) {
	text, _ := os.ReadFile(file)
	_, rest, _ := strings.Cut(string(text), label)
	_, _ = fmt.Sscan(rest, &n)
	return n
}

// connect opens a connection that lasts as long as the benchmark.
func (s *server) connect(b testing.TB) *pgx.Conn {
	conn, err := pgx.Connect(b.Context(), s.url)
	check(b, err)
	b.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func execute(b testing.TB, conn *pgx.Conn, statements ...string) {
	b.Helper()
	for _, text := range statements {
		if _, err := conn.Exec(b.Context(), text); err != nil {
			b.Fatalf("%s: %v", text, err)
		}
	}
}

// usage is processor time by process name.
type usage map[string]time.Duration

func (u usage) total() (sum time.Duration) {
	for _, d := range u {
		sum += d
	}
	return sum
}

func (s *server) usage() usage {
	u := usage{}
	for name, pid := range s.processes() {
		var t unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &t) == nil { // Linux's clock_getcpuclockid
			u[name] = time.Duration(t.Nano())
		}
	}
	return u
}

// during returns the elapsed time of work, and the processor time that the server uses meanwhile
// beyond its idle rate. Heartbeats and leases would otherwise count more on a busier machine.
func (s *server) during(work func()) (usage, time.Duration) {
	before, began := s.usage(), time.Now()
	work()
	elapsed, after := time.Since(began), s.usage()
	for name := range after {
		after[name] -= before[name] + time.Duration(float64(s.idle[name])*elapsed.Seconds())
	}
	return after, elapsed
}

// measureIdle records each process's lowest processor time in one of several seconds. It goes on while a
// process has been busy in all of them, or all together have, as when they warm their caches after a restart.
func (s *server) measureIdle() {
	const busyFrom = 100 * time.Millisecond
	s.idle = nil // during subtracts it
	idle := usage{}
	for seconds, busy := 0, true; seconds < 4 || busy && seconds < 600; seconds++ {
		used, _ := s.during(func() { time.Sleep(time.Second) })
		busy = false
		for name, d := range used {
			idle[name] = min(cmp.Or(idle[name], d), d)
			busy = busy || idle[name] > busyFrom && name != "observer"
		}
		busy = busy || idle.total() > time.Second
	}
	s.idle = idle
}

// awaitIdle waits until no process has background work left.
func (s *server) awaitIdle(b *testing.B) {
	for busy, began := true, time.Now(); busy; {
		if time.Since(began) > time.Duration(max(15, *rows/100_000))*time.Minute {
			b.Fatal("the server's background work does not end")
		}
		used, elapsed := s.during(func() { time.Sleep(1500 * time.Millisecond) })
		busy = false
		for name, d := range used {
			busy = busy || d > elapsed/30+s.idle[name] && name != "observer"
		}
	}
}

// memoryMB returns the proportional set of all processes, and the highest resident set that any had.
func (s *server) memoryMB() (all, peak float64) {
	for _, pid := range s.processes() {
		all += float64(numberIn(fmt.Sprintf("/proc/%d/smaps_rollup", pid), "Pss:")) / 1024
		peak = max(peak, float64(numberIn(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:"))/1024)
	}
	return all, peak
}
