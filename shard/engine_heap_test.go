package shard

import (
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// heapProfile measures the live heap without the buffers of Pebble's flushes and compactions. Those
// grow with the number of files that one of them merges, which depends on scheduling.
type heapProfile struct {
	records    []runtime.MemProfileRecord
	compaction map[[32]uintptr]bool // by stack
}

// inOwnProcess reports whether the test is alone in its process. If not, it runs the test in a new one.
// The garbage collector paces itself by the whole heap, so what earlier tests have left would let
// garbage count as live.
func inOwnProcess(t *testing.T) bool {
	only := "-test.run=^" + t.Name() + "$"
	if slices.Contains(os.Args, only) {
		return true
	}
	if out, err := exec.CommandContext(t.Context(), os.Args[0], only, "-test.timeout=10m").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// profileHeap samples allocations densely until the test ends.
func profileHeap(t *testing.T) *heapProfile {
	rate := runtime.MemProfileRate
	t.Cleanup(func() { runtime.MemProfileRate = rate })
	runtime.MemProfileRate = 64 << 10
	return &heapProfile{compaction: map[[32]uintptr]bool{}}
}

// inUse estimates the bytes that were live at the last completed garbage collection.
func (h *heapProfile) inUse() (bytes int) {
	n, ok := runtime.MemProfile(h.records, false)
	for ; !ok; n, ok = runtime.MemProfile(h.records, false) {
		h.records = make([]runtime.MemProfileRecord, 2*n)
	}
	for _, r := range h.records[:n] {
		if r.InUseObjects() > 0 && !h.ofCompaction(&r) {
			size := float64(r.InUseBytes() / r.InUseObjects())
			sampled := 1 - math.Exp(-size/float64(runtime.MemProfileRate))
			bytes += int(float64(r.InUseBytes()) / sampled)
		}
	}
	return bytes
}

func (h *heapProfile) ofCompaction(r *runtime.MemProfileRecord) bool {
	found, known := h.compaction[r.Stack0]
	if !known {
		for _, pc := range r.Stack() {
			found = found || strings.HasSuffix(runtime.FuncForPC(pc).Name(), ".(*DB).compactAndWrite")
		}
		h.compaction[r.Stack0] = found
	}
	return found
}
