//go:build !linux

package boottime

import "time"

var started = time.Now()

// Now returns Go's monotonic clock. On a system where that clock stops during a suspend, a suspended
// primary must be fenced by other means.
func Now() time.Duration { return time.Since(started) }
