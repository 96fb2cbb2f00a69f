// Package notify implements LISTEN and NOTIFY.
//
// A transaction collects its notifications in a Batch, which its commit record stores as a version of
// Key. They are thereby atomic with the transaction, and survive a failover as it does. Each process
// with listeners has a Hub, which reads these versions from all shards in timestamp order.
// docs/format/notifications.md specifies the bytes.
package notify

import (
	"encoding/binary"

	"github.com/heliosdb/helios/types"
)

// The limits of channel and payload are PostgreSQL's.
const (
	maxChannelBytes = 63
	maxPayloadBytes = 7999
	maxBatchBytes   = 16 << 20

	// messageOverhead is what a notification counts beyond its texts, against the limits of batches and queues.
	messageOverhead = 16

	batchFormat = 1
)

// Message is one notification.
type Message struct{ Channel, Payload string }

func (m Message) size() int { return len(m.Channel) + len(m.Payload) + messageOverhead }

// Batch holds the distinct notifications of a transaction, oldest first. The zero value is empty.
type Batch struct {
	messages []Message
	has      map[Message]bool
	bytes    int
}

// Add appends a notification, unless the batch has an equal one.
func (b *Batch) Add(m Message) error {
	switch {
	case m.Channel == "":
		return types.Errorf("22023", "channel name cannot be empty")
	case len(m.Channel) > maxChannelBytes:
		return types.Errorf("22023", "channel name too long")
	case len(m.Payload) > maxPayloadBytes:
		return types.Errorf("22023", "payload string too long")
	case b.has[m]:
		return nil
	case b.bytes+m.size() > maxBatchBytes:
		return types.Errorf("54000", "the notifications of the transaction exceed %d MiB", maxBatchBytes>>20).
			WithHint("Send one notification for many rows, or commit more often.")
	}
	if b.has == nil {
		b.has = map[Message]bool{}
	}
	b.messages, b.has[m], b.bytes = append(b.messages, m), true, b.bytes+m.size()
	return nil
}

// Bytes estimates the memory of the batch, with that of its encoding.
func (b *Batch) Bytes() int64 { return int64(2*b.bytes + 128*len(b.messages)) }

// Messages returns the notifications, which the caller must not change.
func (b *Batch) Messages() []Message { return b.messages }

// Truncate keeps the first n notifications.
func (b *Batch) Truncate(n int) {
	for _, m := range b.messages[n:] {
		delete(b.has, m)
		b.bytes -= m.size()
	}
	b.messages = b.messages[:n]
}

// Encode returns the stored form of the batch, as sent by a session.
func (b *Batch) Encode(database types.OID, pid uint32) []byte {
	out := append(make([]byte, 0, b.bytes), batchFormat)
	out = binary.AppendUvarint(binary.AppendUvarint(out, uint64(database)), uint64(pid))
	for _, m := range b.messages {
		out = appendField(appendField(out, m.Channel), m.Payload)
	}
	return out
}

// Sent is a decoded batch.
type Sent struct {
	Database types.OID
	PID      uint32
	Messages []Message
}

// Decode is the inverse of Batch.Encode.
func Decode(batch []byte) (Sent, error) {
	d := decoder{rest: batch}
	if d.number() != batchFormat {
		return Sent{}, errMalformed()
	}
	s := Sent{Database: types.OID(d.number()), PID: uint32(d.number())}
	for len(d.rest) > 0 {
		s.Messages = append(s.Messages, Message{string(d.field()), string(d.field())})
	}
	return s, d.err
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// decoder reads numbers and fields. After an error, nothing is left to read.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.rest, d.err = nil, errMalformed()
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) field() (field []byte) {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.rest, d.err = nil, errMalformed()
		return nil
	}
	field, d.rest = d.rest[:n], d.rest[n:]
	return field
}

func errMalformed() error { return types.Errorf("XX001", "malformed notifications") }
