package shard

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// A balanced read is one that a router sends to a standby to spread load (T31). The standby answers it only if its
// closed timestamp has reached the snapshot, and its units are those of the router's map. The first condition does
// not imply the second: moved rows keep their timestamps, so the standby may still lack rows at or below the
// snapshot that a later move has brought to its shard.

// checkMatchesMap returns an error unless the applied ownership matches the given ownership version, whose map
// should be m. A unit whose reads are off also fails the check, because its next owner may commit below later
// snapshots (T20).
func (u *units) checkMatchesMap(m *cluster.Map, version uint64, me cluster.ShardID) error {
	if u.mapped == version || seeded("T31 a standby has applied the ownership version") {
		return nil
	}
	behind := types.Errorf("57P03", "this standby has not yet applied version %d of the cluster map", version)
	if m == nil || m.Ownership != version {
		return behind
	}
	if own, lost := u.diff(m, me); len(own.Units)+len(lost.Units) > 0 {
		return behind
	}
	for _, x := range u.state {
		if x.State == record.UnitReadsOff {
			return behind
		}
	}
	u.mapped = version
	return nil
}

// checkAppliedOwnership returns an error unless this node's applied ownership matches a router's ownership
// version. A router whose map is older gets ZH001.
func (e *Engine) checkAppliedOwnership(version uint64) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkMapVersion(version); err != nil {
		return err
	}
	return e.mu.units.checkMatchesMap(e.mu.roster.m, version, e.opts.ID)
}

// askClosedEvery is how often awaitClosed repeats its request for the primary's closed timestamp. The request needs
// repeating because a standby ignores a reply that refers to log which it has not yet applied.
const askClosedEvery = 50 * time.Millisecond

// awaitClosed reports whether a standby can serve a timestamp within replicaWait.
func awaitClosed(ctx context.Context, p *commit.Pipeline, visible func() hlc.Timestamp, at hlc.Timestamp) bool {
	for range replicaWait / askClosedEvery {
		wait, cancel := context.WithTimeout(ctx, askClosedEvery)
		err := p.WaitClosed(wait, func(closed hlc.Timestamp) bool { return max(visible(), closed) >= at })
		if cancel(); err == nil || ctx.Err() != nil {
			return err == nil
		}
	}
	return false
}

// awaitSnapshotFunction returns the SQL function with which a router probes whether this standby can serve a
// snapshot. It fails if the node must not get balanced reads at all.
func awaitSnapshotFunction() *builtin.Func {
	args := []types.OID{types.Int8OID, types.Int8OID}
	return contextFunction("await_snapshot", types.BoolOID, args, func(ctx context.Context, l *lookup, a []types.Value) (types.Value, error) {
		e := l.e
		if _, leading := e.Leading(); leading {
			return types.Null, types.Errorf("57P03", "this node is no standby")
		}
		if !e.vectors.Warm() {
			return types.Null, types.Errorf("57P03", "this standby is still loading its vector indexes")
		}
		closed := awaitClosed(ctx, e.pipeline, e.Visible, hlc.Timestamp(max(0, a[0].AsInt())))
		return types.Bool(closed), e.checkAppliedOwnership(uint64(max(1, a[1].AsInt())))
	})
}
