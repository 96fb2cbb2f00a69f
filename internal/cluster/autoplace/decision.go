package autoplace

import (
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// State is how far a Decision has come.
type State string

// States, as helios.placement_decisions shows them. The last three are final.
const (
	Proposed  State = "proposed"
	Waiting   State = "waiting"
	Copying   State = "copying"
	Paused    State = "paused"
	Done      State = "done"
	Cancelled State = "cancelled" // the table is gone, has shrunk, or the user has placed it
	Failed    State = "failed"    // the change was refused
)

func (s State) open() bool { return s == Waiting || s == Copying || s == Paused }

// Decision gives one table another placement: a partitioned one with all its partitions, one by one.
type Decision struct {
	At       time.Time `json:"at"`
	Database string    `json:"database"`
	Name     string    `json:"name"` // of the table, at that time
	Table    types.OID `json:"table"`
	Strategy string    `json:"strategy"`
	Options  string    `json:"options"`
	Reason   string    `json:"reason"`
	Bytes    int64     `json:"bytes,omitempty"` // the table's size, if the decision rests on that
	// Again says that Helios has placed the table before.
	Again      bool                `json:"again,omitempty"`
	Candidates []advisor.Candidate `json:"candidates,omitempty"`

	State   State     `json:"state"`
	Since   time.Time `json:"since"`             // of the state
	Current types.OID `json:"current,omitempty"` // the table or partition that is being copied
	Aborts  int       `json:"aborts,omitempty"`  // of its copies
	Error   string    `json:"error,omitempty"`
}

// Log is the decisions, oldest first.
type Log struct {
	Decisions []Decision `json:"decisions"`
}

// closedKept bounds the decisions that are not open, since the log is one document.
const closedKept = 500

// trim drops the oldest decisions that are not open.
func (l *Log) trim() {
	extra := -closedKept
	for _, d := range l.Decisions {
		if !d.State.open() {
			extra++
		}
	}
	l.Decisions = slices.DeleteFunc(l.Decisions, func(d Decision) bool {
		if d.State.open() {
			return false
		}
		extra--
		return extra >= 0
	})
}

// movable returns the table, or those of its partitions, that Helios may take out of their group.
func movable(cat *catalog.Catalog, rel *catalog.Relation) []*catalog.Relation {
	return slices.DeleteFunc(advisor.Leaves(cat, rel), func(r *catalog.Relation) bool { return !r.Placement.Auto || r.Materialized() })
}

// sizeOf returns the bytes of a table's rows, by its statistics or those of its partitions.
func sizeOf(cat *catalog.Catalog, rel *catalog.Relation) (bytes int64) {
	for _, r := range advisor.Leaves(cat, rel) {
		if s := cat.Statistics(r.OID); s != nil {
			bytes += s.Bytes
		}
	}
	return bytes
}

// remaining returns the table, or those of its partitions, that the decision has yet to move. arrived reports
// whether one is placed as it says.
func (d *Decision) remaining(cat *catalog.Catalog, rel *catalog.Relation) (left []*catalog.Relation, arrived bool) {
	left = movable(cat, rel)
	for _, r := range advisor.Leaves(cat, rel) {
		switch _, options := advisor.Named(r); {
		case !d.Again:
			arrived = arrived || string(r.Placement.Strategy) == d.Strategy
		case r.Managed() && options == d.Options:
			arrived = true
		case r.Managed():
			left = append(left, r)
		}
	}
	return left, arrived
}

// follow brings a decision that is open or proposed up to date with the catalog.
func (d *Decision) follow(cat *catalog.Catalog, now time.Time) {
	rel, exists := cat.ByOID(d.Table)
	if !exists {
		d.enter(Cancelled, now)
		return
	}
	left, arrived := d.remaining(cat, rel)
	copied := slices.IndexFunc(left, func(r *catalog.Relation) bool {
		shadow, ok := cat.ByOID(r.Placement.Shadow)
		return ok && shadow.Transition.Automatic
	})
	switch {
	case copied >= 0:
		if d.Current = left[copied].OID; d.State != Paused {
			d.enter(Copying, now)
		}
	case len(left) == 0 && arrived && d.State != Proposed:
		d.enter(Done, now)
	case len(left) == 0, sizeOf(cat, rel) < d.Bytes/2:
		d.enter(Cancelled, now)
	case d.State == Copying || d.State == Paused:
		if slices.ContainsFunc(left, func(r *catalog.Relation) bool { return r.OID == d.Current }) {
			d.Aborts++
		} else {
			d.Aborts = 0 // one partition has arrived
		}
		d.enter(Waiting, now)
	}
}

func (d *Decision) enter(s State, now time.Time) {
	if d.State != s {
		d.State, d.Since = s, now
	}
	if s != Copying && s != Paused {
		d.Current = 0
	}
}

// The pause after an aborted copy is abortRest rounds, and doubles up to abortDoublings times. A table
// whose change was refused rests as long as the longest of these.
const (
	abortRest      = 6
	abortDoublings = 6
)

// rests reports whether the decision's table is to be left alone for now.
func (d *Decision) rests(now time.Time, round time.Duration) bool {
	doublings := min(d.Aborts-1, abortDoublings)
	if d.State == Failed {
		doublings = abortDoublings
	}
	return doublings >= 0 && now.Sub(d.Since) < abortRest*round<<doublings
}
