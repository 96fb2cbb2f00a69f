package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/types"
)

// FollowOptions say how to archive.
type FollowOptions struct {
	BackupOptions
	// Interval is the time between two segments, and so the most that a disaster loses. 0 is 10 s.
	Interval time.Duration
	// OnSnapshot is called after each snapshot, and OnArchived whenever the archive has reached a
	// later point. Either may be nil.
	OnSnapshot func(Snapshot)
	OnArchived func(Point)
	// OnError, if set, is called with each error that Follow retries.
	OnError func(error)
}

const (
	defaultInterval = 10 * time.Second
	lastSegmentWait = 10 * time.Second
	// failuresMax is how often in a row the cluster may fail to read the same commits. With the default
	// interval that takes 20 s, which outlasts a failover.
	failuresMax = 9
)

// Follow archives all commits until ctx ends, then writes a last segment and returns nil. It takes a
// snapshot first, unless it can continue an archive that has one and o.Full is not set.
//
// Once it has started, Follow reports errors as notices and tries again. The cluster keeps the
// commits that are not archived yet under a pin, which outlives Follow for helios.max_pin_age. If
// the pin is lost, or the cluster cannot read its commits, Follow begins a new archive with a new
// snapshot. It returns ErrOtherCluster whenever the repository is another cluster's.
func (r *Repository) Follow(ctx context.Context, url string, o FollowOptions) error {
	s, err := newServer(url, "helios backup", o.Reporter)
	if err != nil {
		return err
	}
	if err := s.mayBackUp(ctx, o.Full); err != nil {
		return err
	}
	o.Interval = cmp.Or(o.Interval, defaultInterval)
	f := &follower{r: r, server: s, o: o}
	for backoff := retry.NewBackoff(100*time.Millisecond, o.Interval); ; {
		before := f.at
		err := f.run(ctx)
		if !f.started || errors.Is(err, ErrOtherCluster) {
			return err
		}
		if ctx.Err() != nil {
			return f.stop(ctx)
		}
		if f.at != before {
			backoff.Reset()
		}
		if o.OnError != nil {
			o.OnError(err)
		}
		s.notice("archiving is interrupted after %s, and will be retried: %v", f.at, err)
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return f.stop(ctx)
		}
	}
}

// follower is the state of one Follow.
type follower struct {
	r *Repository
	*server
	o        FollowOptions
	started  bool
	failures int // to read the commits after at, for reasons that do not pass
	archive  string
	at       Point                // the archive holds all commits up to it
	marks    map[types.OID]string // as last archived
}

// archivePin is the range pin of a repository's archive in one cluster.
type archivePin struct {
	id   string // "" if there is none
	at   Point
	lost bool
}

func (r *Repository) pinPrefix() string { return "backup_" + r.id[:12] + "_" }

func (r *Repository) findArchivePin(ctx context.Context, conn *pgx.Conn) (pin archivePin, err error) {
	err = conn.QueryRow(ctx, `SELECT slot_name, pinned_ts, status = 'lost' FROM helios.replication_slots
		WHERE starts_with(slot_name, $1) ORDER BY 3, 1 LIMIT 1`, r.pinPrefix()).Scan(&pin.id, &pin.at, &pin.lost)
	if errors.Is(err, pgx.ErrNoRows) {
		return pin, nil
	}
	pin.id = strings.TrimPrefix(pin.id, r.pinPrefix())
	return pin, err
}

func (f *follower) pin() string { return f.r.pinPrefix() + f.archive }

// run archives over one connection, until an error.
func (f *follower) run(ctx context.Context) error {
	conn, err := f.connect(ctx, "")
	if err != nil {
		return err
	}
	defer disconnect(conn)
	if err := f.resume(ctx, conn); err != nil {
		return err
	}
	for f.started = true; ; {
		next := time.Now().Add(f.o.Interval)
		if err := f.writeSegment(ctx, conn); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, time.Until(next)); err != nil {
			return err
		}
	}
}

// stop archives what was committed before ctx ended.
func (f *follower) stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSegmentWait)
	defer cancel()
	conn, err := f.connect(ctx, "")
	if err == nil {
		defer disconnect(conn)
		err = f.writeSegment(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("the commits after %s are not archived: %w", f.at, err)
	}
	f.notice("archived up to %s. The cluster keeps later commits for the next run; to release them: SELECT helios.drop_pin('%s')", f.at, f.pin())
	return nil
}

// resume finds or creates the pin, and makes sure that a snapshot leads up to the position.
func (f *follower) resume(ctx context.Context, conn *pgx.Conn) error {
	if err := f.r.admit(ctx, conn, f.o.Adopt); err != nil {
		return err
	}
	pin, err := f.r.findArchivePin(ctx, conn)
	if err != nil {
		return err
	}
	if pin.lost = pin.lost || pin.id != "" && f.failures >= failuresMax; pin.lost {
		f.notice("the cluster can no longer read the commits after %s, so a new archive begins", pin.at)
		if _, err := conn.Exec(ctx, "SELECT helios.drop_pin($1)", f.r.pinPrefix()+pin.id); err != nil {
			return err
		}
	}
	created := pin.id == "" || pin.lost
	if created {
		pin.id, f.failures = randomID(6), 0
		if err := conn.QueryRow(ctx, "SELECT helios.create_pin($1)", f.r.pinPrefix()+pin.id).Scan(&pin.at); err != nil {
			return err
		}
	}
	f.archive, f.at, f.marks = pin.id, pin.at, map[types.OID]string{}
	if err = f.ensureSnapshot(ctx); err == nil {
		f.o.Adopt = false // only once, so that two clusters do not take turns
	}
	if err != nil && created { // nothing can use its commits
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSegmentWait)
		defer cancel()
		conn.Exec(ctx, "SELECT helios.drop_pin($1)", f.pin()) //nolint:errcheck // the next run finds it
	}
	return err
}

func (f *follower) ensureSnapshot(ctx context.Context) error {
	t, err := f.r.readTimeline(ctx)
	if err != nil {
		return err
	}
	for _, s := range t.segments[f.archive] {
		f.at = max(f.at, s.to)
	}
	leads := func(m *manifest) bool { _, end := t.chain(m); return m.Archive == f.archive && end >= f.at }
	if slices.ContainsFunc(t.snapshots, leads) && (f.started || !f.o.Full) && !f.o.Adopt {
		return nil
	}
	snapshot, err := f.r.backup(ctx, f.server, f.o.BackupOptions)
	if err == nil && f.o.OnSnapshot != nil {
		f.o.OnSnapshot(snapshot)
	}
	return err
}

// writeSegment archives the commits up to the present, and only then advances the pin.
func (f *follower) writeSegment(ctx context.Context, conn *pgx.Conn) error {
	w := &segmentWriter{r: f.r, segment: segment{archive: f.archive, from: f.at}}
	to, err := f.readChanges(ctx, conn, w)
	f.noteRead(err)
	if err == nil && to > f.at {
		err = w.finish(ctx, to)
	}
	if err != nil {
		clear(f.marks)
		return err
	}
	if f.at = max(f.at, to); f.o.OnArchived != nil {
		f.o.OnArchived(f.at)
	}
	_, err = conn.Exec(ctx, "SELECT helios.advance_pin($1, $2)", f.pin(), int64(f.at))
	return err
}

// noteRead counts the failures that only a new archive gets past.
func (f *follower) noteRead(err error) {
	switch {
	case err == nil:
		f.failures = 0
	case pgclient.HasCode(err, "55000"): // a shard has lost the history, although the pin may not show that
		f.failures = failuresMax
	case pgclient.HasCode(err, "XX", "22"):
		f.failures++
	}
}

// readChanges passes the change stream to w, and returns its resolved timestamp.
func (f *follower) readChanges(ctx context.Context, conn *pgx.Conn, w *segmentWriter) (to Point, err error) {
	ctx, cancel := context.WithCancel(ctx)
	rows, _ := conn.Query(ctx, `SELECT commit_ts, op, relation, key, new, detail FROM helios.changes($1, $2)`, // rows.Err reports the error
		pgx.QueryResultFormats{pgx.BinaryFormatCode}, f.pin(), int64(f.at))
	defer rows.Close()
	defer cancel() // first, or Close would read the rest of the backlog after a failure
	for rows.Next() {
		raw := rows.RawValues()
		e := event{at: Point(binary.BigEndian.Uint64(raw[0])), key: raw[3], value: raw[4]}
		if raw[2] != nil {
			e.relation = types.OID(binary.BigEndian.Uint32(raw[2]))
		}
		switch string(raw[1]) {
		case "insert", "update", "delete":
			e.op = rowEvent
		case "catalog":
			e.op = catalogEvent
		case "truncate":
			e.op = truncateEvent
			noteDefinition(w, e.at, "")
		case "sequence":
			if f.marks[e.relation] != string(raw[5]) {
				e.op, e.value, f.marks[e.relation] = sequenceEvent, raw[5], string(raw[5])
			}
		case "ddl":
			var d history.Definition
			d, err = history.Decode[history.Definition](raw[5])
			noteDefinition(w, e.at, d.Statement)
		case "resolved":
			to = e.at
		}
		if err == nil && e.op != 0 {
			err = w.add(ctx, e)
		}
		if err != nil {
			return 0, err
		}
	}
	return to, rows.Err()
}

// definitionsMax keeps a segment's header far below the limit of an object. Later statements of the segment are
// archived, but not listed.
var definitionsMax = threshold.Of("backup.definitionsMax", 1<<16, 256, 1<<10)

// noteDefinition lists a statement in the segment's header. The stream has no text for TRUNCATE, so
// "" stands for a truncation, which is listed unless a statement of its commit explains it.
func noteDefinition(w *segmentWriter, at Point, statement string) {
	list := w.header.Definitions
	if statement == "" && len(list) > 0 && list[len(list)-1].At == at || len(list) >= definitionsMax {
		return
	}
	line := []rune(strings.Join(strings.Fields(cmp.Or(statement, "TRUNCATE")), " "))
	if len(line) > 200 {
		line = append(line[:199], '…')
	}
	w.header.Definitions = append(list, Definition{at, string(line)})
}
