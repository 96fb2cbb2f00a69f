//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// site is a cluster with the default profile and a machine for each process: three observers, two pairs and two
// routers. The test reaches them all, whichever links are cut.
type site struct {
	t       testing.TB
	dir     string
	net     *segment
	running map[string]*exec.Cmd
}

var siteProcesses = strings.Fields("o1 o2 o3 s1a s1b s2a s2b r1 r2")

func startSite(t testing.TB) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), net: newSegment(t), running: map[string]*exec.Cmd{}}
	if !s.net.real {
		t.Skip("a partition needs network namespaces: run as root, with iproute2")
	}
	guard(t, s.dir)
	t.Cleanup(s.end)
	s.file("secret", strings.Repeat("0123456789abcdef", 2))
	for _, name := range siteProcesses {
		s.net.host(name)
	}
	for _, name := range siteProcesses {
		s.start(name)
	}
	s.awaitWhole()
	eventually(t, time.Minute, "the table", func() (bool, string) {
		_, err := s.ask("r2", "CREATE TABLE IF NOT EXISTS pulse (id int PRIMARY KEY, n int)")
		if err == nil {
			_, err = s.ask("r2", "INSERT INTO pulse SELECT generate_series(0, 31), 0 ON CONFLICT DO NOTHING")
		}
		return err == nil, errorText(err)
	})
	return s
}

func (s *site) file(name, text string) string {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *site) arguments(name string) []string {
	at := s.net.hosts
	observers := fmt.Sprintf("%s:7000,%s:7000,%s:7000", at["o1"], at["o2"], at["o3"])
	switch name[0] {
	case 'o':
		return []string{"server", "--node-id", name, "--observers", observers, "--ha-mode", "observer", "--ha-bind", at[name] + ":7000"}
	case 'r':
		text := fmt.Sprintf("cluster: helios\nlisten: %s:5432\nobservers: [%s]\nshards:\n", at[name], observers)
		for _, shard := range []string{"1", "2"} {
			text += "  - id: " + shard + "\n    nodes:\n"
			for _, n := range []string{"s" + shard + "a", "s" + shard + "b"} {
				text += fmt.Sprintf("      - {id: %s, sql: \"%s:5432\", native: \"%[2]s:5433\"}\n", n, at[n])
			}
		}
		return []string{"router", "--config", s.file(name+".yaml", text)}
	}
	role := map[byte]string{'a': "primary", 'b': "standby"}[name[2]]
	return []string{
		"server", "--node-id", name, "--observers", observers, "--ha-mode", role, "--shard", name[1:2],
		"--listen", at[name] + ":5432", "--ha-bind", at[name] + ":5433",
	}
}

func (s *site) start(name string) {
	log, err := os.OpenFile(filepath.Join(s.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	args := append(s.arguments(name), "--data", filepath.Join(s.dir, "data-"+name), "--cluster-secret-file", filepath.Join(s.dir, "secret"))
	cmd := s.net.command(name, helios, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, append(os.Environ(), "HELIOS_PASSWORD=helios", "HELIOS_MEMORY=400MB")
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.file(name+".pid", fmt.Sprint(cmd.Process.Pid))
	s.running[name] = cmd
}

func (s *site) kill(name string) {
	_ = s.running[name].Process.Kill() // it may have ended
	_ = s.running[name].Wait()
	os.Remove(filepath.Join(s.dir, name+".pid"))
	delete(s.running, name)
}

func (s *site) end() {
	for name := range s.running {
		if s.kill(name); s.t.Failed() {
			out, _ := exec.Command("tail", "-n", "25", filepath.Join(s.dir, name+".log")).CombinedOutput()
			s.t.Logf("%s:\n%s", name, out)
		}
	}
}

func (s *site) url(name string) string {
	return "postgres://helios:helios@" + s.net.hosts[name] + ":5432/heliosdb?connect_timeout=20"
}

// ask runs a statement on a new connection, and returns the first value of each row, separated by commas.
func (s *site) ask(name, sql string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 45*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.url(name))
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	result := conn.PgConn().ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	var values []string
	for _, row := range result.Rows {
		values = append(values, string(row[0]))
	}
	return strings.Join(values, ","), result.Err
}

func (s *site) await(name, sql, want string) {
	s.t.Helper()
	eventually(s.t, 90*time.Second, sql, func() (bool, string) {
		got, err := s.ask(name, sql)
		if got != want {
			time.Sleep(200 * time.Millisecond) // each login costs the router
		}
		return err == nil && got == want, fmt.Sprint(got, " ", err)
	})
}

// awaitWhole waits until both shards have two copies, and no link is down.
func (s *site) awaitWhole() {
	s.t.Helper()
	s.await("r1", "SELECT count(*) FROM helios.cluster_nodes WHERE state = 'streaming' AND published", "2")
	s.await("r1", "SELECT count(*) FROM helios.links", "0")
}

// apart cuts the links between each of some processes and each of others.
func (s *site) apart(some, others string) (heal func()) {
	return s.net.cut(strings.Fields(some), strings.Fields(others))
}
