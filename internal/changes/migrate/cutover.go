package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

// quietTime is how long a database must have had no write for its writers to count as stopped.
const quietTime = time.Second

// CutoverOptions say how to end a migration.
type CutoverOptions struct {
	// Timeout bounds the wait for the source's writers to stop.
	Timeout time.Duration
	// ReverseURL, if set, is the URL under which PostgreSQL then follows Helios.
	ReverseURL string
	// KeepWritable lets PostgreSQL take writes afterwards, which Helios does not get.
	KeepWritable bool
	// IgnoreAccessChanges accepts that PostgreSQL's access rules have changed since the start.
	IgnoreAccessChanges bool
	// TrustRoles lets the way back run code of ordinary roles as PostgreSQL's superuser.
	TrustRoles bool
}

// Cutover waits until the source's writers have stopped, closes its tables to writes, and waits for the
// last commit. It then copies the sequences and ends the migration. If it fails before that, the migration goes on.
func (m *Migration) Cutover(ctx context.Context, o CutoverOptions) error {
	if err := m.lock(ctx); err != nil {
		return err
	}
	state, err := m.state(ctx)
	if err != nil {
		return err
	}
	l, err := findLink(ctx, m.to, forward)
	back, backErr := findLink(ctx, m.from, reverse)
	switch err = cmp.Or(err, backErr); {
	case err != nil:
		return err
	case back != nil: // an earlier cutover got this far
		return m.dropForward(ctx, state.Slot)
	case l != nil && l.Slot == "":
		return errors.New("an interrupted command has ended replication already: helios migrate abort removes the rest")
	case l != nil && !l.Enabled:
		err = m.to.Run(ctx, "ALTER SUBSCRIPTION "+forward+" ENABLE")
	}
	if err == nil && o.ReverseURL != "" {
		var findings []Finding
		findings, err = wayBackFindings(ctx, m.from)
		for _, f := range findings {
			m.notice(f.Severity + ": " + f.Object + ": " + f.Problem)
		}
	}
	if err == nil && o.ReverseURL != "" && !o.TrustRoles {
		err = m.checkReverseCode(ctx)
	}
	if err != nil {
		return err
	}
	if err = m.drain(ctx, o); err == nil && o.ReverseURL != "" {
		err = m.turnAround(ctx, o.ReverseURL, reverse+strings.TrimPrefix(state.Slot, forward))
	}
	if err != nil && l == nil { // an earlier cutover may have ended replication, so its fence stays
		return err
	}
	if err != nil {
		return errors.Join(err, reopen(ctx, m.source))
	}
	return m.dropForward(ctx, state.Slot)
}

// reopen lets a database take writes again after a failed cutover or rollback, whose session may have ended.
func reopen(ctx context.Context, server pgclient.Server) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	conn, err := server.Connect(ctx)
	if err == nil {
		defer conn.Close()
		err = conn.Run(ctx, schemacopy.LiftFence)
	}
	if err != nil {
		return fmt.Errorf("the database may refuse writes until you run %s there: %w", schemacopy.LiftFence, err)
	}
	return nil
}

// drain brings the last commits and the sequences to Helios.
func (m *Migration) drain(ctx context.Context, o CutoverOptions) error {
	state, err := m.streaming(ctx)
	if err == nil && !o.IgnoreAccessChanges {
		err = checkAccess(ctx, m.from, state.Config)
	}
	if err != nil {
		return err
	}
	schema, err := schemacopy.Dump(ctx, m.source)
	if err != nil {
		return err
	}
	if !strings.HasSuffix(state.Config, digestOf(schema)) {
		m.notice("the source's schema has changed since the start, and DDL is not replicated: make the same changes in Helios")
	}
	m.notice("waiting for the writers of PostgreSQL to stop")
	err = awaitQuiet(ctx, m.from, o.Timeout, !o.KeepWritable, func(ctx context.Context, mark pgclient.LSN) (uint64, error) {
		state, err := m.await(ctx, mark, ctx.Err)
		if err != nil {
			return 0, err
		}
		return uint64(state.Commits), nil
	})
	if err == nil {
		_, err = m.streaming(ctx) // the last writer may have run DDL
	}
	if err == nil && !o.IgnoreAccessChanges {
		err = checkAccess(ctx, m.from, state.Config)
	}
	tables, tablesErr := m.from.Tables(ctx)
	if err = cmp.Or(err, tablesErr); err == nil {
		err = m.compareAltered(ctx, m.from, m.to, state.Slot, tables)
	}
	if err != nil {
		return err
	}
	return m.copySequences(ctx, m.from, m.to, tables)
}

// openWriters counts the locks of open and prepared transactions that have written a table.
const openWriters = `SELECT count(*) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation JOIN pg_database d ON d.oid = l.database
	WHERE datname = current_database() AND relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384 AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')`

// awaitQuiet returns when a publisher has had no write for quietTime, and its subscriber has all
// earlier ones. applied waits for the subscriber to pass a marker, and returns a number that
// changes with each transaction that it applies. With fence, the publisher then refuses writes.
func awaitQuiet(ctx context.Context, publisher *pgclient.Conn, timeout time.Duration, fence bool,
	applied func(context.Context, pgclient.LSN) (uint64, error),
) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout,
		fmt.Errorf("the writers have not stopped, or their changes have not arrived, within %v; replication goes on", timeout))
	defer cancel()
	var last uint64
	var since time.Time
	err := pgclient.Poll(ctx, func() (bool, error) {
		writers, err := pgclient.Value[int](ctx, publisher, openWriters) // before the marker, which is behind whatever has committed by now
		marked := time.Now()
		mark, markErr := publisher.Mark(ctx)
		if err = cmp.Or(err, markErr); err != nil {
			return false, err
		}
		count, err := applied(ctx, mark)
		if since.IsZero() || count != last || writers > 0 {
			last, since = count, time.Now()
		}
		return marked.Sub(since) >= quietTime, err
	})
	if err != nil || !fence {
		return cmp.Or(context.Cause(ctx), err)
	}
	successor := "Helios"
	if publisher.Helios {
		successor = "PostgreSQL"
	}
	var mark pgclient.LSN
	if err = schemacopy.Fence(ctx, publisher, successor); err == nil {
		mark, err = publisher.Mark(ctx)
	}
	if err == nil {
		_, err = applied(ctx, mark)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// turnAround has PostgreSQL follow Helios. The migration's subscription stops first, so that no
// change can travel in a circle.
func (m *Migration) turnAround(ctx context.Context, url, slot string) error {
	server, err := pgclient.Parse(url, reverse)
	tables, tablesErr := m.from.Tables(ctx)
	if err = cmp.Or(err, tablesErr); err == nil {
		err = checkColumns(ctx, m.to, m.from, tables...)
	}
	if err == nil {
		err = silenceLog(ctx, m.from, m.notice) // CREATE SUBSCRIPTION holds the password
	}
	if err == nil {
		err = m.to.Run(ctx, "ALTER SUBSCRIPTION "+forward+" DISABLE")
	}
	if err != nil {
		return err
	}
	if err = m.subscribe(ctx, m.from, m.to, server, reverse, slot, "copy_data = false"); err == nil {
		return nil
	}
	err = fmt.Errorf("no cutover, because PostgreSQL cannot subscribe to Helios: %w", err)
	if failed := unpublish(ctx, m.to, slot); failed != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(err, m.to.Run(ctx, "ALTER SUBSCRIPTION "+forward+" ENABLE"))
}

// Rollback is the cutover from Helios back to PostgreSQL, which must be following it.
func (m *Migration) Rollback(ctx context.Context, timeout time.Duration) error {
	if err := m.lock(ctx); err != nil {
		return err
	}
	back, err := findLink(ctx, m.from, reverse)
	if back == nil {
		return cmp.Or(err, errors.New("PostgreSQL does not follow Helios: that needs a cutover with --reverse"))
	}
	if err := checkWayBack(ctx, m.to, back.Slot); err != nil {
		return err
	}
	_, err = m.reversedTables(ctx, back.Slot, func(string) {})
	if err == nil {
		err = m.drainReverse(ctx, back.Slot, timeout)
	}
	var tables []pgclient.Name
	if err == nil {
		tables, err = m.reversedTables(ctx, back.Slot, m.notice) // the last writer may have run DDL
	}
	if err == nil {
		err = m.compareAltered(ctx, m.to, m.from, back.Slot, tables)
	}
	if err == nil {
		err = m.copySequences(ctx, m.to, m.from, tables)
	}
	if err == nil {
		err = m.from.Run(ctx, schemacopy.LiftFence)
	}
	if err != nil {
		return errors.Join(err, reopen(ctx, m.target))
	}
	return m.dropReverse(ctx, back)
}

// drainReverse brings the last commits to PostgreSQL.
func (m *Migration) drainReverse(ctx context.Context, slot string, timeout time.Duration) error {
	first, err := findWorker(ctx, m.from, slot)
	if err != nil {
		return err
	}
	if !first.running {
		m.notice(first.problem())
	}
	m.notice("waiting for the writers of Helios to stop")
	last := first
	err = awaitQuiet(ctx, m.to, timeout, true, func(ctx context.Context, mark pgclient.LSN) (uint64, error) {
		err := pgclient.Poll(ctx, func() (bool, error) {
			w, err := findWorker(ctx, m.from, slot)
			if err != nil {
				return false, err
			}
			if last = w; w.failures-first.failures >= workerFailuresMax {
				return false, errors.New(w.problem())
			}
			return pgclient.Value[bool](ctx, m.to, "SELECT count(*) > 0 FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn >= $2::pg_lsn", slot, mark.String())
		})
		lsn, lsnErr := pgclient.Value[pgclient.LSN](ctx, m.from,
			"SELECT coalesce(pg_replication_origin_progress('pg_' || oid, true), '0/0') FROM pg_subscription WHERE subslotname = $1", slot)
		return uint64(lsn), cmp.Or(err, lsnErr)
	})
	if err != nil && ctx.Err() == nil && (!last.running || last.failures > first.failures) {
		return errors.New("no rollback, because " + last.problem())
	}
	return err
}
