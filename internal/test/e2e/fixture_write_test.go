//go:build e2e

package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/shard/txntable"
)

var newFixture = flag.String("fixture", "", "commit of the binary in $HELIOS: TestWriteFixture writes a fixture of that name")

// TestWriteFixture adds the fixture of a release:
//
//	HELIOS=/path/to/helios go test -tags e2e ./internal/test/e2e -run TestWriteFixture -fixture COMMIT
//
// A fixture is never written again: it stands for data that users have.
func TestWriteFixture(t *testing.T) {
	if *newFixture == "" {
		t.Skip("no -fixture is given")
	}
	out := filepath.Join(fixtures, *newFixture)
	if err := os.Mkdir(out, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Run("regions", func(t *testing.T) {
		regions := &regionPair{t: t, dir: t.TempDir(), port: fixturePort}
		regions.diverge()
		writeFile(t, filepath.Join(out, "regions.tar.gz"), pack(t, regions.dir))
	})
	t.Run("converted", func(t *testing.T) {
		c := converted{t, t.TempDir(), fixturePort}
		c.load()
		kill := c.start()
		kill()
		writeFile(t, filepath.Join(out, "converted.tar.gz"), pack(t, c.dir))
	})
	t.Run("followers", func(t *testing.T) {
		dir := t.TempDir()
		writeFollowers(t, dir)
		writeFile(t, filepath.Join(out, "followers.tar.gz"), pack(t, dir))
	})
	t.Run("lists", func(t *testing.T) {
		dir := t.TempDir()
		writeLists(t, dir)
		writeFile(t, filepath.Join(out, "lists.tar.gz"), pack(t, dir))
	})
	for kind, deploy := range deployments {
		t.Run(kind, func(t *testing.T) {
			dir, answers := t.TempDir(), t.TempDir()
			d := deploy(t, dir)
			populate(t, d)
			d.crash()
			packed := pack(t, dir)
			for _, script := range []string{"read.sql", "write.sql"} {
				writeFile(t, filepath.Join(answers, script), readFile(t, filepath.Join(fixtures, script)))
			}
			copied := t.TempDir()
			unpack(t, packed, copied)
			holdStoredPorts(t)
			exercise(t, deploy(t, copied), answers, func(step, output string) {
				writeFile(t, filepath.Join(answers, step), []byte(output))
			})
			writeFile(t, filepath.Join(out, kind+".tar.gz"), packed)
			writeFile(t, filepath.Join(out, kind+"-answers.tar.gz"), pack(t, answers))
		})
	}
}

// populate starts an empty deployment and fills it. It leaves a prepared transaction with staged parts and, in a
// cluster, border copies, a dropped range, a paused change of placement, a reshard that waits for
// that transaction, and staged commits in doubt.
func populate(t *testing.T, d deployment) {
	url := d.up(fixturePort)
	psql(t, url, string(readFile(t, filepath.Join(fixtures, "load.sql"))), "-q", "-v", "ON_ERROR_STOP=1")
	conn := connect(t, url)
	await := func(what, query string) {
		eventually(t, 90*time.Second, what, func() (bool, string) { return value[bool](t, conn, query), query })
	}
	await("vector indexes", "SELECT bool_and(state = 'ready') AND max(lists) > 0 FROM helios.vector_indexes")
	s, isCluster := d.(*sharded)
	if isCluster {
		await("border copies", "SELECT count(DISTINCT shard) = 2 FROM helios.cells WHERE kind = 'copies' AND rows > 0")
		psql(t, url, `CREATE TABLE series (id int PRIMARY KEY) WITH (helios.split_at = '10, 20');
			INSERT INTO series SELECT generate_series(1, 30);
			CALL helios.drop_range('series', '10');
			CALL helios.split_range('series', '100');
			CREATE TABLE doubt (id int PRIMARY KEY, v text);
			INSERT INTO doubt SELECT generate_series(1, 40), 'before';
			CREATE TABLE changing (id int PRIMARY KEY, tenant int);
			INSERT INTO changing SELECT i, i % 7 FROM generate_series(1, 300) i;
			CALL helios.alter_placement('changing', $$shard_key = 'tenant'$$, wait => false, rows_per_second => 1);
			CALL helios.placement_pause('changing')`, "-v", "ON_ERROR_STOP=1")
		mustRun(t, "verify", "--url", url) // logs the beginning and the end of a comparison
	}
	psql(t, url, "BEGIN; CREATE INDEX abandoned ON bulk (lpad(id::text, 2000)); ROLLBACK", "-v", "ON_ERROR_STOP=1")
	psql(t, url, `BEGIN;
		UPDATE pending SET v = 'prepared' WHERE id <= 10;
		DELETE FROM pending WHERE id = 20;
		INSERT INTO pending VALUES (21, 'prepared');
		INSERT INTO staged SELECT generate_series(1, 5000);
		PREPARE TRANSACTION 'unfinished'`, "-v", "ON_ERROR_STOP=1")
	if isCluster {
		s.do("add", "3")
		mustExec(t, conn, "CALL helios.reshard(3)")
		var last string
		eventually(t, 5*time.Minute, "a move that waits", func() (bool, string) {
			time.Sleep(5 * time.Second)
			before := last
			last = value[string](t, conn, "SELECT coalesce(string_agg(state, ' ' ORDER BY move), '') FROM helios.reshard_moves")
			return last == before && strings.Contains(last, "done verifying"), last
		})
		leaveStaged(t, s)
	}
}

// leaveStaged acts as a router that dies during two staged commits of table doubt, and kills the shards
// before they recover them. All members have prepared the first, and only one the second.
func leaveStaged(t *testing.T, s *sharded) {
	var members []*pgx.Conn
	for shard := 1; shard <= 2; shard++ {
		_, address, _ := strings.Cut(s.nodeURL(shard, "a"), "@")
		members = append(members, connect(t, "postgres://helios_router:"+string(readFile(t, filepath.Join(s.dir, "secret")))+"@"+address))
	}
	began := time.Now()
	for _, conn := range members {
		mustExec(t, conn, "BEGIN; UPDATE doubt SET v = 'committed' WHERE id <= 20; PREPARE TRANSACTION 'hs:999:1:1.2'")
	}
	mustExec(t, members[0], "BEGIN; UPDATE doubt SET v = 'aborted' WHERE id > 20; PREPARE TRANSACTION 'hs:999:2:1.2'")
	s.do("kill", "s1a")
	s.do("kill", "s2a")
	if took := time.Since(began); took > txntable.AbandonedAfter {
		t.Fatalf("the shards ran for %v, and may have recovered the commits", took)
	}
}
