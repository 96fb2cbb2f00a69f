package autoplace

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// lackingEvidence returns what a table that is due waits for, or "". A table that is being loaded, as from a dump,
// would get its primary key, and be copied again once its application runs. So it stays while its shard has space.
func (r *round) lackingEvidence(ctx context.Context, c *candidate, a *advisor.Advisor) string {
	switch {
	case c.forced:
	case awaitsIndex(c.rel) && !a.Read(c.rel.OID):
		return "it has neither a vector index nor readers yet, so it is taken to be loading"
	case !a.Used(c.rel.OID) && r.Cluster.FreeBytes(ctx, c.group.Shard) > spareFactor*c.bytes:
		return "no statement has used it yet, apart from loading it, so nothing shows which key suits it"
	}
	return ""
}

// spareFactor is how many times its size a table must be able to grow by, in order to wait. The load goes on while
// the table is copied.
const spareFactor = 2

// awaitsIndex reports whether a table has vectors and no vector index. While nothing reads it, it is being
// loaded, and neither its metric nor its use is known.
func awaitsIndex(rel *catalog.Relation) bool {
	return slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool { return !c.Dropped && types.IsVector(c.Type.OID) }) &&
		!slices.ContainsFunc(rel.Indexes, (*catalog.Index).IsVector)
}

// isHeld reports whether a decision only shows why a table has not been given a placement. Each round makes such
// entries anew.
func (d Decision) isHeld() bool { return d.Options == "" && d.State == Waiting }

// hold shows in the log why a table that is due has no placement yet.
func (r *round) hold(c *candidate, why string) {
	if i := slices.IndexFunc(r.heldBefore, func(d Decision) bool { return d.isHeld() && d.Table == c.rel.OID && d.Error == why }); i >= 0 {
		r.held.Decisions = append(r.held.Decisions, r.heldBefore[i])
		return
	}
	r.held.Decisions = append(r.held.Decisions, Decision{
		At: r.now, Database: r.cat.In(c.rel.Database).Database().Name, Name: strings.TrimPrefix(c.rel.Schema+"."+c.rel.Name, "public."),
		Table: c.rel.OID, Reason: c.reason, State: Waiting, Since: r.now, Error: why,
	})
}
