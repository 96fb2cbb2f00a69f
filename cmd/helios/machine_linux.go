package main

import (
	"runtime"
	"syscall"
	"time"
)

// ownTime is the processor time of this process.
func ownTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) //nolint:errcheck // then it seems to rest
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// hugeBytes is how much of a node's heap may lie in huge pages.
const hugeBytes = 192 << 20

// adviseHugePages asks for huge pages where the heap grows next. Many systems give them only to who
// asks, and the runtime does not: a node that takes rows in bulk then spends a tenth of its time on
// faults. The advice stays with the addresses, which are freed untouched.
func adviseHugePages() {
	syscall.Madvise(make([]byte, hugeBytes), syscall.MADV_HUGEPAGE) //nolint:errcheck // a system may have none
	runtime.GC()
}
