package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/transfer"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// applier makes a shard what replication drives: ha.Applier.
type applier struct {
	*shard.Shard
	resumableBackups
	engine   *shard.Engine
	serve    func(term uint32) // the term has begun for good
	stepDown func()
}

var _ ha.Applier = (*applier)(nil)

func (a *applier) Advance(commit wal.LSN, _ uint32) { a.Shard.Advance(commit) }

func (a *applier) Rewind(_ context.Context, to wal.LSN) error { return a.Shard.Rewind(to) }

func (a *applier) SetRole(role ha.Role, term uint32) {
	if role == ha.Primary {
		a.Permit(term)
		return
	}
	a.StepDown()
	a.stepDown()
}

func (a *applier) Lead(_ uint32, _ bool, ceiling uint64) uint64 {
	return uint64(a.Floor(hlc.Timestamp(ceiling)))
}

func (a *applier) Drain(ctx context.Context, patience time.Duration) error {
	return a.engine.Drain(ctx, patience)
}

func (a *applier) Serve(term uint32) { a.serve(term) }

// Beat is refused while the shard does not lead: right after Serve it is still taking over.
func (a *applier) Beat(ctx context.Context) (wal.LSN, error) {
	end, err := a.Shard.Beat(ctx)
	if types.CodeOf(err) == "57P03" {
		err = fmt.Errorf("%w: %w", wal.ErrRefused, err)
	}
	return end, err
}

func (a *applier) Export(ctx context.Context, begin func(wal.LSN) error, has func() (ha.Part, error), to ha.Taker) error {
	return a.Shard.Export(ctx, begin, storageParts(has), to)
}

func (a *applier) Import(ctx context.Context, at wal.LSN, take receiveFunc) error {
	return markHalfway(a.Shard.Import(ctx, at, intoStorage(take)))
}

// resumableBackups gives the applier the methods by which package ha resumes base backups.
type resumableBackups struct{ stores *shard.Stores }

func (b resumableBackups) Send(standby string, received transfer.Progress, begin func(wal.LSN, uint64) error,
	has func() (ha.Part, error), to ha.Taker,
) error {
	return b.stores.Send(standby, received, begin, storageParts(has), to)
}

func (b resumableBackups) RetainLog(standby string, from wal.LSN) {
	b.stores.Checkpoints.RetainLog(standby, from)
}

func (b resumableBackups) Stage(p transfer.Progress, take receiveFunc) error {
	return b.stores.Stage(p, intoStorage(take))
}

func (b resumableBackups) Sent(standby string)         { b.stores.Checkpoints.Sent(standby) }
func (b resumableBackups) Progress() transfer.Progress { return b.stores.Progress() }
func (b resumableBackups) Install(at wal.LSN) error    { return markHalfway(b.stores.Install(at)) }
func (b resumableBackups) Discard() error              { return b.stores.Discard() }

// receiveFunc runs the transfer of a base backup; see ha.Copier.
type receiveFunc = func(has func(give func(ha.Part) error) error, to ha.Taker) error

func intoStorage(take receiveFunc) func(func(func(storage.Part) error) error, storage.Taker) error {
	return func(has func(give func(storage.Part) error) error, to storage.Taker) error {
		return take(func(give func(ha.Part) error) error {
			return has(func(p storage.Part) error { return give(ha.Part(p)) })
		}, to)
	}
}

func storageParts(has func() (ha.Part, error)) func() (storage.Part, error) {
	return func() (storage.Part, error) {
		p, err := has()
		return storage.Part(p), err
	}
}

func markHalfway(err error) error {
	if errors.Is(err, shard.ErrHalfway) {
		return fmt.Errorf("%w: %w", ha.ErrHalfway, err)
	}
	return err
}

func (a *applier) Ceiling() uint64 { return uint64(a.Clock().Ceiling()) }

// leaseCeilingMillis is how far ahead of the clock a lease renewal puts the ceiling: as far as a
// committed record does.
const leaseCeilingMillis = 3000

// WantedCeiling and RaiseCeiling let lease renewals raise the ceiling while commits wait (T2).
func (a *applier) WantedCeiling() uint64 {
	now, _ := a.Clock().Next()
	return uint64(hlc.At(now.Millis()+leaseCeilingMillis, 0))
}

func (a *applier) RaiseCeiling(ceiling uint64) { a.Clock().SetCeiling(hlc.Timestamp(ceiling)) }

func (a *applier) Closed() (closed uint64, lsn wal.LSN, horizon uint64) {
	c, end, h := a.ClosedAt()
	return uint64(c), end, uint64(h)
}

func (a *applier) SetClosed(closed uint64, lsn wal.LSN, horizon uint64) {
	a.Shard.SetClosed(hlc.Timestamp(closed), lsn, hlc.Timestamp(horizon))
}

func (a *applier) OldestSnapshot() uint64 { return uint64(a.Shard.OldestSnapshot()) }

func (a *applier) HoldSnapshot(node string, oldest uint64) {
	a.Shard.HoldSnapshot(node, hlc.Timestamp(oldest))
}
