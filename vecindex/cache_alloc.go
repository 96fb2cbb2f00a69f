package vecindex

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/internal/threshold"
)

// vectorHeap allocates the vectors that an index caches. Statements decode vectors of the same
// length all the time. Go would put both in the same spans, which a few cached ones then pin: the
// cache takes twice its size, and the collector runs without pause. Objects with a pointer have spans
// of their own, so a long vector gets one, which stays nil.
type vectorHeap struct {
	object reflect.Type // nil for short vectors, of which the collector would have too many to scan
	bytes  int64        // that one vector takes
}

const objectHeader = 8 // Go's, before an object with pointers

var apartBytesMin = threshold.Of("vecindex.apartBytesMin", 1<<10, 16, 256)

func newVectorHeap(dims int) vectorHeap {
	if 4*dims < apartBytesMin {
		return vectorHeap{bytes: int64(4 * dims)}
	}
	object := reflect.StructOf([]reflect.StructField{
		{Name: "Unused", Type: reflect.TypeFor[*byte]()},
		{Name: "Vector", Type: reflect.ArrayOf(dims, reflect.TypeFor[float32]())},
	})
	sizeClass := cap(slices.Grow([]byte(nil), objectHeader+int(object.Size())))
	return vectorHeap{object, int64(sizeClass)}
}

// clone copies a vector of the index's length.
func (h vectorHeap) clone(v []float32) []float32 {
	if h.object == nil {
		return slices.Clone(v)
	}
	own := reflect.New(h.object).Elem().Field(1)
	out := unsafe.Slice((*float32)(unsafe.Pointer(own.UnsafeAddr())), own.Len())
	copy(out, v)
	return out
}
