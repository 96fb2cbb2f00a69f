package txn

import (
	"iter"
	"math/bits"

	"github.com/heliosdb/helios/internal/sql/tablelock"
)

// tableModes are the modes of locks on tables. PREPARE records store them, so ROW EXCLUSIVE and
// EXCLUSIVE keep the numbers that they have always had.
var tableModes = [tablelock.Count]Mode{5, 6, KeyShare, 7, 8, 9, Update, 10}

// OfTable returns the mode that stands for a table lock's.
func OfTable(m tablelock.Mode) Mode { return tableModes[m] }

// Table is the inverse of OfTable.
func (m Mode) Table() tablelock.Mode {
	for table, mode := range tableModes {
		if mode == m {
			return tablelock.Mode(table)
		}
	}
	return tablelock.RowExclusive
}

// modeSet is the modes in which a transaction holds a key. Of the row modes, which are ordered, it
// has only the strongest.
type modeSet uint16

const rowModes modeSet = 1<<(Update+1) - 1

// conflicts holds, for each mode, those that keep it out.
var conflicts = func() [16]modeSet {
	c := [16]modeSet{
		KeyShare:    1 << Update,
		Share:       1<<NoKeyUpdate | 1<<Update,
		NoKeyUpdate: 1<<Share | 1<<NoKeyUpdate | 1<<Update,
		Update:      rowModes,
	}
	for a := range tablelock.Count {
		for b := range tablelock.Count {
			if a.Conflicts().Has(b) {
				c[tableModes[a]] |= 1 << tableModes[b]
			}
		}
	}
	return c
}()

// covers reports whether the set makes a lock in a mode needless.
func (s modeSet) covers(m Mode) bool {
	if m <= Update {
		return (s&rowModes)>>m != 0
	}
	return s&(1<<m) != 0
}

// with returns the set with a mode that it does not cover.
func (s modeSet) with(m Mode) modeSet {
	if m <= Update {
		s &^= rowModes
	}
	return s | 1<<m
}

func (s modeSet) all() iter.Seq[Mode] {
	return func(yield func(Mode) bool) {
		for rest := s; rest != 0 && yield(Mode(bits.TrailingZeros16(uint16(rest)))); {
			rest &= rest - 1
		}
	}
}

// Writers lists the transactions that hold a table's lock in a mode in which they may change its rows.
func (l *Locks) Writers(key string) (ids []ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if lk := l.mu.locks[key]; lk != nil {
		for _, h := range lk.holders {
			if h.modes&(rowModes|1<<OfTable(tablelock.AccessExclusive)) != 0 {
				ids = append(ids, h.id)
			}
		}
	}
	return ids
}
