package shard

import (
	"encoding/binary"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/wal"
)

// termMeta is the prefix of the meta keys that store the LSN and payload of each TERM_START record, by term.
// The payload says who became primary, and why.
const termMeta = "term/"

// TermStart is the log record that begins a primary's term.
type TermStart struct {
	Term uint32
	LSN  wal.LSN
	Note []byte // the record's payload, which only replication reads
}

func (t TermStart) put(b *storage.Batch) {
	b.PutMeta(binary.BigEndian.AppendUint32([]byte(termMeta), t.Term), append(binary.LittleEndian.AppendUint64(nil, uint64(t.LSN)), t.Note...))
}

// TermStarts returns the TERM_START records of all terms in the applied log, oldest first.
func (s *Shard) TermStarts() (out []TermStart, err error) {
	lo := []byte(termMeta)
	err = s.store().MetaRange(lo, tablecodec.PrefixEnd(lo), func(key, value []byte) error {
		if len(key) != len(lo)+4 || len(value) < 8 {
			return record.ErrDamaged
		}
		out = append(out, TermStart{
			Term: binary.BigEndian.Uint32(key[len(lo):]), LSN: wal.LSN(binary.LittleEndian.Uint64(value)), Note: append([]byte(nil), value[8:]...),
		})
		return nil
	})
	return out, err
}
