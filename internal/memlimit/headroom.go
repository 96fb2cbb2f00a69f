package memlimit

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/heliosdb/helios/internal/admission"
)

// KeepHeadroom raises the limit of LimitHeap, after each collection from now on, as far as the live
// heap requires. A process over its budget would otherwise collect without pause, and free nothing.
// Meanwhile the shares shrink; see admission.SetStrained. ballast is heap that is never touched, and so takes no memory.
func KeepHeadroom(ballast int64) {
	runtime.AddCleanup(new(*int), func(ballast int64) {
		adjust(ballast)
		KeepHeadroom(ballast)
	}, ballast)
}

func adjust(ballast int64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
	}
	metrics.Read(samples)
	needed := int64(samples[0].Value.Uint64() / 5) // for garbage
	for _, s := range samples {
		needed += int64(s.Value.Uint64())
	}
	heap.Lock()
	defer heap.Unlock()
	admission.SetStrained(heap.target > 0 && needed > heap.target+ballast)
	if limit := max(heap.target+ballast, needed); limit != heap.chosen && debug.SetMemoryLimit(-1) == heap.chosen {
		heap.chosen = limit
		debug.SetMemoryLimit(limit)
	}
}
