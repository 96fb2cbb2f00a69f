//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// containers is the cluster of the tutorial in Docker, with standbys that take over by themselves.
type containers struct{ t *testing.T }

func (c containers) run(name string, args ...string) string {
	c.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "HA_FAILOVER=auto", "HA_PROFILE=fast")
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// compose runs Docker Compose, which is a program of its own or a part of docker.
func (c containers) compose(args ...string) {
	c.t.Helper()
	args = append([]string{"-f", "../../../deploy/docker-compose.ha-cluster.yml"}, args...)
	if _, err := exec.LookPath("docker-compose"); err == nil {
		c.run("docker-compose", args...)
		return
	}
	c.run("docker", append([]string{"compose"}, args...)...)
}

const containersURL = "postgres://helios:helios@127.0.0.1:15400/heliosdb"

// primary waits for one that serves and is not among some nodes.
func (c containers) primary(not ...string) (name string) {
	c.t.Helper()
	c.state(fmt.Sprint("a primary other than ", not), "SELECT coalesce(min(node_id), '') FROM helios.cluster_nodes WHERE state = 'serving'", func(got string) bool {
		name = got
		return got != "" && !strings.Contains(strings.Join(not, " "), got)
	})
	return name
}

// whole waits until every standby follows.
func (c containers) whole() {
	c.t.Helper()
	c.state("all standbys", "SELECT count(*)::text FROM helios.cluster_nodes WHERE state = 'streaming'", func(got string) bool { return got == "3" })
}

func (c containers) state(what, query string, good func(string) bool) {
	c.t.Helper()
	eventually(c.t, 2*time.Minute, what, func() (bool, string) {
		out, err := exec.Command("psql", containersURL, "-XAtqc", query).CombinedOutput()
		got := strings.TrimSpace(string(out))
		return err == nil && good(got), got
	})
}

// TestContainers wants all services of the tutorial healthy (S47). Then it pauses the primary's container past its lease (F3), and takes the next one off the
// network (F6), while clients write through the proxy. It needs the image of `make static`, and
// HELIOS_CONTAINERS=1.
func TestContainers(t *testing.T) {
	if err := exec.Command("docker", "info").Run(); err != nil { // a client may be installed without an engine
		t.Skip("no Docker engine answers: docker info:", err)
	}
	if os.Getenv("HELIOS_CONTAINERS") == "" {
		t.Skip("HELIOS_CONTAINERS is not set: run make test-containers")
	}
	c := containers{t}
	t.Cleanup(func() { c.compose("down", "-v") })
	c.compose("up", "-d", "--build")
	c.whole()
	eventually(t, time.Minute, "all healthy but the observer, which is not asked", func() (bool, string) {
		healthy := c.run("docker", "ps", "--filter", "name=heliosdb-", "--filter", "health=healthy", "--format", "{{.Names}}")
		return len(strings.Fields(healthy)) == 5, healthy
	})
	conn := connect(t, containersURL)
	mustExec(t, conn, "SET helios.read_from = 'primary'")
	h := newHistory(t, conn, "proxy")
	h.start(containersURL, 16)
	defer h.stop()
	h.goesOn(time.Minute)

	asleep := c.primary()
	c.run("docker", "pause", "heliosdb-"+asleep)
	c.primary(asleep)
	h.goesOn(time.Minute)
	c.run("docker", "unpause", "heliosdb-"+asleep)
	c.whole()

	off := c.primary()
	network := c.run("docker", "inspect", "-f", "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}", "heliosdb-"+off)
	c.run("docker", "network", "disconnect", network, "heliosdb-"+off)
	c.primary(off)
	h.goesOn(time.Minute)
	c.run("docker", "network", "connect", "--alias", off, network, "heliosdb-"+off)
	c.whole()

	h.goesOn(time.Minute)
	h.stop()
	h.check(conn, false)
}
