//go:build e2e

package install

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// checkout is the repository root, relative to this package.
const checkout = "../../.."

// waitLimit bounds every wait. Only a failing test reaches it.
const waitLimit = 3 * time.Minute

// artifact returns the one file of "make dist" that matches pattern.
func artifact(t *testing.T, pattern string) string {
	t.Helper()
	dir := os.Getenv("HELIOS_DIST")
	if dir == "" {
		t.Skip("HELIOS_DIST is not set: run make test-install or make test-compose")
	}
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(paths) != 1 {
		t.Fatalf("%s in %s: got %v, %v; want one file", pattern, dir, paths, err)
	}
	return paths[0]
}

// shell runs commands in one directory with one environment.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

// newShell returns a shell in an empty directory, without the caller's Helios and libpq settings.
func newShell(t *testing.T) shell {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "HELIOS_") || strings.HasPrefix(v, "HA_") || strings.HasPrefix(v, "PG")
	})
	return shell{t, t.TempDir(), env}
}

// with returns a copy of the shell with more environment variables.
func (s shell) with(env ...string) shell {
	s.env = slices.Concat(s.env, env)
	return s
}

func (s shell) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// try runs a command and returns its trimmed standard output and error.
func (s shell) try(name string, args ...string) (string, error) {
	out, err := s.command(name, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run is try for a command that must succeed.
func (s shell) run(name string, args ...string) string {
	s.t.Helper()
	out, err := s.try(name, args...)
	if err != nil {
		s.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

// sql runs a query with psql and returns its unaligned result.
func (s shell) sql(url, query string) string {
	s.t.Helper()
	return s.run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url, "-c", query)
}

// awaitSQL repeats a query until it returns want.
func (s shell) awaitSQL(url, query, want string) {
	s.t.Helper()
	eventually(s.t, query, func() (bool, string) {
		out, err := s.with("PGCONNECT_TIMEOUT=5").try("psql", "-XAtq", url, "-c", query)
		return err == nil && out == want, out
	})
}

// awaitPairs waits until n shards each have a serving primary and a streaming standby.
func (s shell) awaitPairs(url string, n int) {
	s.t.Helper()
	s.awaitSQL(url, `SELECT count(*) FILTER (WHERE state = 'serving'), count(*) FILTER (WHERE state = 'streaming')
		FROM helios.cluster_nodes WHERE role <> 'observer'`, fmt.Sprintf("%d|%d", n, n))
}

// start runs a server in the background and returns the path of its log. At the end of the test it
// sends SIGTERM, as systemd does, and requires exit code 0.
func (s shell) start(name string, args ...string) string {
	s.t.Helper()
	log, err := os.CreateTemp(s.dir, "*.log")
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	cmd := s.command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // Wait reports a process that has already failed
		kill := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		if err := cmd.Wait(); err != nil || s.t.Failed() {
			s.t.Errorf("%v: exit error %v, log:\n%s", cmd.Args, err, read(s.t, log.Name()))
		}
	})
	return log.Name()
}

// script runs a bash script that must succeed, and then kills what it left in the background.
func (s shell) script(text string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euc", text)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, s.env, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if the group is already empty
	}
	if err != nil {
		logs, _ := s.try("sh", "-c", "tail -n 10 *.log")
		s.t.Fatalf("bash: %v\n%s\n%s", err, out, logs)
	}
	return string(out)
}

func eventually(t *testing.T, what string, check func() (done bool, state string)) {
	t.Helper()
	for deadline := time.Now().Add(waitLimit); ; time.Sleep(200 * time.Millisecond) {
		done, state := check()
		if done {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s:\n%s", what, state)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// portBlock is the first of 50 consecutive loopback ports that stand in for 7400 to 7449, the
// ports of the manual and the example files.
type portBlock int

var blocksTaken atomic.Int32

// freeBlock returns a block of unused ports below the kernel's ephemeral range.
func freeBlock(t *testing.T) portBlock {
	t.Helper()
next:
	for range 100 {
		first := 26600 + 50*int(blocksTaken.Add(1)-1)
		for port := first; port < first+50; port++ {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
			if err != nil {
				continue next
			}
			l.Close()
		}
		return portBlock(first)
	}
	t.Fatal("no block of free ports")
	return 0
}

var examplePort = regexp.MustCompile(`\b74[0-4]\d\b`)

// apply replaces the example ports in text with those of the block.
func (b portBlock) apply(text string) string {
	return examplePort.ReplaceAllStringFunc(text, func(port string) string {
		n, _ := strconv.Atoi(port) // the pattern matches only digits
		return strconv.Itoa(n - 7400 + int(b))
	})
}

// checkVersion requires that the binary reports the given version.
func checkVersion(sh shell, helios, version string) {
	sh.t.Helper()
	if got, want := sh.run(helios, "version"), "helios "+version; got != want {
		sh.t.Errorf("helios version: got %q, want %q", got, want)
	}
}

// checkDemo starts "helios demo" in an empty directory, connects with the URL of its banner and
// runs the banner's nearest-neighbour query.
func checkDemo(t *testing.T, helios string) {
	sh := newShell(t)
	log := sh.start(helios, "demo", "--listen", freeBlock(t).apply("127.0.0.1:7409"))
	banner := regexp.MustCompile(`(?s)psql '(postgres://[^']+)'.*?(SELECT word [^;]+'king'[^;]+;)`)
	var match []string
	eventually(t, "the demo's banner", func() (bool, string) {
		text := read(t, log)
		match = banner.FindStringSubmatch(text)
		return match != nil, text
	})
	words := strings.Fields(sh.sql(match[1], match[2]))
	if len(words) != 5 || words[0] != "king" || !slices.Contains(words, "queen") && !slices.Contains(words, "prince") {
		t.Errorf("nearest neighbours of king: got %v, want five words: king first, and queen or prince", words)
	}
}
