package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// finalAfter is the time after 40003 from which the manual calls a check final.
const finalAfter = 10 * time.Second

// delaysRequests reports whether the run holds a router's requests past its timeouts. Earlier protocol versions
// promise nothing about them.
func (s *sim) delaysRequests() bool { return s.seed%14 == 2 && !s.upgrades() }

// holdRequests keeps all that the first router sends on its way until release is called, as a middlebox may.
func (s *sim) holdRequests() (release func()) {
	var links []link
	for _, name := range s.processes() {
		if name != s.routers[0].name {
			links = append(links, link{s.routers[0].name, name})
		}
	}
	return s.cut(links)
}

// delayRequests holds requests amid payments. A client that gets 40003 checks as the manual says, and what it
// finds must still be true after the requests have arrived.
func (s *sim) delayRequests(w *workload, rng *rand.Rand) {
	s.startAll()
	prepare := []string{"CREATE TABLE IF NOT EXISTS payments (id int PRIMARY KEY, n int)"}
	for id := range 7 { // one by one, for nodes that lack memory
		prepare = append(prepare, fmt.Sprintf("INSERT INTO payments VALUES (%d, 0) ON CONFLICT DO NOTHING", id))
	}
	for _, sql := range prepare {
		_ = w.atRouter(5*time.Minute, sql, func(ctx context.Context, conn *pgconn.PgConn) error {
			_, err := run(ctx, conn, sql)
			return err
		})
	}
	arrived, arrive := context.WithCancel(context.Background())
	var ready, payers sync.WaitGroup
	for _, rows := range []string{"id = 0", "id = 1", "id IN (2, 3)", "id IN (4, 5, 6)"} {
		timeout := pick(rng, []string{"1s", "3s", "0"})
		ready.Add(1)
		payers.Go(func() {
			if codeOf(w.pay(arrived, rows, timeout, sync.OnceFunc(ready.Done))) != "40003" {
				return
			}
			time.Sleep(finalAfter)
			checked := w.paid(rows)
			s.trace("after 40003, the payments with %s are %s", rows, checked)
			if <-arrived.Done(); w.paid(rows) != checked {
				s.fail("late: a payment with %s took effect after its client's check", rows)
			}
		})
	}
	ready.Wait()
	time.Sleep(between(rng, 100*time.Microsecond, 20*time.Millisecond))
	lasts := between(rng, finalAfter, 90*time.Second)
	s.trace("the requests of %s are held for %v", s.routers[0].name, lasts)
	release := s.holdRequests()
	time.Sleep(lasts)
	release()
	time.Sleep(finalAfter)
	arrive()
	payers.Wait()
}

// pay updates rows through the first router until that fails or is held up. It calls begun after the first attempt.
func (w *workload) pay(ctx context.Context, rows, timeout string, begun func()) error {
	defer begun()
	return w.do(ctx, w.sim.routers[0].addr, func(conn *pgconn.PgConn) error {
		_, err := run(ctx, conn, "SET statement_timeout = '"+timeout+"'")
		for began := time.Now(); err == nil && time.Since(began) < time.Second; begun() {
			_, err = run(ctx, conn, "UPDATE payments SET n = n + 1 WHERE "+rows)
		}
		return err
	})
}

// paid locks and reads rows through the second router.
func (w *workload) paid(rows string) string {
	var found [][]string
	_ = w.sim.within(5*time.Minute, "the check of a payment", func(ctx context.Context) error {
		return w.do(ctx, w.sim.routers[1].addr, func(conn *pgconn.PgConn) (err error) {
			found, err = query(ctx, conn, "SELECT n FROM payments WHERE "+rows+" ORDER BY id FOR UPDATE")
			return err
		})
	})
	return fmt.Sprint(found)
}
