package txn

import "slices"

// lock is the entry of one key in the lock table.
type lock struct {
	holders []holder // in the order of their arrival, except among overflows
	queue   []*waiter
	room    [1]holder // of holders, mostly
}

type holder struct {
	id         ID
	modes      modeSet // that it has grips for
	overflowed modeSet // that its overflow has
}

// all returns the modes in which the transaction holds the key.
func (h holder) all() modeSet {
	if h.modes == 0 || h.overflowed > h.modes { // either is one row mode
		return h.overflowed
	}
	return h.modes
}

// of returns what id holds, or the zero value.
func (lk *lock) of(id ID) holder {
	for _, h := range lk.holders {
		if h.id == id {
			return h
		}
	}
	return holder{}
}

// modes returns what id holds outside its overflow; false for nothing.
func (lk *lock) modes(id ID) (modeSet, bool) {
	modes := lk.of(id).modes
	return modes, modes != 0
}

// holder returns the entry of id, which it adds if there is none.
func (lk *lock) holder(id ID) *holder {
	i := slices.IndexFunc(lk.holders, func(h holder) bool { return h.id == id })
	if i < 0 {
		i, lk.holders = len(lk.holders), append(lk.holders, holder{id: id})
	}
	return &lk.holders[i]
}

func (lk *lock) set(id ID, modes modeSet) { lk.holder(id).modes = modes }

func (lk *lock) drop(id ID) {
	lk.set(id, 0)
	lk.prune()
}

// prune removes the holders that hold nothing.
func (lk *lock) prune() {
	lk.holders = slices.DeleteFunc(lk.holders, func(h holder) bool { return h.all() == 0 })
}

// unused reports whether the table can forget the lock: nobody awaits it, and only overflows hold it.
func (lk *lock) unused() bool {
	return len(lk.queue) == 0 && !slices.ContainsFunc(lk.holders, func(h holder) bool { return h.modes != 0 })
}
