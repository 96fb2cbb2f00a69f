package vecstore

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// An order outlives its process in three layers, each of which continues the one before:
//
//   - Its file has a checkpoint of its members. A header in the store's derived data names the checkpoint.
//   - A journal in the derived data has the members and ends that notes have been resolved to since.
//   - The notes that the journal does not cover are in the derived data too (orders_notes.go).
//
// Derived data become durable in the order of their writes, and with the records. So whatever a crash leaves of them
// describes the rows that it leaves, and the applier notes the others again when it replays the log.

// orderID names one build of an order on one node.
type orderID uint64

func (id orderID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Keys of the derived data of orders.
const (
	ordersPrefix  = "o"
	positionKey   = "oa" // the log position up to which the applier has stored notes
	headersPrefix = "oh"
	dataPrefix    = "od"

	journalKind = 'j'
	notesKind   = 'n'
)

func (id orderID) headerKey() []byte {
	return binary.BigEndian.AppendUint64([]byte(headersPrefix), uint64(id))
}

func (id orderID) dataKey(kind byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64([]byte(dataPrefix), uint64(id)), kind), number)
}

// erase adds to a batch the deletion of all derived data of the order.
func (id orderID) erase(b *storage.Batch) {
	b.Delete(id.headerKey())
	b.DeleteRange(id.dataKey(0, 0), id.dataKey(0xff, 0))
}

func encodePosition(p storage.Position) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(p.Term)), uint64(p.LSN))
}

// checkpointVersion is the format of headers, files, journals and notes. A node builds an order of another version anew.
const checkpointVersion = 2

// orderHeader describes an order's checkpoint.
type orderHeader struct {
	Version     int             `json:"version"`
	Definition  orderDefinition `json:"definition"`
	Columns     int             `json:"columns"` // that the fingerprint covers
	Fingerprint []byte          `json:"fingerprint"`
	Floor       uint64          `json:"floor"`
	Notes       uint64          `json:"notes"` // the checkpoint covers those below
	Units       unitCounts      `json:"units"`
	Directory   []page          `json:"directory"`
	Members     []page          `json:"members"`
}

func (h *orderHeader) pages() []page { return slices.Concat(h.Directory, h.Members) }

// A checkpoint is due when the journal has journalBytesMin, and a member for every membersPerJournaled of the order.
var journalBytesMin = threshold.Of("vecstore.journalBytesMin", 16<<20, 1<<10, 256<<10)

const (
	membersPerJournaled = 16
	journaledBytesMax   = 4 << 10 // so many bytes count as a member, since notes of excluded rows yield none
	storedNoteBytes     = 32
)

// orderJournal is the state of an order's journal.
type orderJournal struct {
	// noteQueue.resolving guards these.
	active  bool // the order is built
	pending []byte
	entries int // since the last checkpoint

	// These belong to the order's goroutine.
	segments uint64 // the number of the last
	bytes    int    // since the last checkpoint
	notes    uint64 // it covers those below
}

// add appends a member's codes, an end of endBytes, or a renewal of renewalBytes.
func (j *orderJournal) add(key, coded []byte) {
	if j.active {
		j.pending = append(binary.AppendUvarint(binary.AppendUvarint(j.pending, uint64(len(key))), uint64(len(coded))), key...)
		j.pending, j.entries = append(j.pending, coded...), j.entries+1
	}
}

// persist stores the pending entries of a built order's journal, and takes a checkpoint if one is due.
func (r *order) persist() error {
	j := &r.journal
	r.notes.resolving.Lock()
	pending, entries, notes, first := j.pending, j.entries, r.notes.firstUnresolved(), !j.active
	j.pending, j.active = nil, true
	lost := r.notes.lost.Load() // it may have dropped notes that it has not resolved
	if r.notes.resolving.Unlock(); lost {
		return errOrderObsolete
	}
	j.bytes += len(pending) + storedNoteBytes*int(notes-j.notes)
	if long := j.bytes >= journalBytesMin && max(entries, j.bytes/journaledBytesMax)*membersPerJournaled >= r.members(); first || long {
		return r.checkpoint(notes)
	}
	if len(pending) == 0 && notes == j.notes {
		return nil
	}
	var b storage.Batch
	j.segments, j.notes = j.segments+1, notes
	b.Put(r.notes.id.dataKey(journalKind, j.segments), append(binary.BigEndian.AppendUint64(nil, notes), pending...))
	return r.store.WriteDerived(&b)
}

func (r *order) members() int {
	members, _ := r.codes.Size()
	return members
}

// checkpoint replaces the journal, and the notes below a number, by a checkpoint. If the order cannot have one now, it
// discards them all the same, and the order then ends with its process.
func (r *order) checkpoint(notes uint64) error {
	id, header, b := r.notes.id, &orderHeader{}, new(storage.Batch)
	b.DeleteRange(id.dataKey(journalKind, 0), id.dataKey(journalKind+1, 0))
	b.DeleteRange(id.dataKey(notesKind, 0), id.dataKey(notesKind, notes))
	if r.layout.volatile || r.host.SpareBytes() < 2*r.codes.UnsavedBytes() {
		b.Delete(id.headerKey())
	} else {
		var err error
		if header, err = r.save(notes); err != nil {
			return err
		}
		text, _ := json.Marshal(header) // none of its types can fail
		b.Put(id.headerKey(), text)
	}
	if err := r.publish(b); err != nil {
		return err
	}
	if err := r.store.Flush(); err != nil {
		return err
	}
	r.spill.replaceCheckpoint(header.pages())
	r.notes.resolving.Lock()
	defer r.notes.resolving.Unlock()
	r.journal.entries, r.journal.bytes, r.journal.notes = 0, 0, notes
	return nil
}

// save makes a checkpoint durable in the order's file, and returns its header.
func (r *order) save(notes uint64) (*orderHeader, error) {
	members := &pageWriter{spill: r.spill}
	if err := r.codes.Save(members); err != nil {
		return nil, err
	}
	if err := members.flush(); err != nil {
		return nil, err
	}
	directory, err := r.spill.writeDirectory()
	if err != nil {
		return nil, err
	}
	columns := len(r.layout.t.Rel.Columns)
	return &orderHeader{
		Version: checkpointVersion, Definition: r.layout.definition(), Columns: columns, Fingerprint: r.layout.fingerprint(columns),
		Floor: r.floor.Load(), Notes: notes, Units: r.units.snapshot(), Directory: directory, Members: members.pages,
	}, r.spill.mu.file.SyncData()
}

// publish writes a change of the order's header between two records, unless the applier has given the order up.
func (r *order) publish(b *storage.Batch) error {
	defer r.host.PauseApply()()
	if r.notes.lost.Load() {
		return errOrderObsolete
	}
	b.Put([]byte(positionKey), encodePosition(r.store.Applied()))
	return r.store.WriteDerived(b)
}

// storeNotes adds to the derived changes of the records up to a position what keeps the stored orders current. It
// reports whether there are any orders. Only the applier calls it.
func (o *Orders) storeNotes(derived *storage.Batch, position storage.Position) bool {
	tables := o.byTable()
	if len(tables) == 0 {
		return false
	}
	for r := range tables.all {
		if r.notes.store(derived); r.notes.lost.Load() {
			derived.Delete(r.notes.id.headerKey())
		}
	}
	derived.Put([]byte(positionKey), encodePosition(position))
	return true
}

// applied follows storeNotes when the store has the records.
func (o *Orders) applied() {
	for r := range o.byTable().all {
		r.notes.applied()
	}
}

// load reads the order's checkpoint and journal.
func (r *order) load(h *orderHeader) error {
	if err := r.spill.open(); err != nil {
		return err
	}
	parts, err := r.spill.readDirectory(h.Directory)
	if err != nil {
		return err
	}
	r.spill.adopt(parts, h.pages())
	if err := r.codes.Load(&pageReader{file: r.spill.mu.file, pages: h.Members}); err != nil {
		return err
	}
	id, j := r.notes.id, &r.journal
	return r.store.EachDerived(id.dataKey(journalKind, 0), id.dataKey(journalKind+1, 0), func(_, segment []byte) error {
		j.bytes += len(segment)
		for rest := segment[8:]; len(rest) > 0; {
			keyBytes, n := binary.Uvarint(rest)
			codedBytes, m := binary.Uvarint(rest[max(n, 0):])
			if n <= 0 || m <= 0 || uint64(len(rest)-n-m) < keyBytes+codedBytes {
				return vecindex.ErrCorrupt
			}
			rest = rest[n+m:]
			r.enter(rest[:keyBytes], rest[keyBytes:][:codedBytes])
			if rest, j.entries = rest[keyBytes+codedBytes:], j.entries+1; j.entries%(8*orderStepRows) == 0 {
				if err := r.tidy(); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
