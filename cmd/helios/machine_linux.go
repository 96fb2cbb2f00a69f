package main

import (
	"runtime/debug"
	"syscall"
	"time"

	"github.com/heliosdb/helios/internal/memlimit"
)

// ownTime is the processor time of this process.
func ownTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) //nolint:errcheck // then it seems to rest
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// So much of a node's heap may lie in huge pages, and no more than a share of the memory it may use.
const (
	hugeBytes = 1 << 30
	hugeShare = 8
)

// adviseHugePages asks for huge pages where the heap grows next. Many systems give them only to who
// asks, and the runtime does not: a node that takes rows in bulk then spends a tenth of its time on
// faults. The advice stays with the addresses, which are freed untouched.
func adviseHugePages() {
	bytes := min(hugeBytes, min(memlimit.Budget(), memlimit.Configured())/hugeShare)
	syscall.Madvise(make([]byte, bytes), syscall.MADV_HUGEPAGE) //nolint:errcheck // a system may have none
	debug.FreeOSMemory()
}
