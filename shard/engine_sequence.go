package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// SequenceBlock allocates up to n next values of a sequence, and returns the first, their number and the
// increment. Neither these nor earlier values are issued again after a failover or a move. slots is the
// cluster's number of slots, which determines the shard that owns the sequence; 0 skips the ownership check.
func (s *Shard) SequenceBlock(ctx context.Context, seq types.OID, n int64, slots int) (first, count, step int64, err error) {
	rel, ok := s.Catalog().Counter(seq)
	if !ok || rel.Sequence == nil {
		return 0, 0, 0, types.Errorf("42P01", "sequence with OID %d does not exist", seq)
	}
	first, count, err = s.sequences.Block(ctx, rel, n, slots)
	return first, count, rel.Sequence.Increment, err
}

// checkCounter returns 42P01 for the counter id of a sequence that has been restarted or dropped, which a
// router with an older catalog may send. The id of a sequence that an open transaction created passes.
func checkCounter(cat *catalog.Catalog, id types.OID) error {
	if _, ok := cat.Counter(id); !ok && cat.Given(id) {
		return types.Errorf("42P01", "sequence with OID %d does not exist", id)
	}
	return nil
}

// returnReserves logs the exact position of each sequence, giving up the values reserved ahead, so that the
// next primary skips none.
func (s *Shard) returnReserves() {
	if err := s.sequences.ReturnReserves(); err != nil {
		s.logger.Debug("values of a sequence are skipped", "shard", s.opts.ID, "err", err)
	}
}

// SequenceState returns a sequence's position in the text form of shardproto.ParseMark, or "" if it was never
// used. slots is as for SequenceBlock.
func (s *Shard) SequenceState(seq types.OID, slots int) (string, error) {
	return s.sequences.State(seq, slots)
}

// SetSequence makes a sequence continue after value or, if called is false, with value. slots is as for
// SequenceBlock.
func (s *Shard) SetSequence(ctx context.Context, seq types.OID, value int64, called bool, slots int) error {
	return s.sequences.Set(ctx, seq, sequence.Mark{Value: value, Called: called}, slots)
}

// ReturnSequence takes back the unused values of a block, those after last up to end, provided that no other
// block was allocated since. slots is as for SequenceBlock.
func (s *Shard) ReturnSequence(ctx context.Context, seq types.OID, end, last int64, slots int) error {
	return s.sequences.Return(ctx, seq, end, last, slots)
}

// startSequence resets a new sequence to its start value, because a rolled-back transaction may have used the
// same OID. Nobody else can draw from it while this transaction holds the OID.
func (t *Tx) startSequence(ctx context.Context, rel *catalog.Relation) error {
	return t.e.sequences.Start(ctx, rel, func() error {
		if t.term != t.e.pipeline.TermLocked() || t.ended.Load() {
			return errLostLocks()
		}
		return nil
	})
}

// ownsSequence returns an error if a sequence's slot belongs to another shard or is moving, in which case its
// position goes to the new owner. mu must be held.
func (s *Shard) ownsSequence(seq types.OID, slots int) error {
	if slots == 0 {
		return nil
	}
	return s.mu.units.checkAccess(placement.SequenceUnit(seq, slots), true)
}

// SequenceMarks returns the positions of the used sequences in the given sealed units, as comma-separated
// OID=mark pairs.
func (s *Shard) SequenceMarks(units []placement.Unit, slots int) string {
	return s.sequences.Export(func(seq types.OID) bool { return slices.Contains(units, placement.SequenceUnit(seq, slots)) })
}

// AdoptSequences installs the sequence positions that SequenceMarks returned on a move's source. It logs them
// in one record, because writers may be waiting for the cutover.
func (s *Shard) AdoptSequences(ctx context.Context, text string) error {
	return s.sequences.Adopt(ctx, text)
}
