package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// SequenceBlock hands out the next n values of a sequence and returns the first one, how many
// there are and how far apart; none of them, nor anything before, is handed out again after a failover or a move. slots
// is the cluster's number of slots, which says who owns the sequence; 0 asks nobody.
func (s *Shard) SequenceBlock(ctx context.Context, seq types.OID, n int64, slots int) (first, count, step int64, err error) {
	rel, ok := s.Catalog().Counter(seq)
	if !ok || rel.Sequence == nil {
		return 0, 0, 0, types.Errorf("42P01", "sequence with OID %d does not exist", seq)
	}
	first, count, err = s.sequences.Block(ctx, rel, n, slots)
	return first, count, rel.Sequence.Increment, err
}

// checkCounter refuses the id of a sequence that has been restarted or dropped, which a router with an
// older catalog may send. That of an open transaction passes.
func checkCounter(cat *catalog.Catalog, id types.OID) error {
	if _, ok := cat.Counter(id); !ok && cat.Given(id) {
		return types.Errorf("42P01", "sequence with OID %d does not exist", id)
	}
	return nil
}

// returnReserves has the log say where sequences stand, so that whoever leads next skips nothing.
func (s *Shard) returnReserves() {
	if err := s.sequences.ReturnReserves(); err != nil {
		s.logger.Debug("values of a sequence are skipped", "shard", s.opts.ID, "err", err)
	}
}

// SequenceState tells where a sequence stands, "" for one that was never used; slots as for
// SequenceBlock.
func (s *Shard) SequenceState(seq types.OID, slots int) (string, error) {
	return s.sequences.State(seq, slots)
}

// SetSequence makes a sequence go on behind a value, or with it when it was not called;
// slots as for SequenceBlock.
func (s *Shard) SetSequence(ctx context.Context, seq types.OID, value int64, called bool, slots int) error {
	return s.sequences.Set(ctx, seq, sequence.Mark{Value: value, Called: called}, slots)
}

// ReturnSequence takes back the end of a block, from behind last to end, if no other was drawn
// since; slots as for SequenceBlock.
func (s *Shard) ReturnSequence(ctx context.Context, seq types.OID, end, last int64, slots int) error {
	return s.sequences.Return(ctx, seq, end, last, slots)
}

// startSequence has a new sequence begin at its start: a transaction that was rolled back may have
// used the number. Nobody draws values yet, as long as the transaction has the number.
func (t *Tx) startSequence(ctx context.Context, rel *catalog.Relation) error {
	return t.e.sequences.Start(ctx, rel, func() error {
		if t.term != t.e.pipeline.TermLocked() || t.ended.Load() {
			return errLostLocks()
		}
		return nil
	})
}

// ownsSequence refuses to touch a sequence whose slot is another shard's, or is moving:
// its mark goes to the new owner. mu is held.
func (s *Shard) ownsSequence(seq types.OID, slots int) error {
	if slots == 0 {
		return nil
	}
	return s.mu.units.checkAccess(placement.SequenceUnit(seq, slots), true)
}

// SequenceMarks lists the sequences of some sealed units that have been used, as OID=mark
// with commas between.
func (s *Shard) SequenceMarks(units []placement.Unit, slots int) string {
	return s.sequences.Export(func(seq types.OID) bool { return slices.Contains(units, placement.SequenceUnit(seq, slots)) })
}

// AdoptSequences takes over what SequenceMarks gave at the shard that the units come from, all in
// one record: writers may wait for it.
func (s *Shard) AdoptSequences(ctx context.Context, text string) error {
	return s.sequences.Adopt(ctx, text)
}
