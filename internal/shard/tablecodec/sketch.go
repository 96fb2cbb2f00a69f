package tablecodec

import (
	"bytes"
	"context"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/types"
)

// addSketches compiles a MaxSim index as a B-tree over the sketch of its array. A row without vectors has
// an empty one.
func (t *Table) addSketches(ctx context.Context, cat *catalog.Catalog, x *catalog.Index) error {
	if err := t.addBTree(ctx, cat, x); err != nil {
		return err
	}
	ix := t.Indexes[len(t.Indexes)-1]
	array := ix.keys[0]
	ix.Sketcher = maxsim.NewSketcher(max(1, int(ix.types[0].Mod)))
	ix.types = []types.Type{types.T(types.ByteaOID)}
	ix.keys = []func(types.Row) (types.Value, error){func(row types.Row) (types.Value, error) {
		v, err := array(row)
		if err == nil && !v.IsNull() {
			if vectors := maxsim.Vectors(v); maxsim.Fit(vectors, ix.Sketcher.Dims()) {
				return types.Bytes(ix.Sketcher.Sketch(vectors)), nil
			}
		}
		return types.Bytes([]byte{}), err
	}}
	return nil
}

// SplitSketch returns the sketch in the key of a MaxSim index's entry, and the row's key without its table
// prefix. A sketch has no zero byte, so it stands unchanged between the key column's tag and its terminator.
func (x *Index) SplitSketch(key []byte) (sketch, row []byte, err error) {
	const terminator, unit = 2, 4
	end := bytes.IndexByte(key[IndexPrefixBytes:], 0) + IndexPrefixBytes
	if end <= IndexPrefixBytes || len(key) < end+terminator+unit {
		return nil, nil, types.Errorf("XX001", "index %q has a damaged entry", x.Name)
	}
	return key[IndexPrefixBytes+1 : end], key[end+terminator:], nil
}
