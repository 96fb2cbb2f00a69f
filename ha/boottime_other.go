//go:build !linux

package ha

import "time"

var started = time.Now()

// bootTime returns Go's monotonic clock. On a system where that clock stops during a suspend, a suspended
// primary must be fenced by other means.
func bootTime() time.Duration { return time.Since(started) }
