package autoplace

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A table may become a reference table up to Policy.TableBytes / referenceShare, and is spread at referenceShare
// times that size, or at referenceBytesMax. A key is replaced at skewAgain, well above the skew at which the
// advisor still chooses one. So no table lies on the edge between two placements.
const (
	referenceShare    = 4
	referenceBytesMax = 256 << 20
	skewAgain         = 1.6
)

// The keeper compares the costs of managed tables once in reviewRounds. A table moves when reviewsMin reviews in
// a row have found the same better placement. That number doubles with each such move, up to reviewDoublings
// times, so a load that alternates more slowly soon moves nothing either.
const (
	reviewRounds    = 360
	reviewsMin      = 24
	reviewDoublings = 10
)

// streak counts the reviews in a row that have found one placement better than a table's own.
type streak struct {
	options string
	reviews int
}

// managed returns the tables that Helios has placed, and may place anew. A partitioned table stands for its partitions.
func managed(cat *catalog.Catalog) (list []*catalog.Relation) {
	for rel := range cat.Relations() {
		if rel.Kind == catalog.KindTable && rel.Partition == nil && rel.Managed() && !rel.Materialized() && !isFixed(cat.In(rel.Database)) {
			list = append(list, rel)
		}
	}
	return list
}

// isFixed reports whether the tables of a database cannot move: a branch shares its rows with its parent.
func isFixed(in *catalog.Catalog) bool {
	return in.Database().Branch != nil || in.Database().Importing != ""
}

// Watches reports whether a catalog has tables that a Keeper may move.
func Watches(cat *catalog.Catalog) bool { return cat.HasGroups() || len(managed(cat)) > 0 }

// review records a decision for each managed table that needs another placement.
func (r *round) review(ctx context.Context) (failed error) {
	r.rounds++
	compares, before := r.rounds%reviewRounds == 0, r.streaks
	if compares {
		r.streaks = map[types.OID]streak{}
	}
	for _, rel := range managed(r.cat) {
		if r.decided(rel.OID) {
			continue
		}
		if len(movable(r.cat, rel)) > 0 {
			strategy, options := advisor.Named(rel)
			r.record(rel, "", 0, []advisor.Move{{Table: rel, Strategy: strategy, Options: options, Reason: "A partition that is in a group follows the others."}})
			continue
		}
		trouble := r.trouble(rel)
		if trouble == "" && !compares {
			continue
		}
		a, err := r.advisorOf(ctx, rel.Database)
		if err != nil {
			failed = errors.Join(failed, err)
		} else if trouble != "" {
			r.record(rel, trouble, sizeOf(r.cat, rel), a.Spread(rel.OID, r.mayMove))
		} else {
			r.persist(rel, before[rel.OID], a.Improve(rel.OID, r.mayMove))
		}
	}
	return failed
}

// trouble returns why a managed table cannot stay as it is, or "". One that has just moved is left alone.
func (r *round) trouble(rel *catalog.Relation) string {
	bytes := sizeOf(r.cat, rel)
	if bytes < max(r.policy.TableBytes/smallShare, 1) || slices.ContainsFunc(r.log.Decisions, func(d Decision) bool {
		return d.Table == rel.OID && d.Again && d.State == Done && r.now.Sub(d.Since) < reviewRounds*r.Every
	}) {
		return ""
	}
	leaves := advisor.Leaves(r.cat, rel)
	copied := slices.ContainsFunc(leaves, func(x *catalog.Relation) bool { return x.Managed() && x.Placement.Strategy == catalog.Reference })
	if limit := min(r.policy.TableBytes, referenceBytesMax); copied && bytes >= limit {
		return fmt.Sprintf("It has %s on every shard, and the limit is %s.", sizeText(bytes), sizeText(limit))
	}
	if skew := advisor.Skew(r.cat, rel, r.shards); skew >= skewAgain && !slices.ContainsFunc(leaves, func(x *catalog.Relation) bool { return !x.Managed() }) {
		return fmt.Sprintf("Its key is predicted to give a shard %.1f times its share of the rows.", skew)
	}
	return ""
}

// persist counts a review that has found moves for a table, and records them once that has lasted.
func (r *round) persist(rel *catalog.Relation, before streak, moves []advisor.Move) {
	i := slices.IndexFunc(moves, func(m advisor.Move) bool { return m.Table.OID == rel.OID })
	if i < 0 {
		return
	}
	now := streak{moves[i].Options, 1}
	if before.options == now.options {
		now.reviews += before.reviews
	}
	earlier := 0
	for _, d := range r.log.Decisions {
		if d.Table == rel.OID && d.Again && d.State == Done {
			earlier++
		}
	}
	if now.reviews < reviewsMin<<min(earlier, reviewDoublings) {
		r.streaks[rel.OID] = now
		return
	}
	r.record(rel, fmt.Sprintf("Another placement has been better in %d reviews in a row.", now.reviews), 0, moves)
}
