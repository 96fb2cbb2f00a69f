package router

import (
	"context"
	"fmt"
	"strconv"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/remote"
)

// A vector column without declared dimensions may hold vectors of several lengths. Training makes cells
// for the most common length. Other vectors stay in the untrained cells, like rows without a vector.

// declaredDims returns the dimensions in the type of the placing column, or 0.
func (t *trainer) declaredDims() int {
	return max(0, int(t.rel.Columns[t.rel.Placement.VectorColumn-1].Type.Mod))
}

// dims returns the length of the vectors that belong in trained cells, or 0 if it is not known yet.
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

// fits returns the SQL condition that a row has a vector of the length that trained cells hold.
func (t *trainer) fits() string {
	if t.declaredDims() > 0 || t.dims() == 0 {
		return t.vector() + " IS NOT NULL"
	}
	return fmt.Sprintf("vector_dims(%s) = %d", t.vector(), t.dims())
}

// chooseDims sets t.commonDims to the most common length of the table's vectors, unless the column declares
// one.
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

// mostCommon returns the length that most vectors have, given their counts by length.
func mostCommon(counts map[int]int) (best int) {
	for dims, n := range counts {
		if n > counts[best] || n == counts[best] && dims > best {
			best = dims
		}
	}
	return best
}

// countByDims adds the vectors of one shard to counts, by their length.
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
