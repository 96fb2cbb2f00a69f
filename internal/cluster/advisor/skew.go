package advisor

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// skewMax is how many times its share of the rows a shard may be predicted to get.
const skewMax = 1.3

// sampleRows is the size of ANALYZE's sample.
const sampleRows = 30_000

// Skew predicts the rows of the fullest shard over the mean, for a table as it is placed. It returns 0 if the
// table is not hashed or has no statistics.
func Skew(cat *catalog.Catalog, rel *catalog.Relation, shards int) float64 {
	t := newTable(cat, rel)
	switch {
	case t == nil || t.present.strategy != catalog.Hash:
		return 0
	case t.present.primary:
		return 1
	}
	return t.skew(cat, t.present.key, float64(shards))
}

// skew predicts the rows of the fullest shard over the mean under a shard key, or returns 0 if that is unknown.
// It takes the hash for random, so the result holds for any assignment of slots. Several columns spread rows at
// least as well as the best of them.
func (t *table) skew(cat *catalog.Catalog, key []string, shards float64) float64 {
	sampled := t.leaves[0]
	if s := cat.Statistics(t.rel.OID); s != nil && s.Rows >= t.rows/2 { // a partitioned table is rarely analyzed
		sampled = t.rel
	}
	stats, least := cat.Statistics(sampled.OID), 0.0
	for _, name := range key {
		c, ok := sampled.Column(name)
		if !ok || stats.Column(c) == nil {
			continue
		}
		if skew := skewOf(stats.Column(c), stats.Rows, shards); least == 0 || skew < least {
			least = skew
		}
	}
	return least
}

// skewOf is table.skew for one column. A shard's share of the rows has the relative variance (shards - 1) Σf² over
// the frequencies f of the values, and the largest of n shares lies about √(2 ln n) deviations above the mean.
func skewOf(c *catalog.ColumnStatistics, rows, shards float64) float64 {
	frequent := append(slices.Clone(c.Frequencies), c.Nulls)
	rest, squares := 1.0, 0.0
	for _, f := range frequent {
		rest, squares = rest-f, squares+f*f
	}
	others := max(c.Distincts(rows)-float64(len(c.Frequencies)), 1)
	noise := 1 / max(min(rows, sampleRows), 1) // what distinct values add to both terms
	squares = max(squares+rest*rest/others-noise, 0)
	largest := max(slices.Max(frequent), rest/others) - noise
	return min(1+max(math.Sqrt(2*math.Log(shards)*(shards-1)*squares), largest*(shards-1)), shards)
}
