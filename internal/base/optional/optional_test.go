package optional

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
)

func TestStep(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	logged.Clear()
	fault := Break("packing")
	for range 3 {
		if err := Step(log, "packing", func() error { return nil }); !errors.Is(err, ErrPanic) {
			t.Errorf("got %v, want ErrPanic", err)
		}
	}
	if n := strings.Count(out.String(), "optional_test.go"); n != 1 || fault.Hits() != 3 {
		t.Errorf("%d stacks are logged for %d panics, want 1 for 3:\n%s", n, fault.Hits(), &out)
	}
	fault.Repair()
	if err := Step(log, "packing", func() error { return io.EOF }); err != io.EOF {
		t.Errorf("got %v, want the step's own error", err)
	}
}

// TestPanicsReachTests has a worker panic inside a step that no test has broken.
func TestPanicsReachTests(t *testing.T) {
	var done atomic.Int32
	defer func() {
		if v := recover(); !strings.HasPrefix(fmt.Sprint(v), "bug") || done.Load() != 3 {
			t.Errorf("recovered %v after %d of 3 other workers", v, done.Load())
		}
	}()
	_ = Step(slog.Default(), "training", func() error {
		Parallel(4, func(worker int) {
			if worker == 1 {
				panic("bug")
			}
			done.Add(1)
		})
		return nil
	})
}
