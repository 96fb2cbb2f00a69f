// Package vectorpart places vectors on shards, and chooses the shards that a nearest-neighbour search
// must ask to reach a recall target.
//
// It is a partitioned index across machines. A row is stored in the cell of its nearest centroid, from
// balanced k-means. Neighbouring cells are assigned to the same shard, by simulated annealing.
//
// Routing is calibrated, since asking the cells with the nearest centroids needs about half as many again for
// the same recall. [Learn] divides a sample among landmarks, which are finer than cells, and records for each
// in which cells its rows' true neighbours are: the coverage. A query blends the tables of its nearest
// landmarks, and asks the fewest shards that leave less than a threshold of its predicted neighbours
// uncovered. Held-out vectors calibrate the threshold for each recall target.
//
// A search's first result shows whether calibration still holds around the query. If not,
// [Partitioner.Beyond] chooses cells for a second pass. Rows near the boundary of a shard may also have a
// replica on another ([Borders]). docs/internals/vector-routing.md has the reasons and the measurements.
//
// # Terms
//
//   - To ask a cell or shard is to search it. A neighbour is uncovered if its cell is not asked.
//   - The distance rule is the part of the model that predicts a cell's share of a query's neighbours from the
//     distance of its centroid. It is combined with the landmarks' tables.
//   - A trial is a held-out sample row that serves as a query. A layout is an assignment of cells to shards.
//   - A step is an index into the descending list of calibrated thresholds, and may be fractional. A higher step
//     asks more cells.
//   - A stratum is a class of queries of similar predicted hardness, which has its own threshold.
//   - A shard's share is the part of all rows that its weight entitles it to.
//
// # Invariants
//
//   - Routers and shards place a vector in the same cell.
//   - A [Partitioner] is immutable and does no I/O.
//   - Routing affects only recall and cost. A target of 1 asks all cells.
//   - A route never asks both a row's cell and its boundary replica.
//
// # Files
//
//   - partitioner.go places rows and routes queries. filtered.go routes searches with a filter, and
//     transition.go those during a move to new cells.
//   - coverage.go is the model that predicts a query's neighbours, and bias.go its per-cell bias.
//   - calibrate.go fits the model to a sample, with exact.go for the true neighbours, duplicates.go to
//     count each vector once, and hubs.go for neighbours that many queries share. twins.go finds the cells that
//     it cannot tell apart.
//   - thresholds.go measures the recall of each threshold, and strata.go adjusts it for hard queries.
//     weights.go spreads the requests over the shards. validate.go checks whether the recall still holds.
//   - dense_clusters.go, sparse_regions.go and uncalibrated.go decide on a second pass: when results are
//     nearer or farther than predicted, or were written since calibration. inner_product.go and long_rows.go
//     have the bounds for that metric.
//   - assign.go and anneal.go assign cells to shards, by the objective in demand.go. reassign.go does so after
//     retraining, and rebalance.go after the shards have changed.
//   - replicas.go routes with boundary replicas, and replicas_calibrate.go chooses the rows that get one.
//   - encode.go has the stored form.
//
// # Example
//
// A table has 64 cells on four shards, and a query wants ten rows at recall 0.95. Its landmarks predict that
// shard 1 has 80 % of the neighbours, shard 3 has 17 %, and the others share 3 %. With a calibrated threshold
// of 4 %, [Partitioner.Route] returns cells of shards 1 and 3. If their tenth row is much farther than
// predicted, as after a large DELETE, the second pass adds every cell whose boundary is within that distance.
package vectorpart
