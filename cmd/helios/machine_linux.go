package main

import (
	"runtime/debug"
	"syscall"
	"time"

	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// ownTime is the processor time of this process.
func ownTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) //nolint:errcheck // then it seems to rest
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// yieldProcessor lets another thread that waits for this processor run first.
func yieldProcessor() {
	syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) //nolint:errcheck // it cannot fail
}

// Bounds of the heap that gets huge pages: at most hugeBytes, and at least a share of the budget.
const (
	hugeBytes = 1 << 30
	hugeShare = 8
)

// adviseHugePages asks for huge pages where the heap grows next. Many systems give them only to who
// asks, and the runtime does not: a node that takes rows in bulk then spends a tenth of its time on
// faults, and a search misses the TLB for each cached vector. The advice stays with the addresses,
// which are freed untouched. It ends below the heap's limit, since the kernel may fill such pages.
func adviseHugePages() {
	budget := min(memlimit.Budget(), memlimit.Configured())
	bytes := min(hugeBytes, max(budget/hugeShare, (budget-memlimit.MinBudget)/8*7))
	syscall.Madvise(make([]byte, bytes), syscall.MADV_HUGEPAGE) //nolint:errcheck // a system may have none
	debug.FreeOSMemory()
}
