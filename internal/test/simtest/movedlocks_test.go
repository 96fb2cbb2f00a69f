package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/base/retry"
)

// movesLocks reports whether the run has a client that calls waitThroughMove.
func (s *sim) movesLocks() bool { return s.shape.sharded() && s.shape.shards > 1 && s.seed%8 == 0 }

// lockWaiters find their account if they succeed. The last writes the balance that it has read under its lock.
var lockWaiters = []string{
	"UPDATE accounts SET balance = balance WHERE id = %d RETURNING balance",
	"INSERT INTO accounts VALUES (%d, 0) ON CONFLICT (id) DO UPDATE SET balance = accounts.balance RETURNING balance",
	"SELECT balance FROM accounts WHERE id = %d FOR SHARE",
	"BEGIN; UPDATE accounts SET balance = balance WHERE id BETWEEN %d AND %[1]d RETURNING balance",
	"BEGIN; SELECT balance FROM accounts WHERE id = %d FOR UPDATE",
}

// waitThroughMove holds the lock of an account while another session waits for it, until the account's slot has moved
// and its former owner has deleted the rows. Every other time the slot then moves back. The holder writes the balance
// that it has read, so the sum changes if it can commit after others have had the row elsewhere.
func (w *workload) waitThroughMove(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	id := 1 + rng.IntN(accounts)
	held, err := query(ctx, conn, fmt.Sprintf("BEGIN; SELECT balance, helios_slot FROM accounts WHERE id = %d FOR UPDATE", id))
	const restore = "UPDATE accounts SET balance = %s WHERE id = %d"
	if err == nil && rng.IntN(2) == 0 {
		_, err = run(ctx, conn, fmt.Sprintf(restore, held[0][0], id))
	}
	if err != nil {
		rollBack(ctx, conn)
		return
	}
	defer w.beside(ctx, rng, func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
		text := fmt.Sprintf(pick(rng, lockWaiters), id)
		if rows, err := query(ctx, conn, text); err == nil && len(rows) != 1 {
			w.sim.fail("%s has found %d rows", text, len(rows))
		} else if err == nil && conn.TxStatus() == 'T' {
			_, _ = run(ctx, conn, fmt.Sprintf(restore+"; COMMIT", rows[0][0], id))
		}
	})()
	w.beside(ctx, rng, func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
		w.moveAndWait(ctx, conn, held[0][1], rng.IntN(2) == 0, rng)
	})()
	if _, err := run(ctx, conn, pick(rng, []string{"ROLLBACK", "COMMIT", fmt.Sprintf(restore+"; COMMIT", held[0][0], id)})); err != nil {
		rollBack(ctx, conn)
	}
}

// moveAndWait moves a slot to another of the founding shards, and perhaps back. It gives up at the first refusal.
func (w *workload) moveAndWait(ctx context.Context, conn *pgconn.PgConn, slot string, back bool, rng *rand.Rand) {
	owner, err := query(ctx, conn, "SELECT shard FROM helios.slots WHERE slot = "+slot)
	if err != nil || len(owner) != 1 {
		return
	}
	targets := []string{fmt.Sprint(1 + rng.IntN(w.sim.shape.shards)), owner[0][0]}
	if targets[0] == targets[1] {
		targets[0] = map[bool]string{true: "2", false: "1"}[targets[1] == "1"]
	}
	for i, target := range targets {
		if i == 1 && !back || w.call(ctx, conn, fmt.Sprintf("move_slot(%s, %s)", slot, target)) != nil {
			return
		}
		for running := true; running; {
			jobs, err := query(ctx, conn, "SELECT FROM helios.reshard_jobs WHERE finished_at IS NULL")
			if running = len(jobs) > 0; err != nil || retry.Sleep(ctx, 300*time.Millisecond) != nil {
				return
			}
		}
		w.sim.trace("slot %s has moved under a lock", slot)
	}
}
