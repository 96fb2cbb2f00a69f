package router

import (
	"context"
	"fmt"
	"strconv"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/remote"
)

// A vector column without declared dimensions may hold vectors with different numbers of dimensions. Training
// makes cells for the most common number. Other vectors stay in the untrained cells, like rows without a
// vector.

// declaredDims returns n if the column by which the table is placed has the type vector(n), and otherwise 0.
func (t *trainer) declaredDims() int {
	return max(0, int(t.rel.Columns[t.rel.Placement.VectorColumn-1].Type.Mod))
}

// dims returns the number of dimensions of the vectors that belong in trained cells, or 0 if it is not known
// yet.
func (t *trainer) dims() int {
	if n := max(t.declaredDims(), t.commonDims); n > 0 {
		return n
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return 0 // the caller needs the map and the placer too, and reports the error
	}
	p, err := t.r.placer(m, t.rel)
	if err != nil {
		return 0
	}
	return p.Dims()
}

// fits returns the SQL condition that a row has a vector with the number of dimensions that trained cells hold.
func (t *trainer) fits() string {
	if t.declaredDims() > 0 || t.dims() == 0 {
		return t.vector() + " IS NOT NULL"
	}
	return fmt.Sprintf("vector_dims(%s) = %d", t.vector(), t.dims())
}

// chooseDims sets t.commonDims to the most common number of dimensions among the table's vectors. It does
// nothing if the column's type declares the dimensions.
func (t *trainer) chooseDims(ctx context.Context) error {
	if t.declaredDims() > 0 {
		return nil
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	counts := map[int]int{}
	for _, id := range t.holders(m) {
		if err := t.countByDims(ctx, id, counts); err != nil {
			return err
		}
	}
	t.commonDims = mostCommon(counts)
	return nil
}

// mostCommon returns the number of dimensions that has the highest count of vectors in counts; of a tie, the
// greater.
func mostCommon(counts map[int]int) (best int) {
	for dims, n := range counts {
		if n > counts[best] || n == counts[best] && dims > best {
			best = dims
		}
	}
	return best
}

// countByDims counts the table's vectors on one shard by their number of dimensions, and adds the result to
// counts.
func (t *trainer) countByDims(ctx context.Context, id cluster.ShardID, counts map[int]int) error {
	st := remote.Statement{Once: true, SQL: fmt.Sprintf("SELECT vector_dims(%s), count(*) FROM %s AS t WHERE %[1]s IS NOT NULL GROUP BY 1", t.vector(), t.sampledName())}
	var rows [][][]byte
	err := t.r.shardsIn(t.rel.Database).Do(ctx, id, remote.Primary, func(c *remote.Conn) (err error) {
		rows, err = queryOn(ctx, c, st)
		return err
	})
	for _, row := range rows {
		dims, _ := strconv.Atoi(string(row[0])) // both columns are integers
		n, _ := strconv.Atoi(string(row[1]))
		counts[dims] += n
	}
	return err
}
