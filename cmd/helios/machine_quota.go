package main

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// cpuQuota is the tightest limit on processor time among the process's cgroup and its ancestors. The zero value is no limit.
type cpuQuota struct {
	processors float64
	used       func() time.Duration // by all processes under the limit, since some fixed time
}

// findQuota reads the limits of cgroups v1 and v2, mounted at their usual place in root.
func findQuota(root fs.FS) (tightest cpuQuota) {
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup") // without the file there are no lines
	for line := range strings.Lines(string(memberships)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy, controllers, path
		read := readQuotaV2
		if len(fields) < 3 {
			continue
		} else if slices.Contains(strings.Split(fields[1], ","), "cpu") {
			read = readQuotaV1
		} else if fields[1] != "" {
			continue
		}
		for group := path.Join("/", fields[2]); ; group = path.Dir(group) { // a container may have its own group at the top
			if q := read(root, group); q.processors > 0 && (tightest.processors == 0 || q.processors < tightest.processors) {
				tightest = q
			}
			if group == "/" {
				break
			}
		}
	}
	return tightest
}

func readQuotaV2(root fs.FS, group string) cpuQuota {
	dir := path.Join("sys/fs/cgroup", group)
	limit := path.Join(dir, "cpu.max") // "50000 100000", or "max 100000"
	return cpuQuota{
		processors: float64(readNumber(root, limit, 0)) / float64(max(1, readNumber(root, limit, 1))),
		used: func() time.Duration { // the file begins with usage_usec
			return time.Duration(readNumber(root, path.Join(dir, "cpu.stat"), 1)) * time.Microsecond
		},
	}
}

func readQuotaV1(root fs.FS, group string) cpuQuota {
	dir := path.Join("sys/fs/cgroup/cpu", group)
	quota, period := readNumber(root, path.Join(dir, "cpu.cfs_quota_us"), 0), readNumber(root, path.Join(dir, "cpu.cfs_period_us"), 0)
	return cpuQuota{
		processors: float64(quota) / float64(max(1, period)), // negative without a limit
		used: func() time.Duration {
			return time.Duration(readNumber(root, path.Join("sys/fs/cgroup/cpuacct", group, "cpuacct.usage"), 0))
		},
	}
}

// readNumber returns a word of a file, counted from 0, as a number. It returns 0 if there is no such number.
func readNumber(root fs.FS, name string, word int) int64 {
	text, _ := fs.ReadFile(root, name)
	words := strings.Fields(string(text))
	if word >= len(words) {
		return 0
	}
	n, _ := strconv.ParseInt(words[word], 10, 64)
	return n
}
