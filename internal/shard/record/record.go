// Package record encodes and decodes the payloads of a shard's write-ahead log records.
//
// docs/format/records.md specifies the formats. Integers are little-endian; a string is a u16
// length followed by its bytes. Decoded values point into the payload, which the caller must not
// modify while it uses them.
package record

import (
	"errors"
	"fmt"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// ErrDamaged reports a payload that is truncated or has an impossible length.
var ErrDamaged = errors.New("the payload of a log record is damaged")

// Txn is the transactional content of a log record, whatever its payload format.
type Txn struct {
	GID          string             // of a PREPARE, DECISION or RESOLVE record
	State        twophase.State     // of a DECISION record
	Participants []twophase.ShardID // of a DECISION record
	Batch        *storage.Batch     // the writes; nil if the record type carries none
}

// Decode unpacks a record that writes rows or ends a transaction. For any other record type it
// returns the zero Txn. Callers switch on the record type to learn when the writes take effect:
// those of a PREPARE record wait for its RESOLVE record.
func Decode(rec wal.Record) (Txn, error) {
	var t Txn
	batch := rec.Payload
	switch rec.Type {
	case wal.TypeTxn, wal.TypeIngest, wal.TypeDrop:
	case wal.TypePrepare:
		p, err := DecodePrepared(rec.Payload)
		if err != nil {
			return Txn{}, err
		}
		t.GID, batch = p.GID, p.Batch
	case wal.TypeDecision:
		d, err := DecodeDecision(rec.Payload)
		if err != nil {
			return Txn{}, err
		}
		t.GID, t.State, t.Participants, batch = d.GID, d.State, d.Participants, d.Batch
	case wal.TypeResolve:
		r, err := DecodeResolution(rec.Payload)
		return Txn{GID: r.GID}, err
	default:
		return Txn{}, nil
	}
	var err error
	t.Batch, err = storage.DecodeBatch(batch)
	return t, err
}

// partSeparator separates a transaction's GID from a part number. No GID contains it.
const partSeparator = "\x00"

// PartGID returns the GID under which part n of a large transaction is prepared. The number is
// zero-padded, so that the GIDs sort in the order of the parts.
func PartGID(gid string, n int) string { return fmt.Sprintf("%s%s%08d", gid, partSeparator, n) }

// WholeGID returns the GID of the transaction that a part belongs to. It returns any other GID
// unchanged.
func WholeGID(gid string) string {
	whole, _, _ := strings.Cut(gid, partSeparator)
	return whole
}
