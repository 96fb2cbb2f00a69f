package node

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
)

// startRouter starts a router at an address, beside the pair's own.
func (p *pair) startRouter(id, addr string, world World) (*front, error) {
	return startFront(p.t.Context(), frontOptions{
		world: world, id: id, listen: addr, store: p.store.Client(id), secret: p.options.secret, limits: cluster.DefaultLimits,
	})
}

// restartRouter replaces the pair's router by one at the same address.
func (p *pair) restartRouter() {
	p.t.Helper()
	addr := p.front.addr
	p.front.stop()
	var err error
	if p.front, err = p.startRouter("router", addr, p.options.world); err != nil {
		p.t.Fatal(err)
	}
}

// beside runs an operation, and each fault in turn on the test's goroutine when a report of the operation is due.
// The operation waits meanwhile.
func beside(t *testing.T, due func(backup.Progress) bool, operation func(backup.Reporter) error, faults ...func()) {
	t.Helper()
	paused, resumed, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	left := len(faults)
	go func() {
		ended <- operation(backup.Reporter{Progress: func(p backup.Progress) {
			if left > 0 && due(p) {
				left--
				paused <- struct{}{}
				<-resumed
			}
		}})
	}()
	for i, fault := range faults {
		select {
		case <-paused:
		case err := <-ended:
			t.Fatalf("the operation ended before fault %d: %v", i, err)
		}
		func() {
			defer func() { resumed <- struct{}{} }()
			fault()
		}()
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
}

func newRepository(t *testing.T) *backup.Repository {
	repository, err := backup.Open(t.Context(), t.TempDir(), backup.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	return repository
}

// everyRows is due whenever an operation has passed so many more rows.
func everyRows(phase string, rows int64) func(backup.Progress) bool {
	next := rows
	return func(p backup.Progress) bool {
		if p.Phase != phase || p.Rows < next {
			return false
		}
		next = p.Rows + rows
		return true
	}
}

// TestBackupAndRestoreSurviveRestarts restarts the router and replaces a primary during both. The table has no key,
// so it would accept rows twice.
func TestBackupAndRestoreSurviveRestarts(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.startShard(1)
	p.start("s1b")
	p.startShard(2)
	conn := p.route()
	p.published("s1a", "s1b")
	const digest = "SELECT count(*) || ' ' || sum(hashtext(id || v)) FROM t"
	mustExec(t, conn, "CREATE TABLE t (id int, v text)")
	mustExec(t, conn, "INSERT INTO t SELECT i, repeat(md5(i::text), 4) FROM generate_series(1, 60000) i")
	want, url, repository := textOf(t, conn, digest), conninfo(p.front.addr), newRepository(t)
	primary, standby := "s1a", "s1b"
	failOver := func() {
		p.kill(primary)
		p.expireLease(standby)
		p.start(primary)
		primary, standby = standby, primary
		p.published(primary, standby)
	}
	beside(t, everyRows("reading", 4000), func(r backup.Reporter) error {
		_, err := repository.Backup(t.Context(), url, backup.BackupOptions{Reporter: r})
		return err
	}, p.restartRouter, failOver)
	beside(t, everyRows("loading", 15000), func(r backup.Reporter) error {
		_, err := repository.Restore(t.Context(), url, backup.RestoreOptions{Database: "heliosdb", As: "copy", Reporter: r})
		return err
	}, p.restartRouter, failOver)
	conn = p.connect(p.front.addr)
	wantText(t, inDatabase(t, conn, "copy"), digest, want)
	wantText(t, conn, "SELECT count(*) FROM helios.replication_slots", "0")
}

// TestShardRestoreFollowsItsSize counts the rows that the restore of one shard of four sends: its own, and those
// whose entries of a global index it has. An interrupted restore does not send them again.
func TestShardRestoreFollowsItsSize(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(4)
	mustExec(t, conn, `CREATE TABLE hashed (id int PRIMARY KEY, v text); CREATE TABLE indexed (id int PRIMARY KEY, v text UNIQUE);
		CREATE TABLE ranged (id int PRIMARY KEY, v text) WITH (helios.strategy = 'range', helios.split_at = '1001, 2001, 3001');
		CREATE TABLE shared (id int PRIMARY KEY, v text) WITH (helios.strategy = 'reference')`)
	var digests, want []string
	for name, rows := range map[string]int{"hashed": 40000, "indexed": 4000, "ranged": 4000, "shared": 4000} {
		mustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT i, repeat(md5(i::text), 12) FROM generate_series(1, %d) i", name, rows))
		digests = append(digests, "SELECT count(*) || ' ' || sum(hashtext(id || v)) FROM "+name)
		want = append(want, textOf(t, conn, digests[len(digests)-1]))
	}
	url, repository := conninfo(p.front.addr), newRepository(t)
	if _, err := repository.Backup(t.Context(), url, backup.BackupOptions{}); err != nil {
		t.Fatal(err)
	}
	r := &historyRun{pair: p, conn: conn}
	r.stopNode("s2a")
	delete(p.dirs, "s2a")
	p.startShard(2)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var once sync.Once
	first, err := repository.Restore(ctx, url, backup.RestoreOptions{Shard: 2, Reporter: backup.Reporter{Progress: func(p backup.Progress) {
		if p.Rows > 7000 {
			once.Do(interrupt)
		}
	}}})
	if err == nil {
		t.Fatal("the restore was not interrupted")
	}
	second, err := repository.Restore(t.Context(), url, backup.RestoreOptions{Shard: 2})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the runs sent %d and %d rows", first.Rows, second.Rows)
	if sent := first.Rows + second.Rows; sent > 18000 { // about 12,800 are needed, and the pieces under way are repeated
		t.Errorf("the runs sent %d and %d of 52,000 rows", first.Rows, second.Rows)
	}
	r.awaitRepair()
	for i, digest := range digests {
		wantText(t, r.conn, digest, want[i])
	}
	wantText(t, r.conn, failedChecks, "")
	if left, err := consensus.Under[struct{}](p.store.Client("test"), "restores/").List(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("the control store still has the progress: %v, %v", left, err)
	}
}

// TestRestorePausesWhatChangesRows restores a table's retention and a subscription switched off, and says so.
func TestRestorePausesWhatChangesRows(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(1)
	mustExec(t, conn, "CREATE TABLE audit (at timestamptz PRIMARY KEY) WITH (helios.strategy = 'range', helios.shard_key = 'at', helios.retention = '1 day')")
	mustExec(t, conn, "CREATE SUBSCRIPTION s CONNECTION 'host=publisher.invalid password=SECRET' PUBLICATION p WITH (connect = false)")
	repository, err := backup.Open(t.Context(), t.TempDir(), backup.Options{Create: true})
	check(t, err)
	_, err = repository.Backup(t.Context(), urlOf(conn), backup.BackupOptions{})
	check(t, err)
	var notices string
	for name, o := range map[string]backup.RestoreOptions{"whole": {}, "single": {Table: "audit"}, "kept": {KeepRetention: true}} {
		o.Database, o.As, o.Notice = "heliosdb", name, func(text string) { notices += text + "\n" }
		_, err = repository.Restore(t.Context(), urlOf(conn), o)
		check(t, err)
		wantText(t, inDatabase(t, conn, name), "SELECT string_agg(oid::text, '') IS NOT NULL FROM pg_class WHERE relname = 'audit' AND reloptions::text ~ 'retention'",
			fmt.Sprint(o.KeepRetention))
	}
	wantText(t, conn, `SELECT concat_ws(' ', subenabled::text, subslotname, (subconninfo ~ 'publisher')::text, (subconninfo ~ 'SECRET')::text)
		FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = 'whole'`, "false true false")
	if strings.Count(notices, "SET (helios.retention = '1 day')") != 2 || strings.Count(notices, "subscription s is disabled") != 2 {
		t.Errorf("got the notices:\n%s", notices)
	}
}
