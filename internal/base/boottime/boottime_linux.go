package boottime

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now returns CLOCK_BOOTTIME, which keeps running while the machine is suspended. Go's monotonic clock
// does not, and a lease must not outlive a suspend. Every statement reads this clock, so the kernel is asked
// only once per bootTimeMaxAge, and whenever the wall clock has jumped, as it does over a suspend. In
// between, the result may be ahead by bootTimeMaxAge, but is never behind.
func Now() time.Duration {
	now := time.Now()
	if r := lastBootReading.Load(); r != nil {
		if boot, ok := r.extrapolate(now, now.Round(0)); ok {
			return boot
		}
	}
	r := &bootReading{now, readBootTime()}
	lastBootReading.Store(r)
	return r.boot
}

const bootTimeMaxAge = time.Millisecond

// bootReading is a reading of CLOCK_BOOTTIME, with the time just before the system call.
type bootReading struct {
	at   time.Time
	boot time.Duration
}

// extrapolate advances the reading to now. day is now without its monotonic part. It returns false if the
// reading is too old, or the wall clock has jumped.
func (r *bootReading) extrapolate(now, day time.Time) (time.Duration, bool) {
	passed := now.Sub(r.at)
	jump := (day.Sub(r.at) - passed).Abs()
	return r.boot + passed + jump, passed >= 0 && passed < bootTimeMaxAge && jump < bootTimeMaxAge/10
}

var lastBootReading atomic.Pointer[bootReading]

// readBootTime uses a raw system call: it never blocks, so the Go scheduler need not be notified.
func readBootTime() time.Duration {
	var ts unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic("CLOCK_BOOTTIME: " + errno.Error()) // Linux has had it since 2.6.39
	}
	return time.Duration(ts.Nano())
}
