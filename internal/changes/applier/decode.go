package applier

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/jackc/pglogrepl"
)

// event is a message of the source.
type event struct {
	message pglogrepl.Message // nil for one that the reassembler has taken
	bytes   int
}

// keepalive reports the source's position between two transactions.
type keepalive pglogrepl.PrimaryKeepaliveMessage

func (*keepalive) Type() pglogrepl.MessageType { return pglogrepl.PrimaryKeepaliveMessageByteID }

// rowMessage is an insert, update or delete. pglogrepl's own decoder allocates twice for each value,
// and refuses a row without columns.
type rowMessage struct {
	kind          pglogrepl.MessageType
	relation      uint32
	before, after row
}

func (m *rowMessage) Type() pglogrepl.MessageType { return m.kind }

var errMalformed = errors.New("malformed message in the replication stream")

// decode returns a message that does not refer to data. Like pglogrepl, it panics if data is truncated.
func decode(data []byte) (pglogrepl.Message, error) {
	switch data = bytes.Clone(data); pglogrepl.MessageType(data[0]) {
	case pglogrepl.MessageTypeInsert, pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete:
		return decodeRows(data)
	case pglogrepl.MessageTypeTruncate: // pglogrepl allocates for the count before it reads the tables
		if int(binary.BigEndian.Uint32(data[1:])) > len(data)/4 {
			return nil, errMalformed
		}
	}
	return pglogrepl.Parse(data)
}

func decodeRows(data []byte) (*rowMessage, error) {
	m := &rowMessage{kind: pglogrepl.MessageType(data[0]), relation: binary.BigEndian.Uint32(data[1:])}
	if data = data[5:]; data[0] != pglogrepl.UpdateMessageTupleTypeNew {
		m.before, data = decodeRow(data[1:])
	}
	if m.kind != pglogrepl.MessageTypeDelete {
		m.after, data = decodeRow(data[1:])
	}
	if m.kind == pglogrepl.MessageTypeUpdate && m.before == nil { // the key is unchanged
		m.before = m.after
	}
	if len(data) > 0 {
		return nil, errMalformed
	}
	return m, nil
}

func decodeRow(data []byte) (r row, rest []byte) {
	r, data = make(row, binary.BigEndian.Uint16(data)), data[2:]
	for i := range r {
		if r[i].DataType, data = data[0], data[1:]; r[i].DataType == pglogrepl.TupleDataTypeText || r[i].DataType == pglogrepl.TupleDataTypeBinary {
			end := 4 + int(binary.BigEndian.Uint32(data))
			r[i].Data, data = data[4:end], data[end:]
		}
	}
	return r, data
}
