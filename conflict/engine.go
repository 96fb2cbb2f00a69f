// Package conflict merges concurrent changes of one row. It is pure: the outcome depends only on the
// three rows and their stamps, and not on which side is called ours.
package conflict

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/hlc"
)

// MergeEngine holds the rules of one table. The zero value is last-write-wins.
type MergeEngine struct {
	Strategy Strategy
	Columns  []Kind   // by position; columns beyond it are Plain
	Regions  []string // names by region number, to which a Home column refers
	Resolve  Func     // for Custom
}

// Strategy says how concurrent changes of a row are merged.
type Strategy string

// The strategies, by their names in SQL.
const (
	LastWriteWins Strategy = "last_write_wins" // the greater stamp wins
	BranchWins    Strategy = "branch_wins"     // the row's home region wins, or else the lower region number
	Merge         Strategy = "merge"           // column by column; the last write wins a column that both changed
	Custom        Strategy = "custom"          // Resolve decides; the last write wins if it fails
)

// Kind says how a column takes part in a merge.
type Kind uint8

// Kinds of columns. Only the Merge strategy treats Counter, Set and JSON specially.
const (
	Plain     Kind = iota
	Counter        // a number: the differences are added
	Set            // an array: the additions and removals of both sides apply
	JSON           // jsonb: objects are merged by key
	Home           // names the region that wins under BranchWins
	Generated      // computed from other columns, so never in conflict by itself
)

// Row holds values in PostgreSQL's text format; a nil value is NULL. A nil Row does not exist.
type Row []*string

// Equal reports whether two rows have the same values, or both do not exist.
func (r Row) Equal(other Row) bool { return slices.EqualFunc(r, other, same) }

func same(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

// Stamp orders writes: by the commit timestamp in their own region, then by that region's number.
// The zero Stamp stands for a write that every region has seen.
type Stamp struct {
	Time   hlc.Timestamp `json:"time"`
	Region int           `json:"region"`
}

// Version is a row as one write left it.
type Version struct {
	Row   Row
	Stamp Stamp
}

// Func computes the row that stands after two concurrent writes. base is nil if both were inserts.
// It must be deterministic, and must not change its arguments or the primary key.
type Func func(base, earlier, later Row) (Row, error)

// Outcome is the result of a merge.
type Outcome struct {
	Version
	Losers []Version // the sides whose change does not stand in full
	Err    error     // why Resolve was not used
}

// Merge combines the stored row, ours, with a change from base to theirs. All rows that exist must
// have the same length. A change of the stored row itself is no conflict, whatever the stamps say.
func (e *MergeEngine) Merge(base Row, ours, theirs Version) Outcome {
	earlier, later := ours, theirs
	if cmp.Or(cmp.Compare(ours.Stamp.Time, theirs.Stamp.Time), cmp.Compare(ours.Stamp.Region, theirs.Stamp.Region)) > 0 {
		earlier, later = theirs, ours
	}
	out, both := Outcome{Version: later}, ours.Row != nil && theirs.Row != nil
	switch {
	case e.equal(base, ours.Row):
		return Outcome{Version: theirs}
	case e.equal(base, theirs.Row):
		return Outcome{Version: ours}
	case e.Strategy == Merge && both: // even for equal rows: two increments are not one
		return e.mergeColumns(base, earlier, later)
	case e.Strategy == Custom && both:
		var row Row
		if row, out.Err = e.resolve(base, earlier.Row, later.Row); out.Err == nil {
			out.Row = row
		}
	case e.Strategy == BranchWins && earlier.Stamp.Time != 0:
		home := e.home(base, earlier.Row, later.Row)
		if a, b := earlier.Stamp.Region, later.Stamp.Region; b != home && (a == home || a < b) {
			out.Version = earlier
		}
	}
	for _, side := range []Version{earlier, later} {
		if !e.equal(side.Row, out.Row) {
			out.Losers = append(out.Losers, side)
		}
	}
	return out
}

func (e *MergeEngine) kind(column int) Kind {
	if column < len(e.Columns) {
		return e.Columns[column]
	}
	return Plain
}

func (e *MergeEngine) equal(a, b Row) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if e.kind(i) != Generated && !same(a[i], b[i]) {
			return false
		}
	}
	return true
}

// home returns the region that the first existing row names, or -1.
func (e *MergeEngine) home(rows ...Row) int {
	at := slices.Index(e.Columns, Home)
	for _, row := range rows {
		if at >= 0 && row != nil && row[at] != nil {
			return slices.Index(e.Regions, *row[at])
		}
	}
	return -1
}

// resolve calls the rule twice, which exposes one that reads a clock or draws random numbers.
func (e *MergeEngine) resolve(base, earlier, later Row) (row Row, err error) {
	if e.Resolve == nil {
		return nil, errors.New("the table has no rule")
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the rule panicked: %v", p)
		}
	}()
	if row, err = e.Resolve(base, earlier, later); err != nil {
		return nil, err
	}
	if len(row) != len(later) {
		return nil, fmt.Errorf("the rule returned %d columns instead of %d", len(row), len(later))
	}
	if again, err := e.Resolve(base, earlier, later); err != nil || !again.Equal(row) {
		return nil, errors.New("the rule is not deterministic")
	}
	return row, nil
}
