package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/changes/migrate"
	"github.com/heliosdb/helios/internal/test/histories"
	"github.com/heliosdb/helios/logical"
)

// historyFollower is a copy of a history's source.
type historyFollower struct {
	setStopped func(bool)
	// define, if set, repeats definitions that the source is about to run. The caller ends them as the source has.
	define func(schema string) (end func(commit bool))
	// finish catches up, and compares the copy with the oracle.
	finish func()
}

// historyFollowers start the followers. Branches exist only during their steps.
var historyFollowers = map[histories.Follower]func(*historyRun) *historyFollower{
	histories.Archive: followByArchive, histories.Subscriber: followBySubscriber, histories.Pipeline: followByPipeline,
	histories.Region: followByRegion, histories.Migration: followByMigration,
}

func (r *historyRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func followByArchive(r *historyRun) *historyFollower {
	repository, err := backup.Open(r.t.Context(), r.t.TempDir(), backup.Options{Create: true})
	r.must(err)
	r.archive = repository
	var archived, snapshots atomic.Uint64
	stop := func() {}
	f := &historyFollower{}
	f.setStopped = func(stopped bool) {
		if stop(); stopped {
			return
		}
		ctx, cancel := context.WithCancel(r.t.Context())
		done := make(chan struct{})
		stop = func() { cancel(); <-done }
		go func() {
			defer close(done)
			err := repository.Follow(ctx, r.url, backup.FollowOptions{
				Interval: 200 * time.Millisecond, OnSnapshot: func(backup.Snapshot) { snapshots.Add(1) }, OnArchived: func(p backup.Point) { archived.Store(uint64(p)) },
			})
			if err != nil && ctx.Err() == nil {
				r.t.Errorf("archiver: %v", err)
			}
		}()
	}
	await := func() {
		var now int64
		r.must(r.conn.QueryRow(r.t.Context(), "SELECT helios.create_pin('now')").Scan(&now))
		mustExec(r.t, r.conn, "SELECT helios.drop_pin('now')")
		eventually(r.t, "the archive", func() error { return errorUnless(archived.Load() >= uint64(now), "it is behind") })
	}
	f.finish = func() {
		await()
		if stop(); snapshots.Load() != 1 {
			r.t.Errorf("the archiver has taken %d snapshots", snapshots.Load())
		}
		target := newPair(r.t)
		addr := target.alone()
		_, err := repository.Restore(r.t.Context(), conninfo(addr), backup.RestoreOptions{Database: "heliosdb", As: "restored"})
		r.must(err)
		r.compare("the restored database", inDatabase(r.t, target.connect(addr), "restored"), true)
	}
	r.t.Cleanup(func() { stop() })
	f.setStopped(false)
	await()
	return f
}

func errorUnless(ok bool, text string) error {
	if ok {
		return nil
	}
	return errors.New(text)
}

func followByPipeline(r *historyRun) *historyFollower {
	target := newPair(r.t)
	addr := target.alone()
	pipeline := logical.Pipeline{Source: r.url, Destination: conninfo(addr)}
	var running *logical.Running
	var refusal error
	catchUp := func() {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		if refusal == nil {
			refusal = running.CatchUp(ctx)
		}
		r.must(ctx.Err())
	}
	f := &historyFollower{}
	f.setStopped = func(stopped bool) {
		if running != nil {
			refusal, running = cmp.Or(refusal, running.Stop()), nil
		}
		if !stopped && refusal == nil {
			running, refusal = pipeline.Start(r.t.Context())
		}
	}
	f.finish = func() {
		if catchUp(); refusal != nil {
			r.t.Errorf("the pipeline has refused: %v", refusal)
			return
		}
		f.setStopped(true)
		r.compare("the pipeline's destination", inDatabase(r.t, target.connect(addr), "heliosdb"), !r.Has(histories.Region))
	}
	r.t.Cleanup(func() { f.setStopped(true) })
	f.setStopped(false)
	catchUp()
	r.must(refusal)
	return f
}

func followByRegion(r *historyRun) *historyFollower {
	return &historyFollower{
		setStopped: func(stopped bool) {
			if !stopped {
				r.regions.settle()
			}
		},
		finish: func() {
			r.regions.settle()
			r.compare("the region", inDatabase(r.t, r.regions.all[1].conn, "heliosdb"), true)
		},
	}
}

// subscribed returns the follower for a database of PostgreSQL that has one subscription to the source.
func subscribed(r *historyRun, conn *pgx.Conn) (f *historyFollower, catchUp func()) {
	const own = " FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()"
	name, slot := textOf(r.t, conn, "SELECT subname"+own), textOf(r.t, conn, "SELECT subslotname"+own)
	publication := textOf(r.t, conn, "SELECT subpublications[1]"+own)
	r.t.Cleanup(func() {
		for _, text := range []string{"ALTER SUBSCRIPTION %s DISABLE", "ALTER SUBSCRIPTION %s SET (slot_name = NONE)", "DROP SUBSCRIPTION %s"} {
			conn.Exec(context.Background(), fmt.Sprintf(text, name)) //nolint:errcheck // a rollback has dropped it
		}
	})
	catchUp = func() {
		lsn := textOf(r.t, r.conn, "SELECT pg_current_wal_lsn()")
		eventually(r.t, "the subscriber", func() error {
			query := fmt.Sprintf("SELECT (SELECT latest_end_lsn >= '%s' FROM pg_stat_subscription x WHERE subid = s.oid AND x.relid IS NULL)"+
				" AND NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = s.oid AND srsubstate <> 'r')%s", lsn, own)
			return errorUnless(textOf(r.t, conn, query) == "true", slot+" is behind")
		})
	}
	f = &historyFollower{}
	f.setStopped = func(stopped bool) {
		mustExec(r.t, conn, "ALTER SUBSCRIPTION "+name+map[bool]string{true: " DISABLE", false: " ENABLE"}[stopped])
	}
	f.define = func(schema string) func(bool) {
		catchUp()
		schema = volatileDefault.ReplaceAllString(schema, "ADD $1 int, ALTER $1 SET $2")
		_, err := conn.Exec(r.t.Context(), "BEGIN; "+schema) // its locks keep later rows out
		return func(commit bool) {
			if !commit {
				mustExec(r.t, conn, "ROLLBACK")
				return
			}
			r.must(err)
			mustExec(r.t, conn, "COMMIT")
			if table, creates := strings.CutPrefix(schema, "CREATE TABLE "); creates {
				if textOf(r.t, r.conn, "SELECT puballtables FROM pg_publication WHERE pubname = '"+publication+"'") == "false" {
					mustExec(r.t, r.conn, "ALTER PUBLICATION "+publication+" ADD TABLE "+strings.Fields(table)[0])
				}
				mustExec(r.t, conn, "ALTER SUBSCRIPTION "+name+" REFRESH PUBLICATION WITH (copy_data = false)")
			}
		}
	}
	return f, catchUp
}

// volatileDefault matches a new column whose values a subscriber must not compute, because they arrive as updates.
var volatileDefault = regexp.MustCompile(`ADD (\w+) int (DEFAULT \(random)`)

func followBySubscriber(r *historyRun) *historyFollower {
	conn := r.newPostgresDatabase()
	for i := 0; i < len(r.Setup); i += 2 { // the definitions
		mustExec(r.t, conn, r.Setup[i])
	}
	mustExec(r.t, r.conn, "CREATE PUBLICATION p FOR ALL TABLES")
	mustExec(r.t, conn, "CREATE SUBSCRIPTION s CONNECTION $$"+r.url+"$$ PUBLICATION p")
	f, catchUp := subscribed(r, conn)
	f.finish = func() {
		catchUp()
		r.compare("the subscriber", conn, false)
	}
	catchUp()
	return f
}

func followByMigration(r *historyRun) *historyFollower {
	conn := r.newPostgresDatabase()
	mustExec(r.t, conn, strings.Join(r.Setup, "; "))
	from := fmt.Sprintf("host=%s port=%d user=postgres password=unchecked dbname=%s", r.postgres.Host, r.postgres.Port, conn.Config().Database)
	m, err := migrate.Open(r.t.Context(), from, r.url, func(string) {})
	r.must(err)
	r.t.Cleanup(m.Close)
	_, err = m.Start(r.t.Context(), migrate.Options{})
	r.must(err)
	_, err = m.AwaitCopy(r.t.Context(), func(migrate.Status) {})
	r.must(err)
	r.must(m.Cutover(r.t.Context(), migrate.CutoverOptions{Timeout: time.Minute, ReverseURL: r.url}))
	f, _ := subscribed(r, conn)
	f.finish = func() {
		err := m.Rollback(r.t.Context(), time.Minute)
		if err != nil {
			r.t.Errorf("the rollback has refused: %v", err)
			return
		}
		r.compare("PostgreSQL after the rollback", conn, true)
		mustExec(r.t, r.conn, "DROP SCHEMA helios_cutover CASCADE") // other followers still write
	}
	return f
}
