package vecstore

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// A backfill logs its position after the entries up to there, so any node that has the position has those too. Rows that are
// written later bring their own entries. After a restart or a failover the backfill therefore resumes there.

// backfillTag begins the key of a backfill's position, which ends with the index's storage id.
const backfillTag = 'B'

// batchesPerPosition is the number of batches after which a backfill logs its position.
var batchesPerPosition = threshold.Of("vecstore.batchesPerPosition", 8, 1, 2)

// position is how far a backfill has come.
type position struct {
	// state is the commit time of the index's state. Whatever empties the index writes that again, and so voids the position.
	state                 hlc.Timestamp
	total, done, excluded int64
	last                  []byte // the key of the last row that has its entry, without the table's prefix
}

const positionHeader = 4 * 8

func backfillKey(index catalog.StorageID) []byte {
	return binary.BigEndian.AppendUint32([]byte{backfillTag}, uint32(index))
}

func (p position) encode() (value []byte) {
	for _, n := range []uint64{uint64(p.state), uint64(p.total), uint64(p.done), uint64(p.excluded)} {
		value = binary.LittleEndian.AppendUint64(value, n)
	}
	return append(value, p.last...)
}

// decodePosition returns the zero position for a value that is too short.
func decodePosition(value []byte) position {
	if len(value) <= positionHeader {
		return position{}
	}
	number := func(i int) int64 { return int64(binary.LittleEndian.Uint64(value[8*i:])) }
	return position{hlc.Timestamp(number(0)), number(1), number(2), number(3), slices.Clone(value[positionHeader:])}
}

// storedPosition returns the position from which the backfill goes on. Its last is nil if the backfill is to begin, and its
// state 0 if the index has no state yet.
func (b *backfill) storedPosition() (position, error) {
	store := b.v.host.Store()
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	state, ok, err := sn.Get(append(tablecodec.IndexPrefix(b.x.StorageID()), vecindex.StateKey()...))
	if !ok || err != nil {
		return position{}, err
	}
	stored, ok, err := sn.Get(backfillKey(b.x.StorageID()))
	if p := decodePosition(stored.Value); ok && p.state == state.Time {
		return p, err
	}
	return position{state: state.Time}, err
}

// logPosition counts a batch whose last row has a key, and logs the position if that is due.
func (b *backfill) logPosition(ctx context.Context, last []byte) error {
	if b.batches++; b.state == 0 || b.batches%batchesPerPosition != 0 {
		return nil
	}
	var batch storage.Batch
	batch.Put(backfillKey(b.x.StorageID()), position{b.state, b.Total.Load(), b.Done.Load(), b.excluded, last}.encode())
	return b.v.host.LogBatch(ctx, &batch)
}

// dropPositions deletes the position of a backfill that has ended, and those of indexes that were dropped while theirs did
// not run.
func (b *backfill) dropPositions(ctx context.Context) error {
	store := b.v.host.Store()
	sn := store.Snapshot(store.Visible(), skipIntents)
	unfinished := map[string]bool{}
	for _, rel := range b.v.host.Catalog().VectorIndexed() { // after the snapshot, so that it has the index of each position
		for _, x := range rel.Indexes {
			unfinished[string(backfillKey(x.StorageID()))] = x.StorageID() != b.x.StorageID()
		}
	}
	var batch storage.Batch
	it := sn.Scan([]byte{backfillTag}, []byte{backfillTag + 1}, false)
	for it.Next() {
		if key := it.Version().Key; !unfinished[string(key)] {
			batch.Delete(key)
		}
	}
	err := errors.Join(it.Err(), it.Close())
	if sn.Close(); err != nil || batch.Count() == 0 {
		return err
	}
	return b.v.host.LogBatch(ctx, &batch)
}
