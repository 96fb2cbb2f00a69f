package recheck

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/types"
)

// Run is the state machine of one holding run. It has no clock, store or network: its driver calls Lock for each row
// that the run has locked, End when the work has ended, and Next if End asks for another run.
//
// A shard that repeats a statement by itself drives one Run through all three. Under a router each shard calls Lock on a
// Run with the router's Rule, and the router calls End and Next on one with the sum of their reports.
type Run struct {
	At hlc.Timestamp // its snapshot
	Rule
	Earlier Held // from the run before
	Report  Report

	complete bool // it has locked all its rows
}

// Rule says which changed rows a run passes over. The zero value passes over none.
type Rule struct {
	Since   hlc.Timestamp // a row that has arrived after this time is held
	OnlyNew bool          // so is one that existed at Since
}

// Row describes a row that a run has locked.
type Row struct {
	Digest  uint64
	Counted bool          // the report has it already
	Age     Age           // needed only if Rule.NeedsAge
	Changed hlc.Timestamp // of its newest version, if that is above the snapshot

	// The rest is needed only for a changed row.
	Gone     bool // its newest version is a deletion
	Copied   bool // several shards have it, and they might pass over different rows
	Arrived  bool // a row may have moved to its key after Rule.Since
	Departed bool // a row may have moved from its key after the snapshot
}

// Age compares a row with the state at Rule.Since.
type Age uint8

// The ages of a row.
const (
	New     Age = iota // it did not exist
	Revised            // it existed, and has been written since
	Stable             // it has not been written since
)

// NeedsAge reports whether the rule looks at Row.Age.
func (r Rule) NeedsAge() bool { return r.OnlyNew && r.Since != 0 }

// Fate is what a statement does with a row that it has locked.
type Fate uint8

// The fates of a row.
const (
	Take Fate = iota // it changes or returns the row
	Hold             // it will run again, and only keeps the lock
	Pass             // it leaves the row out
)

// Outdated reports whether the run has met a changed row, and so only locks from now on.
func (r *Run) Outdated() bool { return r.Report.Newest != 0 }

// Lock adds a locked row to the report, and returns its fate.
func (r *Run) Lock(row Row) Fate {
	if !row.Counted {
		r.count(row)
	}
	switch {
	case row.Changed != 0 && r.passes(row):
		r.Report.Add(Report{Passed: row.Changed})
		return Pass
	case row.Changed != 0:
		r.Report.Add(Report{Newest: row.Changed, Departed: row.Departed})
	}
	if r.Outdated() {
		return Hold
	}
	return Take
}

// passes reports whether a changed row cannot be one that the run before has selected. Those are locked, or have moved.
func (r Rule) passes(row Row) bool {
	old := r.OnlyNew && row.Age != New
	return r.Since != 0 && !row.Copied && !row.Arrived && !old
}

func (r *Run) count(row Row) {
	counts := &r.Report
	if row.Changed != 0 {
		if !row.Gone {
			counts.Changed++
			counts.Keys.Changed += row.Digest
		}
		return
	}
	counts.Unchanged++
	counts.Keys.Unchanged += row.Digest
	switch {
	case !r.NeedsAge():
	case row.Age == Stable:
		counts.Kept++
		counts.Keys.Stable += row.Digest
	case row.Age == Revised:
		counts.Kept++
		counts.Keys.Revised += row.Digest
	}
}

// End reports whether the statement must run again, now that the run's work has ended with err. Otherwise its result or
// its error stands. With a nil error the run must have locked every row that it has selected, for the next relies on that.
func (r *Run) End(err error) (again bool) {
	if err != nil && !MayBeSpurious(err) {
		r.complete = false
		return false
	}
	if r.complete = err == nil; r.complete && r.lostChoice() {
		r.Report.Add(Report{Newest: r.Report.Passed, Departed: true})
	}
	return r.Outdated()
}

// lostChoice reports whether a complete run has passed a row over, and has selected other older rows than were held for
// it. The passed row may have taken the place of a held one, and the statement would change neither.
func (r *Run) lostChoice() bool {
	kept := r.Report.Keys.Stable
	if r.Earlier.WithChanged {
		kept += r.Report.Keys.Revised
	}
	differs := r.Report.Kept < r.Earlier.Rows || kept != r.Earlier.Keys
	return r.Report.Passed != 0 && r.Earlier.At != 0 && differs
}

var (
	// freshRuns is the number of holding runs after which a statement stays at a snapshot. Until then it takes newer ones,
	// which have all of each commit, and cost no writes.
	freshRuns = threshold.Of("recheck.freshRuns", 2, 1, 2)
	// runsPerSnapshot bounds the runs at one snapshot. As that ages, more of the rows that a run may newly select have changed.
	runsPerSnapshot = threshold.Of("recheck.runsPerSnapshot", 8, 2, 8)
)

// Next returns what an ended run passes to the next: nothing, unless it is complete.
func (r *Run) Next(shape Shape) Held {
	if !r.complete {
		return Held{}
	}
	h := Held{At: r.At, Departed: r.Report.Departed, Runs: r.Earlier.Runs + 1}
	due := h.Runs >= freshRuns && h.Runs%runsPerSnapshot != 0
	h.Stays = due && shape.Passing != PassAll && shape.MayStay
	if shape.Passing != PassNew {
		return h
	}
	h.Rows, h.Keys, h.WithChanged = r.Report.Unchanged, r.Report.Keys.Unchanged, !shape.FiltersByValues
	if h.WithChanged {
		h.Rows += r.Report.Changed
		h.Keys += r.Report.Keys.Changed
	}
	return h
}

// Held is what a complete holding run passes to the next. The zero value stands for no such run.
type Held struct {
	At       hlc.Timestamp // its snapshot
	Departed bool          // as in Report
	Rows     int64         // how many of its rows the next run must select, if it is to pass over others

	Keys        uint64 // the digest of those rows
	WithChanged bool   // they include the changed ones

	Runs int // complete holding runs so far
	// Stays asks for the next run to read at At too, apart from the newest versions of the changed rows that are held. The
	// engine clears it if it cannot do that.
	Stays bool
}

// Rule returns the rule of the next run, which reads at a snapshot.
func (h Held) Rule(snapshot hlc.Timestamp, p Passing) Rule {
	switch {
	case p == PassNone || h.Stays:
		return Rule{}
	case h.At == 0 || h.Departed || p == PassNew:
		return Rule{Since: h.At, OnlyNew: p == PassNew}
	}
	return Rule{Since: snapshot}
}

// Source is an exec.Source whose runs can hold rows.
type Source interface {
	// LocksFirst reports whether the run is to lock all rows before it changes any, because it expects to be repeated.
	LocksFirst() bool
	// Outdated is called between the two, and only if all rows are locked. It reports whether a row has changed, so that none is to be written.
	Outdated() (bool, error)
}

// MayBeSpurious reports whether a run may have failed with err only because it has left out its changed rows, or passed
// them on. A routine may raise any error, so that holds unless err is about a connection, the transaction, a resource or
// the system, or asks a router to try again.
func MayBeSpurious(err error) bool {
	code := types.CodeOf(err)
	return !slices.ContainsFunc(operational, func(prefix string) bool { return strings.HasPrefix(code, prefix) })
}

// operational has the beginnings of the SQLSTATEs that no row causes.
var operational = []string{"08", "25", "40", "53", "55P03", "57", "58", "72", "XX", "ZH"}
