package memlimit

import (
	"slices"
	"sync"
	"sync/atomic"
)

// lentEighths is the part of its limit up to which loans may fill the heap. The rest is for garbage, and for what
// statements take before the next collection has the loans repaid.
const lentEighths = 7

// Borrower is a cache that can use memory beyond its share. Its methods must be safe for concurrent use.
type Borrower interface {
	Limit() int64 // its share
	Used() int64
	// Borrow limits Used to the greater of ceiling and the share, and evicts what exceeds that.
	Borrow(ceiling int64)
}

// Loan offers a Borrower the heap that the rest of the process leaves unused. Each garbage collection sets the
// ceiling anew. It stays 0 in a process that does not call both LimitHeap and KeepHeadroom.
type Loan struct {
	to       Borrower
	ceiling  atomic.Int64
	repaying atomic.Bool
}

var loans struct {
	sync.Mutex
	all []*Loan
}

// Lend returns a Loan, which the caller must renew when the borrower's needs may have changed, and close.
func Lend(to Borrower) *Loan {
	l := &Loan{to: to}
	loans.Lock()
	defer loans.Unlock()
	loans.all = append(loans.all, l)
	return l
}

// Renew tells the borrower its ceiling.
func (l *Loan) Renew() { l.to.Borrow(l.ceiling.Load()) }

// Close ends the loan.
func (l *Loan) Close() {
	loans.Lock()
	defer loans.Unlock()
	loans.all = slices.DeleteFunc(loans.all, func(o *Loan) bool { return o == l })
}

// reviewLoans divides the spare bytes of the live heap, which may be negative, among the borrowers, and has those repay that
// exceed their ceilings. It returns the bytes that they hold beyond their shares.
func reviewLoans(spare int64) (borrowed int64) {
	loans.Lock()
	defer loans.Unlock()
	for _, l := range loans.all {
		used := l.to.Used()
		l.ceiling.Store(used + spare/int64(len(loans.all)))
		own := max(0, used-l.to.Limit())
		if borrowed += own; own > 0 && spare < 0 && l.repaying.CompareAndSwap(false, true) {
			go func() { // an eviction waits for the applier, and the collector's hook must not
				defer l.repaying.Store(false)
				l.Renew()
			}()
		}
	}
	return borrowed
}
