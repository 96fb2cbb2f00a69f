package boottime

import (
	"testing"
	"time"
)

func TestBootTimeIsNeverBehind(t *testing.T) {
	for range 10_000 {
		before, got, after := readBootTime(), Now(), readBootTime()
		if got < before-bootTimeMaxAge/10 || got > after+bootTimeMaxAge+bootTimeMaxAge/10 {
			t.Fatalf("%v between %v and %v", got, before, after)
		}
	}
}

// Over a suspend the time of day and the boot time go on, and the monotonic clock does not.
func TestBootTimeSeesASuspend(t *testing.T) {
	r := bootReading{at: time.Now(), boot: time.Hour}
	now := r.at.Add(bootTimeMaxAge / 2)
	if got, ok := r.extrapolate(now, now.Round(0)); !ok || got != time.Hour+bootTimeMaxAge/2 {
		t.Errorf("a moment later: %v, %v", got, ok)
	}
	if _, ok := r.extrapolate(now, now.Round(0).Add(time.Minute)); ok {
		t.Error("a reading from before a suspend holds")
	}
	now = r.at.Add(bootTimeMaxAge)
	if _, ok := r.extrapolate(now, now.Round(0)); ok {
		t.Error("an old reading holds")
	}
}
