package shard

import (
	"bytes"
	"testing"
)

// FuzzMark checks that no sequence mark makes the decoder panic, and that whatever decodes is
// encoded to the same bytes again.
func FuzzMark(f *testing.F) {
	payload := markPayload(mark{Value: 42, Called: true}, 17000)[4:]
	f.Add(payload)
	f.Add(payload[:len(payload)-1])
	f.Add([]byte{0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := readMark(b)
		again := markPayload(m, 0)[4:]
		if len(b) == 8 { // the first format has no flag
			again = again[:8]
		}
		if err == nil && !bytes.Equal(again, b[:min(len(b), len(again))]) {
			t.Errorf("%x reads as %x", b, again)
		}
	})
}
