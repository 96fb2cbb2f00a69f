package router

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/session"
)

// Between two attempts a DDL statement is in no shard's lock queue (see lockMoment), but its client still
// waits. pg_locks then shows what it waited for during its last attempt.

// pausedWait is the lock wait that pg_locks shows for a DDL statement between two attempts.
type pausedWait struct {
	locks string // the wait and the locks on its object, as lines of session.Lock.Text
	until time.Time
}

// requeueTime is the time allowed for the next attempt of a DDL statement to queue for its lock again.
const requeueTime = 100 * time.Millisecond

// sampleWait starts a timer that stores the session's lock wait in s.paused halfway through a DDL attempt. The
// returned function cancels the timer, and waits for a sample in progress.
func sampleWait(ctx context.Context, list session.LockLister, s *sessionState) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	until, sampled := time.Now().Add(lockMoment+lockRespite+requeueTime), make(chan struct{})
	timer := time.AfterFunc(lockMoment/2, func() {
		defer close(sampled)
		shards, _ := list.Locks(ctx) // of the shards that answer
		s.paused.Store(&pausedWait{locksAwaited(shards, s.info.PID), until})
	})
	return func() {
		if cancel(); !timer.Stop() {
			<-sampled
		}
	}
}

// locksAwaited returns, as lines of text, the first lock that a process waits for and the locks granted on
// the same object. It returns "" if the process does not wait.
func locksAwaited(shards [][]session.Lock, pid uint32) string {
	for _, locks := range shards {
		i := slices.IndexFunc(locks, func(l session.Lock) bool { return l.PID == pid && !l.Granted })
		if i < 0 {
			continue
		}
		var text strings.Builder
		text.WriteString(locks[i].Text("-"))
		for _, l := range locks {
			if l.Granted && l.Advisory == nil && l.Relation == locks[i].Relation && l.Transaction == locks[i].Transaction {
				text.WriteString(l.Text("-"))
			}
		}
		return text.String()
	}
	return ""
}

// withPausedWaits appends each paused wait to the shards' lock lists as a list of its own, unless its process
// is in a real queue again.
func withPausedWaits(shards [][]session.Lock, paused []string) ([][]session.Lock, error) {
	for _, text := range paused {
		var locks []session.Lock
		for line := range strings.Lines(text) {
			_, l, err := session.ParseLock(line)
			if err != nil {
				return nil, err
			}
			locks = append(locks, l)
		}
		if len(locks) > 0 && locksAwaited(shards, locks[0].PID) == "" {
			shards = append(shards, locks)
		}
	}
	return shards, nil
}
