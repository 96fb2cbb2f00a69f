package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/change"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// alone starts a standalone server and returns its address.
func (p *pair) alone() string {
	p.t.Helper()
	s, err := startStandalone(p.t.Context(), standaloneOptions{
		world: p.options.world, id: "alone", cluster: "test", sql: "127.0.0.1:0", data: p.t.TempDir(), database: "heliosdb", verifier: p.options.verifier,
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(s.stop)
	p.server = s
	return s.addr
}

// aloneAndSharded runs a test against a standalone server and against the router of three shards.
func aloneAndSharded(t *testing.T, test func(t *testing.T, p *pair, addr string)) {
	t.Parallel()
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		p := newPair(t)
		test(t, p, p.alone())
	})
	t.Run("sharded", func(t *testing.T) {
		t.Parallel()
		p := newPair(t)
		p.sharded(3)
		test(t, p, p.front.addr)
	})
}

func wantCode(t *testing.T, conn *pgx.Conn, text, code string) {
	t.Helper()
	if _, err := conn.Exec(t.Context(), text); codeOf(err) != code {
		t.Errorf("%s: %v, want %s", text, err, code)
	}
}

// follower keeps a copy of all tables by the change stream alone.
type follower struct {
	t      *testing.T
	stream *change.Stream
	tables map[string]map[string]int // table → row → count
}

func follow(t *testing.T, conn *pgx.Conn, pin string) *follower {
	t.Helper()
	mustExec(t, conn, "SELECT helios.create_pin('"+pin+"')")
	stream, err := change.Open(t.Context(), conn, pin)
	if err != nil {
		t.Fatal(err)
	}
	return &follower{t, stream, map[string]map[string]int{}}
}

func rowText(rel *catalog.Relation, row types.Row) string {
	var values []string
	for _, c := range rel.Visible() {
		if v := row[c.Num-1]; !v.IsNull() {
			values = append(values, types.ToText(c.Type, v))
		}
	}
	return strings.Join(values, ",")
}

// read returns the new events as text, and calls atCommit after each commit.
func (f *follower) read(atCommit func()) string {
	f.t.Helper()
	var lines []string
	for e, err := range f.stream.Read(f.t.Context()) {
		if err != nil {
			f.t.Fatal(err)
		}
		line := []string{string(e.Op)}
		if e.Relation != nil {
			line = append(line, e.Relation.Name)
			if f.tables[e.Relation.Name] == nil || e.Op == change.Truncate {
				f.tables[e.Relation.Name] = map[string]int{}
			}
		}
		for i, row := range []types.Row{e.Old, e.New} {
			if row != nil {
				text := rowText(e.Relation, row)
				line = append(line, text)
				if f.tables[e.Relation.Name][text] += 2*i - 1; f.tables[e.Relation.Name][text] == 0 {
					delete(f.tables[e.Relation.Name], text)
				}
			}
		}
		if e.Op == change.Commit && atCommit != nil {
			atCommit()
		}
		if e.Op != change.Commit {
			lines = append(lines, strings.TrimSpace(strings.Join(append(line, e.Statement), " ")))
		}
	}
	return strings.Join(lines, "; ")
}

// compare requires that the copy of a table has the table's rows.
func (f *follower) compare(conn *pgx.Conn, table, columns string) {
	f.t.Helper()
	rows, _ := conn.Query(f.t.Context(), "SELECT concat_ws(',', "+columns+") FROM "+table)
	want, err := pgx.CollectRows(rows, pgx.RowTo[string])
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(f.tables[table])); err != nil || !slices.Equal(got, want) {
		f.t.Errorf("the stream gives %s the rows\n%v, want\n%v (%v)", table, got, want, err)
	}
}

func TestChangeStream(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		f := follow(t, p.connect(addr), "all")
		for _, step := range [][2]string{
			{"CREATE TABLE t (id int PRIMARY KEY, u text UNIQUE, n int)", "ddl CREATE TABLE t (id integer PRIMARY KEY, u text UNIQUE, n integer)"},
			{"INSERT INTO t VALUES (3, 'c', 0), (1, 'a', 0), (2, 'b', 0)", "insert t 1,a,0; insert t 2,b,0; insert t 3,c,0"},
			{"UPDATE t SET n = 1 WHERE id = 2; INSERT INTO t VALUES (0, 'z', 0); DELETE FROM t WHERE id = 3", "delete t 3,c,0; update t 2,b,0 2,b,1; insert t 0,z,0"},
			{"INSERT INTO t VALUES (9, 'x', 0); DELETE FROM t WHERE id = 9; ANALYZE t", ""},
			{"UPDATE t SET u = 'y' WHERE id = 0", "update t 0,z,0 0,y,0"},
			{"UPDATE t SET u = NULL WHERE id = 1; UPDATE t SET u = 'a' WHERE id = 2; UPDATE t SET u = 'b' WHERE id = 1", "delete t 1,a,0; update t 2,b,1 2,a,1; insert t 1,b,0"},
			{"BEGIN; DELETE FROM t; PREPARE TRANSACTION 'open'", ""},
			{"ROLLBACK PREPARED 'open'", ""},
			{"BEGIN; SAVEPOINT s; TRUNCATE t; ROLLBACK TO s; DELETE FROM t WHERE id = 0; COMMIT", "delete t 0,y,0"},
			{"ALTER TABLE t ADD m int DEFAULT 7; UPDATE t SET n = 5 WHERE id = 1", "ddl ALTER TABLE t ADD COLUMN m integer DEFAULT 7; update t 1,b,0,7 1,b,5,7"},
			{"ALTER TABLE t ALTER n TYPE text", "ddl ALTER TABLE t ALTER COLUMN n TYPE text; truncate t; insert t 1,b,5,7; insert t 2,a,1,7"},
			{"TRUNCATE t; INSERT INTO t VALUES (1, 'a')", "truncate t; insert t 1,a,7"},
			{"CREATE TABLE c AS SELECT id FROM t", "ddl CREATE TABLE c (id integer); insert c 1"},
			{"CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = 'reference')", "ddl CREATE TABLE r (id integer PRIMARY KEY) WITH (strategy = 'reference')"},
			{"INSERT INTO r VALUES (1)", "insert r 1"},
			{"CREATE ROLE somebody PASSWORD 'secret'; DROP TABLE IF EXISTS nothing; DROP TABLE t", "ddl DROP TABLE t"},
			{"CREATE SEQUENCE s; SELECT nextval('s')", "ddl CREATE SEQUENCE s; sequence s"},
		} {
			mustExec(t, conn, step[0])
			if got := f.read(nil); got != step[1] {
				t.Errorf("%s:\n got %s\nwant %s", step[0], got, step[1])
			}
		}
		wantText(t, conn, "SELECT count(*) FROM helios.sequence_positions() WHERE sequence = 's'::regclass AND value >= 1 AND called", "1")
	})
}

// TestChangesRightAfterCommit reads each cross-shard commit while its participants resolve it.
func TestChangesRightAfterCommit(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sharded(3)
	conn := p.connect(p.front.addr)
	const rows = 300
	mustExec(t, conn, fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 0 FROM generate_series(1, %d) g", rows))
	f := follow(t, p.connect(p.front.addr), "all")
	for commit := range 100 {
		mustExec(t, conn, "UPDATE t SET n = n + 1")
		if got := strings.Count(f.read(nil), "update"); got != rows {
			t.Fatalf("commit %d has %d updates, want %d", commit, got, rows)
		}
	}
}

func TestPins(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn, other := p.connect(addr), p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, filler text); INSERT INTO t SELECT g, repeat('x', 999) FROM generate_series(1, 2000) g; CREATE ROLE plain")
		mustExec(t, conn, "SELECT helios.create_pin('then', 'point')")
		mustExec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		name := textOf(t, conn, "SELECT pg_export_snapshot()")
		mustExec(t, other, "DELETE FROM t WHERE id > 5; ALTER TABLE t ADD later int")
		for _, snapshot := range []string{name, "then"} {
			mustExec(t, other, "BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '"+snapshot+"'")
			wantText(t, other, "SELECT count(*) FROM t", "2000")
			wantText(t, other, "SELECT count(*) FROM pg_attribute WHERE attname = 'later'", "0")
			wantCode(t, other, "SET TRANSACTION SNAPSHOT '"+snapshot+"'", "25001")
			mustExec(t, other, "ROLLBACK")
		}
		mustExec(t, conn, "COMMIT")
		wantText(t, conn, "SELECT count(DISTINCT key) FROM helios.pin_rows('then', 't'::regclass)", "2000")

		mustExec(t, other, "SELECT helios.create_pin('mine', 'range', true)")
		for text, code := range map[string]string{
			"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '" + name + "'":               "22023",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL ROLE plain; SET TRANSACTION SNAPSHOT 'then'": "22023",
			"BEGIN; SET TRANSACTION SNAPSHOT 'then'":                                                       "0A000",
			"BEGIN; SET LOCAL ROLE plain; SELECT helios.drop_pin('then')":                                  "42501",
			"BEGIN; CREATE TABLE u (); SELECT helios.create_pin('x')":                                      "25001",
			"SELECT helios.create_pin('then')":                                                             "42710",
			"SELECT helios.create_pin('Bad name')":                                                         "42602",
			"SELECT helios.drop_pin('mine')":                                                               "55006",
			"SELECT helios.drop_pin('none')":                                                               "42704",
			"SELECT * FROM helios.changes('then')":                                                         "42809",
			"SELECT * FROM helios.changes('mine', 1)":                                                      "22023",
		} {
			wantCode(t, conn, text, code)
			mustExec(t, conn, "ROLLBACK")
		}
		other.Close(t.Context()) //nolint:errcheck // the view shows the result
		mustExec(t, conn, "SET helios.max_pin_age = '1s'; SELECT helios.create_pin('brief')")
		awaitText(t, conn, "SELECT string_agg(slot_name || ' ' || status, ', ' ORDER BY slot_name) FROM helios.replication_slots", "brief lost, then reserved")
		wantCode(t, conn, "SELECT * FROM helios.changes('brief')", "55000")
		mustExec(t, conn, "SELECT helios.drop_pin('brief')")
	})
}

func awaitText(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	eventually(t, query, func() error {
		if got := textOf(t, conn, query); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// keepTrying repeats a statement until stop is called. Moves and failovers may make it fail.
func (p *pair) keepTrying(addr, text string) (stop func()) {
	conn, done := p.connect(addr), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(5 * time.Millisecond):
			}
			if _, err := conn.Exec(context.Background(), text); err != nil && !slices.Contains([]string{"40001", "40003", "57P03"}, codeOf(err)) {
				p.t.Errorf("%s: %v", text, err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() { close(done); wg.Wait() })
	p.t.Cleanup(stop)
	return stop
}

// TestChangesSurviveMoves follows cross-shard transfers while rows move in every way, until none of
// the first shards is left. A second reader then gets the whole history from the new shard.
func TestChangesSurviveMoves(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	live, late := follow(t, p.connect(p.front.addr), "live"), follow(t, p.connect(p.front.addr), "late")
	p.createStrategies(conn)
	mustExec(t, conn, "CREATE TABLE bank (id int PRIMARY KEY, n int); INSERT INTO bank SELECT g, 0 FROM generate_series(1, 8) g")
	balanced := func(f *follower) func() {
		return func() {
			total := 0
			for row := range f.tables["bank"] {
				var id, n int
				fmt.Sscanf(row, "%d,%d", &id, &n) //nolint:errcheck // the total shows it
				total += n
			}
			if total != 0 {
				t.Fatalf("a commit holds part of a transfer: %v", f.tables["bank"])
			}
		}
	}
	stop := p.keepTrying(p.front.addr, "UPDATE bank SET n = n + CASE id WHEN 1 THEN -7 ELSE 1 END")
	live.read(balanced(live))
	mustExec(t, conn, "CALL helios.train('near', 6)")
	mustExec(t, conn, "CALL helios.alter_placement('hashed', $$shard_key = 'u'$$)")
	if got := live.read(balanced(live)); strings.Contains(got, "near") || strings.Contains(got, "hashed ") || strings.Contains(got, "ddl") {
		t.Errorf("training and a placement change show in the stream: %s", got)
	}
	mustExec(t, conn, "CALL helios.drop_range('ranged', '20')")
	mustExec(t, conn, "INSERT INTO ranged VALUES (5); UPDATE near SET e = '[100, 2]' WHERE id = 1; DELETE FROM hashed WHERE id < 9")
	mustExec(t, conn, "DROP TABLE zoned, everywhere, single")
	p.startShard(3)
	for _, job := range []string{"reshard(3)", "drain_shard(1)", "drain_shard(2)"} {
		mustExec(t, conn, "CALL helios."+job)
		eventually(t, job, func() error {
			live.read(balanced(live))
			if state := textOf(t, conn, "SELECT state FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1"); state != "done" {
				return fmt.Errorf("the job is %s", state)
			}
			return nil
		})
	}
	stop()
	for _, f := range []*follower{live, late} {
		f.read(balanced(f))
		for table, columns := range map[string]string{"bank": "id, n", "hashed": "id, u", "ranged": "id", "near": "id, e"} {
			f.compare(conn, table, columns)
		}
		for _, dropped := range []string{"zoned", "everywhere", "single"} {
			if got := len(f.tables[dropped]); got != 100 {
				t.Errorf("the stream has %d rows of the dropped table %s, want 100", got, dropped)
			}
		}
	}
}

// TestUpdatesOfUniqueKeys requires that they stay updates, in an order in which none collides.
func TestUpdatesOfUniqueKeys(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, u int); CREATE UNIQUE INDEX ON t (abs(u)); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
		f := follow(t, p.connect(addr), "all")
		const vacate = "UPDATE t SET u = NULL; "
		for _, step := range [][2]string{
			{"UPDATE t SET u = -u", "update t 1,1 1,-1; update t 2,2 2,-2; update t 3,3 3,-3"},
			{vacate + "UPDATE t SET u = id + 1", "update t 3,-3 3,4; update t 2,-2 2,3; update t 1,-1 1,2"},
			{vacate + "UPDATE t SET u = 4 - id", "delete t 1,2; update t 2,3 2,2; update t 3,4 3,1; insert t 1,3"},
		} {
			mustExec(t, conn, step[0])
			if got := f.read(nil); got != step[1] {
				t.Errorf("%s:\n got %s\nwant %s", step[0], got, step[1])
			}
		}
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
		mustExec(t, conn, vacate+"UPDATE t SET u = id; CREATE PUBLICATION updates FOR TABLE t WITH (publish = 'update')") // too late for events
		mustExec(t, conn, vacate+"UPDATE t SET u = 4 - id")
		wantText(t, conn, `SELECT string_agg(chr(get_byte(data, 0)), '')
			FROM pg_logical_slot_get_binary_changes('s', NULL, NULL, 'proto_version', '1', 'publication_names', 'updates')`, "BRUUUCBUUUUUUC")
	})
}
