package vecindex

import (
	"cmp"
	"encoding/binary"
	"math"
)

// State is what is known of an index as a whole.
type State struct {
	// Ready tells that every row has an entry.
	Ready bool
	// Next is the number of the next new list. None is used twice: an entry may come late.
	Next uint32
	// Rows is how many there were when the efforts were measured, 0 before.
	Rows uint64
	// Efforts is how far to go through the lists for a recall: by limits, and for each by [Targets].
	// A former version has left those for ten rows alone.
	Efforts []float32
	// Reviewed is the number below which all lists are known to every row: hardly any lies
	// nearer to one of them than to its own.
	Reviewed uint32
	// Recall is what the measuring searches found with the effort for [UsualTarget], 0 if unknown.
	Recall float32
	// MeasuredAt is when they did; in a state that is written, 0 stands for the time of writing.
	MeasuredAt uint64

	since    uint64
	measured uint64 // efforts were, for the rows there were at that time
}

// Targets are the recalls that efforts are measured for, ascending.
var Targets = []float64{0.5, 0.7, 0.8, 0.85, 0.9, 0.93, 0.95, 0.97, 0.98, 0.99, 0.995, 0.999}

// limits are the numbers of rows that they are measured for, ascending.
var limits = []int{1, 3, neighbours, 30, 50, 100, 200, 300, 500, 700, 1000}

// UsualTarget is the recall that searches have unless they ask for another.
const UsualTarget = 0.95

// Append writes the state's value.
func (s State) Append(dst []byte) []byte {
	ready := byte(0)
	if s.Ready {
		ready = 1
	}
	dst = binary.LittleEndian.AppendUint32(append(dst, ready), s.Next)
	dst = binary.LittleEndian.AppendUint64(dst, s.Rows)
	for _, e := range s.Efforts {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(e))
	}
	dst = binary.LittleEndian.AppendUint32(dst, s.Reviewed)
	if len(s.Efforts) == 0 {
		return dst
	}
	dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(s.Recall))
	return binary.LittleEndian.AppendUint64(dst, s.MeasuredAt)
}

func (s *State) set(op Op) error {
	if op.Delete || op.Erase {
		*s = State{Next: s.Next}
		return nil
	}
	const head, tail, measuring = 1 + 4 + 8, 4, 4 + 8
	end := len(op.Value) - tail
	hasRecall := end == head+4*len(Targets)+measuring || end == head+4*len(limits)*len(Targets)+measuring
	if hasRecall {
		end -= measuring
	}
	if !hasRecall && end != head && end != head+4*len(Targets) {
		return ErrCorrupt
	}
	next := State{
		Ready: op.Value[0] == 1, Next: max(s.Next, binary.LittleEndian.Uint32(op.Value[1:])),
		Rows: binary.LittleEndian.Uint64(op.Value[5:]), since: s.since, measured: s.measured,
		Reviewed: binary.LittleEndian.Uint32(op.Value[end:]),
	}
	if hasRecall {
		next.Recall = math.Float32frombits(binary.LittleEndian.Uint32(op.Value[end+tail:]))
		next.MeasuredAt = cmp.Or(binary.LittleEndian.Uint64(op.Value[end+tail+4:]), op.Time)
	}
	if next.Ready && !s.Ready {
		next.since = op.Time
	}
	for b := op.Value[head:end]; len(b) > 0; b = b[4:] {
		next.Efforts = append(next.Efforts, math.Float32frombits(binary.LittleEndian.Uint32(b)))
	}
	*s = next
	return nil
}

// State is what is known of the index as a whole.
func (v *View) State() State { return v.state }
