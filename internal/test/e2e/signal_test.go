//go:build e2e

package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestStopDuringStart signals processes that wait for their observer. After SIGTERM they must exit as
// those that serve do, or systemd marks their units as failed. An interrupted check has not succeeded.
func TestStopDuringStart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		command string
		signal  syscall.Signal
		code    int
	}{
		{"server", syscall.SIGTERM, 0},
		{"router", syscall.SIGTERM, 0},
		{"proxy", syscall.SIGTERM, 0},
		{"check", syscall.SIGTERM, 130},
		{"server", syscall.SIGINT, 130},
	} {
		t.Run(fmt.Sprint(c.command, " ", c.signal), func(t *testing.T) {
			observer, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}) // it never answers
			if err != nil {
				t.Fatal(err)
			}
			defer observer.Close()
			var out bytes.Buffer
			cmd := exec.CommandContext(t.Context(), helios, waitingCommands(t, observer.Addr().String())[c.command]...)
			cmd.Env = append(os.Environ(), "HELIOS_CLUSTER_SECRET=0123456789abcdef0123456789abcdef", "HELIOS_PASSWORD=secret")
			cmd.Stdout, cmd.Stderr = &out, &out
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			_ = observer.SetDeadline(time.Now().Add(time.Minute)) // fails only after Close
			if conn, err := observer.Accept(); err != nil {
				t.Error(err)
			} else {
				defer conn.Close()
			}
			_ = cmd.Process.Signal(c.signal) // the exit code tells if it has ended before
			if err := cmd.Wait(); cmd.ProcessState.ExitCode() != c.code {
				t.Errorf("got %v, want exit code %d:\n%s", err, c.code, &out)
			}
		})
	}
}

// waitingCommands returns the arguments of commands that first connect to an observer.
func waitingCommands(t *testing.T, observer string) map[string][]string {
	const anyPort = "127.0.0.1:0"
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "cluster: helios\nlisten: 127.0.0.1:%d\nobservers: [%s]\n", freePorts(t, 1), observer), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string][]string{
		"server": {"server", "--ha-mode", "standby", "--observers", observer, "--data", data, "--listen", anyPort, "--ha-bind", anyPort},
		"router": {"router", "--config", file, "--data", data},
		"proxy":  {"proxy", "--observers", observer, "--data", data, "--listen", anyPort, "--admin", anyPort},
		"check":  {"router", "--config", file, "--check"},
	}
}
