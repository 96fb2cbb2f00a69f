// Package history defines what shards store and send for the change stream: pins, which keep old
// row versions; the log of definitions; and windows, which are the versions between two timestamps.
// docs/format/changes.md specifies the bytes, and docs/internals/changes.md the design.
package history

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

// Pin is a named timestamp that garbage collection does not pass. Every shard stores all pins.
type Pin struct {
	Name     string        `json:"name"`
	Kind     Kind          `json:"kind"`
	At       hlc.Timestamp `json:"at"`
	MaxAgeMs int64         `json:"maxAgeMs"`         // the pin is lost when At is older than this
	Database types.OID     `json:"database"`         // in which it was created
	Plugin   string        `json:"plugin,omitempty"` // of a replication slot
	Lost     bool          `json:"lost,omitempty"`
	Rows     RowLSNs       `json:"rows,omitzero"` // of a replication slot, from protocol version 11 on

	// A temporary pin ends with its lease. Any other is leased only while a session reads it.
	Temporary bool  `json:"temporary,omitempty"`
	Lease     Lease `json:"lease,omitzero"`
}

// RowLSNs are the greatest positions that a slot has given to the rows up to its timestamp.
type RowLSNs struct {
	Odd  uint64 `json:"odd,omitempty"`
	Even uint64 `json:"even,omitempty"`
}

// Kind says what a pin is for.
type Kind string

// Kinds of pins.
const (
	Range    Kind = "range"    // the changes after it can be read
	Point    Kind = "point"    // the rows at it can be read
	Snapshot Kind = "snapshot" // a point that any role may import with SET TRANSACTION SNAPSHOT
)

// Lease names the one session that uses a pin. Its process renews the lease.
type Lease struct {
	Process string        `json:"process"` // differs at every start
	Session uint32        `json:"session"` // the backend PID
	Until   hlc.Timestamp `json:"until"`
}

// abandonedAfter is how long a temporary pin outlives its lease, which cannot be renewed while any
// shard fails over.
const abandonedAfter = time.Minute

// Age returns how far the pin is behind a timestamp.
func (p *Pin) Age(now hlc.Timestamp) time.Duration {
	return time.Duration(max(0, now.Millis()-p.At.Millis())) * time.Millisecond
}

// Abandoned reports whether the pin is temporary and its session is gone.
func (p *Pin) Abandoned(now hlc.Timestamp) bool {
	return p.Temporary && now.Millis() > p.Lease.Until.Millis()+abandonedAfter.Milliseconds()
}

// Holds reports whether the pin still keeps versions.
func (p *Pin) Holds(now hlc.Timestamp) bool {
	return !p.Lost && !p.Abandoned(now) && p.Age(now).Milliseconds() <= p.MaxAgeMs
}

// State is what a shard, or a whole cluster, knows about pins.
type State struct {
	Pins  []Pin         `json:"pins"`
	Now   hlc.Timestamp `json:"now"`
	Floor hlc.Timestamp `json:"floor"` // below it, versions were collected or lost in a failover
}

// Readable reports whether the history from a pin on is complete.
func (s State) Readable(p *Pin) bool { return p.Holds(s.Now) && p.At >= s.Floor }

// Find returns the pin with a name, or nil.
func (s State) Find(name string) *Pin {
	for i := range s.Pins {
		if s.Pins[i].Name == name {
			return &s.Pins[i]
		}
	}
	return nil
}

// Oldest returns the least timestamp that a pin holds, or hlc.Max.
func (s State) Oldest() hlc.Timestamp {
	oldest := hlc.Max
	for i := range s.Pins {
		if p := &s.Pins[i]; s.Readable(p) {
			oldest = min(oldest, p.At)
		}
	}
	return oldest
}

const lostMessage = "the requested changes are no longer available"

// IsLost reports whether an error is one of ErrLost. It may have come from a shard, which sends only
// the SQLSTATE and the message.
func IsLost(err error) bool {
	return types.CodeOf(err) == "55000" && types.AsError(err).Message == lostMessage
}

// ErrLost returns the error for history that can no longer be read; why is a whole sentence.
func ErrLost(why string) *types.Error {
	return types.Errorf("55000", lostMessage).WithDetail("%s", why).
		WithHint("Drop the slot or pin, create it again, and copy the data from its new snapshot.")
}

// Decode parses a JSON value of this package. It refuses fields that this version does not know.
func Decode[T Pin | State | Definition | Request](text []byte) (T, error) {
	var v T
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return v, types.Errorf("XX001", "cannot read a %T: %w", v, err)
	}
	return v, nil
}

// Encode is the inverse of Decode.
func Encode[T Pin | State | Definition | Request](v T) []byte {
	text, _ := json.Marshal(v) // the types have nothing that could fail
	return text
}
