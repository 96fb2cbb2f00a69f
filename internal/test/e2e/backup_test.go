//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/sample"
)

// mustRun runs helios, and returns its standard output.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	out, errs, code := command(t, args...)
	if code != 0 {
		t.Fatalf("helios %s: exit code %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// archiver is a running helios backup --follow.
type archiver struct {
	t          *testing.T
	repository string
	cmd        *exec.Cmd
}

func startArchiver(t *testing.T, url, repository string) *archiver {
	t.Helper()
	a := &archiver{t, repository, exec.Command(helios, "backup", "--to", repository, "--url", url, "--follow", "--interval", "250ms")}
	a.cmd.Stdout, a.cmd.Stderr = t.Output(), t.Output()
	if err := a.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.end(syscall.SIGKILL) })
	a.await(backup.PointAt(time.Now()))
	return a
}

// await waits until a point can be restored.
func (a *archiver) await(point backup.Point) {
	a.t.Helper()
	eventually(a.t, time.Minute, "the archive", func() (bool, string) {
		r, err := backup.Open(a.t.Context(), a.repository, backup.Options{})
		if err != nil {
			return false, err.Error()
		}
		l, err := r.List(a.t.Context())
		return err == nil && len(l.Intervals) > 0 && l.Intervals[len(l.Intervals)-1].To >= point, fmt.Sprint(l.Intervals, err)
	})
}

func (a *archiver) end(signal syscall.Signal) (exitCode int) {
	a.cmd.Process.Signal(signal) //nolint:errcheck // it may have ended
	a.cmd.Wait()                 //nolint:errcheck // the exit code tells
	return a.cmd.ProcessState.ExitCode()
}

func inDatabase(url, name string) string { return strings.Replace(url, "/heliosdb", "/"+name, 1) }

// sortedDump returns the lines of a pg_dump. It leaves out the positions of sequences, which a
// restore may set ahead.
func sortedDump(t *testing.T, url string, args ...string) ([]string, error) {
	out, err := exec.CommandContext(t.Context(), "pg_dump", append(args, "--no-subscriptions", "-d", url)...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("pg_dump: %w\n%s", err, out)
	}
	return slices.DeleteFunc(slices.Sorted(strings.Lines(string(out))), func(line string) bool {
		return strings.Contains(line, "restrict ") || strings.HasPrefix(line, "SELECT pg_catalog.setval")
	}), nil
}

func mustDump(t *testing.T, url string, args ...string) []string {
	t.Helper()
	lines, err := sortedDump(t, url, args...)
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func sameDump(t *testing.T, what string, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("%s: the dump has %.300q, want %.300q", what, got[i], want[i])
			return
		}
	}
	if len(got) != len(want) {
		t.Errorf("%s: the dump has %d lines, want %d", what, len(got), len(want))
	}
}

// awaitSound waits until the vector indexes are built, and requires all indexes to match their tables.
func awaitSound(t *testing.T, url string) {
	t.Helper()
	eventually(t, time.Minute, "helios check", func() (bool, string) {
		out, errs, code := command(t, "check", "--url", url)
		if code == 3 {
			t.Fatalf("helios check:\n%s%s", out, errs)
		}
		return code == 0, out + errs
	})
}

const moreObjects = `
CREATE ROLE staff; CREATE ROLE clerk LOGIN PASSWORD 'clerk-password' IN ROLE staff;
ALTER ROLE clerk SET work_mem = '7MB'; ALTER ROLE clerk IN DATABASE heliosdb SET search_path = app, public;
ALTER DATABASE heliosdb SET timezone = 'Asia/Tokyo';
GRANT USAGE ON SCHEMA app TO staff; GRANT SELECT (mail), UPDATE (balance) ON account TO staff;
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO staff;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO staff;
CREATE PUBLICATION whole_schema FOR TABLES IN SCHEMA app;
CREATE TYPE pair AS (a int, m mood);
CREATE FUNCTION describe(a account, m mood, p positive) RETURNS pair LANGUAGE sql AS 'SELECT p::int, m';
CREATE TABLE "Odd ""name" ("a b" int UNIQUE DEFERRABLE, parent int, rel regclass, rels regclass[], ty regtype, who regrole);
INSERT INTO "Odd ""name" VALUES (-1, 7, 'account', ARRAY['app.rich'::regclass, 'pg_class'::regclass, NULL], 'mood', 'clerk');
ALTER TABLE "Odd ""name" ADD CHECK ("a b" > 0) NOT VALID, ADD FOREIGN KEY (parent) REFERENCES single NOT VALID, ADD m mood DEFAULT 'glad';
ALTER TYPE mood RENAME VALUE 'glad' TO 'happy';
CREATE TABLE nothing (); INSERT INTO nothing DEFAULT VALUES;
CREATE TABLE readings (day date PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = '2024-01-01, 2025-01-01');
INSERT INTO readings VALUES ('2023-06-01'), ('2024-06-01'), ('2025-06-01');
CALL helios.drop_range('readings', '2024-01-01');
ALTER TABLE ranged ALTER v TYPE varchar(10) USING lower(v);
TRUNCATE pending; INSERT INTO pending VALUES (1, 'after TRUNCATE');
`

// TestRestoreEveryKindOfObject restores all types, placements and kinds of objects, once from the
// archive and once from a snapshot, into a cluster and into a standalone server.
func TestRestoreEveryKindOfObject(t *testing.T) {
	c, repository := start(t, "HELIOS_SHARDS=2"), t.TempDir()
	a := startArchiver(t, c.url, repository)
	psql(t, c.url, "", "-v", "ON_ERROR_STOP=1", "-f", "testdata/fixtures/load.sql")
	psql(t, c.url, moreObjects, "-v", "ON_ERROR_STOP=1")
	if code := a.end(syscall.SIGTERM); code != 0 {
		t.Fatalf("the archiver's exit code is %d", code)
	}
	url, stop := alone.Start()
	defer stop()
	mustRun(t, "restore", "--from", repository, "--url", url)
	for _, name := range []string{"heliosdb", "second", "branched"} {
		sameDump(t, name, mustDump(t, inDatabase(url, name), "--create"), mustDump(t, inDatabase(c.url, name), "--create"))
	}
	const asClerk = "SELECT concat_ws(' ', current_setting('work_mem'), current_setting('search_path'), (SELECT count(mail) FROM account))"
	clerk := "postgres://clerk:clerk-password@" + url[strings.Index(url, "@")+1:]
	if got, want := value[string](t, connect(t, clerk), asClerk), "7MB app, public 200"; got != want {
		t.Errorf("the restored role sees %q, want %q", got, want)
	}

	mustRun(t, "backup", "--to", repository, "--url", c.url)
	mustRun(t, "restore", "--from", repository, "--url", c.url, "--database", "heliosdb", "--as", "twin")
	twin := inDatabase(c.url, "twin")
	sameDump(t, "twin", mustDump(t, twin), mustDump(t, c.url))
	const use = `INSERT INTO account (mail, balance) VALUES ('user1@example.com', 1) ON CONFLICT (mail) DO NOTHING;
		INSERT INTO account (mail, balance) VALUES ('new', 4) RETURNING id > 200, doubled;
		UPDATE article SET body = 'sleeping dogs' WHERE id = 1 RETURNING edits;
		SELECT id, bm25(words, q) FROM article, to_tsquery('english', 'dog | fox') q WHERE words @@ q ORDER BY 2 DESC LIMIT 1;
		DELETE FROM account WHERE id = 1; SELECT count(*) FROM orders;
		SET helios.recall_target = 1; SELECT id FROM item ORDER BY e <-> '[0,1,0,1]' LIMIT 1;`
	want := psql(t, c.url, use, "-v", "ON_ERROR_STOP=1")
	for _, restored := range []string{url, twin} {
		if got := psql(t, restored, use); got != want {
			t.Errorf("the restored database answers\n%s\nwant\n%s", got, want)
		}
		awaitSound(t, restored)
	}
}

func (c *cluster) reshardTo(shards string) {
	c.t.Helper()
	if out, err := exec.Command(helios, "reshard", "start", "--shards", shards, "--wait", "--url", c.url).CombinedOutput(); err != nil {
		c.t.Fatalf("helios reshard start: %v\n%s", err, out)
	}
}

// moment is a point with the dump that was taken at it.
type moment struct {
	at   backup.Point
	dump []string
}

// takeMoment tries again while a fault lasts.
func takeMoment(t *testing.T, url string) (m moment) {
	t.Helper()
	eventually(t, time.Minute, "a dump", func() (bool, string) {
		conn, err := pgx.Connect(t.Context(), url)
		if err != nil {
			return false, err.Error()
		}
		defer conn.Close(context.Background())
		pin := fmt.Sprint("moment_", rand.Uint32())
		if err = conn.QueryRow(t.Context(), "SELECT helios.create_pin($1, 'point', true)", pin).Scan(&m.at); err == nil {
			m.dump, err = sortedDump(t, url, "--snapshot", pin)
		}
		return err == nil, errorText(err)
	})
	return m
}

// churn changes a table without a primary key, and one that is placed by vector.
func churn(ctx context.Context, conn *pgx.Conn) error {
	time.Sleep(10 * time.Millisecond)
	_, err := conn.Exec(ctx, fmt.Sprintf([]string{
		"INSERT INTO notes (topic) VALUES (%d)",
		"UPDATE notes SET topic = topic + 1 WHERE n = %d",
		"DELETE FROM notes WHERE topic = %d",
		"UPDATE items SET e = ARRAY[random(), random(), random()]::vector WHERE id = %d",
	}[rand.IntN(4)], rand.IntN(300)))
	return err
}

// TestBackupUnderFaults archives through kills, a reshard, training and a placement change. Each
// restored point must equal the dump that was taken at it (S95).
func TestBackupUnderFaults(t *testing.T) {
	c, repository := start(t, "HELIOS_SHARDS=2", "HELIOS_PROFILE="+fastProfile(t)), t.TempDir()
	conn := connect(t, c.url)
	b := newBank(t, conn, 60)
	psql(t, c.url, `CREATE EXTENSION vector;
		CREATE TABLE notes (n bigserial UNIQUE, topic int); INSERT INTO notes (topic) SELECT generate_series(1, 300);
		CREATE TABLE items (id int PRIMARY KEY, e vector(3)) WITH (helios.strategy = 'vector', helios.num_centroids = 6);
		INSERT INTO items SELECT i, ARRAY[random(), random(), random()]::vector FROM generate_series(1, 600) i;
		CREATE INDEX ON items USING hnsw (e vector_l2_ops)`, "-v", "ON_ERROR_STOP=1")
	writers := newLoad(t)
	writers.client(c.url, churn)
	writers.client(c.url, paced(b.transfer))
	a := startArchiver(t, c.url, repository)
	call := func(text string) func() { return func() { psql(t, c.url, text, "-v", "ON_ERROR_STOP=1") } }
	var moments []moment
	for _, fault := range []func(){
		func() {
			c.do("kill", "s2a")
			mustRun(t, "backup", "--to", repository, "--url", c.url)
			c.do("start", "s2a")
		},
		func() {
			a.end(syscall.SIGKILL)
			call("CALL helios.train('items')")()
			a = startArchiver(t, c.url, repository)
		},
		func() { c.do("kill", "router"); c.do("start", "router") },
		call(`CALL helios.alter_placement('notes', $$shard_key = 'topic'$$)`),
		func() { c.do("add", "3"); c.reshardTo("3") },
	} {
		fault()
		for range map[bool]int{false: 1, true: 4}[sample.Long()] {
			moments = append(moments, takeMoment(t, c.url))
		}
	}
	writers.stop()
	a.await(moments[len(moments)-1].at)
	mustRun(t, "backup", "verify", "--from", repository)
	for i, shards := range []string{"1", "2", "5"} {
		if sample.Has(t, i, 3) {
			restoreMoments(t, repository, shards, moments)
		}
	}
}

func restoreMoments(t *testing.T, repository, shards string, moments []moment) {
	target := start(t, "HELIOS_SHARDS="+shards)
	for i, m := range moments {
		name := fmt.Sprint("moment", i)
		mustRun(t, "restore", "--from", repository, "--url", target.url, "--until", m.at.LSN(), "--database", "heliosdb", "--as", name)
		url := inDatabase(target.url, name)
		sameDump(t, name+" on "+shards+" shards", mustDump(t, url), m.dump)
		if !value[bool](t, connect(t, url), "SELECT nextval('notes_n_seq') > (SELECT max(n) FROM notes)") {
			t.Errorf("%s: the sequence is behind the rows", name)
		}
	}
	awaitSound(t, target.url)
}

func folderBytes(t *testing.T, dir string) (n int64) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	for _, name := range files {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		n += info.Size()
	}
	return n
}

// TestBackupCommands holds that unchanged rows are not stored again, even after a reshard (S40), and
// that the commands name what is wrong.
func TestBackupCommands(t *testing.T) {
	t.Parallel()
	c, repository, key := start(t, "HELIOS_SHARDS=1"), t.TempDir(), filepath.Join(t.TempDir(), "key")
	psql(t, c.url, "CREATE TABLE t (id int PRIMARY KEY, v text UNIQUE); INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, 10000) i")
	if err := os.WriteFile(key, []byte(strings.Repeat("k", 32)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	take := []string{"backup", "--to", repository, "--url", c.url, "--key-file", key}
	mustRun(t, take...)
	first := folderBytes(t, repository)
	c.do("add", "2")
	c.reshardTo("2")
	mustRun(t, take...)
	if added := folderBytes(t, repository) - first; added*20 > first {
		t.Errorf("the backup after a reshard added %d bytes to %d, want under 5 %%", added, first)
	}
	var full struct {
		Rows    int64
		Written int64 `json:"written_bytes"`
	}
	if err := json.Unmarshal([]byte(mustRun(t, append(take, "--full", "--json")...)), &full); err != nil || full.Rows != 10000 || full.Written < first*9/10 {
		t.Errorf("--full reports %+v, %v; want 10000 rows and about %d bytes", full, err, first)
	}
	from := []string{"--from", repository, "--key-file", key, "--url", c.url}
	// A new primary's clock starts up to three seconds ahead, and prune keeps snapshots of the future.
	removed := 0
	eventually(t, 30*time.Second, "prune to remove two snapshots", func() (bool, string) {
		var n int
		out := mustRun(t, append([]string{"backup", "prune", "--keep", "0d"}, from...)...)
		if _, err := fmt.Sscanf(out, "removed %d snapshots", &n); err != nil {
			t.Fatalf("prune printed %q", out)
		}
		removed += n
		return removed == 2, out
	})
	packs, _ := filepath.Glob(filepath.Join(repository, "packs", "*"))
	for i, mistake := range []struct {
		want string
		code int
		args []string
	}{
		{"it is encrypted, and no key was given", 1, []string{"backup", "list"}},
		{`database "heliosdb" is not empty`, 1, []string{"restore"}},
		{"neither a time with a zone", 1, []string{"restore", "--until", "2020-01-01 12:00:00"}},
		{"is not restorable: the repository has the snapshot at", 1, []string{"restore", "--until", "2020-01-01 12:00:00+01"}},
		{"--table is empty", 1, []string{"restore", "--table", ""}},
		{"--keep must be a period", 1, []string{"backup", "prune"}},
		{filepath.Base(packs[0]) + " is missing", 3, []string{"backup", "verify"}},
	} {
		args := append(mistake.args, from...)
		if i == 0 {
			args = append(mistake.args, from[:2]...)
		}
		if mistake.code == 3 {
			os.Remove(packs[0])
		}
		if _, errs, code := command(t, args...); code != mistake.code || !strings.Contains(errs, mistake.want) {
			t.Errorf("helios %v: exit code %d, %q; want %d, %q", mistake.args, code, errs, mistake.code, mistake.want)
		}
	}
}
