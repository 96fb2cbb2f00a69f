package mux

import (
	"io"
	"testing"
	"testing/synctest"
)

// TestStalledReadersShareTheirWindows has readers take the beginning of long results, and then stop.
func TestStalledReadersShareTheirWindows(t *testing.T) {
	const streams, limit = 20, 3 * windowMax
	before := windows.grown.Load()
	LimitWindows(before + limit)
	defer LimitWindows(0)
	onPort(t, func(t *testing.T, p *port) {
		result, unread := make([]byte, 4*windowMax), 0
		var stalled []*Stream
		for range streams {
			ours, theirs := p.pair(t)
			go theirs.Write(result)
			if _, err := io.CopyN(io.Discard, ours, windowMax); err != nil {
				t.Fatal(err)
			}
			stalled = append(stalled, ours.(*Stream))
		}
		synctest.Wait()
		for _, s := range stalled {
			n, _ := s.Peek()
			unread += n
		}
		if unread > limit+streams*windowFirst || !stalled[0].Grown() || !WindowsScarce() {
			t.Errorf("%d bytes are unread; the first window has grown: %t", unread, stalled[0].Grown())
		}
		for _, s := range stalled {
			s.Close()
		}
		if left := windows.grown.Load() - before; left != 0 {
			t.Errorf("closed streams count for %d bytes", left)
		}
	})
}
