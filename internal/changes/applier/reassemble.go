package applier

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// reassembler turns pgoutput's blocks of transactions in progress into whole transactions in commit
// order. Nothing in it needs to survive a crash: the source sends a transaction again until its
// commit is confirmed. Like decode, it panics if a message is truncated.
type reassembler struct {
	work      *exec.Workspace
	open      map[uint32]*streamed // by transaction ID
	block     *streamed            // whose block is arriving
	committed *streamed            // that replay returns
}

// streamed is a transaction whose messages wait for its end.
type streamed struct {
	messages *exec.Spool
	first    map[uint32]int // of each subtransaction, the position of its first message
	undone   map[int]int    // the ends of ranges that were rolled back, by their first position
	replayed int
	commit   []byte
}

// spoolBytes is how much of one transaction stays in memory.
const spoolBytes = 1 << 20

var errUnknownStream = errors.New("the source continued a transaction that it has not begun")

// take returns the message to apply for one of the source, or nil for none. The caller must have
// exhausted replay.
func (a *reassembler) take(m []byte) ([]byte, error) {
	switch pglogrepl.MessageType(m[0]) {
	case pglogrepl.MessageTypeStreamStart:
		return nil, a.start(binary.BigEndian.Uint32(m[1:]), m[5] == 1)
	case pglogrepl.MessageTypeStreamStop:
		a.block = nil
		return nil, nil
	case pglogrepl.MessageTypeStreamAbort:
		a.abort(binary.BigEndian.Uint32(m[1:]), binary.BigEndian.Uint32(m[5:]))
		return nil, nil
	case pglogrepl.MessageTypeStreamCommit:
		return a.commit(m[1:5], m[5:])
	case pglogrepl.MessageTypeOrigin: // it has no transaction ID, and the applier ignores it
		return nil, nil
	}
	if a.block == nil {
		return m, nil
	}
	sub := binary.BigEndian.Uint32(m[1:])
	if _, seen := a.block.first[sub]; !seen {
		a.block.first[sub] = a.block.messages.Len()
	}
	return nil, a.block.messages.Add(types.Row{types.Bytes(slices.Concat(m[:1], m[5:]))})
}

func (a *reassembler) start(xid uint32, first bool) error {
	if first && a.work != nil && a.open[xid] == nil {
		spool := exec.NewSpool(exec.Memory{Work: a.work, Operator: spoolBytes})
		a.open[xid] = &streamed{messages: spool, first: map[uint32]int{}, undone: map[int]int{}}
	}
	if a.block = a.open[xid]; a.block == nil {
		return errUnknownStream
	}
	return nil
}

// abort drops a transaction, or everything since a subtransaction's first message.
func (a *reassembler) abort(xid, sub uint32) {
	if t := a.open[xid]; t == nil || sub == xid {
		t.close()
		delete(a.open, xid)
	} else if from, ok := t.first[sub]; ok {
		t.undone[from] = t.messages.Len()
		delete(t.first, sub)
	}
}

// commit returns a Begin message. The fields are those of a Commit: flags, LSN, end LSN and time.
func (a *reassembler) commit(xid, fields []byte) ([]byte, error) {
	if a.committed = a.open[binary.BigEndian.Uint32(xid)]; a.committed == nil {
		return nil, errUnknownStream
	}
	delete(a.open, binary.BigEndian.Uint32(xid))
	a.committed.commit = append([]byte{byte(pglogrepl.MessageTypeCommit)}, fields...)
	return slices.Concat([]byte{byte(pglogrepl.MessageTypeBegin)}, fields[1:9], fields[17:25], xid), nil
}

// replay returns the next message of the transaction that has committed, or nil after its Commit.
func (a *reassembler) replay() ([]byte, error) {
	t := a.committed
	if t == nil {
		return nil, nil
	}
	for t.undone[t.replayed] > t.replayed {
		t.replayed = t.undone[t.replayed]
	}
	if t.replayed == t.messages.Len() {
		t.close()
		a.committed = nil
		return t.commit, nil
	}
	row, err := t.messages.Row(t.replayed)
	if err != nil {
		return nil, err
	}
	t.replayed++
	return row[0].AsBytes(), nil
}

func (a *reassembler) close() {
	a.committed.close()
	for _, t := range a.open {
		t.close()
	}
}

func (t *streamed) close() {
	if t != nil {
		t.messages.Close() //nolint:errcheck // a temporary file
	}
}
