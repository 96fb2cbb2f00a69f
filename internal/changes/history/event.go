package history

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Row versions hold only a transaction's net change of each row. For a published table, a shard also stores an
// event for each change: what happened, and its Order. An event repeats no value that the versions have.

// Order is the place of an event among those of its commit.
type Order struct {
	Tx   uint64 // random; it keeps apart the transactions that share a timestamp
	Step uint32 // counts the router's requests in the transaction
	// Call counts the batches of rows that the shard has written for the transaction. It is 0 in a joint step: one
	// batch that a router has spread over shards, which changes each row at most once.
	Call uint32
	// Position counts the events of a call. In a joint step it is one of the constants below.
	Position uint32
}

// Positions in a joint step, whose shards do not know of each other.
const (
	JointDelete = iota
	JointUpdate
	JointInsert
	// JointRows is the position of the first row that the router has numbered. Each takes two, for a deletion and
	// for the write that follows it.
	JointRows
)

// OrderBytes is the length of an encoded Order.
const OrderBytes = 20

// Append appends the order so that bytes sort as orders do.
func (o Order) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(dst, o.Tx), o.Step)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, o.Call), o.Position)
}

// DecodeOrder reads the OrderBytes that Append wrote.
func DecodeOrder(b []byte) Order {
	number := func(at int) uint32 { return binary.BigEndian.Uint32(b[at:]) }
	return Order{binary.BigEndian.Uint64(b), number(8), number(12), number(16)}
}

// Joint reports whether two events belong to one joint step.
func (o Order) Joint(with Order) bool {
	return o.Call == 0 && with.Call == 0 && o.Tx == with.Tx && o.Step == with.Step
}

// SameRow reports whether a delete at o and an insert at next are the halves of one update. A batch of deletes inserts
// nothing, so it is enough that they are neighbours in one call, or have one row's positions in a joint step.
func (o Order) SameRow(next Order) bool {
	numbered := o.Position >= JointRows && (o.Position-JointRows)%2 == 0
	o.Position++
	return o == next && (o.Call != 0 || numbered)
}

// What an event says has happened. It is the first byte of the event's value. After EventUpdate or EventDelete
// follows the stored row that it replaced, if the transaction itself had written that.
const (
	EventInsert  = 'I'
	EventUpdate  = 'U'
	EventDelete  = 'D'
	EventMessage = 'M'
)

// eventUnit stands for the unit in the key of an event's item. No row has it, and it sorts after all that rows have.
const eventUnit = math.MaxUint32

// AppendEventKey appends the key of an event's item, which sorts behind the items of its row. A message has table 0
// and no primary key. order is encoded.
func AppendEventKey(dst []byte, ts hlc.Timestamp, table types.OID, primaryKey, order []byte) []byte {
	dst = append(binary.BigEndian.AppendUint32(AppendHead(dst, ts, KindRow), uint32(table)), primaryKey...)
	return binary.BigEndian.AppendUint32(append(binary.BigEndian.AppendUint32(dst, eventUnit), order...), eventUnit)
}

// Event is an event's item.
type Event struct {
	Table      types.OID
	PrimaryKey []byte
	Order      Order
	Op         byte
	Rest       []byte // of its value; nil if that is only Op
}

// Event decodes the item; ok is false unless it is an event's.
func (it Item) Event() (e Event, ok bool) {
	const behindKey = 4 + OrderBytes // of what Row takes for the primary key
	if it.Kind() != KindRow || len(it.New) == 0 {
		return e, false
	}
	table, key, unit := it.Row()
	if unit != eventUnit || len(key) < behindKey {
		return e, false
	}
	e = Event{Table: table, PrimaryKey: key[:len(key)-behindKey], Order: DecodeOrder(key[len(key)-OrderBytes:]), Op: it.New[0]}
	if len(it.New) > 1 {
		e.Rest = it.New[1:]
	}
	return e, true
}

// Message is what pg_logical_emit_message adds to a transaction.
type Message struct {
	Database types.OID
	Prefix   string
	Content  []byte
}

// MessageBytesMax bounds a message's prefix and content together, so that its event fits into a log record.
const MessageBytesMax = 16 << 20

// Event returns the value of the message's event.
func (m Message) Event() []byte {
	b := binary.BigEndian.AppendUint32([]byte{EventMessage}, uint32(m.Database))
	return append(append(append(b, m.Prefix...), 0), m.Content...)
}

// DecodeMessage reads the Rest of a message's event.
func DecodeMessage(rest []byte) (Message, error) {
	prefix, content, ok := bytes.Cut(rest[min(4, len(rest)):], []byte{0})
	if !ok {
		return Message{}, errDamaged()
	}
	return Message{types.OID(binary.BigEndian.Uint32(rest)), string(prefix), content}, nil
}

// MessageWriter is a transaction that can commit messages.
type MessageWriter interface {
	// WriteMessage stores a message behind the transaction's changes so far. It returns a timestamp below the commit's.
	WriteMessage(ctx context.Context, m Message) (hlc.Timestamp, error)
}

// CommitLSN returns the position that PostgreSQL's clients see for the commit at a timestamp.
func CommitLSN(ts hlc.Timestamp) uint64 { return 4 * uint64(ts) }

// HasEvents reports whether the changes of a table get events, because a publication of cat's database has it.
func HasEvents(cat *catalog.Catalog, rel *catalog.Relation) bool {
	return slices.ContainsFunc(cat.Database().Publications, func(p catalog.Publication) bool {
		_, published := cat.Publishes(p, rel)
		return published
	})
}
