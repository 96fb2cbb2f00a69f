package plpgsql

import (
	"runtime"

	"github.com/heliosdb/helios/types"
)

const (
	depthMax = 1000 // routines on the stack
	// stackFramesMax bounds the Go stack to some tens of megabytes. The limits of one routine's blocks,
	// plans and expressions multiply with depthMax, and Go ends the process when a stack overflows.
	stackFramesMax = 120_000
	// stackStride is the number of levels between two measurements, which take time in the stack's size.
	stackStride = 8
)

// checkStack refuses another level of routines with 54001 if the stack is too deep.
func (in *Interpreter) checkStack() error {
	if in.depth >= depthMax {
		return types.Errorf("54001", "stack depth limit exceeded").
			WithHint("Functions and triggers may call one another at most %d levels deep.", depthMax)
	}
	if in.depth < 2*stackStride || in.depth%stackStride != 0 || in.top.measured {
		return nil
	}
	var pc [1]uintptr
	if runtime.Callers(stackFramesMax, pc[:]) > 0 {
		return types.Errorf("54001", "stack depth limit exceeded").
			WithHint("Functions with deeply nested statements or expressions cannot recurse as far as others.")
	}
	in.top.measured = true
	return nil
}

// reserveStep is the granularity in which memory is reserved. The first step is free.
const reserveStep = 64 << 10

// account counts the memory of the variables of all running routines.
type account struct {
	host           Host
	held, reserved int64
}

// add counts more bytes, or fewer if negative. It changes nothing if it fails.
func (a *account) add(bytes int64) error {
	held := a.held + bytes
	if held > a.reserved+reserveStep || held < a.reserved-reserveStep || held == 0 && a.reserved > 0 {
		if err := a.host.Reserve(held - a.reserved); err != nil {
			return err
		}
		a.reserved = held
	}
	a.held = held
	return nil
}

// restore releases what a call has added since the account held so much.
func (a *account) restore(held int64) {
	_ = a.add(held - a.held) // releasing never fails
}

// store gives a variable a value that has its type, and counts its memory. An argument that a
// variable of the caller holds is counted there.
func (f *frame) store(v *variable, value types.Value) error {
	var bytes int64
	if f.started || !f.in.top.holdsValue(value) {
		bytes = types.Footprint(value)
	}
	if err := f.in.memory.add(bytes - v.bytes); err != nil {
		return err
	}
	v.value, v.bytes, v.buffer = value, bytes, nil
	return nil
}

// holdsValue reports whether a variable has the very value. f may be nil.
func (f *frame) holdsValue(value types.Value) bool {
	for i := 0; f != nil && i < len(f.vars); i++ {
		if f.vars[i].value == value {
			return true
		}
	}
	return false
}

// redeclare replaces a variable with one that has no value yet.
func (f *frame) redeclare(d *declaration, v variable) *variable {
	f.in.memory.restore(f.in.memory.held - f.vars[d.index].bytes)
	f.vars[d.index] = v
	return &f.vars[d.index]
}
