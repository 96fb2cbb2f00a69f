package router

// attemptState says how one attempt of a statement takes its snapshot and its locks. chooseAttempt selects
// the initial state. The zero value suits the router's internal work.
type attemptState struct {
	// pinSnapshot gathers the snapshot from all primaries before reading. That costs a round trip, but no
	// shard then asks for a restart because it has a newer version. Such an attempt reads only on primaries.
	pinSnapshot bool
	locking     lockStrategy
}

// lockStrategy is how an attempt acquires locks on several shards. write_optimistic.go gives the reasons.
//
// Within an attempt, lockPlain may become lockBrief, and lockUndoable may become lockOptimistic. When a shard
// refuses either of those, the following attempts are lockOrdered.
type lockStrategy uint8

const (
	// lockPlain waits for locks. It is for reads, and for writes that statement.canUndo rejects. A
	// transaction block locks shard by shard; an autocommit statement asks all shards at once, and runs
	// again after a deadlock.
	lockPlain lockStrategy = iota
	// lockUndoable is a write that may turn optimistic, but has not needed to so far.
	lockUndoable
	// lockOptimistic sends all its steps to all shards at once. Shards wait only briefly for a lock, and
	// then refuse with 55P03.
	lockOptimistic
	// lockBrief makes shards wait as briefly as lockOptimistic does, but only for one operation that decides by
	// itself to be optimistic: a cascade, DDL, or the insert of one row with its global index entries. It does
	// not permit the attempt's other steps to ignore the lock order.
	lockBrief
	// lockOrdered takes its locks in the order that prevents deadlocks, and waits for each.
	lockOrdered
)

// attemptFacts is all that the initial attemptState depends on.
type attemptFacts struct {
	writes   bool // the plan writes or locks rows
	volatile bool // it calls a volatile function
	nests    bool // its functions or triggers may run other statements
	tracked  bool // the session tracks the routines that it calls: exec.Env.Nested is set
	undoable bool // it writes, and statement.canUndo holds

	retryPinned  bool // an earlier attempt has asked for a pinned snapshot
	retryOrdered bool // an earlier optimistic attempt has failed
}

// attemptFacts describes the statement, which has not begun, after its earlier attempts.
func (s *statement) attemptFacts(earlier *attempts) attemptFacts {
	writes := !s.q.ReadOnly
	return attemptFacts{
		writes: writes, volatile: s.q.Volatile, nests: s.q.Nests, tracked: s.env.Nested != nil,
		undoable: writes && s.canUndo(), retryPinned: earlier.pin, retryOrdered: earlier.ordered,
	}
}

// chooseAttempt returns the state in which an attempt begins. The router cannot repeat the side effects of
// routines by itself, so a statement that may have some avoids restarts from the beginning.
func chooseAttempt(f attemptFacts) attemptState {
	routineEffects := f.tracked && f.writes || f.nests && f.volatile
	state := attemptState{pinSnapshot: f.retryPinned || routineEffects}
	switch {
	case f.retryOrdered || f.nests:
		state.locking = lockOrdered
	case f.undoable:
		state.locking = lockUndoable
	}
	return state
}

// optimistic reports whether shards refuse the attempt instead of waiting long for a lock.
func (a attemptState) optimistic() bool {
	return a.locking == lockOptimistic || a.locking == lockBrief
}

// mayBeOptimistic reports whether any step of the attempt may ignore the lock order.
func (a attemptState) mayBeOptimistic() bool {
	return a.locking == lockUndoable || a.locking == lockOptimistic
}

// ordered reports whether the attempt must follow the lock order, even in an autocommit statement.
func (a attemptState) ordered() bool { return a.locking == lockOrdered }

// tryOptimistic makes the rest of the attempt optimistic if mayBeOptimistic holds, and reports whether the
// attempt is lockOptimistic afterwards.
func (a *attemptState) tryOptimistic() bool {
	if a.locking == lockUndoable {
		a.locking = lockOptimistic
	}
	return a.locking == lockOptimistic
}

// setOptimistic turns brief lock waits on or off, without changing mayBeOptimistic. It leaves an ordered
// attempt as it is.
func (a *attemptState) setOptimistic(on bool) {
	switch {
	case a.ordered():
	case a.mayBeOptimistic() && on:
		a.locking = lockOptimistic
	case a.mayBeOptimistic():
		a.locking = lockUndoable
	case on:
		a.locking = lockBrief
	default:
		a.locking = lockPlain
	}
}
