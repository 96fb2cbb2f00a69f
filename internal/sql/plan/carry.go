package plan

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// CarriedTo returns the query as one that was bound to a later catalog, or nil if the definitions in between may
// concern it. The caller compares the statistics. The two queries share their trees.
func (q *Query) CarriedTo(cat *catalog.Catalog) *Query {
	// What a system relation holds, and where foreign keys and triggers are enforced, depends on unlisted objects.
	if q.Watched || slices.ContainsFunc(q.Relations, func(r *catalog.Relation) bool { return r.Virtual || r.Temp }) {
		return nil
	}
	if !cat.Spares(q.CatalogVersion, cat.Database().OID, q.uses(cat)) {
		return nil
	}
	return q.stamped(cat, new(atomic.Int64))
}

// uses lists the objects that the plan depends on. A partitioned table stands for its partitions.
func (q *Query) uses(cat *catalog.Catalog) []types.OID {
	used := slices.Clone(q.Dependencies)
	for _, p := range q.Permissions {
		used = append(used, p.Rel.OID)
	}
	for _, rel := range q.Relations {
		used = append(used, rel.OID)
		if !q.ReadOnly { // a new sibling changes what a default partition accepts
			for _, parent := range cat.Ancestors(rel) {
				used = append(used, parent.OID)
			}
		}
		for _, c := range rel.Constraints { // the optimizer removes joins by foreign keys
			used = append(used, cmp.Or(c.RefTable, rel.OID))
		}
	}
	return used
}

// stamped copies the query, and every plan derived from it, with the version of another catalog.
func (q *Query) stamped(cat *catalog.Catalog, variantBytes *atomic.Int64) *Query {
	out := *q
	out.CatalogVersion = cat.Version()
	if q.catalog != nil {
		out.catalog = cat
	}
	if q.onFetch != nil {
		out.onFetch = &onFetch{q.onFetch.reads.stamped(cat, variantBytes), q.onFetch.exprs}
	}
	if q.distributed != nil {
		out.distributed, out.memos = new(atomic.Pointer[Query]), new(sync.Map)
		if d := q.distributed.Load(); d != nil {
			spread := *d
			spread.CatalogVersion, spread.catalog = out.CatalogVersion, out.catalog
			spread.onFetch, spread.variants = out.onFetch, nil
			out.distributed.Store(&spread)
		}
	}
	if q.variants != nil {
		out.variants = q.variants.stamped(cat, variantBytes)
	}
	return &out
}

func (v *variants) stamped(cat *catalog.Catalog, bytes *atomic.Int64) *variants {
	out := &variants{
		planner: v.planner, bound: *v.bound.stamped(cat, bytes),
		deciding: v.deciding, dominant: v.dominant, sizes: v.sizes, ranges: v.ranges, guards: v.guards, scans: v.scans,
	}
	out.planner.env.Catalog, out.planner.variantBytes = cat, bytes
	v.mu.Lock()
	defer v.mu.Unlock()
	out.mu.plans, out.mu.weight, out.mu.bytes = make(map[string]*Query, len(v.mu.plans)), v.mu.weight, v.mu.bytes
	for key, q := range v.mu.plans {
		out.mu.plans[key] = q.stamped(cat, bytes)
	}
	bytes.Add(v.mu.bytes)
	return out
}
