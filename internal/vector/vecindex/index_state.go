package vecindex

import (
	"cmp"
	"encoding/binary"
	"math"
)

// State is the stored metadata of an index: its readiness, list numbering and calibration.
type State struct {
	// Ready reports that the backfill is complete, so that every row has an entry.
	Ready bool
	// Next is the number of the next new list. Numbers are not reused, because an entry may arrive late.
	Next uint32
	// Rows is the number of rows at the last calibration, or 0 before the first.
	Rows uint64
	// Efforts has the calibrated efforts: for each result size in limits, one effort for each of [Targets]. A state
	// stored by an earlier release has only those for ten rows.
	Efforts []float32
	// Reviewed is the list number below which all lists are reviewed: the rows of other lists that were nearer to
	// their centres have been reassigned, with few exceptions.
	Reviewed uint32
	// Recall is the recall that calibration measured with the effort for [UsualTarget], or 0 if unknown.
	Recall float32
	// MeasuredAt is the time of that calibration. In a state that is being written, 0 stands for the commit
	// time.
	MeasuredAt uint64

	since    uint64
	measured uint64 // the efforts were calibrated with the rows up to this time
}

// Targets are the recall targets that efforts are calibrated for, ascending.
var Targets = []float64{0.5, 0.7, 0.8, 0.85, 0.9, 0.93, 0.95, 0.97, 0.98, 0.99, 0.995, 0.999}

// limits are the numbers of result rows that efforts are calibrated for, ascending.
var limits = []int{1, 3, neighbours, 30, 50, 100, 200, 300, 500, 700, 1000}

// UsualTarget is the default recall target.
const UsualTarget = 0.95

// Append appends the stored form of the state to dst.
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

// State returns the metadata of the index.
func (v *View) State() State { return v.state }
