package vecindex

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// vectorHeap allocates the vectors that an index caches, apart from the short-lived vectors of the same length that
// statements decode. If both shared the Go allocator's spans, a few cached vectors would pin each span: the cache
// would take twice its size, and the garbage collector would run without pause. Go gives objects that contain
// pointers spans of their own, so a long vector is allocated in a struct with an unused pointer.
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
