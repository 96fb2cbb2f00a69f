package exec

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// columnJoin is a hash join over columns by keys of integers or dates. The right
// side is read whole; rows with equal keys are chained in its order.
type columnJoin struct {
	env         *Env
	n           *ir.Join
	left, right vectors
	leftKeys    joinKeys
	rightKeys   joinKeys
	cond        vectorFilter

	built   bool
	inner   Batch // the right side
	index   hashIndex
	later   [][]int64 // its keys but the first, which these and the code determine
	matched []bool    // of each right row, in a right join
	rest    int       // the next right row that may lack a match, once the left side has ended

	mem      account
	values   types.Keeper // of the right side and of ahead
	ahead    []*Batch     // left rows read to know whether there are few
	early    account      // of them
	read     int          // left rows that were read ahead so far
	found    Rows         // what an index finds for them then, or what the join of rows gives
	more     bool         // left rows come after those of found
	waiting  *Batch       // the left batch under way, its rows still to join
	rows     []int32
	partner  int32 // of rows[0] to go on with, noRow for a look-up
	out      Batch
	all, sel []int32

	lefts, rights []int32 // of pairs
}

// openColumnJoin starts a join over columns; nil if it is of another kind.
func (env *Env) openColumnJoin(n *ir.Join) (vectors, error) {
	if n.Kind == ir.FullJoin || n.Kind != ir.InnerJoin && n.Cond != nil || n.Lateral || len(n.Order) > 0 || n.First > 0 || len(n.Keys) == 0 ||
		slices.ContainsFunc(n.Keys, func(k ir.JoinKey) bool { return !sameNumbers(k.Left.Type(), k.Right.Type()) }) {
		return nil, nil
	}
	if env.rejoin(n) != nil { // the join of rows keeps its table for the next run
		return nil, nil
	}
	j := &columnJoin{env: env, n: n, partner: noRow, later: make([][]int64, len(n.Keys)-1), mem: account{l: env.run.ledger}, early: account{l: env.run.ledger}}
	var err error
	for _, k := range n.Keys {
		if err := errors.Join(j.leftKeys.add(env, k.Left), j.rightKeys.add(env, k.Right)); err != nil {
			return nil, err
		}
	}
	if j.cond, err = env.vectorFilter(n.Cond); err != nil {
		return nil, err
	}
	if j.left, err = env.openVectors(n.Left); j.left == nil && !n.Bulk || err != nil {
		return nil, err
	}
	if j.left == nil {
		j.left = &rowVectors{env: env, n: n.Left}
	}
	if j.right, err = env.openVectors(n.Right); err != nil {
		return nil, closingVectors(err, j.left)
	}
	if j.right == nil {
		j.right = &rowVectors{env: env, n: n.Right}
	}
	return j, nil
}

// joinKeys are the keys of one side, and their values in its current batch.
type joinKeys struct {
	exprs   []vectorExpr
	columns []*types.Column
}

func (k *joinKeys) add(env *Env, e ir.Expr) error {
	f, err := env.vectorExpr(e)
	k.exprs, k.columns = append(k.exprs, f), append(k.columns, nil)
	return err
}

func (k *joinKeys) eval(b *Batch, sel []int32) (err error) {
	for i := 0; i < len(k.exprs) && err == nil; i++ {
		k.columns[i], err = k.exprs[i](b, sel)
	}
	return err
}

// code returns the hashIndex code of a row's keys; null reports that one is NULL.
func (k *joinKeys) code(row int32) (code int64, null bool) {
	for i, c := range k.columns {
		if i > 0 {
			code = int64(hashInt(code))
		}
		code, null = code^c.Ints[row], null || c.HasNull && c.Nulls[row]
	}
	return code, null
}

// rowVectors returns the rows of any plan as columns. It opens the plan at the first call.
type rowVectors struct {
	env   *Env
	n     ir.Node
	rows  Rows
	batch Batch
	all   []int32
}

func (v *rowVectors) next(ctx context.Context) (_ *Batch, _ []int32, err error) {
	if v.rows == nil {
		if v.rows, err = v.env.open(v.n); err != nil {
			return nil, nil, err
		}
	}
	rows, err := v.rows.Next(ctx)
	if err != nil {
		return nil, nil, err
	}
	v.batch.set(v.n.Cols(), rows)
	v.all = counting(v.all, len(rows))
	return &v.batch, v.all, nil
}

func (v *rowVectors) Close() error {
	if v.rows == nil {
		return nil
	}
	return v.rows.Close()
}

// set replaces the rows of a batch.
func (b *Batch) set(cols []ir.Col, rows []types.Row) {
	if b.N = len(rows); b.Cols == nil {
		b.Cols = make([]types.Column, len(cols))
	}
	for c := range cols {
		b.Cols[c].Reset(types.ColumnKind(cols[c].Type), len(rows))
		for i, row := range rows {
			b.Cols[c].Set(i, row[c])
		}
	}
}

// sameNumbers tells whether values of two types are held as integers that compare as they do.
func sameNumbers(l, r types.Type) bool {
	switch types.ColumnKind(l) {
	case types.KindInt:
		return types.ColumnKind(r) == types.KindInt
	case types.KindDate, types.KindTimestamp:
		return l.OID == r.OID
	}
	return false
}

func closingVectors(err error, v vectors) error {
	if e := v.Close(); err == nil {
		return e
	}
	return err
}

func (j *columnJoin) Close() error {
	j.mem.close()
	j.early.close()
	err := closingVectors(j.left.Close(), j.right)
	if j.found != nil {
		return closing(err, j.found)
	}
	return err
}

// begin reads the right side; where an index finds partners and there have been few left rows,
// it is asked instead, as a seeker does.
func (j *columnJoin) begin(ctx context.Context) error {
	for j.n.Probe != nil && j.read <= j.n.Probes {
		if j.more = j.early.l.tight(j.early.held); j.more {
			return j.probe(ctx)
		}
		b, sel, err := j.left.next(ctx)
		if isEOF(err) {
			return j.probe(ctx)
		}
		if err != nil {
			return err
		}
		kept := &Batch{N: len(sel), Cols: make([]types.Column, len(b.Cols))}
		for c := range b.Cols {
			kept.Cols[c].Take(&b.Cols[c], sel)
			j.keep(&kept.Cols[c], 0)
		}
		j.ahead = append(j.ahead, kept)
		j.read += len(sel)
		if err := j.early.grow(kept.size()); err != nil {
			return err
		}
	}
	j.more = false
	return j.build(ctx)
}

// keep gives the values of a column, from a row on, memory of their own.
func (j *columnJoin) keep(c *types.Column, from int) {
	if c.Kind == types.KindRecord {
		for i, v := range c.Values[from:] {
			c.Values[from+i] = j.values.Keep(v)
		}
	}
}

// probe looks the partners of the rows read ahead up, as the join of rows does.
func (j *columnJoin) probe(ctx context.Context) error {
	var rows []types.Row
	for _, b := range j.ahead {
		rows = append(rows, b.rows(counting(nil, b.N))...)
	}
	j.ahead = nil
	join, err := j.env.joiner(j.n)
	if err != nil {
		return err
	}
	j.found, err = join.lookUp(ctx, rows)
	return err
}

// nextFound gives what probe found.
func (j *columnJoin) nextFound(ctx context.Context) (*Batch, []int32, error) {
	rows, err := j.found.Next(ctx)
	if err != nil {
		return nil, nil, err
	}
	j.out.set(j.n.Cols(), rows)
	j.all = counting(j.all, j.out.N)
	return &j.out, j.all, nil
}

// nextLeft gives the next left rows.
func (j *columnJoin) nextLeft(ctx context.Context) (*Batch, []int32, error) {
	if len(j.ahead) == 0 {
		j.early.close()
		return j.left.next(ctx)
	}
	b := j.ahead[0]
	j.ahead = j.ahead[1:]
	return b, counting(nil, b.N), nil
}

func (j *columnJoin) next(ctx context.Context) (*Batch, []int32, error) {
	for !j.built || j.found != nil {
		if !j.built {
			if err := j.begin(ctx); err != nil {
				return nil, nil, err
			}
			j.built = true
			continue
		}
		b, sel, err := j.nextFound(ctx)
		if !isEOF(err) || !j.more {
			return b, sel, err
		}
		err, j.found, j.built, j.out = j.found.Close(), nil, false, Batch{}
		j.early.close()
		if err != nil {
			return nil, nil, err
		}
	}
	if j.n.Kind == ir.SemiJoin || j.n.Kind == ir.AntiJoin {
		return j.nextDecided(ctx)
	}
	for {
		err := j.fill(ctx)
		if isEOF(err) && j.n.Kind == ir.RightJoin {
			err = j.fillUnmatched()
		}
		if err != nil {
			return nil, nil, err
		}
		j.all = counting(j.all, j.out.N)
		sel := j.all
		if j.cond != nil {
			var err error
			if j.sel, err = j.cond(&j.out, j.all, j.sel[:0]); err != nil {
				return nil, nil, err
			}
			sel = j.sel
		}
		if len(sel) > 0 {
			return &j.out, sel, nil
		}
	}
}

// byRows goes on as a join of rows, which can do with less memory than the right side takes.
func (j *columnJoin) byRows(ctx context.Context) error {
	join, err := j.env.joiner(j.n)
	if err != nil {
		return err
	}
	read := sliceRows(j.inner.rows(counting(nil, j.inner.N)))
	j.inner, j.index, j.later = Batch{}, hashIndex{}, nil
	j.mem.close()
	right := &chain{inputs: []Rows{read, &vectorRows{next: j.right.next}}}
	j.found, err = join.hash(ctx, &vectorRows{next: j.nextLeft}, right, 0)
	return err
}

// size estimates the bytes that a batch takes.
func (b *Batch) size() (bytes int64) {
	for i := range b.Cols {
		c := &b.Cols[i]
		bytes += 9 * int64(b.N)
		if c.Kind == types.KindRecord {
			for _, v := range c.Values[:b.N] {
				bytes += valueBytes + types.Footprint(v)
			}
		}
	}
	return bytes
}

// rows makes rows of some of a batch.
func (b *Batch) rows(sel []int32) []types.Row {
	out := make([]types.Row, len(sel))
	slab := make(types.Row, len(sel)*len(b.Cols))
	for k, i := range sel {
		row := slab[:len(b.Cols):len(b.Cols)]
		slab = slab[len(b.Cols):]
		for c := range b.Cols {
			row[c] = b.Cols[c].Value(int(i))
		}
		out[k] = row
	}
	return out
}

// vectorRows gives batches of columns as rows. Whoever has the columns closes them.
type vectorRows struct {
	next func(ctx context.Context) (*Batch, []int32, error)
}

func (r *vectorRows) Next(ctx context.Context) ([]types.Row, error) {
	b, sel, err := r.next(ctx)
	if err != nil {
		return nil, err
	}
	return b.rows(sel), nil
}

func (r *vectorRows) Close() error { return nil }

// build reads the right side.
func (j *columnJoin) build(ctx context.Context) error {
	cols := j.n.Right.Cols()
	j.inner.Cols = make([]types.Column, len(cols))
	for {
		b, sel, err := j.right.next(ctx)
		if isEOF(err) {
			j.seal()
			return nil
		}
		if err != nil {
			return err
		}
		if err := j.rightKeys.eval(b, sel); err != nil {
			return err
		}
		from := j.inner.N
		size := int64(0)
		for c := range j.inner.Cols {
			size += j.inner.Cols[c].Append(&b.Cols[c], sel, from)
			j.keep(&j.inner.Cols[c], from)
		}
		j.inner.N += len(sel)
		if err := j.mem.grow(size + int64((hashIndexBytes+8*len(j.later))*len(sel))); err != nil {
			return err
		}
		for _, i := range sel {
			j.index.add(j.rightKeys.code(i))
			for k := range j.later {
				j.later[k] = append(j.later[k], j.rightKeys.columns[k+1].Ints[i])
			}
		}
		if j.mem.full() {
			return j.byRows(ctx)
		}
	}
}
