package vecstore

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestSpillReusesSpace replaces parts of random sizes. Each keeps its bytes, and the file stops growing.
func TestSpillReusesSpace(t *testing.T) {
	const parts, largest = 100, 400
	spare := int64(largest)
	s := &orderSpill{fs: vfs.NewMem(), path: "orders/1", spareBytes: func() int64 { return spare }}
	random, model := rand.New(rand.NewPCG(1, 2)), map[uint64][]byte{}
	for n := range 5000 {
		id := random.Uint64N(parts)
		if want := model[id]; want != nil {
			got := make([]byte, len(want)-1)
			if found, err := s.Read(id, 1, got); !found || err != nil || !bytes.Equal(got, want[1:]) {
				t.Fatalf("got %v, want %v: %v", got, want[1:], err)
			}
			s.Delete(id)
		}
		model[id] = bytes.Repeat([]byte{byte(n), byte(n >> 8)}, 1+random.IntN(largest/2))
		if err := s.Put(id, model[id]); err != nil {
			t.Fatal(err)
		}
	}
	for id := range model {
		s.Delete(id)
	}
	if s.size > parts*largest*3/4 || len(s.free) != 1 || s.free[0] != (extent{0, s.size}) {
		t.Errorf("of %d bytes, %v are free", s.size, s.free)
	}
	spare = 0
	if reused, grown := s.Put(1, make([]byte, s.size)), s.Put(2, []byte{1}); reused != nil || !errors.Is(grown, errNoSpill) {
		t.Errorf("on a low disk, reusing space gives %v, and growing %v", reused, grown)
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	if found, err := s.Read(1, 0, []byte{0}); found || err != nil {
		t.Errorf("after the end, a read finds %v: %v", found, err)
	}
}
