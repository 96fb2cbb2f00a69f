package recheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Source is an exec.Source whose runs can hold rows.
type Source interface {
	// LocksFirst reports whether the run is to lock all rows before it changes any, because it expects to be repeated.
	LocksFirst() bool
	// Outdated is called between the two. It reports whether a row has changed, so that none is to be written.
	Outdated() (bool, error)
}

// Report describes the rows that a holding run has met.
type Report struct {
	Newest   hlc.Timestamp // of the changed ones that it holds, or 0; the next run must read at or above it
	Departed bool          // one of those may be at another key now
	Passed   hlc.Timestamp // the newest change of a row that it has passed over, or 0

	Unchanged int64 // rows that it has locked
	Changed   int64 // the same, without those that are gone
	Kept      int64 // those of Unchanged that existed in the run before; counted only under PassNew

	Keys Digests
}

// Digests tell sets of rows apart, which counts do not. Each is the sum of the Digest of some rows.
type Digests struct {
	Unchanged, Changed uint64 // of the rows that Report counts under these names
	Stable, Revised    uint64 // of its kept rows without, and with, a change since the snapshot of the run before
}

// Digest returns the contribution of the row at a key to Digests.
func Digest(key []byte) uint64 { return xxhash.Sum64(key) }

// Add widens r to cover the rows of another shard.
func (r *Report) Add(more Report) {
	r.Newest, r.Departed, r.Passed = max(r.Newest, more.Newest), r.Departed || more.Departed, max(r.Passed, more.Passed)
	r.Unchanged, r.Changed, r.Kept = r.Unchanged+more.Unchanged, r.Changed+more.Changed, r.Kept+more.Kept
	a, b := r.Keys, more.Keys
	r.Keys = Digests{a.Unchanged + b.Unchanged, a.Changed + b.Changed, a.Stable + b.Stable, a.Revised + b.Revised}
}

// Lost reports whether a run that has locked all its rows has passed one over, and has selected other older rows than were
// held for it. The passed row may have taken the place of a held one, and the statement would change neither.
// A shard has no Held for the run of a router, which judges the reports of all.
func (r *Report) Lost(held Held) bool {
	kept := r.Keys.Stable
	if held.WithChanged {
		kept += r.Keys.Revised
	}
	return r.Passed != 0 && held.At != 0 && (r.Kept < held.Rows || kept != held.Keys)
}

// Retract makes the run one that has met changed rows, and holds those that it has passed over.
func (r *Report) Retract() { r.Newest, r.Departed = max(r.Newest, r.Passed), true }

var (
	// freshRuns is the number of holding runs after which a statement stays at a snapshot. Until then it takes newer ones,
	// which have all of each commit, and cost no writes.
	freshRuns = threshold.Of("recheck.freshRuns", 2, 1, 2)
	// runsPerSnapshot bounds the runs at one snapshot. As that ages, more of the rows that a run may newly select have changed.
	runsPerSnapshot = threshold.Of("recheck.runsPerSnapshot", 8, 2, 8)
)

// Held returns what a complete run of a plan at a snapshot passes to the next. earlier is what it has got itself.
func (r *Report) Held(root ir.Node, snapshot hlc.Timestamp, earlier Held) Held {
	h, passing := Held{At: snapshot, Departed: r.Departed, Runs: earlier.Runs + 1}, PassingOf(root)
	h.Stays = h.Runs >= freshRuns && h.Runs%runsPerSnapshot != 0 && passing != PassAll && mayStay(root)
	if passing != PassNew {
		return h
	}
	if h.Rows, h.Keys = r.Unchanged, r.Keys.Unchanged; !filtersByValues(root) {
		h.Rows, h.Keys, h.WithChanged = h.Rows+r.Changed, h.Keys+r.Keys.Changed, true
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

// Since returns the time after which a row must not have arrived, if a run at a snapshot is to pass it over. Under PassNew
// the row must not have existed then either. It is 0 if the run may pass over nothing.
func (h Held) Since(snapshot hlc.Timestamp, p Passing) hlc.Timestamp {
	if p == PassNone || h.Stays {
		return 0
	}
	if h.At == 0 || h.Departed || p == PassNew {
		return h.At
	}
	return snapshot
}

// Parameter is where a shard sends its Report to a router.
const Parameter = "helios.stale"

// Text returns the value of Parameter for the run at a snapshot.
func (r *Report) Text(snapshot hlc.Timestamp) string {
	return fmt.Sprintf("%d %d %t %d %d %d %d %d %d %d %d", uint64(snapshot), uint64(r.Newest), r.Departed, uint64(r.Passed),
		r.Unchanged, r.Changed, r.Kept, r.Keys.Unchanged, r.Keys.Changed, r.Keys.Stable, r.Keys.Revised)
}

// ParseReport reads a value of Parameter. A connection keeps that, so one of another snapshot stands for no rows.
func ParseReport(text string, snapshot hlc.Timestamp) (r Report) {
	var at hlc.Timestamp
	const required = 7 // older shards send no digests
	n, _ := fmt.Sscan(text, &at, &r.Newest, &r.Departed, &r.Passed, &r.Unchanged, &r.Changed, &r.Kept,
		&r.Keys.Unchanged, &r.Keys.Changed, &r.Keys.Stable, &r.Keys.Revised)
	if n < required || at != snapshot {
		return Report{}
	}
	return r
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
