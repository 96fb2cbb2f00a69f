package vecindex

import (
	"slices"
	"testing"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

func TestCachedVectorsShareNoPageWithGarbage(t *testing.T) {
	page := func(v []float32) uintptr { return uintptr(unsafe.Pointer(&v[0])) >> 13 }
	for _, dims := range []int{300, 768, 1536} {
		h, v := newVectorHeap(dims), normal(1, dims)[0]
		var garbage, cached [][]float32
		for range 50 {
			garbage, cached = append(garbage, slices.Clone(v)), append(cached, h.clone(v))
		}
		for _, c := range cached {
			if !slices.Equal(c, v) || slices.ContainsFunc(garbage, func(g []float32) bool { return page(g) == page(c) }) {
				t.Fatalf("a cached vector of %d dimensions differs, or lies beside garbage", dims)
			}
		}
	}
}

func TestReserveEvictsVectorsOnly(t *testing.T) {
	room := built(t, distance.L2, normal(TrainRows, 16)).cache.budget
	room.limit = 2 * room.Used()
	codes, vectors := room.codes.Load(), room.vectors.Load()
	release := room.Reserve(room.limit)
	if room.codes.Load() != codes || room.vectors.Load() > vectors/2 || room.Used() > room.limit {
		t.Errorf("codes %d of %d, vectors %d of %d", room.codes.Load(), codes, room.vectors.Load(), vectors)
	}
	if release(); room.centres.Load() == 0 || room.Used() != codes+room.centres.Load()+room.vectors.Load() {
		t.Errorf("%d bytes are used after the release", room.Used())
	}
}
