package throttle

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	synctest.Test(t, func(t *testing.T) {
		expect := func(when string, pieces, want int) {
			if got := Workers(pieces); got != want {
				t.Errorf("%s: %d workers for %d pieces, want %d", when, got, pieces, want)
			}
		}
		NoteForeground()
		expect("beside requests", 100, 3)
		expect("beside requests", 2, 2)
		time.Sleep(contentionLasts)
		expect("alone", 100, 4)
		runtime.GOMAXPROCS(1)
		NoteForeground()
		expect("on one processor", 100, 1)
	})
}
