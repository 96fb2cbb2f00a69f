package shard

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// confinement holds a relayed statement, or one that runs below it, to what this shard can answer alone: see package
// relay. The methods of nil, which any other statement has, refuse nothing.
type confinement struct {
	ownership uint64           // the version of the map by which the router has chosen this shard
	units     []placement.Unit // those that hold all rows which the plan's scans need
}

// confine computes the units that a plan reads, and refuses it unless the shard owns them. It runs before the
// statement's snapshot is opened.
func (t *Tx) confine(ctx context.Context, q *plan.Query, env *exec.Env) (*confinement, error) {
	if !t.o.Info.Relayed() {
		return nil, nil
	}
	needs := q.Confinement()
	if needs.Unbounded {
		return nil, relay.Refusal("reads a spread table without a value of its shard key")
	}
	c := &confinement{ownership: t.c.plannedOwnership()}
	for _, route := range needs.Reads {
		table, err := t.e.table(ctx, t.Catalog(), route.Rel)
		if err != nil {
			return nil, err
		}
		units, ok := exec.RelayedUnits(ctx, env, route, table.Placer)
		if !ok {
			return nil, relay.Refusal("cannot compute its shard keys in advance")
		}
		c.units = append(c.units, units...)
	}
	slices.SortFunc(c.units, func(a, b placement.Unit) int { return cmp.Or(cmp.Compare(a.Space, b.Space), cmp.Compare(a.N, b.N)) })
	c.units = slices.Compact(c.units)
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return c, c.checkReads(t.e)
}

// checkReads fails unless the shard owns the units that the statement reads. Each scan calls it when it takes its set
// of units, and then verifies by source.checkUnitsOwned that these stay. e.mu must be held.
func (c *confinement) checkReads(e *Engine) error {
	if c == nil {
		return nil
	}
	return c.checkOwned(e, c.units...)
}

// checkWrite fails unless the shard owns the unit of a row that the statement writes. It also refuses a row outside
// its zone, for which the router has the error or the warning.
func (c *confinement) checkWrite(e *Engine, t *table, u placement.Unit) error {
	if c == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := c.checkOwned(e, u); err != nil {
		return err
	}
	if p := &t.Rel.Placement; p.Strategy == catalog.Geo && !e.mu.roster.isInZone(e.opts.ID, p.Zones[placement.ZoneOf(u.N)].Name) {
		return relay.Refusal("writes a row outside its zone")
	}
	return nil
}

func (c *confinement) checkOwned(e *Engine, units ...placement.Unit) error {
	if len(units) > 0 && e.pipeline.LeadingLocked() {
		if err := e.checkMapVersion(c.ownership); err != nil {
			return err
		}
	}
	for _, u := range units {
		if !e.mu.units.of(u.Space).has(u.N) {
			return relay.Elsewhere(u)
		}
	}
	return nil
}

// checkRowKey refuses to add, remove or move a row of a table with a global index, whose entries only a router writes.
func (c *confinement) checkRowKey(t *table) error {
	if c != nil && hasGlobalIndex(t.Rel) {
		return errGlobalIndex()
	}
	return nil
}

// checkEntries refuses an update that changes a row's entry in a global index.
func (c *confinement) checkEntries(before, after []tablecodec.Entry) error {
	if c != nil && (lacksGlobalEntry(before, after) || lacksGlobalEntry(after, before)) {
		return errGlobalIndex()
	}
	return nil
}

// lacksGlobalEntry reports whether one of others is of a global index, and is not among entries.
func lacksGlobalEntry(entries, others []tablecodec.Entry) bool {
	return slices.ContainsFunc(others, func(other tablecodec.Entry) bool {
		same := func(e tablecodec.Entry) bool { return bytes.Equal(e.Key, other.Key) }
		return other.Index.Global != 0 && !slices.ContainsFunc(entries, same)
	})
}

func errGlobalIndex() error { return relay.Refusal("changes a global index") }
