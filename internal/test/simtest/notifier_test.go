package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
)

// notifier sends numbered notifications in transactions over several shards, and listens to them in the same session.
// While that lasts, it must hear each that was confirmed, in order, and none that failed.
type notifier struct {
	w     *workload
	conn  *pgconn.PgConn // of the present session
	sent  []*write       // by their numbers
	first int            // the number of the session's first
	heard map[int]bool   // by the session
}

// notifies reports whether the run has a notifier.
func (s *sim) notifies() bool { return s.shape.sharded() && s.seed%16 == 2 }

func (f *notifier) notifyOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if conn != f.conn {
		f.conn, f.first, f.heard = conn, len(f.sent), map[int]bool{}
		if _, err := run(ctx, conn, "LISTEN numbers"); err != nil {
			hangUp(conn)
			return
		}
	}
	x := f.w.begin("notification", "keyed", "keyed")
	f.sent = append(f.sent, x)
	f.w.transaction(ctx, conn, x, rng, fmt.Sprintf("NOTIFY numbers, '%d'", len(f.sent)-1))
}

// hear is called by the client's own statements, as they receive a notification.
func (f *notifier) hear(_ *pgconn.PgConn, notification *pgconn.Notification) {
	n, _ := strconv.Atoi(notification.Payload)
	switch {
	case f.sent[n].outcome == failed:
		f.w.sim.fail("there, though it failed: notification %d: %s", n, f.sent[n].note)
	case f.heard[n]:
		f.w.sim.fail("notification %d is heard twice", n)
	}
	f.heard[n] = true
	for before := f.first; before < n; before++ {
		if f.sent[before].outcome == acked && !f.heard[before] {
			f.w.sim.fail("lost: notification %d, though %d is heard", before, n)
		}
	}
}

// check requires that a notification arrives once the faults have ended.
func (f *notifier) check(ctx context.Context, conn *pgconn.PgConn) error {
	f.notifyOnce(ctx, conn, stream(f.w.sim.seed, 84))
	last := len(f.sent) - 1
	if last < f.first || f.sent[last].outcome != acked {
		return errors.New("it could not be sent")
	}
	for !f.heard[last] {
		if err := conn.WaitForNotification(ctx); err != nil {
			return err
		}
	}
	return nil
}
