package ha

import (
	"testing"
	"time"
)

// TestSkew: messages that are late now and then do not look like a clock that is ahead.
func TestSkew(t *testing.T) {
	now := time.UnixMilli(1_700_000_000_000)
	for _, ahead := range []time.Duration{0, 10 * time.Second, -10 * time.Second} {
		var m skewMeter
		for round := range 3 {
			for i := range skewSamples {
				transit := time.Duration(i*i) * 20 * time.Millisecond
				got, known := m.sample(now, now.Add(ahead+transit))
				if known != (i == skewSamples-1) || known && got != ahead {
					t.Errorf("ahead %v, round %d, message %d: %v, %v", ahead, round, i, got, known)
				}
			}
		}
	}
}
