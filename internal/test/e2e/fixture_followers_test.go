//go:build e2e

package e2e

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/heliosdb/helios/backup"
)

// The fixture followers.tar.gz holds a server with a branch and with a subscriber in its database
// copy, and the server's backup repository with a snapshot and an archive.

const followedRows = "SELECT count(*) || ' ' || sum(n) FROM t"

// writeFollowers writes that fixture into a directory.
func writeFollowers(t *testing.T, dir string) {
	server := &standalone{t: t, dir: filepath.Join(dir, "server")}
	url := server.up(fixturePort)
	const table = "CREATE TABLE t (id serial PRIMARY KEY, n int);"
	psql(t, url, table+`INSERT INTO t (n) SELECT generate_series(1, 100); CREATE PUBLICATION p FOR TABLE t;
		CREATE DATABASE copy;
		\connect copy
		`+table+"CREATE SUBSCRIPTION s CONNECTION '"+url+"' PUBLICATION p", "-v", "ON_ERROR_STOP=1")
	archiver := startArchiver(t, url, filepath.Join(dir, "repository"))
	psql(t, url, `CALL helios.create_branch('dev');
		INSERT INTO t (n) VALUES (1000); DELETE FROM t WHERE id = 1;
		ALTER TABLE t SET (helios.shard_key = 'n');
		\connect dev
		UPDATE t SET n = n + 10000 WHERE id = 2; ALTER TABLE t ALTER n SET DEFAULT 0`, "-v", "ON_ERROR_STOP=1")
	subscriber := connect(t, inDatabase(url, "copy"))
	eventually(t, time.Minute, "the subscriber", func() (bool, string) {
		got := value[string](t, subscriber, "SELECT coalesce(("+followedRows+"), '')")
		return got == "100 6049", got
	})
	mustExec(t, subscriber, "ALTER SUBSCRIPTION s DISABLE")
	archiver.await(backup.PointAt(time.Now()))
	archiver.end(syscall.SIGTERM)
	server.crash()
}

// TestFollowerFixtures restores from, and adds to, the repositories that releases wrote. It merges
// their branches, and reads the state of their subscriptions. Their slots have expired by now.
func TestFollowerFixtures(t *testing.T) {
	archives, _ := filepath.Glob(filepath.Join(fixtures, "*", "followers.tar.gz")) // the pattern is valid
	if len(archives) == 0 {
		t.Fatal("there is no fixture")
	}
	for _, archive := range archives {
		dir := t.TempDir()
		unpack(t, readFile(t, archive), dir)
		url, repository := (&standalone{t: t, dir: filepath.Join(dir, "server")}).up(freePorts(t, 1)), filepath.Join(dir, "repository")
		want := func(database, query, want string) {
			t.Helper()
			if got := value[string](t, connect(t, inDatabase(url, database)), query); got != want {
				t.Errorf("%s: %s = %s, want %s", database, query, got, want)
			}
		}
		mustRun(t, "restore", "--from", repository, "--url", url, "--database", "heliosdb", "--as", "archived")
		want("archived", followedRows, "100 6049")
		want("archived", "SELECT (nextval('t_id_seq') > 101)::text", "true")
		want("copy", followedRows, "100 6049")
		want("copy", "SELECT state FROM helios.subscriptions", "disabled")
		want("copy", "SELECT string_agg(format::text, ' ') FROM helios_replication.streams", "1")

		mustExec(t, connect(t, url), "ALTER TABLE t SET (helios.shard_key = 'id')")
		mustExec(t, connect(t, url), "CALL helios.merge_branch('dev')")
		mustRun(t, "backup", "--to", repository, "--url", url)
		mustRun(t, "backup", "verify", "--from", repository)
		mustRun(t, "restore", "--from", repository, "--url", url, "--database", "heliosdb", "--as", "merged")
		want("merged", followedRows, "100 16049")
	}
}
