//go:build e2e

package clients

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	installed "github.com/heliosdb/helios/internal/test/postgres"
)

// pgbench makes pgbench's tables and runs its three scripts in all three protocols; the
// balances must agree with the history afterwards.
func pgbench(t *testing.T, servers []*server) {
	program, err := exec.LookPath("pgbench")
	if err != nil {
		if program, err = exec.LookPath(installed.Bin + "/pgbench"); err != nil {
			missing(t, "postgresql-contrib")
		}
	}
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			out := command(t, ".", program, "-i", "-q", s.url.String())
			if !strings.Contains(out, "\ndone in ") {
				t.Errorf("pgbench -i says\n%s", out)
			}
			for _, protocol := range []string{"simple", "extended", "prepared"} {
				for _, script := range []string{"tpcb-like", "simple-update", "select-only"} {
					out := command(t, ".", program, "-n", "-c", "2", "-t", "20", "-M", protocol, "-b", script, s.url.String())
					if !strings.Contains(out, "transactions actually processed: 40/40\nnumber of failed transactions: 0 ") {
						t.Errorf("pgbench -M %s -b %s says\n%s", protocol, script, out)
					}
				}
			}
			conn := s.connect(t)
			const history = "SELECT sum(delta), count(*) FROM pgbench_history"
			if _, n := pair(t, conn, history); n != 240 { // what tpcb-like and simple-update wrote
				t.Errorf("the history has %d rows, want 240", n)
			}
			accounts, n := pair(t, conn, "SELECT sum(abalance), count(*) FROM pgbench_accounts")
			if all, _ := pair(t, conn, history); accounts != all || n != 100_000 {
				t.Errorf("%d accounts have %d, the history %d", n, accounts, all)
			}
			tellers, _ := pair(t, conn, "SELECT sum(tbalance), count(*) FROM pgbench_tellers")
			branches, _ := pair(t, conn, "SELECT sum(bbalance), count(*) FROM pgbench_branches")
			if tellers != branches {
				t.Errorf("tellers have %d, branches %d", tellers, branches)
			}
			command(t, ".", program, "-i", "-I", "d", s.url.String())
		})
	}
}

func pair(t *testing.T, conn *pgx.Conn, sql string) (sum, count int64) {
	t.Helper()
	if err := conn.QueryRow(context.Background(), sql).Scan(&sum, &count); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return sum, count
}

// transactions is what sysbench says of a run without errors.
// transactions finds the end of a good run. Two threads may meet in a deadlock, on PostgreSQL
// as well: sysbench runs such a transaction again and counts it as an ignored error.
var transactions = regexp.MustCompile(`transactions: +40 (?s:.*)ignored errors: +[0-9] (?s:.*)reconnects: +0 `)

// sysbench runs sysbench's transactions of reads and writes.
func sysbench(t *testing.T, servers []*server) {
	program, err := exec.LookPath("sysbench")
	if err != nil {
		missing(t, "sysbench")
	}
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			run := func(verb, threads string) string {
				return command(t, ".", program, "oltp_read_write", "--db-driver=pgsql", "--pgsql-host=127.0.0.1", "--pgsql-port="+s.url.Port(),
					"--pgsql-user="+s.url.User.Username(), "--pgsql-password="+password, "--pgsql-db="+strings.TrimPrefix(s.url.Path, "/"),
					"--tables=2", "--table-size=500", "--threads="+threads, "--events=40", "--time=60", verb)
			}
			run("prepare", "1") // a definition beside an INSERT makes it run again, and draw numbers again: it counts on 1 to 500
			conn := s.connect(t)
			if low, n := pair(t, conn, "SELECT min(id), count(*) FROM sbtest1"); low != 1 || n != 500 {
				t.Errorf("sbtest1 has %d rows from %d on", n, low)
			}
			out := run("run", "2")
			if !transactions.MatchString(out) {
				t.Errorf("sysbench says\n%s", out)
			}
			if _, n := pair(t, conn, "SELECT 0, count(*) FROM sbtest1"); n != 500 { // each transaction puts back what it deletes
				t.Errorf("sbtest1 has %d rows, want 500", n)
			}
			run("cleanup", "1")
			if _, n := pair(t, conn, "SELECT 0, count(*) FROM pg_tables WHERE tablename LIKE 'sbtest%'"); n != 0 {
				t.Errorf("%d tables are left", n)
			}
		})
	}
}
