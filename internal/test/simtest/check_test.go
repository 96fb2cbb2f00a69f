package simtest

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// check waits until the cluster has recovered, and compares what it holds with what clients were told.
func (w *workload) check() {
	s := w.sim
	for _, r := range s.routers {
		if s.within(2*time.Minute, "writes after all faults have ended", func(ctx context.Context) error { return w.probe(ctx, r) }) != nil {
			return
		}
	}
	if s.shape.sharded() {
		_ = w.atRouter(15*time.Minute, "the reshard jobs", w.awaitMoves)
		if s.tends() {
			time.Sleep(upkeepRound) // the last failover has voided the boundary replicas
			_ = w.atRouter(5*time.Minute, "the upkeep of tables", w.tended.awaitUpkeep)
			_ = w.atRouter(20*time.Minute, "a snapshot that outlasts its cells", w.tended.outlastCells)
			_ = w.atRouter(time.Minute, "the check of the tended tables", w.tended.check)
			_ = w.atRouter(5*time.Minute, "the rebuild of outdated indexes", w.outdater.check)
		}
		_ = w.atRouter(2*time.Minute, "the check of indexes and standbys", w.checkCopies)
		if s.shape.tenants { // the comparison of the standbys must keep nothing
			_ = w.atRouter(erasureLimit, "the check of the tenants", w.tenants.check)
		}
		_ = w.atRouter(2*time.Minute, "a repair of the healthy cluster", w.checkRepair)
		_ = w.atRouter(time.Minute, "the check of the keys", w.checkKeys)
		_ = w.atRouter(time.Minute, "the check of the loads", w.loader.check)
		_ = w.atRouter(time.Minute, "the check of the columns", w.definer.check)
		if s.decodes() {
			_ = w.atRouter(2*time.Minute, "the check of the slot", w.checkSlot)
		}
		if s.hasOutbox() {
			_ = w.atRouter(2*time.Minute, "the check of the outbox", w.outbox.check)
		}
		if s.notifies() {
			_ = w.atRouter(time.Minute, "a notification", w.notifier.check)
		}
		if s.branches() {
			_ = s.within(2*time.Minute, "the check of the branch", w.branch.check)
		}
	} else {
		s.groups[0].compare()
		_ = w.atRouter(2*time.Minute, "a repair of the healthy cluster", w.checkRepair)
	}
	// A standby must first be warm, and with the smallest thresholds it warms eight rows a second.
	_ = w.atRouter(3*time.Minute, "a balanced read on a standby", w.checkBalance)
	_ = w.atRouter(20*time.Second, "the last read", w.checkWrites)
}

// probe holds that writes through a router work.
func (w *workload) probe(ctx context.Context, r *router) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return w.do(ctx, r.addr, func(conn *pgconn.PgConn) error {
		x := w.begin("probe", slices.Repeat([]string{"keyed"}, 8)...)
		w.insert(ctx, conn, x)
		if x.outcome != acked {
			return errors.New(x.note)
		}
		return nil
	})
}

// checkWrites reads the rows of all writes, and judges them.
func (w *workload) checkWrites(ctx context.Context, conn *pgconn.PgConn) error {
	found := map[row]int{}
	for _, table := range w.tables {
		ids, err := readIDs(ctx, conn, table)
		if err != nil {
			return err
		}
		for id, n := range ids {
			found[row{table, id}] = n
		}
	}
	counter, err := query(ctx, conn, "SELECT sum(n) FROM counter")
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(counter[0][0])
	if err != nil {
		return err
	}
	lost, err := readLost(ctx, conn)
	if err == nil {
		w.judgeWrites(found, lost, n)
	}
	return err
}

// judgeWrites compares the rows that were found or taken back, and the counter n, with what clients
// were told and have seen.
func (w *workload) judgeWrites(found, lost map[row]int, n int) {
	if len(lost) > 0 && w.sim.shape.mode != ha.Async {
		w.sim.fail("helios.lost_writes has %v in mode %s", lost, w.sim.shape.mode)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	gone := lost[row{"counter", 1}]
	if least, most := w.mu.counts[acked], w.mu.counts[acked]+w.mu.counts[unknown]; n+gone < least || n > most {
		w.sim.fail("the counter is %d: %d increments were confirmed, of %d nobody knows, %d were taken back", n, least, most-least, gone)
	}
	for r, where := range w.mu.seen {
		if found[r] == 0 && lost[r] == 0 {
			w.sim.fail("row %d of %s was seen by a reader (%s) and is gone", r.id, r.table, where)
		}
	}
	for r, who := range w.mu.missed {
		if lost[r] == 0 {
			w.sim.fail("row %d of %s was confirmed, and %s did not see it", r.id, r.table, who)
		}
	}
	counts := map[outcome]int{}
	for _, x := range w.mu.writes {
		counts[x.outcome]++
		w.judgeRows(x, found, lost)
	}
	for r := range found {
		w.sim.fail("row %d of %s is there, nobody wrote it", r.id, r.table)
	}
	w.sim.trace("%d writes confirmed, %d failed, %d unknown; %d rows seen by readers, %d taken back", counts[acked], counts[failed], counts[unknown], len(w.mu.seen), len(lost))
}

// readLost gives how often helios.lost_writes has each row: what failovers took back.
func readLost(ctx context.Context, conn *pgconn.PgConn) (map[row]int, error) {
	results, err := conn.Exec(ctx, "SELECT table_name, row_data->>'id' FROM helios.lost_writes WHERE table_name <> ''").ReadAll()
	if err != nil {
		return nil, err
	}
	lost := map[row]int{}
	for _, r := range results[0].Rows {
		id, err := strconv.ParseInt(string(r[1]), 10, 64)
		if err != nil {
			return nil, err
		}
		lost[row{strings.TrimPrefix(string(r[0]), "public."), id}]++
	}
	return lost, nil
}

// judgeRows compares one write with what was found, and takes its rows out of that.
func (w *workload) judgeRows(x *write, found, lost map[row]int) {
	var there []row
	for _, r := range x.rows {
		switch n := found[r]; {
		case n > 1:
			w.sim.fail("row %d of %s is there %d times (%s, %s)", r.id, r.table, n, x.what, x.note)
			fallthrough
		case n == 1:
			there = append(there, r)
		}
		delete(found, r)
	}
	switch {
	case len(there) > 0 && len(there) < len(x.rows):
		w.sim.fail("torn: of one %s only %v of %v are there (%s)", x.what, there, x.rows, x.note)
	case x.outcome == acked && len(there) == 0 && slices.ContainsFunc(x.rows, func(r row) bool { return lost[r] == 0 }):
		w.sim.fail("lost: %s %v, confirmed at %s", x.what, x.rows, x.note)
	case x.outcome == failed && len(there) > 0:
		w.sim.fail("there, though it failed: %s %v: %s", x.what, slices.Clone(x.rows), x.note)
	}
}
