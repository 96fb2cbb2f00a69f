//go:build e2e

package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestForeignProcess holds that the scripts leave a process alone that has the number of a node
// which has ended.
func TestForeignProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	other := exec.Command("sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = other.Wait()
		close(ended)
	}()
	for _, node := range []string{"s1a", "primary"} {
		if err := os.WriteFile(filepath.Join(dir, node+".pid"), []byte(strconv.Itoa(other.Process.Pid)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []*exec.Cmd{exec.Command(script, "kill", dir, "s1a"), exec.Command(filepath.Join(filepath.Dir(script), "ha-cluster"), "kill", "primary")} {
		c.Env = append(os.Environ(), "HA_DIR="+dir)
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", c.Args, err, out)
		}
	}
	if err := other.Process.Kill(); err != nil { // it has been waited for
		t.Errorf("a foreign process was ended: %v", err)
	}
	<-ended
}

// TestHangingProcess: who takes a cluster down is rid of it, also of a node that does not stop when
// it is told to. Proves S48.
func TestHangingProcess(t *testing.T) {
	t.Parallel()
	hangs := filepath.Join(t.TempDir(), "hangs")
	if err := os.WriteFile(hangs, []byte("#!/bin/sh\nkill -STOP $$\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ start, down []string }{
		{[]string{"cluster", "start", "DIR", "s1b"}, []string{"cluster", "down", "DIR"}},
		{[]string{"ha-cluster", "start", "standby-async"}, []string{"ha-cluster", "down", "-v"}},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		if err := os.MkdirAll(filepath.Join(dir, "s1b"), 0o700); err != nil {
			t.Fatal(err)
		}
		guard(t, dir)
		run := func(args []string) {
			t.Helper()
			cmd := exec.Command(filepath.Join(filepath.Dir(script), args[0]), args[1:]...)
			if len(args) > 2 && args[2] == "DIR" {
				cmd.Args[2] = dir
			}
			cmd.Env = append(os.Environ(), "HA_DIR="+dir, "HELIOS="+hangs, "HELIOS_STOP_LIMIT=1")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %v\n%s", cmd.Args, err, out)
			}
		}
		run(c.start)
		files, err := filepath.Glob(filepath.Join(dir, "*.pid"))
		if err != nil || len(files) != 1 {
			t.Fatalf("%v has started %v, %v", c.start, files, err)
		}
		text, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		run(c.down)
		if state, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline")); err == nil && strings.Contains(string(state), hangs) {
			t.Errorf("%v leaves process %d", c.down, pid)
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestDownRemovesItsOwn: "down -v" removes what "up" has made, and nothing else of the directory.
func TestDownRemovesItsOwn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(names ...string) {
		t.Helper()
		for _, name := range names {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("failover=manual profile=default\n"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	try := func(args ...string) (string, error) {
		cmd := exec.Command(filepath.Join(filepath.Dir(script), "ha-cluster"), args...)
		cmd.Env = append(os.Environ(), "HA_DIR="+dir, "HELIOS="+helios)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	left := func(want ...string) {
		t.Helper()
		var names []string
		files, err := os.ReadDir(dir)
		for _, f := range files {
			names = append(names, f.Name())
		}
		if err != nil || !slices.Equal(names, want) {
			t.Errorf("%v, %v are left, want %v", err, names, want)
		}
	}
	write("go.mod", "proxy/proxy.go")
	if out, err := try("down", "-v"); err != nil {
		t.Errorf("without a cluster: %v\n%s", err, out)
	}
	left("go.mod", "proxy")
	if out, err := try("up"); err == nil || !strings.Contains(out, "proxy already exists") {
		t.Errorf("beside a directory of a node's name: %v\n%s", err, out)
	}
	left("go.mod", "proxy")
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, "proxy")), os.WriteFile(filepath.Join(dir, "settings"), []byte("[editor]\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, err := try("up"); err == nil || !strings.Contains(out, "settings already exists") {
		t.Errorf("beside somebody's settings: %v\n%s", err, out)
	}
	if out, err := try("down", "-v"); err != nil {
		t.Errorf("beside somebody's settings: %v\n%s", err, out)
	}
	left("go.mod", "settings")
	write("settings", "secret", "primary/NODE", "primary.log", "observer/NODE")
	if out, err := try("down", "-v"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	left("go.mod")
}

// TestChangedPassword: who starts a cluster with a password that ALTER ROLE has replaced is told so, by
// the script and by each node.
func TestChangedPassword(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=1")
	mustExec(t, connect(t, c.url), "ALTER ROLE helios PASSWORD 'another'")
	c.script("down", c.dir)
	began := time.Now()
	if out, err := c.try("up", c.dir); err == nil || !strings.Contains(out, "is not the password of user helios") || time.Since(began) > 40*time.Second {
		t.Errorf("after %v: %v\n%s", time.Since(began), err, out)
	}
	for _, node := range []string{"s1a", "s1b"} {
		eventually(t, 30*time.Second, "a warning of "+node, func() (bool, string) {
			log := c.script("logs", c.dir, node)
			return strings.Contains(log, "is not that of user helios"), log
		})
	}
	if err := os.WriteFile(filepath.Join(c.dir, "password"), []byte("another"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.script("up", c.dir)
}
