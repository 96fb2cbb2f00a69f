// Package optional contains bugs in work that a node can do without: optimizations, caches and
// background maintenance. Such work often depends only on stored data, so a panic in it would end the
// primary, then its standbys, and then every restart.
package optional

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// ErrPanic is wrapped by the error of a step that has panicked.
var ErrPanic = errors.New("internal error")

// Step runs f, and turns a panic into an error, which it also logs with its stack. The caller must go
// on without the step's result, and discard whatever state f may have left half changed. f must
// release its locks by defer.
//
// A test build lets the panic through, so that tests notice it, unless Break has caused it.
func Step(log *slog.Logger, name string, f func() error) (err error) {
	if threshold.TestBuild() {
		fault := broken.Load()
		if fault == nil || fault.name != name {
			return f()
		}
		f = fault.fail
	}
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("%w in %s", ErrPanic, name)
			if due(name) {
				log.Error("an optional step has panicked and is left out; please report this bug", "step", name, "panic", v, "stack", string(debug.Stack()))
			}
		}
	}()
	return f()
}

// logged holds when each step's panic was last logged.
var logged sync.Map

// due limits a step to one stack a minute, since it may be repeated for every record.
func due(name string) bool {
	if last, ok := logged.Load(name); ok && time.Since(last.(time.Time)) < time.Minute {
		return false
	}
	logged.Store(name, time.Now())
	return true
}

// Parallel calls work with 0 to n-1, each on its own goroutine, and waits for them. If one panics, so
// does Parallel, on the caller's goroutine, where a Step can contain it.
func Parallel(n int, work func(worker int)) {
	var workers sync.WaitGroup
	var first atomic.Pointer[string]
	for i := range n {
		workers.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					first.CompareAndSwap(nil, new(fmt.Sprintf("%v\n%s", v, debug.Stack())))
				}
			}()
			work(i)
		})
	}
	workers.Wait()
	if text := first.Load(); text != nil {
		panic(*text)
	}
}

// Fault makes a step panic, for tests.
type Fault struct {
	name string
	hits atomic.Int64
}

var broken atomic.Pointer[Fault]

// Break makes the step of that name panic, in the whole process, until Repair. It has no effect in a
// release build.
func Break(name string) *Fault {
	f := &Fault{name: name}
	broken.Store(f)
	return f
}

// Hits counts the panics.
func (f *Fault) Hits() int64 { return f.hits.Load() }

// Repair ends the fault.
func (f *Fault) Repair() { broken.CompareAndSwap(f, nil) }

func (f *Fault) fail() error {
	f.hits.Add(1)
	panic("a test has broken this step")
}
