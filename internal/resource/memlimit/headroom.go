package memlimit

import (
	"bytes"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"

	"github.com/heliosdb/helios/internal/resource/admission"
)

// KeepHeadroom reviews the limit of LimitHeap after each collection from now on. It lowers the limit by what the process
// holds outside Go's heap beyond the estimate. It raises it as far as the live heap requires, because a process over its
// budget would otherwise collect without pause, and free nothing. Before it comes to that, the shares shrink; see
// admission.SetStrained. ballast is heap that is never touched, and so takes no memory.
func KeepHeadroom(ballast int64) {
	runtime.AddCleanup(new(*int), func(ballast int64) {
		adjust(measure(ballast), ballast)
		KeepHeadroom(ballast)
	}, ballast)
}

// usage is the memory of the process after a collection, without the ballast.
type usage struct {
	live     int64 // objects
	overhead int64 // of Go's runtime: stacks, metadata and the gaps between objects
	outside  int64 // resident, and not Go's: code, and what C has allocated; 0 if unknown
}

func measure(ballast int64) usage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	mapped := value(1) - value(2)
	return usage{live: value(0) - ballast, overhead: mapped - value(3) - value(4), outside: max(0, resident()-(mapped-ballast))}
}

// resident returns the resident set of the process, or 0 where it is unknown.
func resident() int64 {
	text, _ := os.ReadFile("/proc/self/statm") // in pages, the second number; without the file there are no fields
	if fields := bytes.Fields(text); len(fields) > 1 {
		pages, _ := strconv.ParseInt(string(fields[1]), 10, 64)
		return pages * int64(os.Getpagesize())
	}
	return 0
}

const (
	// garbagePart divides the live heap into the least room for garbage.
	garbagePart = 10
	// strainQuarters is the part of its limit from which a heap is strained. The live heap is known only after a collection,
	// and admitted work goes on growing, so the shares must shrink while there is room.
	strainQuarters = 3
)

func adjust(u usage, ballast int64) {
	heap.Lock()
	defer heap.Unlock()
	if heap.budget == 0 {
		return
	}
	target, needed := heapLimit(heap.budget, max(heap.outside, u.outside)), u.live+u.live/garbagePart+u.overhead
	borrowed := reviewLoans((target/8*lentEighths - needed) / (garbagePart + 1) * garbagePart)
	admission.SetStrained(needed-borrowed-borrowed/garbagePart > target/4*strainQuarters) // loans give way first
	if limit := max(target, needed) + ballast; limit != heap.chosen && debug.SetMemoryLimit(-1) == heap.chosen {
		heap.chosen = limit
		debug.SetMemoryLimit(limit)
	}
}
