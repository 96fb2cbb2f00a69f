//go:build e2e

package e2e

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// command runs helios until it ends by itself.
func command(t testing.TB, args ...string) (out, errs string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), slowdown*60*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, helios, args...)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || ctx.Err() != nil) {
		t.Fatalf("helios %s: %v\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()
}

// eachCommand asks a command and all below it for their help, and visits each.
func eachCommand(t *testing.T, path []string, visit func(path []string)) {
	out, errs, code := command(t, append(path, "--help")...)
	if code != 0 || errs != "" || !strings.Contains(out, "Usage:") {
		t.Errorf("helios %s --help: code %d, %s%s", strings.Join(path, " "), code, out, errs)
	}
	inside := false
	for line := range strings.Lines(out) {
		switch word, _, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case strings.HasSuffix(strings.TrimSpace(line), ":"):
			inside = strings.HasPrefix(line, "Run") || strings.HasPrefix(line, "Operate") || strings.Contains(line, "Commands:")
		case inside && strings.HasPrefix(line, "  ") && word != "help":
			eachCommand(t, append(path[:len(path):len(path)], word), visit)
		}
	}
	visit(path)
}

// TestHelp asks every command for its help.
func TestHelp(t *testing.T) {
	t.Parallel()
	seen := 0
	eachCommand(t, nil, func([]string) { seen++ })
	if seen < 12 {
		t.Errorf("found %d commands, want all", seen)
	}
	t.Logf("%d commands describe themselves", seen)
}

// TestMistakes wants one clear line and an exit code for each mistake. Proves S15, S44.
func TestMistakes(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const top = "cluster: c\nlisten: 127.0.0.1:1\nobservers: [127.0.0.1:2]\nshards:\n"
	const node = `      - {id: n1, sql: "127.0.0.1:3", native: "127.0.0.1:4"}` + "\n"
	secret := file("secret", "s3cret\n")
	other := filepath.Join(dir, "other")
	if err := os.Mkdir(other, 0o700); err != nil {
		t.Fatal(err)
	}
	file("other/NODE", `{"format":99,"kind":"standalone","node":"n","cluster":"helios"}`+"\n")
	open := file("open", "x\n")
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	fresh := filepath.Join(dir, "fresh")

	for _, c := range []struct {
		name string
		args []string
		want string // pattern of the line
	}{
		{"taken port, demo", []string{"demo", "--listen", taken.Addr().String()}, `address 127\.0\.0\.1:\d+ .*in use.*choose another.*--listen`},
		{"taken port, server", []string{"server", "--data", fresh, "--listen", taken.Addr().String()}, `address 127\.0\.0\.1:\d+ .*in use.*choose another`},
		{"no database", []string{"server", "--data", fresh, "--database", ""}, `--database must not be empty`},
		{"no shards", []string{"demo", "--shards", "0"}, `--shards 0: a cluster needs at least one shard`},
		{"data in a file", []string{"server", "--data", secret, "--listen", "127.0.0.1:0"}, `secret is not a directory`},
		{"other machines, observer", []string{"server", "--data", filepath.Join(dir, "observer"), "--ha-mode", "observer", "--ha-bind", "0.0.0.0:0"}, `--cluster-secret-file is required`},
		{"other machines, router", []string{"router", "--cluster-secret-file", secret, "--listen", "0.0.0.0:0", "--config", file("plain.yaml", top+"  - id: 1\n    nodes:\n"+node)}, `other machines.*TLS certificate`},
		{"half of TLS", []string{"server", "--data", fresh, "--listen", "127.0.0.1:0", "--tls-cert", secret}, `--tls-cert and --tls-key must be given together`},
		{"open key", []string{"server", "--data", fresh, "--listen", "127.0.0.1:0", "--tls-cert", secret, "--tls-key", open}, `key file .*is readable by other users.*chmod 600`},
		{"faulty rules", []string{"server", "--data", fresh, "--listen", "127.0.0.1:0", "--hba-file", file("hba", "host all all 0.0.0.0/0 trust\n")}, `hba:1: method trust is allowed only for loopback`},
		{"other build", []string{"server", "--data", other, "--node-id", "n", "--listen", "127.0.0.1:0"}, `other: it has format 99, this build of helios reads formats 1 to \d+`},
		{"unknown key", []string{"router", "--cluster-secret-file", secret, "--config", file("key.yaml", top+"  - id: 1\n    nodes:\n"+node+"    wieght: 3\n")}, `key\.yaml:8: shards\[0\]\.wieght: unknown key`},
		{"bad port", []string{"router", "--cluster-secret-file", secret, "--config", file("port.yaml", top+"  - id: 1\n    nodes:\n"+strings.Replace(node, ":3", ":99999", 1))}, `port\.yaml:7: shards\[0\]\.nodes\[0\]\.sql: .*99999`},
		{"duplicate name", []string{"router", "--cluster-secret-file", secret, "--config", file("twice.yaml", top+"  - id: 1\n    nodes:\n"+node+strings.NewReplacer(":3", ":5", ":4", ":6").Replace(node))}, `twice\.yaml:8: shards\[0\]\.nodes\[1\]\.id: node n1 is a duplicate, first given at line 7`},
		{"node elsewhere, weak secret", []string{"router", "--cluster-secret-file", secret, "--config", file("far.yaml", top+"  - id: 1\n    nodes:\n"+strings.Replace(node, "127.0.0.1:3", "10.0.0.1:3", 1))}, `secret has 6 characters: beyond loopback it needs`},
		{"no cluster file", []string{"router", "--cluster-secret-file", secret, "--config", filepath.Join(dir, "none.yaml")}, `none\.yaml: no such file`},
		{"multi-primary", []string{"server", "--ha-mode", "multi-primary"}, `--ha-mode multi-primary needs --ha-region`},
		{"a region without its mode", []string{"server", "--ha-region", "eu"}, `--ha-region: does not apply`},
		{"a flag without a mode", []string{"server", "--data", fresh, "--observers", "127.0.0.1:1"}, `--observers: .*without --ha-mode`},
		{"a flag of another mode", []string{"server", "--data", fresh, "--ha-mode", "observer", "--shard", "2"}, `--shard: .*--ha-mode observer`},
		{"no cluster secret", []string{"server", "--data", fresh, "--ha-mode", "primary", "--observers", "127.0.0.1:1"}, `--cluster-secret-file is required`},
		{"unlike observers", []string{"server", "--data", fresh, "--ha-mode", "observer", "--ha-bind", "127.0.0.1:1", "--observers", "127.0.0.1:3,127.0.0.1:5"}, `--observers: .* does not include this observer`},
		{"unknown mode", []string{"server", "--ha-mode", "boss"}, `--ha-mode "boss": must be standalone`},
		{"proxy of nobody", []string{"proxy"}, `either --observers`},
		{"router of nobody", []string{"router"}, `--config is required`},
		{"a count of a standby", []string{"server", "--data", fresh, "--ha-mode", "standby", "--ha-sync-count", "2"}, `--ha-sync-count: does not apply to .*standby`},
		{"standby of nobody", []string{"server", "--data", fresh, "--ha-mode", "standby"}, `--observers, or --ha-primary`},
		{"standby out of reach", []string{"server", "--data", fresh, "--ha-mode", "standby", "--ha-primary", "db1.example:5433", "--ha-bind", "127.0.0.1:0"}, `--ha-bind 127\.0\.0\.1:0: .*other machines cannot reach it`},
		{"backup without a server", []string{"backup", "--to", "/x", "--url", ""}, "no server specified"},
		{"unknown command", []string{"demmo"}, `unknown command "demmo"`},
		{"unknown flag", []string{"demo", "--port", "1"}, `unknown flag: --port`},
		{"readable password", []string{"server", "--data", fresh, "--listen", "127.0.0.1:0", "--password-file", open}, `is readable by other users: chmod 600`},
		{"no URL", []string{"status"}, `--url .*HELIOS_URL`},
		{"nobody there", []string{"status", "--url", "postgres://helios:x@127.0.0.1:1/heliosdb"}, `connection refused`},
		{"missing shards", []string{"reshard", "start"}, `required flag.*"shards" not set`},
	} {
		t.Run(c.name, func(t *testing.T) { oneError(t, c.want, c.args...) })
	}
	t.Run("wrong password", wrongPassword)
}

// oneError wants helios to end with one line that fits a pattern.
func oneError(t *testing.T, want string, args ...string) {
	t.Helper()
	out, errs, code := command(t, args...)
	if code == 0 {
		t.Errorf("exit code 0")
	}
	if strings.Count(errs, "\n") != 1 || !strings.HasPrefix(errs, "helios: ") || !regexp.MustCompile(want).MatchString(errs) {
		t.Errorf("it says\n%swant one line like %q", errs, want)
	}
	if out != "" {
		t.Errorf("it prints %q beside the error", out)
	}
}

// wrongPassword runs a standalone server and knocks with a wrong password.
func wrongPassword(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "password")
	if err := os.WriteFile(path, []byte("right\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	port := freePorts(t, 1)
	addr := net.JoinHostPort("127.0.0.1", itoa(port))
	guardPID := filepath.Join(dir, "server.pid")
	guard(t, dir)
	cmd := exec.Command(helios, "server", "--data", filepath.Join(dir, "data"), "--listen", addr, "--password-file", path)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(guardPID, []byte(itoa(cmd.Process.Pid)), 0o600); err != nil {
		t.Error(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait(), os.Remove(guardPID)); err != nil {
			t.Errorf("stopping the server: %v", err)
		}
	})
	eventually(t, 20*time.Second, "the server's port", func() (bool, string) {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return false, err.Error()
		}
		return conn.Close() == nil, "it cannot be closed"
	})
	url := "postgres://helios:wrong@" + addr + "/heliosdb"
	oneError(t, `password authentication failed for user "helios".*28P01`, "status", "--url", url)
	out, err := exec.Command("psql", "-X", url, "-c", "SELECT 1").CombinedOutput()
	if err == nil || !strings.Contains(string(out), `FATAL:  password authentication failed for user "helios"`) {
		t.Errorf("psql: %v %s", err, out)
	}
	oneError(t, `reshard.*not possible here.*0A000`, "reshard", "start", "--shards", "4", "--url", strings.Replace(url, "wrong", "right", 1))
}
