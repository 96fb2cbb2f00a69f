package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// confinement holds a relayed statement, or one that runs below it, to what this shard can answer alone: see package
// relay. The methods of nil, which any other statement has, refuse nothing.
type confinement struct {
	ownership uint64   // the version of the map by which the router has chosen this shard
	slots     []uint32 // those that hold all rows which the plan's scans need
}

// confine computes the slots that a plan reads, and refuses it unless the shard owns them. It runs before the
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
		keys, ok := exec.RelayedKeys(ctx, env, route)
		if !ok {
			return nil, relay.Refusal("cannot compute its shard keys in advance")
		}
		for _, key := range keys {
			u, _ := table.Placer.Key(key)
			c.slots = append(c.slots, u.N)
		}
	}
	slices.Sort(c.slots)
	c.slots = slices.Compact(c.slots)
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return c, c.checkReads(t.e)
}

// checkReads fails unless the shard owns the slots that the statement reads. Each scan calls it when it takes its set
// of units, and then verifies by source.checkUnitsOwned that these stay. e.mu must be held.
func (c *confinement) checkReads(e *Engine) error {
	if c == nil {
		return nil
	}
	return c.checkOwned(e, c.slots...)
}

// checkWrite fails unless the shard owns the slot of a row that the statement writes.
func (c *confinement) checkWrite(e *Engine, slot uint32) error {
	if c == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return c.checkOwned(e, slot)
}

func (c *confinement) checkOwned(e *Engine, slots ...uint32) error {
	if len(slots) > 0 && e.pipeline.LeadingLocked() {
		if err := e.checkMapVersion(c.ownership); err != nil {
			return err
		}
	}
	owned := e.mu.units.of(0)
	if at := slices.IndexFunc(slots, func(n uint32) bool { return !owned.has(n) }); at >= 0 {
		return relay.Elsewhere(relay.Slot(slots[at]))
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
