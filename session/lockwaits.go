package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

// lockWaitTick is how often LogLockWaits looks at the sessions.
const lockWaitTick = 500 * time.Millisecond

// lockWait identifies one wait of one session.
type lockWait struct {
	pid     uint32
	sinceMS int64
}

// LogLockWaits implements log_lock_waits until ctx ends. It logs each wait once, and asks the
// shards for their locks only while a statement has run for longer than deadlock_timeout.
func (h *Host) LogLockWaits(ctx context.Context) {
	logged := map[lockWait]*Info{}
	for retry.Tick(ctx, lockWaitTick) == nil {
		slow := h.slowSessions()
		for w, info := range logged {
			if slow[w.pid] != info {
				delete(logged, w)
			}
		}
		if len(slow) == 0 {
			continue
		}
		for _, locks := range h.reachableLocks(ctx) {
			for i, l := range locks {
				info, w := slow[l.PID], lockWait{l.PID, l.Since.UnixMilli()}
				if !l.awaited() || info == nil || logged[w] != nil || time.Since(l.Since) < info.deadlockTimeout() {
					continue
				}
				logged[w] = info
				h.log.LockWait(info.source(), info.Activity().Query, l.describe(), time.Since(l.Since), holders(locks, &locks[i]))
			}
		}
	}
}

// slowSessions returns, by PID, the sessions with log_lock_waits that may have waited long enough.
func (h *Host) slowSessions() map[uint32]*Info {
	h.mu.Lock()
	defer h.mu.Unlock()
	slow := map[uint32]*Info{}
	for s := range h.mu.sessions {
		if i := s.info; i.tracker != nil && i.values().often().logLockWaits {
			if a := i.Activity(); a.State == "active" && time.Since(a.QueryStart) >= i.deadlockTimeout() {
				slow[i.PID] = i
			}
		}
	}
	return slow
}

func (i *Info) deadlockTimeout() time.Duration {
	return time.Duration(i.values().number("deadlock_timeout")) * time.Millisecond
}

// holders returns the PIDs of the sessions that block a waiter, among the locks of its shard.
func holders(locks []Lock, waiter *Lock) (pids []uint32) {
	for i := range locks {
		if locks[i].blocks(waiter) && !slices.Contains(pids, locks[i].PID) {
			pids = append(pids, locks[i].PID)
		}
	}
	return pids
}

// describe names a lock in the words of PostgreSQL's log.
func (l *Lock) describe() string {
	switch {
	case l.Relation != 0:
		return fmt.Sprintf("%s on relation %d", l.Mode, l.Relation)
	case l.Advisory != nil:
		return fmt.Sprintf("%s on advisory lock [%d,%d,%d]", l.Mode, l.Advisory.Database, l.Advisory.Class, l.Advisory.Object)
	}
	return fmt.Sprintf("%s on transaction %d", l.Mode, uint32(l.Transaction))
}
