package shard

import (
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// CopiedHistory gives package stream the time from which a shard's rows have all their versions. A copy lacks those that its
// source has collected, and the target's own garbage horizon may be lower (T20).
type CopiedHistory struct{ Shard *Shard }

// copiedMeta is the meta key of the greatest horizon among the sources of copies.
const copiedMeta = "copied"

func (c CopiedHistory) stored() (hlc.Timestamp, error) {
	value, ok, err := c.Shard.store().Meta([]byte(copiedMeta))
	if err != nil || !ok {
		return 0, err
	} else if len(value) != 8 {
		return 0, record.ErrDamaged
	}
	return hlc.Timestamp(binary.LittleEndian.Uint64(value)), nil
}

// Horizon returns the oldest snapshot that the versions answer which the shard has sent so far.
func (c CopiedHistory) Horizon() (hlc.Timestamp, error) {
	copied, err := c.stored()
	return max(copied, c.Shard.store().Horizon()), err
}

// Raise logs the Horizon of a source, unless the shard has a greater one. The caller must make one call at a time.
func (c CopiedHistory) Raise(ctx context.Context, horizon hlc.Timestamp) error {
	if copied, err := c.stored(); err != nil || copied >= horizon {
		return err
	}
	var b storage.Batch
	b.PutMeta([]byte(copiedMeta), binary.LittleEndian.AppendUint64(nil, uint64(horizon)))
	_, err := c.Shard.pipeline.Log(ctx, wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}

// checkSnapshot returns 72000 for a router's snapshot that has expired on the source of a copy.
func (c CopiedHistory) checkSnapshot(at hlc.Timestamp) error {
	copied, err := c.stored()
	if err == nil && at < copied {
		err = storage.ErrTooOld
	}
	return sqlError(err)
}
