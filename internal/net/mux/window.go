package mux

import "sync/atomic"

// windows bounds the growth of the receive windows of all streams that this process has dialled. A reader that stalls
// leaves its whole window in memory, and credit cannot be taken back.
var windows struct{ limit, grown atomic.Int64 }

// LimitWindows sets how many bytes those windows may grow in all. 0 is no limit.
func LimitWindows(bytes int64) { windows.limit.Store(bytes) }

// grow returns by how much a stream's window may grow now, and counts that. The carrier's mu is held.
func (s *Stream) grow() int {
	more := min(s.window, windowMax-s.window)
	if s.c.accept != nil || more == 0 {
		return more
	}
	if all, limit := windows.grown.Add(int64(more)), windows.limit.Load(); limit > 0 && all > limit {
		windows.grown.Add(-int64(more))
		return 0
	}
	return more
}

// releaseWindow returns what a stream that is being closed has grown by. The carrier's mu is held.
func (s *Stream) releaseWindow() {
	if s.c.accept == nil {
		windows.grown.Add(-int64(s.window - windowFirst))
	}
}

// WindowsScarce reports whether half of the limit is in use. Idle streams with grown windows should then be closed.
func WindowsScarce() bool {
	limit := windows.limit.Load()
	return limit > 0 && windows.grown.Load() > limit/2
}

// Grown reports whether the stream's window has grown more than once, as only a long result makes it.
func (s *Stream) Grown() bool {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return s.window > 2*windowFirst
}

// busy reports whether the stream needs a larger window. The many short replies of a dialled stream do not, however much
// they add up to. The carrier's mu is held.
func (s *Stream) busy() bool { return s.c.accept != nil || s.run >= s.window/4 }
