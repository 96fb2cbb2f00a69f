package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
)

// createOutdated creates indexes of several kinds on a function, and then changes its rules. Rows 1 and 2 of users
// and of rooms then have the same key.
func createOutdated(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	const canon = "CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT %s $$"
	mustExec(t, conn, fmt.Sprintf(canon, "upper(s)"))
	mustExec(t, conn, `CREATE TABLE users (id int PRIMARY KEY, email text); CREATE UNIQUE INDEX by_email ON users (canon(email));
		CREATE TABLE rooms (id int PRIMARY KEY, name text, CONSTRAINT by_name EXCLUDE (canon(name) WITH =));
		CREATE TABLE parts (k int, s text) PARTITION BY LIST (k); CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1);
		CREATE UNIQUE INDEX ON parts (k, canon(s));
		CREATE TABLE items (id int PRIMARY KEY, s text, e vector(2)) WITH (strategy = 'hash');
		CREATE INDEX ON items USING hnsw (e vector_l2_ops) WHERE canon(s) = 'a'`)
	mustExec(t, conn, `INSERT INTO users VALUES (1, 'ann'), (2, 'a-nn'), (3, 'bob'); INSERT INTO rooms SELECT * FROM users;
		INSERT INTO parts VALUES (1, 'a'); INSERT INTO items VALUES (1, 'a', '[1,1]')`)
	mustExec(t, conn, fmt.Sprintf(canon, `regexp_replace(s, '\W', '', 'g')`))
	wantCode(t, conn, "INSERT INTO users VALUES (4, 'bob')", "23505")
	wantCode(t, conn, "INSERT INTO rooms VALUES (4, 'bob')", "23P01")
	wantCode(t, conn, "INSERT INTO parts VALUES (1, 'a')", "23505")
}

// awaitOnlyConflicts waits until the indexes without conflicts are rebuilt.
func awaitOnlyConflicts(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	const faults = "FROM helios.check() WHERE result <> 'equal'"
	awaitText(t, conn, "SELECT string_agg(DISTINCT table_name, ' ' ORDER BY table_name) "+faults, "public.rooms public.users")
	wantText(t, conn, "SELECT string_agg(index_name, ' ' ORDER BY index_name) "+faults+" AND detail LIKE 'Key %=(ann) %'", "by_email by_name")
	wantText(t, conn, "SELECT count(*) "+faults+" AND detail LIKE '%no entry%'", "0") // which would look like damage
}

// resolveConflicts waits until the rebuilds that follow have ended.
func resolveConflicts(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	wantCode(t, conn, "INSERT INTO users VALUES (4, 'ann')", "23505")
	mustExec(t, conn, "DELETE FROM users WHERE id = 1; UPDATE rooms SET name = 'cy' WHERE id = 2")
	wantCode(t, conn, "INSERT INTO users VALUES (4, 'ann')", "23505")
	awaitText(t, conn, "SELECT count(*) FROM helios.check() WHERE result <> 'equal'", "0")
	wantCode(t, conn, "INSERT INTO users VALUES (4, 'ann')", "23505")
}

// rebuildWarnings counts the log's lines about an index that cannot be rebuilt.
type rebuildWarnings struct {
	sync.Mutex
	count int
}

func (w *rebuildWarnings) Write(line []byte) (int, error) {
	w.Lock()
	defer w.Unlock()
	if text := string(line); strings.Contains(text, "public.by_email") && strings.Contains(text, "=(ann) is duplicated") {
		w.count++
	}
	return len(line), nil
}

func TestOutdatedIndexesOfCluster(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p, warnings := newPair(t), &rebuildWarnings{}
		p.options.world.Logger = slog.New(slog.NewTextHandler(warnings, nil))
		for id := cluster.ShardID(1); id <= 2; id++ {
			p.startShard(id)
		}
		conn := p.route()
		createOutdated(t, conn)
		awaitOnlyConflicts(t, conn)
		time.Sleep(3 * rebuildPause)
		resolveConflicts(t, conn)
		warnings.Lock()
		defer warnings.Unlock()
		if warnings.count != 1 {
			t.Errorf("the log names the duplicate %d times, want once", warnings.count)
		}
	})
}

// TestOutdatedIndexesOfPair has no router, and a standby that takes the rebuilds over.
func TestOutdatedIndexesOfPair(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a, b := p.start("s1a", first, alone), p.start("s1b", alone)
		p.published("s1a", "s1b")
		conn, standby := p.connect(a.sqlAddr), p.connect(b.sqlAddr)
		createOutdated(t, conn)
		awaitOnlyConflicts(t, conn)
		p.kill("s1a")
		awaitText(t, standby, "SELECT pg_is_in_recovery()", "false")
		resolveConflicts(t, standby)
	})
}

// TestOutdatedIndexesAlone has them in a second database of a standalone server.
func TestOutdatedIndexesAlone(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		conn := p.connect(p.alone())
		mustExec(t, conn, "CREATE DATABASE shop")
		shop, err := connectURL(t.Context(), strings.Replace(conn.Config().ConnString(), "/heliosdb", "/shop", 1))
		if err != nil {
			t.Fatal(err)
		}
		defer shop.Close(t.Context())
		createOutdated(t, shop)
		awaitOnlyConflicts(t, shop)
		resolveConflicts(t, shop)
	})
}
