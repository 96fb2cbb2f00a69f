// Package memlimit finds how much memory this process may use, divides it among its consumers, and
// tells Go's garbage collector.
package memlimit

import (
	"bytes"
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"sync"

	cgroups "github.com/KimMachineGun/automemlimit/memlimit"
)

// Available returns the memory of the machine, or the limit of the process's cgroup (v1 or v2, its own
// or an ancestor's) if that is less. It returns 0 where neither is known.
func Available() int64 { return least(machine(), cgroup()) }

// least returns the smaller of two limits, of which 0 is none.
func least(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func machine() int64 {
	text, _ := os.ReadFile("/proc/meminfo") // "MemTotal: 24641284 kB"; without the file there are no fields
	if fields := bytes.Fields(text); len(fields) > 1 {
		if kb, err := strconv.ParseInt(string(fields[1]), 10, 64); err == nil {
			return kb << 10
		}
	}
	return 0
}

// fromCgroup is a variable for tests, which cannot choose their cgroup.
var fromCgroup = cgroups.FromCgroup

func cgroup() int64 {
	limit, err := fromCgroup()
	if err != nil { // no cgroups, or no limit
		return 0
	}
	return int64(min(limit, math.MaxInt64))
}

// heap is Go's memory limit as this package has set it, 0 for none.
var heap struct {
	sync.Mutex
	budget, outside int64 // as LimitHeap has found them
	chosen          int64 // in force
}

// LimitHeap sets Go's soft memory limit, so that the collector runs before the kernel kills the process.
// outside is memory that the process takes from C, such as the store's cache. The limit is the budget
// less that, and 5/9 of the budget at least. GOMEMLIMIT, also "off", takes precedence.
func LimitHeap(outside int64) {
	all := knownBudget()
	if all == 0 || os.Getenv("GOMEMLIMIT") != "" || Configured() != math.MaxInt64 {
		return
	}
	limit := heapLimit(all, outside)
	heap.Lock()
	defer heap.Unlock()
	heap.budget, heap.outside, heap.chosen = all, outside, limit
	debug.SetMemoryLimit(limit)
}

func heapLimit(budget, outside int64) int64 { return max(budget-outside, budget/9*5) }

// Configured returns the Go memory limit that the user has set, math.MaxInt64 for none.
func Configured() int64 {
	heap.Lock()
	defer heap.Unlock()
	if limit := debug.SetMemoryLimit(-1); limit != heap.chosen {
		return limit
	}
	return math.MaxInt64
}
