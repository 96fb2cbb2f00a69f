package tablecodec

import (
	"context"
	"errors"
	"fmt"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// compileVectorIndex compiles a vector index. It returns nil for an index that exists only in the
// catalog and has no entries.
func compileVectorIndex(ctx context.Context, rel *catalog.Relation, x *catalog.Index, env binder.Env) (*Index, error) {
	op, ok := x.Nearest()
	if !ok || x.Unbuilt {
		return nil, nil
	}
	c, err := exec.CompileIndex(ctx, rel, x, env)
	if err != nil {
		return nil, err
	}
	t := c.Types[0]
	shape, err := vecindex.ShapeFor(op, int(t.Mod))
	fits := t.OID == types.VectorOID || t.OID == types.HalfvecOID
	if shape.Bits() {
		fits = t.OID == types.BitOID
	}
	if err != nil || !fits || t.Mod <= 0 {
		return nil, err
	}
	out := &Index{Index: x, where: c.Where, Shape: shape, value: c.Values[0]}
	if column := x.Keys[0].Column; column != 0 && c.Where == nil {
		out.Reads = make([]bool, len(rel.Columns))
		out.Reads[column-1] = true
	}
	return out, nil
}

// Unindexed returns a stand-in for the vector index that a column lacks, for a distance operator and so many
// dimensions. It has no entries, and its rows may have other dimensions. It is nil unless codes can bound the distance.
func (t *Table) Unindexed(column int16, op string, dims int) *Index {
	shape, err := vecindex.ShapeFor(op, dims)
	typ := t.Types[column-1].OID
	if err != nil || shape.Order != vecindex.Own || dims == 0 || typ != types.VectorOID && typ != types.HalfvecOID {
		return nil
	}
	return &Index{
		Index: &catalog.Index{Name: t.Rel.Columns[column-1].Name, Keys: []catalog.IndexKey{{Column: column}}},
		Shape: shape, Reads: t.ColumnsOf(nil, []int{int(column) - 1}),
		value: func(row types.Row) (types.Value, error) { return row[column-1], nil },
	}
}

// IsUnindexed reports whether x is a result of Table.Unindexed.
func (x *Index) IsUnindexed() bool { return x.OID == 0 }

// VectorOf returns the indexed vector of a row, or nil if it is NULL; in is false if the index
// excludes the row.
func (x *Index) VectorOf(row types.Row) (vector []float32, in bool, err error) {
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return nil, false, err
		}
	}
	v, err := x.value(row)
	if err != nil || v.IsNull() {
		return nil, err == nil, err
	}
	return x.AsVector(v), true, nil
}

// ErrExpression wraps a failure of an index's expression or predicate for a stored row.
var ErrExpression = errors.New("evaluate the index")

// StoredVector is VectorOf for a stored row, which it does not retain. The vector may be in buf.
func (t *Table) StoredVector(x *Index, buf []float32, value []byte) (vector []float32, in bool, err error) {
	if x.Reads != nil {
		if vector = types.CopyVector(buf, value, t.Types[:x.Keys[0].Column]); vector != nil {
			return vector, true, nil
		}
	}
	row, err := t.Decode(value, x.Reads)
	if err != nil {
		return nil, false, err
	}
	if vector, in, err = x.VectorOf(row); err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrExpression, err)
	}
	return vector, in, nil
}

// AsVector converts a non-NULL value of the indexed type to the form that package vecindex uses.
func (x *Index) AsVector(v types.Value) []float32 {
	if !x.Shape.Bits() {
		return v.AsVector()
	}
	digits := v.AsBytes()
	vector := make([]float32, len(digits))
	for i, d := range digits {
		vector[i] = float32(d - '0')
	}
	return vector
}

// AsValue is the inverse of AsVector.
func (x *Index) AsValue(vector []float32) types.Value {
	if !x.Shape.Bits() {
		return types.Vector(vector)
	}
	digits := make([]byte, len(vector))
	for i, bit := range vector {
		digits[i] = '0' + byte(bit)
	}
	return types.Text(string(digits))
}
