package notify

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestFullBatchIsRead fills batches with messages whose sizes are drawn around the limits.
func TestFullBatchIsRead(t *testing.T) {
	for seed := range uint64(3) {
		draw := rand.New(rand.NewPCG(seed, 0))
		var b Batch
		for i := 0; b.bytes+maxChannelBytes+maxPayloadBytes+messageOverhead <= maxBatchBytes; i++ {
			m := Message{fmt.Sprintf("%0*d", maxChannelBytes-2+draw.IntN(4), i), strings.Repeat("x", maxPayloadBytes-2+draw.IntN(4))}
			if err, fits := b.Add(m), len(m.Channel) <= maxChannelBytes && len(m.Payload) <= maxPayloadBytes; (err == nil) != fits {
				t.Fatalf("a channel of %d bytes with a payload of %d: %v", len(m.Channel), len(m.Payload), err)
			}
		}
		if sent, err := Decode(b.Encode(1<<32-1, 1<<32-1)); err != nil || !slices.Equal(sent.Messages, b.Messages()) {
			t.Errorf("seed %d: read %d of %d messages, %v", seed, len(sent.Messages), len(b.Messages()), err)
		}
	}
}
