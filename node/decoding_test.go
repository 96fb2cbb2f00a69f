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
// prepared transaction stays open all the while. It then starts a connector on both.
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

	mustExec(t, conn, "ROLLBACK PREPARED 'open'")
	if got, want := startConnector(t, conn), startConnector(t, pg); !slices.Equal(got, want) {
		t.Errorf("a connector learns\n%q, want\n%q", got, want)
	}
}
