package mux

import (
	"bytes"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"
)

func TestQueueIsLikeBuffer(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q queue
		var model bytes.Buffer
		source := rand.NewChaCha8([32]byte{})
		sizes := rapid.OneOf(rapid.IntRange(0, 3*frameMax), rapid.SampledFrom([]int{1, frameMax - 1, frameMax, frameMax + 1}))
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				data := make([]byte, sizes.Draw(t, "size"))
				source.Read(data)
				q.write(data)
				model.Write(data)
			},
			"read": func(t *rapid.T) {
				got := make([]byte, sizes.Draw(t, "size"))
				want := model.Next(len(got))
				if n := q.read(got); !bytes.Equal(got[:n], want) {
					t.Fatalf("read %d bytes that are not the next %d", n, len(want))
				}
			},
			"": func(t *rapid.T) {
				if q.length != model.Len() || (q.first == nil) != (q.length == 0) {
					t.Fatalf("length %d, want %d; has blocks: %t", q.length, model.Len(), q.first != nil)
				}
			},
		})
	})
}

// liveHeap returns the bytes of reachable objects. It takes two collections to empty the pools.
func liveHeap() int {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// Only the windows are charged to a share, so a stalled reader must hold no more, whatever other streams have needed.
func TestStalledReadersHoldOnlyTheirWindows(t *testing.T) {
	const streams = 12
	onPort(t, func(t *testing.T, p *port) {
		result := make([]byte, 2*windowMax)
		read := func(bytes int64) *Stream {
			ours, theirs := p.pair(t)
			go theirs.Write(result)
			for ; bytes > 0; bytes -= frameMax {
				synctest.Wait()
				if _, err := io.CopyN(io.Discard, ours, frameMax); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			return ours.(*Stream)
		}
		defer read(2 * windowMax).Close() // it keeps the carrier open, whose own buffers have then grown
		before, unread := liveHeap(), 0
		for i := range streams {
			stalled := read(frameMax << (i % 6))
			defer stalled.Close()
			n, _ := stalled.Peek()
			unread += n
		}
		if held := liveHeap() - before; held > unread+streams*2*frameMax+2*backlogMax {
			t.Errorf("%d unread bytes take %d", unread, held)
		}
		runtime.KeepAlive(result)
	})
}
