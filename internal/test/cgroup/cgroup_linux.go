package cgroup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/manager"
	"golang.org/x/sys/unix"
)

// Group is a cgroup that is removed when its test ends. Its processes must have ended by then.
type Group struct {
	manager   cgroups.Manager
	resources *cgroups.Resources
}

// Limits are the quotas with which a group starts. Zero means no limit.
type Limits struct {
	MemoryBytes int64 // including the page cache and swap; the kernel kills a process that needs more

	DiskOf             string // a directory on the disk to which the next two apply
	ReadsPerSecond     uint64
	ReadBytesPerSecond uint64
}

// New creates an empty group. It skips the test if the process may not create one, or if DiskOf is not on a disk.
func New(t testing.TB, limits Limits) *Group {
	t.Helper()
	resources := &cgroups.Resources{SkipDevices: true, Memory: limits.MemoryBytes, MemorySwap: limits.MemoryBytes}
	if limits.DiskOf != "" {
		major, minor := diskOf(t, limits.DiskOf)
		throttle := func(rate uint64) []*cgroups.ThrottleDevice {
			if rate == 0 {
				return nil
			}
			return []*cgroups.ThrottleDevice{cgroups.NewThrottleDevice(major, minor, rate)}
		}
		resources.BlkioThrottleReadIOPSDevice = throttle(limits.ReadsPerSecond)
		resources.BlkioThrottleReadBpsDevice = throttle(limits.ReadBytesPerSecond)
	}
	m, err := manager.New(&cgroups.Cgroup{Path: "helios-test-" + rand.Text()[:8], Resources: resources})
	if err != nil {
		t.Skip("needs cgroups:", err)
	}
	t.Cleanup(func() {
		if err := m.Destroy(); err != nil {
			t.Error("removing a cgroup:", err)
		}
	})
	const noProcess = -1
	if err = m.Apply(noProcess); err == nil {
		err = m.Set(resources)
	}
	// A missing file is a controller that the kernel lacks, or that is not delegated to this user.
	if errors.Is(err, os.ErrPermission) || errors.Is(err, unix.EROFS) || errors.Is(err, os.ErrNotExist) {
		t.Skip("needs a cgroup of its own, which root can create:", err)
	}
	must(t, err)
	return &Group{m, resources}
}

// diskOf returns the numbers of the whole disk that holds a directory, because a partition cannot be throttled.
func diskOf(t testing.TB, dir string) (major, minor int64) {
	t.Helper()
	var stat unix.Stat_t
	must(t, unix.Stat(dir, &stat))
	device, err := filepath.EvalSymlinks(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil {
		t.Skipf("%s is not on a disk: set TMPDIR", dir)
	}
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		device = filepath.Dir(device)
	}
	numbers, err := os.ReadFile(filepath.Join(device, "dev"))
	must(t, err)
	_, err = fmt.Sscanf(string(numbers), "%d:%d", &major, &minor)
	must(t, err)
	return major, minor
}

// SetCores limits the processor time of the group. The period is short, so that a throttled node misses no heartbeat.
func (g *Group) SetCores(t testing.TB, cores float64) {
	t.Helper()
	const periodMicros = 25_000
	g.resources.CpuPeriod, g.resources.CpuQuota = periodMicros, int64(cores*periodMicros)
	must(t, g.manager.Set(g.resources))
}

// DiskReads returns the reads that the group has sent to disks. The kernel may count them only under a limit on reads.
func (g *Group) DiskReads(t testing.TB) (sum int) {
	t.Helper()
	stats, err := g.manager.Stats(&cgroups.StatsOptions{Controllers: cgroups.IO})
	must(t, err)
	for _, entry := range stats.BlkioStats.IoServicedRecursive {
		if entry.Op == "Read" {
			sum += int(entry.Value)
		}
	}
	return sum
}

// Wrap returns a script that joins the group and then becomes the program, with the same arguments and process ID.
// A process that joined later would have read its limits too early, and its first memory would not count.
func (g *Group) Wrap(t testing.TB, program string) string {
	t.Helper()
	return writeScript(t, g.joinCommands(), program)
}

// WrapNodes returns a script that stands for the binary in scripts/cluster. It runs each process in the group
// that has its name, such as s1a or router, and any other process without limits.
func WrapNodes(t testing.TB, binary string, groups map[string]*Group) string {
	t.Helper()
	var text strings.Builder
	text.WriteString("for name; do :; done # a server's arguments end with --node-id NAME\n")
	text.WriteString("if [ \"$1\" = router ]; then name=router; fi\ncase $name in\n")
	for name, g := range groups {
		fmt.Fprintf(&text, "%s)\n%s;;\n", quote(name), g.joinCommands())
	}
	return writeScript(t, text.String()+"esac\n", binary)
}

// joinCommands returns the lines with which a shell joins the group. On v2 all controllers have the same directory.
func (g *Group) joinCommands() (lines string) {
	for _, controller := range []string{"cpu", "cpuacct", "memory", "blkio"} {
		if dir := g.manager.Path(controller); dir != "" {
			lines += "echo $$ > " + quote(filepath.Join(dir, "cgroup.procs")) + "\n"
		}
	}
	return lines
}

func writeScript(t testing.TB, commands, program string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), filepath.Base(program))
	must(t, os.WriteFile(path, []byte("#!/bin/sh -e\n"+commands+"exec "+quote(program)+" \"$@\"\n"), 0o700))
	return path
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal("cgroup:", err)
	}
}
