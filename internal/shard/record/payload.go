package record

import (
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// Decision is the payload that the coordinator shard logs to decide a distributed transaction.
// A commit carries the coordinator's own writes, and the participants that it has yet to notify.
type Decision struct {
	GID          string
	State        twophase.State
	Participants []twophase.ShardID
	Batch        []byte
}

// Encode returns the payload of a DECISION record.
func (d Decision) Encode() []byte {
	b := appendString(nil, d.GID)
	b = append(b, byte(d.State))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(d.Participants)))
	for _, p := range d.Participants {
		b = binary.LittleEndian.AppendUint16(b, p)
	}
	return append(b, d.Batch...)
}

// DecodeDecision is the inverse of Decision.Encode.
func DecodeDecision(b []byte) (d Decision, err error) {
	r := reader{b: b}
	d.GID = r.string()
	d.State = twophase.State(r.byte())
	for range r.uint16() {
		d.Participants = append(d.Participants, r.uint16())
	}
	d.Batch = r.b
	return d, r.err
}

// Prepared is the payload that a shard logs to prepare a transaction: as a participant in
// two-phase commit, or for a client's PREPARE TRANSACTION.
type Prepared struct {
	GID   string
	TxID  uint64
	Batch []byte
}

// Encode returns the payload of a PREPARE record.
func (p Prepared) Encode() []byte {
	b := appendString(nil, p.GID)
	b = binary.LittleEndian.AppendUint64(b, p.TxID)
	return append(b, p.Batch...)
}

// DecodePrepared is the inverse of Prepared.Encode.
func DecodePrepared(b []byte) (p Prepared, err error) {
	r := reader{b: b}
	p.GID, p.TxID = r.string(), r.uint64()
	p.Batch = r.b
	return p, r.err
}

// Resolution is the payload that ends a prepared transaction. The outcome is in the record
// header: its time is the commit timestamp, or 0 for an abort.
type Resolution struct{ GID string }

// Encode returns the payload of a RESOLVE record.
func (v Resolution) Encode() []byte { return appendString(nil, v.GID) }

// DecodeResolution is the inverse of Resolution.Encode.
func DecodeResolution(b []byte) (v Resolution, err error) {
	r := reader{b: b}
	v.GID = r.string()
	return v, r.err
}

// Heartbeat is the payload that an idle primary logs, so that its timestamp bounds keep
// advancing on standbys and survive a failover.
type Heartbeat struct {
	Ceiling hlc.Timestamp // the primary issues or promises no higher timestamp before the next heartbeat
	Closed  hlc.Timestamp // the primary issues no further timestamp at or below this one
	Horizon hlc.Timestamp // older reads are refused, because their versions may be collected
}

// Encode returns the payload of a HEARTBEAT record.
func (h Heartbeat) Encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(h.Ceiling))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.Closed))
	return binary.LittleEndian.AppendUint64(b, uint64(h.Horizon))
}

// DecodeHeartbeat is the inverse of Heartbeat.Encode.
func DecodeHeartbeat(b []byte) (h Heartbeat, err error) {
	r := reader{b: b}
	h.Ceiling, h.Closed, h.Horizon = hlc.Timestamp(r.uint64()), hlc.Timestamp(r.uint64()), hlc.Timestamp(r.uint64())
	return h, r.err
}

// Ownership is the payload that changes the state of units on a shard.
type Ownership struct {
	Version uint64        // of the cluster map that causes the change; 0 for a seal
	Floor   hlc.Timestamp // the shard issues only higher timestamps afterwards
	Units   []OwnedUnit
}

// OwnedUnit is the state of one unit on a shard.
type OwnedUnit struct {
	placement.Unit
	Epoch uint32
	State UnitState

	// Since is the timestamp of the record that set the state. The shard tracks it in memory; it
	// is not encoded.
	Since hlc.Timestamp
}

// UnitState determines which operations a shard serves for a unit.
type UnitState byte

// The states of a unit, in the order in which a move passes through them on its source.
const (
	UnitOwned    UnitState = 'o' // reads and writes
	UnitSealed   UnitState = 's' // reads only; writes wait for the move to end
	UnitReadsOff UnitState = 'r' // neither, until the cutover happens or is undone
	UnitGone     UnitState = 'g' // another shard owns the unit
)

// Encode returns the payload of an OWN, SEAL or READS_OFF record.
func (o Ownership) Encode() []byte {
	b := binary.LittleEndian.AppendUint64(nil, o.Version)
	b = binary.LittleEndian.AppendUint64(b, uint64(o.Floor))
	for _, u := range o.Units {
		b = binary.LittleEndian.AppendUint32(b, u.Space)
		b = binary.LittleEndian.AppendUint32(b, u.N)
		b = binary.LittleEndian.AppendUint32(b, u.Epoch)
		b = append(b, byte(u.State))
	}
	return b
}

// DecodeOwnership is the inverse of Ownership.Encode.
func DecodeOwnership(b []byte) (o Ownership, err error) {
	r := reader{b: b}
	o.Version, o.Floor = r.uint64(), hlc.Timestamp(r.uint64())
	for len(r.b) > 0 && r.err == nil {
		u := OwnedUnit{Unit: placement.Unit{Space: r.uint32(), N: r.uint32()}, Epoch: r.uint32(), State: UnitState(r.byte())}
		o.Units = append(o.Units, u)
	}
	return o, r.err
}

func appendString(b []byte, s string) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(len(s)))
	return append(b, s...)
}

// reader consumes fields from b. A missing field sets err and reads as zero, so that a decoder
// checks for an error once, at the end.
type reader struct {
	b   []byte
	err error
}

func (r *reader) take(n int) []byte {
	if len(r.b) < n {
		r.b, r.err = nil, ErrDamaged
		return make([]byte, min(n, 8))
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) byte() byte     { return r.take(1)[0] }
func (r *reader) uint16() uint16 { return binary.LittleEndian.Uint16(r.take(2)) }
func (r *reader) uint32() uint32 { return binary.LittleEndian.Uint32(r.take(4)) }
func (r *reader) uint64() uint64 { return binary.LittleEndian.Uint64(r.take(8)) }
func (r *reader) string() string { return string(r.take(int(r.uint16()))) }
