package node

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/postgres"
)

// startPostgres returns a session of a new stock PostgreSQL.
func startPostgres(t *testing.T, settings ...string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), postgres.Start(t, settings...))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func conninfo(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	return fmt.Sprintf("host=%s port=%s user=helios dbname=heliosdb password='%s'", host, port, testPassword)
}

// TestPostgresSubscribes has stock PostgreSQL copy and follow cross-shard transfers through a
// failover and a reshard, with a row filter, a column list and a table without a key.
func TestPostgresSubscribes(t *testing.T) {
	t.Parallel()
	pg, p := startPostgres(t), newPair(t)
	p.start("s1a", first)
	p.start("s1b")
	p.startShard(2)
	conn := p.route()
	p.published("s1a", "s1b")
	const tables = `CREATE TABLE bank (id int PRIMARY KEY, n int); CREATE TABLE keyless (a int, b text);
		CREATE TABLE part (id int PRIMARY KEY, n int, secret text)`
	mustExec(t, pg, tables)
	mustExec(t, conn, tables+`; INSERT INTO bank SELECT g, 0 FROM generate_series(1, 8) g;
		INSERT INTO keyless VALUES (1, 'x'), (1, 'x'); INSERT INTO part VALUES (1, 1, 's'), (2, -1, 's'), (3, 1, 's');
		CREATE PUBLICATION pub FOR TABLE bank, keyless, part (id, n) WHERE (n > 0)`)
	stop := p.keepTrying(p.front.addr, "UPDATE bank SET n = n + CASE id WHEN 1 THEN -7 ELSE 1 END")
	mustExec(t, pg, "CREATE SUBSCRIPTION sub CONNECTION $$"+conninfo(p.front.addr)+"$$ PUBLICATION pub")
	awaitText(t, pg, "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", "3")
	wantText(t, conn, "SELECT plugin || ' ' || active FROM pg_replication_slots WHERE slot_name = 'sub'", "pgoutput true")
	wantCode(t, conn, "SELECT pg_drop_replication_slot('sub')", "55006")
	mustExec(t, conn, "UPDATE part SET n = -n WHERE id < 3; INSERT INTO part VALUES (4, 4, 's'); UPDATE keyless SET b = NULL")

	p.kill("s1a")
	p.expireLease("s1b")
	p.startShard(3)
	awaitText(t, conn, "SELECT primary_node FROM helios.shards WHERE shard = 1", "s1b")
	mustExec(t, conn, "CALL helios.reshard(3)")
	eventually(t, "the reshard", func() error {
		wantText(t, pg, "SELECT sum(n) FROM bank", "0")
		if state := textOf(t, conn, "SELECT state FROM helios.reshard_jobs"); state != "done" {
			return fmt.Errorf("the job is %s", state)
		}
		return nil
	})
	stop()
	const bank = "SELECT string_agg(n::text, ' ' ORDER BY id) FROM bank"
	awaitText(t, pg, bank, textOf(t, conn, bank))
	wantText(t, pg, "SELECT string_agg(part::text, ' ' ORDER BY id) FROM part", "(2,1,) (3,1,) (4,4,)")
	wantText(t, pg, "SELECT string_agg(keyless::text, ' ') FROM keyless", "(1,) (1,)")
	mustExec(t, conn, "TRUNCATE keyless")
	awaitText(t, pg, "SELECT count(*) FROM keyless", "0")
	mustExec(t, pg, "DROP SUBSCRIPTION sub")
	wantText(t, conn, "SELECT count(*) FROM helios.replication_slots", "0")
}

func TestLogicalSlots(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, x text); CREATE ROLE plain")
		wantText(t, conn, "SELECT slot_name FROM pg_create_logical_replication_slot('s', 'test_decoding')", "s")
		mustExec(t, conn, "INSERT INTO t VALUES (1, 'it''s')")
		const inserted = "BEGIN\ntable public.t: INSERT: id[integer]:1 x[text]:'it''s'\nCOMMIT"
		for _, step := range [][2]string{{"peek", inserted}, {"get", inserted}, {"get", ""}} {
			wantText(t, conn, "SELECT string_agg(data, E'\\n') FROM pg_logical_slot_"+step[0]+"_changes('s', NULL, NULL, 'include-xids', '0')", step[1])
		}
		mustExec(t, conn, "CREATE PUBLICATION p FOR TABLE t (x) WHERE (x <> ''); ALTER TABLE t RENAME x TO y")
		wantText(t, conn, "SELECT attnames::text || ' ' || (rowfilter LIKE '(y <>%') FROM pg_publication_tables", "{y} true")
		for text, code := range map[string]string{
			"DELETE FROM t": "42P10",
			"ALTER TABLE t REPLICA IDENTITY NOTHING; UPDATE t SET y = ''": "55000",

			"ALTER TABLE t DROP y": "2BP01",
			"CREATE PUBLICATION p": "42710",

			"CREATE PUBLICATION q FOR TABLE t WHERE (random() > 0)":      "0A000",
			"SELECT pg_create_logical_replication_slot('w', 'wal2json')": "58P01",
			"SET LOCAL ROLE plain; SELECT pg_drop_replication_slot('s')": "42501",
			"CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p":          "42601",
		} {
			wantCode(t, conn, text, code)
		}
		mustExec(t, conn, "DROP PUBLICATION p; UPDATE t SET y = NULL")
		tool, err := exec.LookPath(postgres.Bin + "/pg_recvlogical")
		if err != nil {
			t.Skip(err)
		}
		out, err := exec.CommandContext(t.Context(), tool, "-d", conninfo(addr), "-S", "s", "--start", "-n", "-f", "-", "-o", "include-xids=0",
			"-o", "skip-empty-xacts", "-E", textOf(t, conn, "SELECT pg_current_wal_lsn()")).CombinedOutput()
		if want := "BEGIN\ntable public.t: UPDATE: id[integer]:1 y[text]:null\nCOMMIT\n"; string(out) != want || err != nil {
			t.Errorf("pg_recvlogical: %v\n%s", err, out)
		}
	})
}

// TestRowsHaveDistinctLSNs reads concurrent commits, and again after the slot has moved into their midst.
func TestRowsHaveDistinctLSNs(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (n int)")
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
		var writers sync.WaitGroup
		for range 8 {
			writer := p.connect(addr)
			writers.Go(func() {
				for range 10 {
					if _, err := writer.Exec(t.Context(), "INSERT INTO t SELECT generate_series(1, 8)"); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
		read := func(function, most string) []string {
			return strings.Fields(textOf(t, conn, "SELECT coalesce(string_agg(lsn::text, ' '), '') FROM pg_logical_slot_"+function+"_changes('s', NULL, "+most+") WHERE data LIKE 'table%'"))
		}
		whole := read("peek", "NULL")
		if distinct := len(slices.Compact(slices.Sorted(slices.Values(whole)))); distinct != 640 {
			t.Errorf("640 rows have %d distinct LSNs", distinct)
		}
		var parts []string
		for range 10 {
			parts = append(parts, read("get", "30")...)
		}
		if !slices.Equal(append(parts, read("get", "NULL")...), whole) {
			t.Error("the rows have other LSNs when they are read in parts")
		}
	})
}

// kindsTable has columns whose binary formats differ in kind, and kindsRows fills it.
const (
	kindsTable = `CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (n int, m mood); CREATE DOMAIN code AS varchar(3); SET timezone = 'UTC';
		CREATE TABLE kinds (id int PRIMARY KEY, x text, n numeric(9,3), f float8, at timestamptz, i interval, b bytea, j jsonb, a int[],
			c char(3), bits bit(3), r int4range, ip inet, m mood, ms mood[], p pair, d code)`
	kindsRows = `INSERT INTO kinds SELECT g, '', -1.5, 0.1::float8 + 0.2, now(), '-1 day 2 s', '\x005c', '{"é": [1]}', '{{1},{NULL}}',
		'ab', '101', '[1,5)', '::1', 'ok', '{ok}', '(1,ok)', 'abc' FROM generate_series(1, 4) g`
	kindsChanges = "UPDATE kinds SET n = NULL WHERE id < 3; UPDATE kinds SET id = 9 WHERE id = 3; DELETE FROM kinds WHERE id = 4"
	kindsShown   = "SELECT string_agg(kinds::text, ' ' ORDER BY id) FROM kinds"
)

// TestSlotBehindProxy has PostgreSQL read binary values through a proxy. A failover then loses a
// commit that PostgreSQL has applied, so the slot must be lost, and not continue on another history.
func TestSlotBehindProxy(t *testing.T) {
	t.Parallel()
	pg, p := startPostgres(t), newPair(t)
	p.options.profile.Degrade = time.Second // a commit must go on without the killed standby
	p.start("s1a", first, alone)
	p.start("s1b", alone)
	p.published("s1a", "s1b")
	conn, _ := p.proxied(20 * time.Second)
	mustExec(t, pg, kindsTable)
	mustExec(t, conn, kindsTable+"; CREATE PUBLICATION pub FOR ALL TABLES")
	mustExec(t, pg, "CREATE SUBSCRIPTION sub CONNECTION $$"+conninfo(p.front.addr)+"$$ PUBLICATION pub WITH (binary, streaming)")
	awaitText(t, pg, "SELECT srsubstate FROM pg_subscription_rel", "r")
	mustExec(t, conn, kindsRows)
	awaitText(t, pg, kindsShown, textOf(t, conn, kindsShown))
	p.kill("s1b")
	mustExec(t, conn, kindsChanges)
	applied := textOf(t, conn, kindsShown)
	awaitText(t, pg, kindsShown, applied)

	p.kill("s1a")
	b := p.start("s1b", alone)
	p.expireLease("s1b")
	if err := b.failover(t.Context(), "s1b", true); err != nil {
		t.Fatal(err)
	}
	conn = p.connect(p.front.addr)
	mustExec(t, conn, "INSERT INTO kinds VALUES (100)")
	awaitText(t, conn, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'sub'", "lost")
	awaitText(t, pg, "SELECT pg_read_file('../log') LIKE '%may have lost commits%'", "true")
	wantText(t, pg, kindsShown, applied)
	mustExec(t, pg, "DROP SUBSCRIPTION sub")

	mustExec(t, conn, "SELECT pg_create_logical_replication_slot('again', 'test_decoding')")
	mustExec(t, conn, "INSERT INTO kinds VALUES (101)")
	wantText(t, conn, "SELECT count(*) FROM pg_logical_slot_get_changes('again', NULL, NULL)", "3")
}
