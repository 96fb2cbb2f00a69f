// Package tablelock has PostgreSQL's modes of table locks, and the part of those locks that lives
// in a router's memory (rule T28 of docs/internals/transactions.md).
package tablelock

import "strings"

// Mode is one of the eight modes, in PostgreSQL's order.
type Mode uint8

// The modes, and their number.
const (
	AccessShare Mode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	Count
)

// Set is a set of modes.
type Set uint8

// Has reports whether a mode is in the set.
func (s Set) Has(m Mode) bool { return s&(1<<m) != 0 }

var modes = [Count]struct {
	words, name string
	conflicts   Set
}{
	{"access share", "AccessShareLock", 0b1000_0000},
	{"row share", "RowShareLock", 0b1100_0000},
	{"row exclusive", "RowExclusiveLock", 0b1111_0000},
	{"share update exclusive", "ShareUpdateExclusiveLock", 0b1111_1000},
	{"share", "ShareLock", 0b1110_1100},
	{"share row exclusive", "ShareRowExclusiveLock", 0b1111_1100},
	{"exclusive", "ExclusiveLock", 0b1111_1110},
	{"access exclusive", "AccessExclusiveLock", 0b1111_1111},
}

// Parse reads a mode as LOCK TABLE or pg_locks spells it.
func Parse(text string) (Mode, bool) {
	for m := range Count {
		if strings.EqualFold(text, modes[m].words) || text == modes[m].name {
			return m, true
		}
	}
	return AccessExclusive, false
}

// String returns the mode's name in pg_locks.
func (m Mode) String() string { return modes[m].name }

// Conflicts returns the modes that cannot be held beside this one.
func (m Mode) Conflicts() Set { return modes[m].conflicts }

// BlocksWriters reports whether the mode conflicts with INSERT, UPDATE and DELETE.
func (m Mode) BlocksWriters() bool { return m.Conflicts().Has(RowExclusive) }

// Action is what a transaction does at a table's gate on a shard.
type Action string

// The actions.
const (
	Hold    Action = "hold" // queue, and keep the gate until the transaction ends
	TryHold Action = "try"  // the same, but fail with 55P03 instead of queueing
	Pass    Action = "pass" // queue, and keep nothing
)
