package router

import (
	"cmp"

	"github.com/heliosdb/helios/cluster"
)

// These apply unless the user chooses the number of cells.
const (
	cellsPerShard = 16   // at least
	rowsPerCell   = 4000 // on average, at most

	// A training makes up to fineFactor times as many cells for each shard, as far as each has fineSample rows of its sample.
	// Fine cells follow the borders of topics, so that searches ask fewer shards. But each search and insert compares its
	// vector with all centroids.
	fineFactor = 2
	fineSample = samplePerCell / fineFactor
)

// chosenCount returns the number of cells that the user has asked for, or 0.
func (t *trainer) chosenCount() int { return cmp.Or(max(t.cells, 0), t.rel.Placement.NumCentroids) }

// cellCount returns the number of cells that a table of the given rows needs.
func (t *trainer) cellCount(m *cluster.Map, rows int64) int {
	return cmp.Or(t.chosenCount(), max(cellsPerShard*len(serving(m)), int(rows/rowsPerCell)))
}

// fineCount returns the number of cells that a sample of the given size can train for some shards.
func fineCount(shards, sample int) int {
	perShard := (sample/max(shards, 1) + fineSample/2) / fineSample // a sample's size is random
	return shards * min(perShard, fineFactor*cellsPerShard)
}

// outgrown is the multiple of rowsPerCell that the average cell may hold before an adjustment raises the number
// of cells to match the row count. It is large because splitting all cells moves every row, which a table that
// was trained at the start of its load should be spared.
const outgrown = 16

// adjustedCount returns the number of cells by which an adjustment divides the rows to get its target cell
// size. present is the table's number of cells, least is the number that the shard count calls for, and most is
// the number that the row count calls for. The result is present, clamped to [least, most], or most if the
// table has outgrown its cells. A new shard raises only least, and so does not split all cells of a large
// table.
func adjustedCount(present, least, most int) int {
	if most/outgrown > present {
		return most
	}
	return min(most, max(present, least))
}

// splitFactor sets the bounds of an adjustment: a cell is split above splitFactor times the target size, and
// merged below the target size divided by splitFactor squared.
const splitFactor = 3

// cellLimits returns the least and the most rows of a sample that a cell may have. count is the result of adjustedCount for
// the present cells, which are not merged for being fine.
func cellLimits(sample, present, count int) (least, most int) {
	fine := min(max(present, count), fineFactor*count)
	return sample / fine / splitFactor / splitFactor, sample / count * splitFactor
}
