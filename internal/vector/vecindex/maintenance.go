package vecindex

import (
	"encoding/binary"
	"fmt"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Work is one small step of index maintenance, whose ops the owner logs and applies. The ops change no table row,
// so a step may be discarded, and a new primary resumes maintenance by calling [Index.Work].
type Work struct {
	What string // train, split, merge, move, review, adopt or measure
	// Ops are the changes to log. One with a Time replaces the version of that time; the others are new
	// versions.
	Ops []Op
}

// Load reads the vector of the row version committed at since. ok is false if the row has changed since.
type Load func(key string, since uint64) (v []float32, ok bool, err error)

// Sizes of maintenance steps.
const (
	moveShare        = 64  // a step moves one in this many rows of a long list, since each step rebuilds it
	probes           = 600 // searches in a calibration
	neighbours       = 10  // rows that each of them finds
	confidenceErrors = 1.0 // margin of their recall, in standard errors
)

var (
	probeCodes   = threshold.Of("vecindex.probeCodes", 1_000_000_000, 300_000, 600_000) // codes that all probes together may scan
	furtherLists = threshold.Of("vecindex.furtherLists", 64, 2, 8)                      // least number of lists that an extra probe visits
)

var moveMost = threshold.Of("vecindex.moveMost", 1<<18, 128, 512)

var (
	moveRows  = threshold.Of("vecindex.moveRows", 1000, 16, 128) // rows that a full step moves, at least
	splitMost = threshold.Of("vecindex.splitMost", 8, 1, 4)      // lists that one step splits, or fewer with as many rows
)

// Work returns the next maintenance step, or ok = false if none is due. In order of priority it moves rows,
// trains, splits and merges lists, reviews rows, and calibrates. The last two also take turns with splits.
func (x *Index) Work(load Load) (w Work, ok bool, err error) {
	v := x.View()
	open := v.lists.anyOpen()
	if w, ok, err = v.move(x.placing, x.turns.reusing(load)); ok || err != nil {
		return w, ok, err
	}
	x.placing, x.turns.sampled = false, nil
	if !open && v.lists.at(int(Plain)).size() < TrainRows {
		return Work{}, false, nil
	}
	if l := v.lists.at(int(Plain)); l.size() >= listRows && !v.isUnsplittable(l) { // if there are lists, these rows are outliers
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
	if w, ok, err = x.overdueWork(v, load); ok || err != nil {
		return w, ok, err
	}
	if w, ok, err = v.split(x.turns.keeping(load)); ok || err != nil {
		if ok {
			x.turns.noteSiblings(v.state.Next, lastOpened(w.Ops))
		}
		x.turns.beforeReview++
		x.turns.beforeCalibration++
		return w, ok, err
	}
	if l := v.mergeCandidate(); l != nil {
		return Work{What: "merge", Ops: []Op{v.closeListOp(l)}}, true, nil
	}
	if w, ok, err = x.review(v, load); ok || err != nil {
		return w, ok, err
	}
	x.turns.beforeReview = 0
	return x.calibrateIfDue(v, load, true)
}

// needsCalibration reports whether the efforts must be measured again: they are missing or in an earlier release's
// form, the rows have doubled or halved, half of them were written, or a sixteenth were and writing has stopped.
// Even a few rows of a new kind may have their neighbours in more lists. A calibration would slow ongoing writes,
// so each time another quarter of the rows is written it runs the cheaper effortsSuffice, and reports true if that
// check fails. idle says that no other work is due.
func (x *Index) needsCalibration(v *View, load Load, idle bool) (bool, error) {
	if x.quiet.looks++; x.quiet.changed != v.changed || !idle {
		x.quiet.changed, x.quiet.looks = v.changed, 0
	}
	switch rows := v.Rows(); {
	case !v.state.byLimit(), v.countsLists(), v.Outdated(), x.listsOutgrown(v, idle), v.changed > rows/16 && x.quiet.looks >= restLooks:
		return true, nil
	case v.changed-x.validated.changed <= rows/4:
		return false, nil
	}
	enough, err := v.effortsSuffice(x.validated, load)
	x.validated = writeMark{v.changed, v.newest}
	return !enough, err
}

// restLooks is the number of calls of Work without a write after which writing counts as stopped.
const restLooks = 3

// beginCalibration resets the count of versions written since calibration. Resetting it at the start prevents a
// calibration that leaves the efforts unchanged from being due again at once.
func (x *Index) beginCalibration() {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.changed, x.validated, x.mu.calibrating = 0, writeMark{}, true
	c.publish()
}

// Rows returns the number of live rows in the index.
func (v *View) Rows() int { return v.rows }

// Unlisted returns the number of live rows in the plain list, which every search compares exactly: those that
// have no list yet, and outliers.
func (v *View) Unlisted() int { return v.lists.at(int(Plain)).size() }

func (v *View) hasCentre(l *list) bool {
	at, _ := v.position(l.number)
	n := v.norms[at-int(FirstList)]
	return n == n
}

// mergeCandidate returns the smallest open list if it is too short to be worth its centre and the index has
// too many lists. Otherwise it returns nil.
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

// vectors returns an evenly spaced sample of a list's vectors, for training. It examines the wanted number of
// rows, but no more than trainLists*sampled.
func (v *View) vectors(l *list, wanted int, load Load) ([][]float32, error) {
	if wanted = min(wanted, trainLists*sampled); l.evicted {
		wanted = min(wanted, v.heldRowsMax())
	}
	var sample []*row
	seen := 0
	err := v.eachBatch(l, func(rows []*row, all int) error {
		for size := min(wanted, all); len(sample) < size; {
			at := len(sample)*all/size - seen
			if at >= len(rows) {
				break
			}
			sample = append(sample, rows[at])
		}
		seen += len(rows)
		return nil
	})
	if err != nil {
		return nil, err
	}
	var out [][]float32
	for r := range v.prefetching(sample) {
		x, ok, err := v.vector(r, load)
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

// trainPlain returns the step that trains new lists for the rows of the plain list.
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

// isUnsplittable reports whether the last training failed to split a list, and its size has changed little
// since.
func (v *View) isUnsplittable(l *list) bool {
	was, ok := v.x.unsplittable[l.number]
	return ok && 8*max(l.size()-was, was-l.size()) < max(was, 8*listRows)
}

// noteSplittable records for isUnsplittable the outcome ok of training on a list: whether it found centres that
// separate the list's rows. It returns ok.
func (v *View) noteSplittable(l *list, ok bool) bool {
	if delete(v.x.unsplittable, l.number); !ok {
		v.x.unsplittable[l.number] = l.size()
	}
	return ok
}

// NewLists trains centres for the given number of rows on a sample of their vectors, and returns the ops that
// open their lists.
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

// openListOps returns the ops that open a list for each centre and update the index's state.
func (v *View) openListOps(centres [][]float32) (ops []Op) {
	state := v.state
	state.Next = max(state.Next, FirstList)
	for _, c := range centres {
		ops = append(ops, Op{Key: ListKey(state.Next), Value: appendCentre(nil, c, true)})
		state.Next++
	}
	if !v.lists.anyOpen() { // no row is placed yet, so none needs a review
		state.Reviewed = state.Next
	}
	return append(ops, Op{Key: StateKey(), Value: state.Append(nil)})
}

// lastOpened returns the greatest number of a list among ops.
func lastOpened(ops []Op) (last uint32) {
	for _, op := range ops {
		last = max(last, binary.BigEndian.Uint32(op.Key[4:]))
	}
	return last
}

// closeListOp returns the op that closes a list to new rows. Later steps move its rows away.
func (v *View) closeListOp(l *list) Op {
	at, _ := v.position(l.number)
	return Op{Key: ListKey(l.number), Value: appendCentre(nil, v.centre(at), false)}
}

// dropEmptyOps returns the ops that delete the centres of closed lists without rows.
func (v *View) dropEmptyOps() (ops []Op) {
	for _, l := range v.lists.from(int(FirstList)) {
		if !l.open && l.len() == 0 && v.hasCentre(l) {
			ops = append(ops, Op{Key: ListKey(l.number), Delete: true})
		}
	}
	return ops
}

// split returns the step that replaces long lists by new ones. It splits several at once, because each step
// that changes centres copies them all.
func (v *View) split(load Load) (Work, bool, error) {
	var centres [][]float32
	var closed []Op
	rows, splitRows := 0, splitRatio*listRowsFor(v.Rows())
	for _, l := range v.lists.from(int(FirstList)) {
		if !l.open || l.size() <= splitRows || v.isUnsplittable(l) {
			continue
		}
		if len(closed) > 0 && (rows+l.size())*v.c.Dims > sampledFloatsMax { // its moves would read its rows again
			break
		}
		sample, err := v.vectors(l, v.splitSample(l), load)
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

// splitSample returns the number of rows on which a split of a list trains. That of a very long list, which is split many
// ways at once, is no larger than what its moves can reuse, unless the new lists need more.
func (v *View) splitSample(l *list) int {
	return max(TrainRows, sampledFloatsMax/v.c.Dims, 2*sampledMin*l.size()/listRowsFor(v.Rows()))
}

// move returns the step that moves rows to their nearest open lists: those of closed lists and, if plain is
// set, of the plain list.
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

// appendMoves appends new entries that move the rows of l, up to a step's limit, to their nearest open lists.
func (v *View) appendMoves(ops []Op, l *list, load Load) ([]Op, error) {
	most := len(ops) + min(max(moveRows, l.size()/moveShare), moveMost)
	err := v.eachBatch(l, func(rows []*row, _ int) error {
		for r := range v.prefetching(rows) {
			if len(ops) == most {
				return errEnough
			}
			x, ok, err := v.vector(r, load)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			value := v.place(x)
			if list, _ := binary.Uvarint(value); uint32(list) != l.number {
				ops = append(ops, Op{Key: []byte(r.key), Value: value, Time: r.created})
			}
		}
		return nil
	})
	return ops, err
}
