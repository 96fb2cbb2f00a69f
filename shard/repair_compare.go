package shard

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/purge"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// The nodes of a shard are compared while they serve. A CHECKPOINT record makes each node keep the store's
// state right after that record, which must be identical everywhere. The primary then computes a checksum of
// each key range, and asks the other nodes for theirs. The state keeps deleted rows in the files, and no standby can tell
// a pause of the comparison from its end. So the log says when it ends: by a second CHECKPOINT record, or by a new term.

// checkpointState is the state of the store that a node keeps at a CHECKPOINT record, for comparison with
// other nodes. The next CHECKPOINT replaces it.
type checkpointState struct {
	state *storage.Frozen
	users int  // checksums in progress
	gone  bool // discarded: the last user closes it
	used  time.Time

	comparisons int // that this node leads, and that have not ended
}

// frozenKept is how long an unused checkpoint state is kept if the log lacks the end of its comparison.
var frozenKept = threshold.Of("shard.frozenKept", 5*time.Minute, 20*time.Second, time.Minute)

// comparisonEndWait bounds the wait for the record that ends a comparison.
const comparisonEndWait = 5 * time.Second

// Comparison is a state that all nodes of a shard keep.
type Comparison struct {
	At wal.LSN

	s    *Shard
	kept *checkpointState
}

// Checkpoint logs a record at which all nodes of the shard keep their state for comparison. The caller should End that.
func (s *Shard) Checkpoint(ctx context.Context) (Comparison, error) {
	_, err := s.pipeline.Log(ctx, wal.TypeCheckpoint, func(hlc.Timestamp) ([]byte, error) { return nil, nil })
	if err != nil {
		return Comparison{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.mu.checkpoint
	if kept == nil {
		return Comparison{}, errNotKept()
	}
	kept.comparisons++
	return Comparison{At: kept.state.At().LSN, s: s, kept: kept}, nil
}

// End has all nodes discard the state, unless another comparison shares it. It does so even if ctx has ended.
func (c Comparison) End(ctx context.Context) {
	c.s.mu.Lock()
	c.kept.comparisons--
	last := c.kept.comparisons == 0
	c.s.mu.Unlock()
	if !last {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), comparisonEndWait)
	defer cancel()
	payload := binary.LittleEndian.AppendUint64(nil, uint64(c.At))
	if _, err := c.s.pipeline.Log(ctx, wal.TypeCheckpoint, func(hlc.Timestamp) ([]byte, error) { return payload, nil }); err != nil {
		c.s.logger.Info("the end of a comparison may not be logged", "err", err) // a new term or frozenKept ends it then
	}
}

func errNotKept() *types.Error {
	return types.Errorf("55000", "the state that was to be compared is no longer kept").
		WithHint("Another comparison has begun, or the node was restarted: compare again.")
}

// applyCheckpoint applies a CHECKPOINT record. An empty one keeps the store's current state as the checkpoint state,
// replacing any earlier one. Any other discards the state at its LSN. mu must be held.
func (s *Shard) applyCheckpoint(payload []byte) error {
	if len(payload) > 0 {
		if len(payload) < 8 {
			return fmt.Errorf("a CHECKPOINT record has only %d bytes", len(payload))
		}
		if f := s.mu.checkpoint; f != nil && f.state.At().LSN == wal.LSN(binary.LittleEndian.Uint64(payload)) {
			s.discardCheckpoint()
		}
		return nil
	}
	state, err := s.store().Freeze()
	if err != nil {
		return err
	}
	s.discardCheckpoint()
	s.mu.checkpoint = &checkpointState{state: state, used: time.Now()}
	return nil
}

// discardCheckpoint discards the checkpoint state, if there is one. mu must be held.
func (s *Shard) discardCheckpoint() {
	f := s.mu.checkpoint
	s.mu.checkpoint = nil
	if f != nil {
		f.gone = true
		s.closeCheckpointIfUnused(f)
	}
}

// closeCheckpointIfUnused closes a checkpoint state if it is discarded and has no users left. mu must be held.
func (s *Shard) closeCheckpointIfUnused(f *checkpointState) {
	if !f.gone || f.users > 0 {
		return
	}
	if err := f.state.Close(); err != nil {
		s.logger.Warn("a state that was compared", "err", err)
	}
}

// discardIdleCheckpoint discards the checkpoint state if nobody has used it for frozenKept.
func (s *Shard) discardIdleCheckpoint() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.mu.checkpoint; f != nil && f.users == 0 && time.Since(f.used) > frozenKept {
		s.discardCheckpoint()
	}
}

// atCheckpoint calls f with the checkpoint state kept at an LSN. It first waits for that LSN to be applied,
// since a standby may lag.
func (s *Shard) atCheckpoint(ctx context.Context, at wal.LSN, f func(*storage.Frozen) error) error {
	if err := s.pipeline.WaitApplied(ctx, at); err != nil {
		return err
	}
	s.mu.Lock()
	kept := s.mu.checkpoint
	if kept == nil || kept.state.At().LSN != at {
		s.mu.Unlock()
		return errNotKept()
	}
	kept.users++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		kept.users--
		kept.used = time.Now()
		s.closeCheckpointIfUnused(kept)
	}()
	return f(kept.state)
}

// Stretch is a key range within one relation, with the checksum of a node's data in it. The final stretch has
// Rest set, and covers the state that has no key range: ownership, decisions and prepared transactions.
type Stretch struct {
	Lo, Hi []byte // an empty Hi means no end
	Rest   bool
	Sum    storage.Digest
}

// stretchBytes is the approximate amount of data that one checksum covers.
var stretchBytes = threshold.Of[uint64]("shard.stretchBytes", 32<<20, 4<<10, 64<<10)

// Stretches divides the state at a checkpoint into consecutive stretches without gaps, and calls give with
// each and its checksum.
func (s *Shard) Stretches(ctx context.Context, at wal.LSN, give func(Stretch) error) error {
	return s.atCheckpoint(ctx, at, func(state *storage.Frozen) error {
		live, err := purge.LivePart(state)
		if err != nil {
			return err
		}
		_, lo, err := live.Rows(nil, nil, 0)
		for from := []byte(nil); err == nil && lo != nil; from = lo {
			x := Stretch{Lo: from}
			end := relationEnd(lo)
			if x.Sum, x.Hi, err = live.Rows(lo, end, stretchBytes); err != nil {
				return err
			}
			if x.Hi == nil { // extend the stretch to the next stored key
				if _, x.Hi, err = live.Rows(end, nil, 0); err != nil {
					return err
				}
			}
			if err := give(x); err != nil {
				return err
			}
			lo = x.Hi
		}
		if err != nil {
			return err
		}
		sum, err := state.Rest()
		if err != nil {
			return err
		}
		return give(Stretch{Rest: true, Sum: sum})
	})
}

// SumAt returns this node's checksum of a stretch at a checkpoint.
func (s *Shard) SumAt(ctx context.Context, at wal.LSN, x Stretch) (sum storage.Digest, err error) {
	err = s.atCheckpoint(ctx, at, func(state *storage.Frozen) error {
		if x.Rest {
			sum, err = state.Rest()
			return err
		}
		live, err := purge.LivePart(state)
		if err == nil {
			sum, _, err = live.Rows(x.Lo, x.Hi, ^uint64(0))
		}
		return err
	})
	return sum, err
}

// relationEnd returns the exclusive upper bound of the keys of the table or index that key belongs to.
func relationEnd(key []byte) []byte {
	if len(key) >= 5 && (key[0] == tablecodec.RowTag || key[0] == tablecodec.IndexTag) {
		return tablecodec.PrefixEnd(key[:5])
	}
	return tablecodec.PrefixEnd(key[:1])
}

// NameOf describes the contents of a stretch for messages, for example by the name of its table or index.
func (s *Shard) NameOf(x Stretch) string {
	key := x.Lo
	switch {
	case x.Rest:
		return "the state of slots, sequences and transactions"
	case len(key) < 5 || key[0] != tablecodec.RowTag && key[0] != tablecodec.IndexTag:
		return "the catalog"
	}
	id := catalog.StorageID(binary.BigEndian.Uint32(key[1:]))
	for rel := range s.Catalog().Relations() {
		if key[0] == tablecodec.RowTag && rel.StorageID() == id {
			return fmt.Sprintf("table %s.%s", rel.Schema, rel.Name)
		}
		for _, i := range rel.StoredIndexes() {
			if key[0] == tablecodec.IndexTag && i.StorageID() == id {
				return fmt.Sprintf("index %s.%s", rel.Schema, i.Name)
			}
		}
	}
	return fmt.Sprintf("relation %d, which was dropped", id)
}

// compareFunctions returns the SQL functions with which a primary asks the other nodes for their checksums.
func (e *Engine) compareFunctions() []*builtin.Func {
	big, bytea := types.Int8OID, types.ByteaOID
	return []*builtin.Func{
		function("sum_rows", types.TextOID, []types.OID{big, bytea, bytea}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			sum, err := e.SumAt(ctx, wal.LSN(a[0].AsInt()), Stretch{Lo: a[1].AsBytes(), Hi: a[2].AsBytes()})
			return types.Text(sum.String()), err
		}),
		function("sum_rest", types.TextOID, []types.OID{big}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			sum, err := e.SumAt(ctx, wal.LSN(a[0].AsInt()), Stretch{Rest: true})
			return types.Text(sum.String()), err
		}),
	}
}
