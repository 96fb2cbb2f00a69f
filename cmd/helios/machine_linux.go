package main

import (
	"syscall"
	"time"
)

// ownTime is the processor time of this process.
func ownTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) //nolint:errcheck // then it seems to rest
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
