package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// silenceLog keeps the statements of a PostgreSQL session out of the server's log. It warns of the
// settings that the user may not change.
func silenceLog(ctx context.Context, conn *pgclient.Conn, notice func(string)) error {
	var denied []string
	for _, s := range [][2]string{
		{"log_min_error_statement", "panic"},
		{"log_statement", "none"},
		{"log_min_duration_statement", "-1"},
		{"log_min_duration_sample", "-1"},
		{"log_transaction_sample_rate", "0"},
	} {
		err := conn.Run(ctx, "SELECT set_config(name, $2, false) FROM pg_settings WHERE name = $1 AND setting <> $2", s[0], s[1])
		if pgclient.HasCode(err, "42501") {
			denied = append(denied, s[0])
		} else if err != nil {
			return err
		}
	}
	if denied != nil {
		notice("warning: PostgreSQL's log may show the Helios password, because the user of --from may not set " + strings.Join(denied, ", "))
	}
	return nil
}

// worker describes PostgreSQL's apply worker for the way back.
type worker struct {
	running  bool
	failures int64 // since the cutover; PostgreSQL does not count failures to connect
}

// workerFailuresMax is how often the worker may fail while Rollback waits. It retries every 5 s by default.
const workerFailuresMax = 3

func findWorker(ctx context.Context, conn *pgclient.Conn, slot string) (w worker, err error) {
	const ours = " JOIN pg_subscription s ON s.oid = subid WHERE subslotname = $1"
	if w.running, err = pgclient.Value[bool](ctx, conn, "SELECT count(received_lsn) > 0 FROM pg_stat_subscription"+ours, slot); err != nil {
		return w, err
	}
	w.failures, err = pgclient.Value[int64](ctx, conn, "SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats"+ours, slot)
	if pgclient.HasCode(err, "42P01") { // before PostgreSQL 15
		err = nil
	}
	return w, err
}

// problem is empty for a running worker that has never failed.
func (w worker) problem() string {
	state := "is not running"
	if w.running && w.failures == 0 {
		return ""
	} else if w.running {
		state = "has restarted"
	}
	return fmt.Sprintf("PostgreSQL's apply worker for %s %s (errors in pg_stat_subscription_stats: %d): see PostgreSQL's log", reverse, state, w.failures)
}

// checkWayBack fails if Helios no longer has the changes that PostgreSQL lacks.
func checkWayBack(ctx context.Context, helios *pgclient.Conn, slot string) error {
	state, err := helios.SlotState(ctx, slot)
	if state == pgclient.SlotLost {
		return errWayBackLost
	}
	return err
}

var errWayBackLost = errors.New("the way back is lost, because Helios no longer has the changes that PostgreSQL lacks: " +
	"run helios migrate abort, and return with helios pipeline run --overwrite")

// reversedTables returns the tables of Helios that PostgreSQL has too, after checking their columns, and
// warns of the others. One that has left the publication, as by being created again, is among them.
func (m *Migration) reversedTables(ctx context.Context, slot string, notice func(string)) (followed []pgclient.Name, err error) {
	tables, err := m.to.Tables(ctx)
	theirs, theirsErr := m.from.Tables(ctx)
	published, publishedErr := m.to.Published(ctx, []string{slot})
	if err = cmp.Or(err, theirsErr, publishedErr); err != nil {
		return nil, err
	}
	for _, name := range tables {
		if slices.Contains(theirs, name) || slices.ContainsFunc(published, func(p pgclient.Published) bool { return p.Name == name }) {
			followed = append(followed, name)
		} else {
			notice(fmt.Sprintf("table %s of Helios was not part of the migration, and PostgreSQL does not get it", name))
		}
	}
	return followed, checkColumns(ctx, m.to, m.from, followed...)
}
