// Package copystatus defines the text in which the target of a move reports a copy to the reshard
// driver. The SQL functions helios.copy_status and helios.copy_reach return it.
package copystatus

import "fmt"

// Status is the progress of a copy on its target.
type Status struct {
	State       State
	Rows, Bytes int64  // ingested so far
	Reached     uint64 // the source LSN up to which the copy would survive a failover of the target
}

// State is the phase of a copy.
type State string

// The states of a copy.
const (
	None      State = "none"      // the target does not know the copy, or knew it in an earlier term
	Copying   State = "copying"   // the target fetches the existing rows
	Following State = "following" // the target applies the source's log
	Failed    State = "failed"    // the copy ended with an error
)

// Running reports whether the copy can still make progress.
func (s Status) Running() bool { return s.State != None && s.State != Failed }

// String returns the wire form: the four fields, separated by spaces.
func (s Status) String() string {
	return fmt.Sprintf("%s %d %d %d", s.State, s.Rows, s.Bytes, s.Reached)
}

// Parse is the inverse of Status.String.
func Parse(text string) (s Status, err error) {
	if _, err := fmt.Sscanf(text, "%s %d %d %d", &s.State, &s.Rows, &s.Bytes, &s.Reached); err != nil {
		return s, fmt.Errorf("copy status %q: %w", text, err)
	}
	return s, nil
}
