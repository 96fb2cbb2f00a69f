package ha

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// bootTime is CLOCK_BOOTTIME, which also runs while the machine sleeps. Go's monotonic
// clock does not, and a lease must not outlive a suspend. Every statement reads it, so
// the kernel is asked once in bootFresh, and whenever the time of day has jumped, as it
// does over a suspend. In between it may be ahead by bootFresh, and is never behind.
func bootTime() time.Duration {
	now := time.Now()
	if r := bootRead.Load(); r != nil {
		if boot, ok := r.since(now, now.Round(0)); ok {
			return boot
		}
	}
	r := &bootReading{now, askBootTime()}
	bootRead.Store(r)
	return r.boot
}

const bootFresh = time.Millisecond

// bootReading is what the kernel said, and when it was about to be asked.
type bootReading struct {
	at   time.Time
	boot time.Duration
}

// since counts on to now, when day is the time of day; false if the reading no longer holds.
func (r *bootReading) since(now, day time.Time) (time.Duration, bool) {
	passed := now.Sub(r.at)
	jump := (day.Sub(r.at) - passed).Abs()
	return r.boot + passed + jump, passed >= 0 && passed < bootFresh && jump < bootFresh/10
}

var bootRead atomic.Pointer[bootReading]

// askBootTime never waits: the runtime need not hear of it.
func askBootTime() time.Duration {
	var ts unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic("ha: CLOCK_BOOTTIME: " + errno.Error()) // Linux has had it since 2.6.39
	}
	return time.Duration(ts.Nano())
}
