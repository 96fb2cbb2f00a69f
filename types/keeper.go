package types

import (
	"bytes"
	"slices"
	"unsafe"
)

// Keeper makes values that may be kept of such as point into the memory of others: a stored
// row, or many. Text and bytes are copied, short ones side by side. The zero Keeper is ready.
type Keeper struct{ room []byte }

const (
	keeperRoom = 16 << 10
	keeperLong = 512 // bytes of a value that gets memory of its own
)

// Keep gives a value with memory of its own.
func (k *Keeper) Keep(v Value) Value {
	switch v.kind {
	case KindText, KindCIText, KindBytes, KindJSONB:
		v.p = unsafe.Pointer(unsafe.SliceData(k.copy(v.held())))
	case KindArray:
		a := v.AsArray()
		if slices.ContainsFunc(a.Elems, Value.points) {
			own := *a
			own.Elems = k.KeepAll(a.Elems)
			return ArrayValue(&own)
		}
	case KindRecord:
		fields := v.AsRecord()
		switch {
		case !slices.ContainsFunc(fields, Value.points):
		case v.n&recordNamed != 0:
			return RecordNamed(k.KeepAll(fields), v.RecordTypes(), v.RecordNames())
		case v.n&recordTyped != 0:
			return RecordOf(k.KeepAll(fields), v.RecordTypes())
		default:
			return Record(k.KeepAll(fields))
		}
	}
	return v
}

// KeepAll is Keep for each of several values.
func (k *Keeper) KeepAll(values []Value) []Value {
	out := make([]Value, len(values))
	for i, v := range values {
		out[i] = k.Keep(v)
	}
	return out
}

// points tells whether a value may point into the memory of others.
func (v Value) points() bool {
	switch v.kind {
	case KindText, KindCIText, KindBytes, KindJSONB, KindArray, KindRecord:
		return true
	}
	return false
}

func (k *Keeper) copy(b []byte) []byte {
	switch {
	case len(b) == 0:
		return nil
	case len(b) >= keeperLong:
		return bytes.Clone(b)
	case cap(k.room)-len(k.room) < len(b):
		k.room = make([]byte, 0, max(len(b), min(keeperRoom, 2*cap(k.room))))
	}
	k.room = append(k.room, b...)
	return k.room[len(k.room)-len(b) : len(k.room) : len(k.room)]
}
