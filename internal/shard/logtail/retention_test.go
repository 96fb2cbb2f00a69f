package logtail

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/wal"
)

// TestRetention checks that the log is retained between a copy and the tail that follows it, and
// released when no reader returns.
func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRetention(time.Now)
		check := func(when string, want wal.LSN) {
			t.Helper()
			if got := r.Lowest(1000); got != want {
				t.Errorf("%s: the log is kept from %v on, want %v", when, got, want)
			}
		}
		check("nobody reads", 1000)
		one := r.Open("move", 100)
		two := r.Open("move", 200)
		base := r.Open("base", 300)
		check("two streams of a move", 100)
		one()
		two()
		time.Sleep(gracePeriod)
		check("before the tail begins", 100)
		tail := r.Open("move", 100)
		time.Sleep(2 * gracePeriod)
		r.Advance("move", 700)
		check("a base backup is running", 300)
		base()
		base()
		time.Sleep(gracePeriod + 1)
		check("the tail has come to 700", 700)
		tail()
		time.Sleep(gracePeriod + 1)
		check("all have ended", 1000)
	})
}
