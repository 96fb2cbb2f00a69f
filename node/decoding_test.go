package node

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/postgres"
)

var decodedChange = regexp.MustCompile(`^table public\.t: (?:INSERT: (.*)|DELETE: (.*)|UPDATE: old-key: (.*) new-tuple: (.*))$`)

// netChanges reads a slot with pg_recvlogical, and returns the rows that each transaction has
// added (1) and removed (-1).
func netChanges(t *testing.T, conn *pgx.Conn) (transactions []string) {
	out, err := exec.CommandContext(t.Context(), postgres.Bin+"/pg_recvlogical", "-d", conn.Config().ConnString(), "-S", "s", "--start", "-n", "-f", "-",
		"-E", textOf(t, conn, "SELECT pg_current_wal_lsn()")).CombinedOutput()
	if err != nil {
		t.Fatalf("pg_recvlogical: %v\n%s", err, out)
	}
	rows := map[string]int{}
	for line := range strings.SplitSeq(string(out), "\n") {
		if m := decodedChange.FindStringSubmatch(line); m != nil {
			for i, row := range []string{m[2] + m[3], m[1] + m[4]} {
				if rows[row] += 2*i - 1; row == "" || rows[row] == 0 {
					delete(rows, row)
				}
			}
		} else if strings.HasPrefix(line, "COMMIT") && len(rows) > 0 {
			transactions = append(transactions, fmt.Sprint(rows))
			clear(rows)
		}
	}
	return transactions
}

// TestDecodingMatchesPostgres runs one random workload on PostgreSQL and on three shards, where a
// prepared transaction stays open all the while.
func TestDecodingMatchesPostgres(t *testing.T) {
	t.Parallel()
	pg, p := startPostgres(t), newPair(t)
	conn := p.sharded(3)
	both := func(text string) {
		mustExec(t, pg, text)
		mustExec(t, conn, text)
	}
	both("CREATE TABLE t (id int PRIMARY KEY, n numeric, x text); ALTER TABLE t REPLICA IDENTITY FULL; CREATE TABLE held (id int PRIMARY KEY)")
	both("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
	mustExec(t, conn, "BEGIN; INSERT INTO held SELECT generate_series(1, 9); PREPARE TRANSACTION 'open'")
	statements := []string{
		"INSERT INTO t SELECT g, :b.50, 'it''s' FROM generate_series(:a, :a + 3) g ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
		"UPDATE t SET x = x || :a WHERE id % 5 = :b % 5",
		"DELETE FROM t WHERE id IN (:a, :b)",
		"DELETE FROM t WHERE id = :a; UPDATE t SET id = :a WHERE id = :b",
		"SAVEPOINT s; DELETE FROM t; ROLLBACK TO s",
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for range 60 {
		text := "BEGIN; "
		for range 1 + rng.IntN(4) {
			text += strings.NewReplacer(":a", fmt.Sprint(rng.IntN(12)), ":b", fmt.Sprint(rng.IntN(12))).Replace(statements[rng.IntN(len(statements))]) + "; "
		}
		both(text + []string{"ROLLBACK", "COMMIT"}[min(1, rng.IntN(8))])
	}
	if got, want := netChanges(t, conn), netChanges(t, pg); !slices.Equal(got, want) || len(want) < 30 {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	// Questions of the kinds that a change-data-capture connector asks before it streams.
	both("CREATE TYPE mood AS ENUM ('ok'); CREATE PUBLICATION connector FOR ALL TABLES")
	for _, query := range []string{
		"SELECT current_setting('wal_level')",
		"SELECT (rolsuper, rolcanlogin, rolreplication) FROM pg_roles WHERE rolname = current_user AND pg_has_role(current_user, oid, 'member')",
		"SELECT (plugin, confirmed_flush_lsn >= restart_lsn) FROM pg_replication_slots WHERE slot_name = 's' AND database = current_database()",
		"SELECT CASE pg_is_in_recovery() WHEN 't' THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END > '0/0' AND txid_current() > 0",
		"SELECT (count(1), bool_and(puballtables)) FROM pg_publication JOIN pg_publication_tables USING (pubname)",
		"SELECT relreplident FROM pg_class c LEFT JOIN pg_namespace n ON relnamespace = n.oid WHERE nspname = 'public' AND relname = 't'",
		`SELECT (typelem, typbasetype, typtypmod, typcategory, labels) FROM pg_type t
			LEFT JOIN (SELECT enumtypid, array_agg(enumlabel) labels FROM pg_enum GROUP BY 1) e ON t.oid = enumtypid WHERE typname = 'mood'`,
	} {
		wantText(t, conn, query, textOf(t, pg, query))
	}
}
