package vecindex

import (
	"encoding/binary"
	"fmt"

	"github.com/heliosdb/helios/internal/threshold"
)

// Work is one small step that makes an index better or smaller. Writing its ops changes no
// answer, nor does leaving them unwritten: whoever goes on begins with Index.Work again.
type Work struct {
	What string // train, split, merge, move, measure
	// Ops with a time replace the version of that time, the others are new.
	Ops []Op
}

// Load reads the vector that a row has had since a time; ok is false when it has changed.
type Load func(key string, since uint64) (v []float32, ok bool, err error)

// Sizes of steps.
const (
	moveShare        = 64  // and of a long list one in so many, since each step makes it anew
	probes           = 600 // searches that efforts are measured by
	neighbours       = 10  // of each
	confidenceErrors = 1.0 // standard errors of their recall that are allowed for
)

var (
	probeCodes   = threshold.Of("vecindex.probeCodes", 1_000_000_000, 300_000, 600_000) // codes that the probes may look at together
	furtherLists = threshold.Of("vecindex.furtherLists", 64, 2, 8)                      // that a further probe looks at, at least
)

var moveMost = threshold.Of("vecindex.moveMost", 1<<18, 128, 512)

var (
	moveRows  = threshold.Of("vecindex.moveRows", 1000, 16, 128) // rows that change their lists in one step, at least
	splitMost = threshold.Of("vecindex.splitMost", 8, 1, 4)      // lists that are split in one step, or fewer that are as long
)

// Work gives the next step worth doing, or ok = false.
func (x *Index) Work(load Load) (w Work, ok bool, err error) {
	v := x.View()
	open := v.lists.anyOpen()
	if w, ok, err = v.move(x.placing, load); ok || err != nil {
		return w, ok, err
	}
	x.placing = false
	if !open && v.lists.at(int(Plain)).size() < TrainRows {
		return Work{}, false, nil
	}
	if l := v.lists.at(int(Plain)); l.size() >= listRows && !v.isUnsplittable(l) { // with lists there, these rows are outside of all
		if w, ok, err = v.trainPlain(load); ok || err != nil {
			x.placing = ok
			return w, ok, err
		}
	}
	if !open {
		return Work{}, false, nil
	}
	if ops := v.dropEmptyOps(); len(ops) > 0 {
		return Work{What: "merge", Ops: ops}, true, nil
	}
	if w, ok, err = v.split(load); ok || err != nil {
		return w, ok, err
	}
	if l := v.mergeCandidate(); l != nil {
		return Work{What: "merge", Ops: []Op{v.closeListOp(l)}}, true, nil
	}
	if w, ok, err = x.review(v, load); ok || err != nil {
		return w, ok, err
	}
	if ok, err = x.needsCalibration(v, load); !ok || err != nil {
		return Work{}, false, err
	}
	x.beginCalibration()
	return v.calibrate(load)
}

// needsCalibration tells whether efforts are to be measured again: when rows are twice or half as many, when half of
// them were written, or a sixteenth and writing has ended. Rows of another kind need not be many to
// have their neighbours in more lists than others do; while they come, measuring would hold them up, so with
// each quarter it is only tried whether the efforts suffice for them. Efforts that a former version has
// measured, for one limit, are outdated too.
func (x *Index) needsCalibration(v *View, load Load) (bool, error) {
	if x.quiet.looks++; x.quiet.changed != v.changed {
		x.quiet.changed, x.quiet.looks = v.changed, 0
	}
	rows, were := v.Rows(), int(v.state.Rows)
	switch {
	case !v.state.byLimit(), v.countsLists(), rows > 2*were, rows < were/2, v.changed > (rows-1)/2, v.changed > rows/16 && x.quiet.looks >= restLooks:
		return true, nil
	case v.changed-x.validated.changed <= rows/4:
		return false, nil
	}
	enough, err := v.effortsSuffice(x.validated, load)
	x.validated = writeMark{v.changed, v.newest}
	return !enough, err
}

// restLooks is how often Work finds nothing written before writing counts as ended.
const restLooks = 3

// beginCalibration begins to count anew what is written, whatever the measuring finds: equal efforts
// are no reason to measure again.
func (x *Index) beginCalibration() {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.changed, x.validated, x.mu.calibrating = 0, writeMark{}, true
	c.publish()
}

// Rows is how many rows the index has.
func (v *View) Rows() int { return v.rows }

// Unlisted is how many of them lie in no list yet, or far outside of all: each is compared with every
// query.
func (v *View) Unlisted() int { return v.lists.at(int(Plain)).size() }

func (v *View) hasCentre(l *list) bool {
	at, _ := v.position(l.number)
	n := v.norms[at-int(FirstList)]
	return n == n
}

// mergeCandidate finds an open list that is not worth its centre, while there are others.
func (v *View) mergeCandidate() *list {
	var least *list
	open := 0
	for _, l := range v.lists.from(int(FirstList)) {
		if !l.open {
			continue
		}
		if open++; least == nil || l.size() < least.size() {
			least = l
		}
	}
	if open < 2 || least.size() >= mergeRows || open*listRowsFor(v.Rows()) < 2*v.Rows() {
		return nil
	}
	return least
}

// vectors reads the vectors of some of a list's rows: at least so many, and no more than training
// for all lists that it makes at once looks at.
func (v *View) vectors(l *list, least int, load Load) ([][]float32, error) {
	l, _, err := v.resident(l)
	if err != nil {
		return nil, err
	}
	var out [][]float32
	n := min(len(l.rows)/max(1, len(l.rows)/least), trainLists*sampled)
	for i := range n {
		x, ok, err := v.vector(l.rows[i*len(l.rows)/n], load)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, x)
		}
	}
	return out, nil
}

func (v *View) vector(r *row, load Load) ([]float32, bool, error) {
	if r.deleted.Load() != Never {
		return nil, false, nil
	}
	if x, ok := r.cachedVector(v.c.Dims); ok {
		return x, true, nil
	}
	x, ok, err := load(r.key, r.created)
	if ok && len(x) != v.c.Dims {
		return nil, false, fmt.Errorf("%w: a row of %d dimensions", ErrCorrupt, len(x))
	}
	if ok {
		v.x.cache.cacheVector(r, x)
	}
	return x, ok, err
}

// trainPlain makes the first lists.
func (v *View) trainPlain(load Load) (Work, bool, error) {
	l := v.lists.at(int(Plain))
	sample, err := v.vectors(l, sampleRows(l.size()), load)
	if err != nil {
		return Work{}, false, err
	}
	ops, err := v.NewLists(sample, l.size())
	if err != nil || !v.noteSplittable(l, len(ops) > 1) {
		return Work{}, false, err
	}
	return Work{What: "train", Ops: ops}, true, nil
}

// isUnsplittable tells whether a list had no better centres when it was looked at last, and has not changed
// much since.
func (v *View) isUnsplittable(l *list) bool {
	was, ok := v.x.unsplittable[l.number]
	return ok && 8*max(l.size()-was, was-l.size()) < max(was, 8*listRows)
}

// noteSplittable notes whether there are centres that tell the rows of a list apart.
func (v *View) noteSplittable(l *list, ok bool) bool {
	if delete(v.x.unsplittable, l.number); !ok {
		v.x.unsplittable[l.number] = l.size()
	}
	return ok
}

// NewLists trains lists for so many rows on a sample of their vectors.
func (v *View) NewLists(sample [][]float32, rows int) ([]Op, error) {
	centres, err := v.centresFor(sample, rows)
	if err != nil {
		return nil, err
	}
	return v.openListOps(centres), nil
}

func (v *View) centresFor(sample [][]float32, rows int) ([][]float32, error) {
	return v.c.train(sample, max(1, min(rows/listRowsFor(max(rows, v.Rows())), len(sample)/sampledMin)))
}

// openListOps makes a list of each centre.
func (v *View) openListOps(centres [][]float32) (ops []Op) {
	state := v.state
	state.Next = max(state.Next, FirstList)
	for _, c := range centres {
		ops = append(ops, Op{Key: ListKey(state.Next), Value: appendCentre(nil, c, true)})
		state.Next++
	}
	if !v.lists.anyOpen() { // every row is still to be placed, by all of them
		state.Reviewed = state.Next
	}
	return append(ops, Op{Key: StateKey(), Value: state.Append(nil)})
}

// closeListOp has a list take no more rows; those that it has will move.
func (v *View) closeListOp(l *list) Op {
	at, _ := v.position(l.number)
	return Op{Key: ListKey(l.number), Value: appendCentre(nil, v.centre(at), false)}
}

// dropEmptyOps removes the centres of closed lists that have no rows left.
func (v *View) dropEmptyOps() (ops []Op) {
	for _, l := range v.lists.from(int(FirstList)) {
		if !l.open && l.len() == 0 && v.hasCentre(l) {
			ops = append(ops, Op{Key: ListKey(l.number), Delete: true})
		}
	}
	return ops
}

// split puts new lists in the place of long ones. Several go together: each step that changes centres
// copies them all.
func (v *View) split(load Load) (Work, bool, error) {
	var centres [][]float32
	var closed []Op
	rows, splitRows := 0, splitRatio*listRowsFor(v.Rows())
	for _, l := range v.lists.from(int(FirstList)) {
		if !l.open || l.size() <= splitRows || v.isUnsplittable(l) {
			continue
		}
		sample, err := v.vectors(l, min(l.size(), trainLists*sampled), load)
		if err != nil {
			return Work{}, false, err
		}
		own, err := v.centresFor(sample, l.size())
		if err != nil {
			return Work{}, false, err
		}
		if !v.noteSplittable(l, len(own) > 1) {
			continue
		}
		centres, closed = append(centres, own...), append(closed, v.closeListOp(l))
		if rows += l.size(); rows >= splitMost*splitRows {
			break
		}
	}
	if len(closed) == 0 {
		return Work{}, false, nil
	}
	return Work{What: "split", Ops: append(v.openListOps(centres), closed...)}, true, nil
}

// move brings rows to where they are nearest: those of lists that take none any more and, if it is their
// turn, of the plain one.
func (v *View) move(plain bool, load Load) (Work, bool, error) {
	w := Work{What: "move"}
	for _, l := range v.lists.from(int(Plain)) {
		if l.number == Plain && !plain || l.number != Plain && l.open || l.size() == 0 {
			continue
		}
		var err error
		if w.Ops, err = v.appendMoves(w.Ops, l, load); err != nil {
			return Work{}, false, err
		}
		if len(w.Ops) >= moveRows {
			break
		}
	}
	return w, len(w.Ops) > 0, nil
}

// appendMoves appends the new entries of a list's rows, or of a part of them.
func (v *View) appendMoves(ops []Op, l *list, load Load) ([]Op, error) {
	l, _, err := v.resident(l)
	if err != nil {
		return nil, err
	}
	most := len(ops) + min(max(moveRows, l.size()/moveShare), moveMost)
	for _, r := range l.rows {
		if len(ops) == most {
			break
		}
		x, ok, err := v.vector(r, load)
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		value := v.place(x)
		if list, _ := binary.Uvarint(value); uint32(list) != l.number {
			ops = append(ops, Op{Key: []byte(r.key), Value: value, Time: r.created})
		}
	}
	return ops, nil
}
