package ha

import (
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/wal"
)

// minStall is the shortest stall that counts as a hung disk, whatever the profile. A single sync
// can take seconds on a loaded machine, and a needless failover costs more than that.
const minStall = 5 * time.Second

// watchdog periodically appends a heartbeat record through the commit path of a primary, and reports a hung disk to
// the core, which then steps down. A disk counts as hung, rather than slow, only if the log has records to flush
// and completes no disk operation for a lease's TTL, or for minStall if that is longer.
func (n *Node) watchdog() {
	profile := n.opts.Rules.Profile
	every, limit := min(time.Second, profile.Renew), max(profile.TTL, minStall)
	meter := stallMeter{interval: every}
	stuck, beat := false, wal.LSN(0)
	for retry.Sleep(n.ctx, every) == nil {
		n.mu.Lock()
		primary := n.mu.core.role == Primary // it renews its lease even before it serves
		serving := primary && n.mu.core.primary.serving
		n.mu.Unlock()
		beat = n.beat(serving, beat)
		log := n.opts.Log
		stalled := meter.sample((primary || stuck) && log.Flushed() < log.End(), log.Stats().DiskOps)
		if now := stalled >= limit; now != stuck {
			if stuck = now; stuck {
				n.log.Warn("commit path hangs", "no_disk_progress_for", stalled)
			}
			n.post(hung{stuck})
		}
	}
}

// beat appends a heartbeat record and returns its end LSN, or returns 0 if this node is not a serving primary.
// previous is the result of the last call. If that record is not committed yet, heartbeats are failing to raise the
// timestamp ceiling, so beat requests an early lease renewal, which raises the ceiling instead.
func (n *Node) beat(serving bool, previous wal.LSN) wal.LSN {
	late := serving && n.gate.Commit() < previous
	if n.commitsWait.Store(late); late {
		n.post(renewEarly{})
	}
	if !serving {
		return 0
	}
	end, err := n.opts.Applier.Beat(n.ctx)
	if err != nil && n.ctx.Err() == nil && !errors.Is(err, wal.ErrRefused) {
		n.log.Warn("heartbeat failed", "err", err)
	}
	return end
}

// stallMeter measures how long a log has had records to flush without completing a disk operation.
// It counts samples instead of reading a clock, so time in which the whole process did not run is
// not blamed on the disk.
type stallMeter struct {
	interval time.Duration // between samples
	pending  bool          // at the previous sample
	diskOps  uint64        // at the previous sample
	stalled  time.Duration
}

// sample records the log's state and returns the length of the current stall.
func (m *stallMeter) sample(pending bool, diskOps uint64) time.Duration {
	if pending && m.pending && diskOps == m.diskOps {
		m.stalled += m.interval
	} else {
		m.stalled = 0
	}
	m.pending, m.diskOps = pending, diskOps
	return m.stalled
}
