package simtest

import (
	"context"
	"regexp"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
)

// decodes reports whether a replication slot lags behind the whole run.
func (s *sim) decodes() bool { return s.upgrades() }

// createSlot makes a slot that may lag for longer than all outages of a run.
const createSlot = `SET helios.max_pin_age = '20d'; SELECT pg_create_logical_replication_slot('lagging', 'test_decoding')
	WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'lagging')`

var decodedInsert = regexp.MustCompile(`^table public\.keyed: INSERT: id\[bigint\]:(\d+)`)

// checkSlot requires that the slot has one insert for each row of keyed, wherever the row has moved since.
func (w *workload) checkSlot(ctx context.Context, conn *pgconn.PgConn) error {
	rows, err := readIDs(ctx, conn, "keyed")
	if err != nil {
		return err
	}
	changes, err := query(ctx, conn, "SELECT data FROM pg_logical_slot_peek_changes('lagging', NULL, NULL)")
	if err != nil {
		return err
	}
	inserts := map[int64]int{}
	for _, change := range changes {
		if m := decodedInsert.FindStringSubmatch(change[0]); m != nil {
			id, _ := strconv.ParseInt(m[1], 10, 64)
			if inserts[id]++; rows[id] == 0 {
				w.sim.fail("the slot has row %d of keyed, which is not there", id)
			}
		}
	}
	for id := range rows {
		if inserts[id] != 1 {
			w.sim.fail("the slot has row %d of keyed %d times", id, inserts[id])
		}
	}
	return nil
}
