package catalog

import "github.com/heliosdb/helios/types"

// SequenceBlock finds up to n values of a sequence that stands at value: behind it if it was
// called, else from it on. 2200H at the end of one that does not cycle.
func (r *Relation) SequenceBlock(value int64, called bool, n int64) (first, count int64, err error) {
	q := r.Sequence
	first, ok := value, true
	if called {
		first, ok = q.After(value)
	}
	if ok {
		count = q.Values(first, n)
	}
	switch {
	case count > 0:
		return first, count, nil
	case q.Cycle:
		return q.Again(), q.Values(q.Again(), n), nil
	case q.Increment < 0:
		return 0, 0, types.Errorf("2200H", "nextval: reached minimum value of sequence %q (%d)", r.Name, q.Min)
	}
	return 0, 0, types.Errorf("2200H", "nextval: reached maximum value of sequence %q (%d)", r.Name, q.Max)
}

// After gives the value that follows another one; ok is false at the sequence's end. No sum
// leaves int64 on the way.
func (s *Sequence) After(v int64) (next int64, ok bool) {
	if s.Values(v, 2) < 2 {
		return 0, false
	}
	return v + s.Increment, true
}

// Values tells how many of n values, the first one among them, come before the sequence's
// end; 0 when the first is behind it.
func (s *Sequence) Values(first, n int64) int64 {
	var room, step uint64
	switch {
	case s.Increment > 0 && first <= s.Max:
		room, step = uint64(s.Max)-uint64(first), uint64(s.Increment)
	case s.Increment < 0 && first >= s.Min:
		room, step = uint64(first)-uint64(s.Min), -uint64(s.Increment)
	default:
		return 0
	}
	return int64(min(uint64(n-1), room/step)) + 1
}

// CountsAs tells whether a sequence gives the same values as another definition of it.
func (s *Sequence) CountsAs(other *Sequence) bool {
	return s.Increment == other.Increment && s.Min == other.Min && s.Max == other.Max
}

// Again is the value that a sequence with CYCLE goes on with at its end.
func (s *Sequence) Again() int64 {
	if s.Increment < 0 {
		return s.Max
	}
	return s.Min
}
