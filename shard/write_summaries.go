package shard

import (
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// summaryUpdate is the state of an UPDATE that may run on row summaries, in which the large vectors are
// empty. It then writes patches, and reads a vector only for a row that cannot become one.
type summaryUpdate struct {
	node   *ir.Update       // nil for any other statement
	scan   *ir.Scan         // of its table
	point  *optimizer.Point // that stands for the scan, if any
	probes []*ir.Scan       // likewise, in joins

	asked bool // its scan has been opened
	used  bool // the statement has read summaries

	inBatch bool // of changes to one table, which may have a patcher
	patcher *storage.SummaryPatcher
}

func summaryUpdateOf(q *plan.Query, env *exec.Env) (u summaryUpdate) {
	n, ok := q.Root.(*ir.Update)
	if !ok || env.Nested != nil || !tablecodec.HasLargeVectors(n.Rel) {
		return u
	}
	scan := tablecodec.TargetScan(n)
	if scan == nil || n.Partitions != nil {
		return u
	}
	u.node, u.scan, u.probes = n, scan, tablecodec.TargetProbes(n)
	if w := q.PointWrite(); w != nil {
		u.point = w.Old
	}
	return u
}

// selectsBy reports whether a scan, which may be nil, yields the rows that the update changes.
func (u *summaryUpdate) selectsBy(n *ir.Scan) bool {
	return n != nil && (n == u.scan || slices.Contains(u.probes, n))
}

// beginSummaries is called when the update's source is opened, and reports whether that is to read summaries.
func (s *source) beginSummaries(t *table) bool {
	u := &s.update
	if !u.asked { // a join may open it for each row
		u.asked, u.used = true, t.UpdatesSummaries(u.node, u.scan)
	}
	return u.used
}

// showsRow reports whether an error of the update may quote a row, which must then be read whole.
func (u *summaryUpdate) showsRow(err error) bool {
	return u.used && err != nil && slices.Contains([]string{"23502", "23514", "44000"}, types.CodeOf(err))
}

// endBatch releases what the update has opened for a batch of changes.
func (u *summaryUpdate) endBatch() {
	if u.patcher != nil {
		_ = u.patcher.Close() // a row whose read has failed was written whole
	}
	u.inBatch, u.patcher = false, nil
}

// withVectors returns a new row of the update with the vectors that it lacks, from the old row at key.
func (s *source) withVectors(t *table, key []byte, row types.Row) (types.Row, error) {
	if !s.update.used || !t.IsSummary(row) {
		return row, nil
	}
	stored, ok, err := s.view().Get(key)
	if err != nil {
		return nil, err
	} else if !ok { // its unit has left
		return nil, types.Errorf("40001", "could not serialize access: an updated row has moved to another shard")
	}
	old, err := t.Decode(stored.Value, nil)
	if err != nil {
		return nil, err
	}
	whole := slices.Clone(row)
	for i := range t.Types {
		if t.Omits(row, i) {
			whole[i] = old[i]
		}
	}
	return whole, nil
}

// putUpdated writes the new version of a locked row that keeps its key.
func (s *source) putUpdated(t *table, key []byte, old, row types.Row) error {
	summary, err := s.summaryToPatch(t, key, old, row)
	if err != nil {
		return err
	}
	if u := &s.update; summary != nil {
		if u.patcher == nil {
			u.patcher = s.e.store().SummaryPatcher(tablecodec.Splitter{t.Rel.StorageID(): t.Table})
		}
		if patch, err := u.patcher.Patch(key, t.Encode(summary), s.r.at); err != nil {
			return err
		} else if patch != nil {
			return s.t.tx.PutPatch(key, patch)
		}
		if row, err = s.withVectors(t, key, row); err != nil {
			return err
		}
		old = row // which has the same vectors
	}
	s.t.patches.note(s, t, old, row)
	return s.t.tx.Put(key, t.Encode(row))
}

// summaryToPatch returns the summary of a new row whose vectors are those of its stored version, or nil. A statement that
// has read that version whole has compared them, so that the commit need not read them again.
func (s *source) summaryToPatch(t *table, key []byte, old, row types.Row) (types.Row, error) {
	if s.update.used && t.IsSummary(row) {
		return row, nil
	}
	if !s.update.inBatch || !t.HasSummaries() {
		return nil, nil
	}
	if own, err := s.t.tx.Before(txn.Mark{}).Changed(key); own || err != nil { // old may have other vectors than the store
		return nil, err
	}
	return t.SummaryOfUpdate(old, row), nil
}
