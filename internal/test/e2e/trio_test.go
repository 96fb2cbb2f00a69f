//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// trio is a shard of three nodes on machines of their own, with three observers, a router
// and a proxy.
type trio struct {
	t       *testing.T
	dir     string
	mode    string
	net     *segment
	port    int // of router, proxy, and the proxy's admin address
	running map[string]*process
}

type process struct {
	cmd   *exec.Cmd
	ended chan struct{}
}

var (
	dataNodes = []string{"a", "b", "c"}
	observers = []string{"o1", "o2", "o3"}
)

func startTrio(t *testing.T, mode string) *trio {
	t.Helper()
	c := &trio{t: t, dir: t.TempDir(), mode: mode, net: newSegment(t), port: freePorts(t, 3), running: map[string]*process{}}
	guard(t, c.dir)
	t.Cleanup(c.end)
	for _, host := range slices.Concat(observers, dataNodes, []string{stranger}) {
		c.net.host(host)
	}
	c.file("secret", strings.Repeat("0123456789abcdef", 2))
	c.file("cluster.yaml", fmt.Sprintf("cluster: helios\nlisten: 127.0.0.1:%d\nobservers: [%s]\nshards:\n  - id: 1\n    nodes:\n%s",
		c.port, c.observers(), c.nodesOfFile()))
	for _, name := range slices.Concat(observers, dataNodes, []string{"router", "proxy"}) {
		c.start(name)
	}
	c.whole()
	return c
}

func (c *trio) file(name, text string) {
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) observers() string {
	var addrs []string
	for _, o := range observers {
		addrs = append(addrs, c.net.hosts[o]+":7000")
	}
	return strings.Join(addrs, ",")
}

func (c *trio) nodesOfFile() (text string) {
	for _, n := range dataNodes {
		text += fmt.Sprintf("      - {id: %s, sql: \"%s:5432\", native: \"%[2]s:5433\"}\n", n, c.net.hosts[n])
	}
	return text
}

func (c *trio) arguments(name string) []string {
	addr := c.net.hosts[name]
	secret := []string{"--cluster-secret-file", filepath.Join(c.dir, "secret")}
	member := append([]string{"--observers", c.observers(), "--data", filepath.Join(c.dir, "data-"+name), "--node-id", name}, secret...)
	switch {
	case name == "router":
		return append([]string{"router", "--config", filepath.Join(c.dir, "cluster.yaml")}, secret...)
	case name == "proxy":
		return append([]string{
			"proxy", "--observers", c.observers(), "--listen", fmt.Sprint("127.0.0.1:", c.port+1), "--admin", fmt.Sprint("127.0.0.1:", c.port+2),
		}, secret...)
	case slices.Contains(observers, name):
		return append([]string{"server", "--ha-mode", "observer", "--ha-bind", addr + ":7000"}, member...)
	}
	role := "standby"
	if name == "a" {
		role = "primary"
	}
	return append([]string{
		"server", "--ha-mode", role, "--shard", "1", "--listen", addr + ":5432", "--ha-bind", addr + ":5433",
		"--ha-sync-mode", c.mode, "--ha-profile", fastProfile(c.t), "--failover", "auto", "--max-slot-wal-keep-size", "64MB",
	}, member...)
}

// start starts a process that does not run.
func (c *trio) start(name string) {
	c.t.Helper()
	c.launch(name, c.arguments(name)...)
}

func (c *trio) launch(name string, args ...string) {
	c.t.Helper()
	log, err := os.OpenFile(filepath.Join(c.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	p := &process{cmd: c.net.command(name, helios, args...), ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.Env = append(os.Environ(), "HELIOS_PASSWORD=helios")
	if err := p.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.file(name+".pid", fmt.Sprint(p.cmd.Process.Pid))
	c.running[name] = p
	go func() {
		_ = p.cmd.Wait() // killed, mostly
		close(p.ended)
	}()
}

func (c *trio) signal(name string, s syscall.Signal) {
	if err := c.running[name].cmd.Process.Signal(s); err != nil {
		c.t.Errorf("%v to %s: %v; it said last: %s", s, name, err, c.lastWords(name))
	}
}

// stop ends processes by a signal and returns when they are gone.
func (c *trio) stop(s syscall.Signal, names ...string) {
	for _, name := range names {
		c.signal(name, s)
	}
	for _, name := range names {
		select {
		case <-c.running[name].ended:
		case <-time.After(30 * time.Second):
			c.signal(name, syscall.SIGQUIT) // it says where its goroutines are
			time.Sleep(time.Second)
			_ = c.running[name].cmd.Process.Kill()
			out, _ := exec.Command("grep", "-A1", "^github.com/heliosdb", filepath.Join(c.dir, name+".log")).Output()
			c.t.Errorf("%s does not end by %v:\n%s", name, s, out)
		}
		os.Remove(filepath.Join(c.dir, name+".pid"))
		delete(c.running, name)
	}
}

func (c *trio) end() {
	if c.t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(c.dir, "*.log"))
		for _, path := range logs {
			out, _ := exec.Command("tail", "-n", "40", path).CombinedOutput()
			c.t.Logf("%s:\n%s", filepath.Base(path), out)
		}
	}
	for name := range c.running {
		c.signal(name, syscall.SIGCONT)
	}
	for _, names := range [][]string{{"proxy", "router", stranger}, dataNodes, observers} {
		names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return c.running[n] == nil })
		c.stop(syscall.SIGTERM, names...)
	}
}

// url is where clients connect: at a node, the router or the proxy.
func (c *trio) url(name string) string {
	addr := c.net.hosts[name] + ":5432"
	switch name {
	case "router":
		addr = fmt.Sprint("127.0.0.1:", c.port)
	case "proxy":
		addr = fmt.Sprint("127.0.0.1:", c.port+1)
	}
	return "postgres://helios:helios@" + addr + "/heliosdb?sslmode=prefer&connect_timeout=5"
}

// states are what the router hears of the nodes, such as "a:primary/serving".
func (c *trio) states() (map[string]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, c.url("router"))
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, err := conn.Query(ctx, "SELECT node_id, coalesce(role, '?'), coalesce(state, '?') FROM helios.cluster_nodes")
	if err != nil {
		return nil, err
	}
	states := map[string]string{}
	var node, role, state string
	_, err = pgx.ForEachRow(rows, []any{&node, &role, &state}, func() error {
		states[node] = role + "/" + state
		return nil
	})
	return states, err
}

// primary waits for a node that serves as primary and is none of others.
func (c *trio) primary(others ...string) (name string) {
	c.t.Helper()
	eventually(c.t, 60*time.Second, "a primary", func() (bool, string) {
		states, err := c.states()
		for node, state := range states {
			if state == "primary/serving" && !slices.Contains(others, node) {
				name = node
			}
		}
		return name != "", fmt.Sprint(states, err)
	})
	return name
}

// standbys are the nodes that do not serve as primary.
func (c *trio) standbys() []string {
	c.t.Helper()
	p := c.primary()
	return slices.DeleteFunc(slices.Clone(dataNodes), func(n string) bool { return n == p })
}

// whole waits until one node serves and the others stream from it.
func (c *trio) whole() {
	c.t.Helper()
	eventually(c.t, 90*time.Second, "a whole shard", func() (bool, string) {
		states, err := c.states()
		count := map[string]int{}
		for _, state := range states {
			count[state]++
		}
		return count["primary/serving"] == 1 && count["standby/streaming"] == len(dataNodes)-1, fmt.Sprint(states, err)
	})
}
