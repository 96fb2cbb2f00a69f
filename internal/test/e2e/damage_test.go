//go:build e2e

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sys/unix"
)

// failDisk has every write to a file fail from now on that a process makes.
func (c *trio) failDisk(name string) {
	c.t.Helper()
	if err := unix.Prlimit(c.running[name].cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil); err != nil {
		c.t.Fatal(err)
	}
}

// The calls that wait for a disk. While the log's groups are small it makes no sync: its writes are durable
// when they return.
const (
	syncs          = "fsync,fdatasync"
	syncsAndWrites = syncs + ",pwrite64"
)

// tamperWith has strace delay or fail system calls of processes, as its option inject says, until
// heal is called.
func (c *trio) tamperWith(calls, how string, names ...string) (heal func()) {
	c.t.Helper()
	args := []string{"-f", "-o", os.DevNull, "-e", "trace=" + calls, "-e", "inject=" + calls + ":" + how}
	for _, name := range names {
		args = append(args, "-p", fmt.Sprint(c.running[name].cmd.Process.Pid))
	}
	cmd := exec.Command("strace", args...)
	said, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if errors.Is(err, exec.ErrNotFound) && os.Getenv("HELIOS_FAULTS") != "all" {
		c.t.Skip("no strace")
	} else if err != nil {
		c.t.Fatal(err)
	}
	heal = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it ends by itself with the last of them
		_ = cmd.Wait()
	})
	c.t.Cleanup(heal)
	lines := bufio.NewScanner(said)
	for range names {
		if !lines.Scan() || !strings.Contains(lines.Text(), "attached") {
			if os.Getenv("HELIOS_FAULTS") != "all" {
				c.t.Skip(lines.Text())
			}
			c.t.Fatal(lines.Text())
		}
	}
	return heal
}

// newDisk takes a process that does not run all that it had.
func (c *trio) newDisk(name string) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(c.dir, "data-"+name)); err != nil {
		c.t.Error(err)
	}
}

// gaveUp waits until a process has ended by itself.
func (c *trio) gaveUp(name string) {
	c.t.Helper()
	select {
	case <-c.running[name].ended:
	case <-time.After(30 * time.Second):
		c.t.Fatalf("%s goes on", name)
	}
	os.Remove(filepath.Join(c.dir, name+".pid"))
	delete(c.running, name)
}

// lastWords are the last line of a process's log.
func (c *trio) lastWords(name string) string {
	log, err := os.ReadFile(filepath.Join(c.dir, name+".log"))
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return lines[len(lines)-1] + errorText(err)
}

// unfit names a standby that must not take the primary's place alone, when all standbys are gone
// and that is known: one without what clients are told of, or whose word is not enough.
func (c *trio) unfit(primary string, standbys []string) string {
	c.t.Helper()
	conn := connect(c.t, c.url(primary))
	published := func() []string {
		return column[string](c.t, conn, "SELECT node_id FROM helios.cluster_nodes WHERE published")
	}
	if c.mode == "async" || c.mode == "semi-sync" { // which go on alone
		eventually(c.t, 30*time.Second, "nobody published", func() (bool, string) { return len(published()) == 0, fmt.Sprint(published()) })
	} else {
		time.Sleep(3 * time.Second)
	}
	for _, s := range standbys {
		if !slices.Contains(published(), s) {
			return s
		}
	}
	return standbys[0]
}

// refuses holds that a standby does not become primary, by itself or by order.
func (c *trio) refuses(standby string) {
	c.t.Helper()
	c.asked(standby, "SELECT role = 'standby' FROM pg_replication_status")
	time.Sleep(3 * time.Second) // the old lease has run out long ago
	conn := connect(c.t, c.url(standby))
	if _, err := conn.Exec(c.t.Context(), "CALL helios.failover()"); codeOf(err) != "55000" {
		c.t.Errorf("an order to promote %s, which may lack answered writes: %v, want 55000", standby, err)
	}
	if role := value[string](c.t, conn, "SELECT role FROM pg_replication_status"); role != "standby" {
		c.t.Errorf("%s is %s, and may lack answered writes", standby, role)
	}
}

// leading waits for one of some nodes to say of itself that it is primary.
func (c *trio) leading(nodes []string) (name string) {
	c.t.Helper()
	eventually(c.t, 60*time.Second, "a node that leads", func() (bool, string) {
		for _, name = range nodes {
			if role, err := c.onMachine(name, "SELECT role FROM pg_replication_status"); err == nil && role == "primary" {
				return true, ""
			}
		}
		return false, fmt.Sprint("none of ", nodes)
	})
	return name
}

// onMachine runs a statement on a node from that node's own machine, which no cut link prevents.
func (c *trio) onMachine(node, sql string) (string, error) {
	out, err := c.net.command(node, "psql", c.url(node), "-XAtc", sql).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// notWithout holds that who asks for the primary's rows by a way gets an event, or no answer at all.
func (c *trio) notWithout(way string, event int64) {
	c.t.Helper()
	var n int
	if c.glance(way, &n, "SET helios.read_from = 'primary'", fmt.Sprint("SELECT count(*) FROM events WHERE id = ", event)) == nil && n != 1 {
		c.t.Errorf("the %s shows the rows of a primary that is none any more", way)
	}
}

// glance runs statements and scans the row of the last one, unless that takes two seconds.
func (c *trio) glance(way string, into any, statements ...string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, c.url(way))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	last := len(statements) - 1
	for _, s := range statements[:last] {
		if _, err := conn.Exec(ctx, s); err != nil {
			return err
		}
	}
	return conn.QueryRow(ctx, statements[last]).Scan(into)
}

// segments are the files of a log that have records in them, in its order.
func segments(dir string) ([]string, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err == nil && len(names) == 0 {
		err = errors.New("no log in " + dir)
	}
	return names, err
}

// flipBit changes a bit in the middle of a log's newest records.
func flipBit(dir string) error {
	names, err := segments(dir)
	if err != nil {
		return err
	}
	path := names[len(names)-1]
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	const records = 12288 // where they begin
	used := len(bytes.TrimRight(text, "\x00"))
	text[records+(used-records)/2] ^= 1
	return os.WriteFile(path, text, 0o600)
}

// loseSegment removes a log's newest file.
func loseSegment(dir string) error {
	names, err := segments(dir)
	if err != nil {
		return err
	}
	return os.Remove(names[len(names)-1])
}
