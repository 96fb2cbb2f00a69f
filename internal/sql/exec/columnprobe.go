package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// The probe phase of a columnJoin.

// seal completes the table. For a left join it adds a row of NULLs, the partner of rows without a match.
func (j *columnJoin) seal() {
	j.index.seal()
	switch j.n.Kind {
	case ir.LeftJoin:
		var nulls Batch
		nulls.set(j.n.Right.Cols(), []types.Row{make(types.Row, len(j.inner.Cols))})
		for c := range nulls.Cols {
			j.inner.Cols[c].Append(&nulls.Cols[c], []int32{0}, j.inner.N)
		}
	case ir.RightJoin:
		j.matched = make([]bool, j.inner.N)
	}
	if a := j.env.actual(j.n); a != nil {
		a.Hash.Batches, a.Hash.Buckets, a.Hash.Bytes = 1, int64(len(j.index.heads)), j.mem.peak
	}
}

// advance makes sure that there are left rows to join.
func (j *columnJoin) advance(ctx context.Context) (err error) {
	for len(j.rows) == 0 && err == nil {
		if j.waiting, j.rows, err = j.nextLeft(ctx); err == nil {
			err = j.leftKeys.eval(j.waiting, j.rows)
		}
	}
	return err
}

// nextDecided returns the next left rows that pass a semi or anti join.
func (j *columnJoin) nextDecided(ctx context.Context) (*Batch, []int32, error) {
	for j.sel = j.sel[:0]; len(j.sel) == 0; j.rows = nil {
		if err := j.advance(ctx); err != nil {
			return nil, nil, err
		}
		for _, i := range j.rows {
			code, null := j.leftKeys.code(i)
			if found := !null && j.match(i, j.index.first(code), code) != noRow; found == (j.n.Kind == ir.SemiJoin) {
				j.sel = append(j.sel, i)
			}
		}
	}
	return j.waiting, j.sel, nil
}

// fill joins left rows until the output batch is full or a left batch ends.
func (j *columnJoin) fill(ctx context.Context) error {
	if j.rest > 0 {
		return eof
	}
	for j.lefts = j.lefts[:0]; len(j.lefts) == 0; j.pair() {
		if err := j.advance(ctx); err != nil {
			return err
		}
	}
	left := j.takeRights()
	for c := range left {
		left[c].Take(&j.waiting.Cols[c], j.lefts)
	}
	return nil
}

// fillUnmatched fills the output batch with the next right rows that no left row has matched.
func (j *columnJoin) fillUnmatched() error {
	for j.rights = j.rights[:0]; j.rest < j.inner.N && len(j.rights) < ColumnBatch; j.rest++ {
		if !j.matched[j.rest] {
			j.rights = append(j.rights, int32(j.rest))
		}
	}
	if len(j.rights) == 0 {
		return eof
	}
	left := j.takeRights()
	for c, col := range j.n.Left.Cols() {
		left[c].Reset(types.ColumnKind(col.Type), j.out.N)
		for i := range j.out.N {
			left[c].Set(i, types.Null)
		}
	}
	return nil
}

// takeRights puts the right rows of the pairs into the output batch, and returns its left columns.
func (j *columnJoin) takeRights() []types.Column {
	width := len(j.n.Left.Cols())
	if j.out.N = len(j.rights); j.out.Cols == nil {
		j.out.Cols = make([]types.Column, width+len(j.inner.Cols))
	}
	for c := range j.inner.Cols {
		j.out.Cols[width+c].Take(&j.inner.Cols[c], j.rights)
	}
	return j.out.Cols[:width]
}

// pair finds the partners of the next left rows.
func (j *columnJoin) pair() {
	lefts, rights := j.lefts[:0], j.rights[:0]
	for ; len(j.rows) > 0 && len(lefts) < ColumnBatch; j.rows = j.rows[1:] {
		i, at := j.rows[0], j.partner
		code, null := j.leftKeys.code(i)
		if at == noRow && !null {
			at = j.match(i, j.index.first(code), code)
		}
		if at == noRow && j.n.Kind == ir.LeftJoin {
			lefts, rights = append(lefts, i), append(rights, int32(j.inner.N))
		}
		for ; at != noRow && len(lefts) < ColumnBatch; at = j.match(i, j.index.after(at, code), code) {
			lefts, rights = append(lefts, i), append(rights, at)
		}
		if j.partner = at; at != noRow {
			break
		}
	}
	if j.lefts, j.rights = lefts, rights; j.matched != nil {
		for _, at := range rights {
			j.matched[at] = true
		}
	}
}

// match returns the first row, from a candidate with the code of a left row on, that has its keys.
func (j *columnJoin) match(left, right int32, code int64) int32 {
	for k := 0; k < len(j.later) && right != noRow; k++ {
		if j.later[k][right] != j.leftKeys.columns[k+1].Ints[left] {
			right, k = j.index.after(right, code), -1
		}
	}
	return right
}
