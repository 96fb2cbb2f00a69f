package mux

import (
	"io"
	"testing"

	"pgregory.net/rapid"
)

// TestWrittenFramesAreReadable draws writes and reads around the limits of frames, windows and the backlog.
func TestWrittenFramesAreReadable(t *testing.T) {
	size := rapid.Custom(func(rt *rapid.T) int {
		return rapid.SampledFrom([]int{frameMax, windowFirst, backlogMax, windowMax}).Draw(rt, "limit") + rapid.IntRange(-1, 1).Draw(rt, "off")
	})
	out, in := make([]byte, windowMax+1), make([]byte, windowMax+1)
	rapid.Check(t, func(rt *rapid.T) {
		first, second, read := size.Draw(rt, "first"), size.Draw(rt, "second"), size.Draw(rt, "read")
		onPort(t, func(t *testing.T, p *port) {
			ours, theirs := p.pair(t)
			go func() {
				defer ours.Close()
				for _, n := range []int{first, second} {
					if _, err := ours.Write(out[:n]); err != nil {
						t.Error(err)
					}
				}
			}()
			if got, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, theirs, in[:read]); err != nil || got != int64(first+second) {
				t.Errorf("%d of %d+%d bytes: %v", got, first, second, err)
			}
		})
	})
}
