package vecindex

import "github.com/heliosdb/helios/internal/base/threshold"

// Under a steady load some list is always too long. Reviews and calibration therefore do not wait until no split is due:
// each takes its turn after a number of splits.

// splitsPerTurn is the number of steps of splitting that a review or a calibration waits for at most.
var splitsPerTurn = threshold.Of("vecindex.splitsPerTurn", 8, 1, 4)

// turns is the state by which Work shares its steps. Only Work uses it.
type turns struct {
	beforeReview, beforeCalibration int // steps of splitting since each was last considered
	calibratedLists                 int // the lists at this node's last calibration; 0 if it has run none

	sampled map[string]sampledVector // what the last split has read, for the moves that follow it

	lastSibling map[uint32]uint32 // by list that awaits its review: the last one that the same step has opened
}

type sampledVector struct {
	since  uint64
	vector []float32
}

// overdueWork returns a step of calibration or review that has waited for too many splits.
func (x *Index) overdueWork(v *View, load Load) (w Work, ok bool, err error) {
	if x.turns.beforeCalibration >= splitsPerTurn {
		if w, ok, err = x.calibrateIfDue(v, load, false); ok || err != nil {
			return w, ok, err
		}
	}
	if x.turns.beforeReview < splitsPerTurn {
		return Work{}, false, nil
	}
	if w, ok, err = x.review(v, load); x.reviewing.next == 0 { // a review that has begun goes on to its end
		x.turns.beforeReview = 0
	}
	return w, ok, err
}

// calibrateIfDue returns the step of a calibration, if one is due. idle says that no other work is.
func (x *Index) calibrateIfDue(v *View, load Load, idle bool) (Work, bool, error) {
	x.turns.beforeCalibration = 0
	if due, err := x.needsCalibration(v, load, idle); !due || err != nil {
		return Work{}, false, err
	}
	x.beginCalibration()
	x.turns.calibratedLists = v.Lists()
	return v.calibrate(load)
}

// listsOutgrown reports whether splits have changed the lists too much for the efforts. A calibration that has not waited
// for them may have seen far fewer lists than its rows need.
func (x *Index) listsOutgrown(v *View, idle bool) bool {
	lists, were := v.Lists(), x.turns.calibratedLists
	sameRows := 8*v.Rows() < 9*int(v.state.Rows)
	return were > 0 && (lists > 2*were || idle && sameRows && 4*lists > 5*were)
}

// noteSiblings records the lists that one record has opened, for reviews.
func (t *turns) noteSiblings(first, last uint32) {
	if t.lastSibling == nil {
		t.lastSibling = map[uint32]uint32{}
	}
	for number := first; number < last; number++ {
		t.lastSibling[number] = last
	}
}

// sampledFloatsMax bounds the memory of turns.sampled.
var sampledFloatsMax = threshold.Of("vecindex.sampledFloatsMax", 4<<20, 1<<10, 64<<10)

// keeping returns a Load for a split, whose results reusing returns again. Each row is thus read once.
func (t *turns) keeping(load Load) Load {
	return func(key string, since uint64) ([]float32, bool, error) {
		v, ok, err := load(key, since)
		if ok && err == nil && len(t.sampled)*len(v) < sampledFloatsMax {
			if t.sampled == nil {
				t.sampled = map[string]sampledVector{}
			}
			t.sampled[key] = sampledVector{since, v}
		}
		return v, ok, err
	}
}

func (t *turns) reusing(load Load) Load {
	return func(key string, since uint64) ([]float32, bool, error) {
		if s, ok := t.sampled[key]; ok && s.since == since {
			return s.vector, true, nil
		}
		return load(key, since)
	}
}

// Backlog returns the number of rows that maintenance has yet to move to other lists. Like Work, it may be called by one
// goroutine at a time.
func (x *Index) Backlog() (rows int) {
	v := x.View()
	splitRows := splitRatio * listRowsFor(v.Rows())
	for _, l := range v.lists.from(int(Plain)) {
		long := l.size() > splitRows || l.number == Plain && x.placing
		if !l.open || long && !v.isUnsplittable(l) {
			rows += l.size()
		}
	}
	return rows
}

// Outdated reports whether the rows have changed so much since calibration that State.Recall says nothing about them.
func (v *View) Outdated() bool {
	rows, were := v.Rows(), int(v.state.Rows)
	return rows > 2*were || rows < were/2 || v.changed > (rows-1)/2
}
