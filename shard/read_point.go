package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

var _ exec.PointSource = (*source)(nil)

// Point reads by primary key the row that a statement is about to change. It returns nil if there is none.
func (s *source) Point(ctx context.Context, env *exec.Env, p *optimizer.Point) (types.Row, error) {
	row, err := s.point(ctx, env, p)
	if err != nil {
		return nil, sqlError(err)
	}
	return row, s.r.checkRestart()
}

// LockUnseen locks the key of a global unique index entry that a statement wants to change but its snapshot
// lacks, and fails if the entry has appeared since. A backfill or a repair adds entries without writing their
// rows, so a conflict on the row would neither reveal nor prevent that.
func (s *source) LockUnseen(ctx context.Context, env *exec.Env, p *optimizer.Point) error {
	if !p.Rel.Hidden || p.Rel.Parent == 0 || p.Rel.Transition != nil {
		return nil
	}
	t, err := s.beginWrite(ctx, p.Rel)
	if err != nil {
		return err
	}
	entry := make(types.Row, len(p.Rel.Columns))
	for i, k := range p.Rel.PrimaryKey.Keys {
		if entry[k.Column-1], err = env.KeyValue(p.Key[i]); err != nil {
			return err
		}
	}
	unit, err := s.place(ctx, t, entry)
	if err != nil {
		return err
	}
	key := tablecodec.RowKey(p.Rel, unit, entry)
	if err := s.t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	return s.t.tx.Unchanged(key, s.t.conflictAt(s.r))
}

// point reads one row by its primary key, without plan operators. It returns nil if there is none.
func (s *source) point(ctx context.Context, env *exec.Env, p *optimizer.Point) (types.Row, error) {
	t, err := s.e.table(ctx, s.t.Catalog(), p.Rel)
	if err != nil {
		return nil, err
	}
	units, err := s.units(ctx, t)
	if err != nil {
		return nil, err
	}
	scratch := &s.t.c.scratch
	scratch.values, scratch.key = scratch.values[:0], append(scratch.key[:0], make([]byte, tablecodec.UnitPrefixBytes)...)
	for i, e := range p.Key {
		v, err := env.KeyValue(e)
		if err != nil || v.IsNull() {
			return nil, err
		}
		k := &p.Rel.PrimaryKey.Keys[i]
		scratch.values = append(scratch.values, v)
		scratch.key = types.AppendKey(scratch.key, v, k.Desc, k.NullsFirst)
	}
	t.byKey.scans.Add(1)
	layout := t.SummariesWith(p.Attrs)
	if (p == s.update.point || s.update.selectsBy(p.Scan)) && s.beginSummaries(t) {
		layout = t.SummariesWith(nil)
	}
	var row types.Row
	candidates := t.unitsOf(scratch.values, units) // one, unless the key does not decide the unit
	for n := range candidates {
		at := (s.lastUnit + n) % len(candidates)
		u := candidates[at]
		tablecodec.PutUnitPrefix(scratch.key, t.Rel.StorageID(), u)
		found, ok, err := s.view().Summaries(layout).Get(scratch.key)
		if err != nil {
			return nil, err
		}
		if ok {
			row, err = t.pick(found.Value, u, p.Attrs, scratch)
			if err != nil {
				return nil, err
			}
			t.byKey.rows.Add(1)
			if len(candidates) > 1 {
				s.lastUnit = at
			}
			break
		}
	}
	return row, s.checkUnitsOwned(units)
}

// scratch holds the buffers that a session's point queries reuse.
type scratch struct {
	values types.Row
	key    []byte
	full   types.Row
	need   []bool
}

// pick decodes the columns attrs of a stored row. The values point into value.
func (t *table) pick(value []byte, unit uint32, attrs []int, s *scratch) (types.Row, error) {
	if len(s.full) < len(t.Types) {
		s.full, s.need = make(types.Row, len(t.Types)), make([]bool, len(t.Types))
	}
	full, need := s.full[:len(t.Types)], s.need[:len(t.Types)]
	clear(need)
	for _, a := range attrs {
		if a != ir.AttrSlot {
			need[a] = true
		}
	}
	stored, err := types.DecodeRow(full, value, t.Types, need)
	if err != nil {
		return nil, err
	}
	out := make(types.Row, len(attrs))
	for i, a := range attrs {
		switch {
		case a == ir.AttrSlot:
			out[i] = types.Int(int64(unit))
		case a < stored:
			out[i] = full[a]
		default:
			out[i] = t.Missing[a]
		}
	}
	clear(full) // keeps no row alive
	return out, nil
}
