package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/integrity"
)

// defaultFileCheck is the time within which a node reads all its files.
const defaultFileCheck = 7 * 24 * time.Hour

// checkFiles runs the background check of a data directory until ctx ends.
func checkFiles(ctx context.Context, w World, files *integrity.Monitor) {
	worker := w.scheduler.Worker("file check", throttle.Check)
	files.RunChecks(ctx, cmp.Or(w.FileCheck, defaultFileCheck), func(took time.Duration, bytes int) error {
		return cmp.Or(worker.Pace(ctx, throttle.Cost{Time: took, Bytes: int64(bytes)}), ctx.Err())
	})
}

// restartOnDamage runs a node, and runs it again after damage has stopped it; see integrity.Restart.
func restartOnDamage(run func() error) error {
	err := integrity.Restart(run)
	if integrity.IsDamage(err) {
		return errors.New(err.Error() + ": the node cannot run with this file, and has deleted nothing. If the shard has " +
			"another node, make that the primary and start this one again. Otherwise see \"Damaged files\" in the manual")
	}
	return err
}

// openShardData opens the data directory of a shard's node. The caller must close a directory that is not nil.
func openShardData(ctx context.Context, o memberOptions, log *slog.Logger) (*dataDir, *integrity.Monitor, error) {
	dir, err := openData(o.world.FS, o.data, identity{Kind: "node", Node: o.id, Cluster: o.cluster, Shard: o.shard})
	if err != nil {
		return nil, nil, err
	}
	files, err := integrity.Open(o.world.FS, o.data, log)
	if err == nil {
		err = setAsideIfBlocked(ctx, o, files)
	}
	return dir, files, err
}

// startMemberDespiteDamage is startMember for callers that do not restart the node themselves.
func startMemberDespiteDamage(ctx context.Context, o memberOptions) (m *member, err error) {
	err = restartOnDamage(func() error {
		m, err = startMember(ctx, o)
		return err
	})
	return m, err
}

// successorWaitTTLs is how long a node with blocking damage waits for another node to lead its shard.
const successorWaitTTLs = 3

// setAsideIfBlocked empties the data directory of a node that cannot run with its files, provided that another node
// leads the shard. The node then joins like one with a new disk. Without such a primary it changes nothing.
func setAsideIfBlocked(ctx context.Context, o memberOptions, files *integrity.Monitor) error {
	if !files.Blocked() || !isLedByAnother(ctx, o) {
		return nil
	}
	names, err := o.world.FS.List(o.data)
	if err != nil {
		return err
	}
	return files.SetAside(slices.DeleteFunc(names, func(name string) bool {
		kind, _, _ := strings.Cut(name, ".")
		return !slices.Contains([]string{"db", "marker", "wal", "ha", "incoming", "outgoing"}, kind)
	}))
}

// isLedByAnother waits until it has seen another node renew the shard's lease, and reports whether it has.
func isLedByAnother(ctx context.Context, o memberOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, successorWaitTTLs*o.profile.TTL)
	defer cancel()
	for before := (ha.Lease{}); ; {
		lease, _, err := consensus.Lease[ha.Lease](o.store, o.shard).Load(ctx)
		if renewed := lease.Term == before.Term && lease.Renewal > before.Renewal; err == nil {
			if before = lease; renewed && lease.Holder != o.id && !lease.Released {
				return true
			}
		}
		if retry.Sleep(ctx, o.profile.Heartbeat) != nil {
			return false
		}
	}
}
