package temp

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/resource/spillmap"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Statement is the temporary tables as one statement sees them: it reads what was there when
// it began, and writes the present state.
type Statement struct {
	store *Store
	base  state
	gen   uint64 // the first generation that base lacks
	ran   bool
}

var _ exec.Local = (*Statement)(nil)

// Statement begins a statement.
func (s *Store) Statement() *Statement {
	base := s.snapshot()
	return &Statement{store: s, base: base, gen: s.gen}
}

// Begin begins a run of the statement.
func (st *Statement) Begin() {
	if st.ran {
		st.Undo()
	}
	st.ran = true
}

// Undo takes back what the statement did.
func (st *Statement) Undo() { st.store.back(st.base) }

// A scan gives up to batchRows rows at once, and stops once they have batchBytes: rows from files take memory of their own.
const batchRows, batchBytes = 512, 256 << 10

// Scan reads a table as it was when the statement began.
func (st *Statement) Scan(ctx context.Context, env *exec.Env, n *ir.Scan) (exec.Rows, error) {
	filter, err := exec.CompileFilter(ctx, n.Filter, env)
	if err != nil {
		return nil, err
	}
	t := st.base.tables[n.Rel.OID]
	if t == nil {
		return nil, types.Errorf("42P01", "relation %q does not exist", n.Rel.Name)
	}
	sc := &scan{t: t, n: n, filter: filter, index: -1, ranges: []exec.KeyRange{{}}}
	if n.Access != nil {
		err = sc.narrow(ctx, env, n.Access)
	}
	return sc, err
}

// scan is a Scan under way: ranges of keys, each walked in turn from behind the last key.
type scan struct {
	t      *table
	n      *ir.Scan
	filter func(types.Row) (bool, error)
	index  int // in the table's indexes, -1 for the rows themselves
	ranges []exec.KeyRange
	last   string // key in ranges[0] that was read last, "" before the first
}

// narrow turns an access path into key ranges.
func (c *scan) narrow(ctx context.Context, env *exec.Env, a *ir.Access) error {
	if a.Index.OID != c.t.rel.PrimaryKey.OID {
		if c.index = c.t.indexNumber(a.Index.OID); c.index < 0 {
			return nil // made since the plan, or of another kind: its filter holds all the same
		}
	}
	prefixes, err := exec.KeyPrefixes(ctx, env, a)
	if err != nil {
		return err
	}
	c.ranges = nil
	for _, p := range prefixes {
		r, ok, err := exec.Bounded(ctx, env, a, p.Key)
		if err != nil {
			return err
		}
		if ok {
			c.ranges = append(c.ranges, r)
		}
	}
	return nil
}

func (t *table) indexNumber(oid types.OID) int {
	return slices.IndexFunc(t.shape.indexes, func(x *exec.Index) bool { return x.OID == oid })
}

// Next gives the next rows that pass the filter.
func (c *scan) Next(ctx context.Context) ([]types.Row, error) {
	var out []types.Row
	var wrong error
	var size int64
	for len(c.ranges) > 0 && len(out) == 0 {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		whole, err := c.walk(c.ranges[0], func(key string, row types.Row) bool {
			c.last = key
			shown := c.show(row)
			pass, err := c.filter(shown)
			if err != nil {
				wrong = err
				return false
			}
			if pass {
				out, size = append(out, shown), size+exec.RowSize(row)
			}
			return len(out) < batchRows && size < batchBytes
		})
		if err = cmp.Or(wrong, err); err != nil {
			return nil, err
		}
		if whole {
			c.ranges, c.last = c.ranges[1:], ""
		}
	}
	if len(out) == 0 {
		return nil, io.EOF
	}
	return out, nil
}

// walk gives the rows of a range behind the last key to f until it wants no more; true when
// the range came to its end.
func (c *scan) walk(r exec.KeyRange, f func(key string, row types.Row) bool) (whole bool, err error) {
	from, keys := string(r.Lo), c.t.rows
	if c.last != "" {
		from = c.last + "\x00"
	}
	if c.index >= 0 {
		keys = c.t.indexes[c.index]
	}
	whole = true
	unread := keys.Ascend(from, string(r.Hi), func(key string, e spillmap.Entry) bool {
		if c.index >= 0 {
			e, _, err = c.t.rows.Get(key[e.Stamp:])
		}
		whole = err == nil && f(key, e.Row)
		return whole
	})
	return whole, cmp.Or(err, unread)
}

// show gives the scan's columns of a row.
func (c *scan) show(row types.Row) types.Row {
	out := make(types.Row, len(c.n.Attrs))
	for i, a := range c.n.Attrs {
		switch {
		case a == ir.AttrTableOID:
			out[i] = types.Int(int64(c.t.rel.OID))
		case a >= 0:
			out[i] = row[a]
		}
	}
	return out
}

// Close ends the scan.
func (c *scan) Close() error {
	c.ranges = nil
	return nil
}

// Insert writes new rows.
func (st *Statement) Insert(_ context.Context, _ *exec.Env, n *ir.Insert, rows []types.Row, conflict exec.Conflict) ([]types.Row, error) {
	w := st.write(n.Rel)
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		row = w.filled(row)
		var err error
		if n.OnConflict == nil {
			out[i], err = row, w.insert(row)
		} else {
			out[i], err = w.upsert(n.OnConflict, row, conflict)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Update replaces rows.
func (st *Statement) Update(_ context.Context, _ *exec.Env, n *ir.Update, changes []exec.Change) ([]bool, error) {
	return st.write(n.Rel).change(changes)
}

// Delete deletes rows.
func (st *Statement) Delete(_ context.Context, _ *exec.Env, n *ir.Delete, changes []exec.Change) ([]bool, error) {
	return st.write(n.Rel).change(changes)
}

// write opens a table for changes.
func (st *Statement) write(rel *catalog.Relation) *writer {
	st.store.touch()
	return &writer{store: st.store, table: st.store.writable(rel.OID), since: st.gen}
}
