// Package copystatus defines the text in which the target of a move reports a copy to the reshard
// driver. The SQL functions helios.copy_status and helios.copy_reach return it.
package copystatus

import (
	"fmt"
	"strings"
)

// Status is the progress of a copy on its target.
type Status struct {
	State       State
	Rows, Bytes int64  // ingested so far
	Reached     uint64 // the source LSN up to which the copy would survive a failover of the target
	Cause       string // why a copy has failed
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

// diskFull begins the Cause of a copy for which the target lacks disk space.
const diskFull = "disk full: "

// DiskFullCause returns the Cause for such an error.
func DiskFullCause(err error) string { return diskFull + err.Error() }

// DiskFull reports whether the copy has failed for lack of disk space, and can go on once there is some.
func (s Status) DiskFull() bool { return strings.HasPrefix(s.Cause, diskFull) }

// Running reports whether the copy can still make progress.
func (s Status) Running() bool { return s.State != None && s.State != Failed }

// String returns the wire form: the fields, separated by spaces. Earlier releases ignore the cause.
func (s Status) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %d %d %d %s", s.State, s.Rows, s.Bytes, s.Reached, s.Cause))
}

// Parse is the inverse of Status.String.
func Parse(text string) (s Status, err error) {
	if _, err := fmt.Sscanf(text, "%s %d %d %d", &s.State, &s.Rows, &s.Bytes, &s.Reached); err != nil {
		return s, fmt.Errorf("copy status %q: %w", text, err)
	}
	if fields := strings.SplitN(text, " ", 5); len(fields) == 5 {
		s.Cause = fields[4]
	}
	return s, nil
}
