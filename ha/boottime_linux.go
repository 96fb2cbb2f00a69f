package ha

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// bootTime reads CLOCK_BOOTTIME, which also runs while the machine sleeps. Go's
// monotonic clock does not, and a lease must not outlive a suspend. Every statement
// reads it, by a call that never waits and that the runtime need not hear of.
func bootTime() time.Duration {
	var ts unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic("ha: CLOCK_BOOTTIME: " + errno.Error()) // Linux has had it since 2.6.39
	}
	return time.Duration(ts.Nano())
}
