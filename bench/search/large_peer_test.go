//go:build linux

package search

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/cgroup"
)

var postgresDir = flag.String("postgres", "", "directory with the programs of a PostgreSQL that has pgvector, for LargePeer")

// BenchmarkLargePeer measures pgvector on the small machine of BenchmarkLarge, with -peer-rows rows and as much memory for each
// as -rows and -memory give Helios. It builds the index beforehand without limits, since it could not on that machine, and
// uses the least ef_search that reaches a recall of 0.95. It must run as root.
//
//	go test ./bench/search -v -run - -bench LargePeer -benchtime 1x -timeout 0 -rows 3000000 -memory 2GB -peer-rows 200000 -postgres DIR
func BenchmarkLargePeer(b *testing.B) {
	if *postgresDir == "" {
		b.Skip("-postgres is not set")
	}
	p := newOwnPostgres(b)
	t := &largeTable{B: b, server: p.server, data: newDataset(b), rows: *peerRows}
	t.conn = p.start(b, cgroup.Limits{}, 4<<30)
	execute(b, t.conn, "CREATE EXTENSION vector", fmt.Sprintf(largeDefinition, *dims), "ALTER TABLE large ALTER v SET STORAGE PLAIN")
	t.copy(t.conn, 0, t.rows)
	execute(b, t.conn, "SET maintenance_work_mem = '4GB'", "SET max_parallel_maintenance_workers = 0", largeIndexes, "VACUUM ANALYZE large")
	for effort := 20; ; effort += effort / 4 {
		execute(b, t.conn, fmt.Sprint("SET hnsw.ef_search = ", effort))
		if recall := t.recalls(t.search(false, largeChecked))[0]; recall >= 0.95 {
			b.ReportMetric(recall, "all-recall")
			b.ReportMetric(float64(effort), "ef_search")
			execute(b, t.conn, "ALTER DATABASE postgres SET hnsw.ef_search FROM CURRENT",
				"ALTER DATABASE postgres SET hnsw.iterative_scan = relaxed_order")
			break
		}
	}
	p.stop(b)
	check(b, eachFile(p.dir, dropPages))
	limits := t.smallMachine()
	t.conn = p.start(b, limits, limits.MemoryBytes/4)
	b.ReportMetric(t.recalls(t.search(true, largeChecked))[0], "tenant-recall")
	t.reportRates()
	b.ReportMetric(0, "ns/op")
}

// ownPostgres is a PostgreSQL that the benchmark runs in a cgroup.
type ownPostgres struct {
	*server
	port       int
	postmaster *exec.Cmd // nil while it is stopped
}

// postgresUser is the user ID "nobody", since PostgreSQL refuses to run as root.
const postgresUser = 65534

func newOwnPostgres(b *testing.B) *ownPostgres {
	if os.Getuid() != 0 {
		b.Skip("needs root")
	}
	dir, err := os.MkdirTemp("", "helios-peer-")
	check(b, err)
	p := &ownPostgres{server: &server{dir: dir}, port: freePorts(b, 1)}
	p.url = fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", p.port)
	b.Cleanup(func() { check(b, os.RemoveAll(dir)) })
	check(b, os.Chown(dir, postgresUser, postgresUser))
	if out, err := p.command("setpriv", "initdb", "-U", "postgres", "-A", "trust", "--no-locale").CombinedOutput(); err != nil {
		b.Fatalf("initdb: %v\n%s", err, out)
	}
	return p
}

// command runs one of PostgreSQL's programs through setpriv or a wrapper of it, since only root can join a cgroup.
func (p *ownPostgres) command(setpriv, program string, args ...string) *exec.Cmd {
	user := strconv.Itoa(postgresUser)
	first := []string{"--reuid", user, "--regid", user, "--clear-groups", filepath.Join(*postgresDir, program), "-D", p.dir}
	cmd := exec.Command(setpriv, append(first, args...)...)
	cmd.Dir = p.dir
	return cmd
}

// start starts the server with shared buffers of a size, and returns a connection.
func (p *ownPostgres) start(b *testing.B, limits cgroup.Limits, buffers int64) *pgx.Conn {
	group := cgroup.New(b, limits)
	cmd := p.command(group.Wrap(b, "setpriv"), "postgres", "-p", strconv.Itoa(p.port), "-k", "", "-h", "127.0.0.1",
		fmt.Sprintf("--shared_buffers=%dkB", buffers>>10), "--max_parallel_workers_per_gather=0", "--max_wal_size=8GB",
		"--random_page_cost=1.1", "--effective_io_concurrency=64", "--jit=off")
	check(b, cmd.Start())
	p.postmaster, p.groups = cmd, []*cgroup.Group{group}
	b.Cleanup(func() { p.stop(b) })
	p.processes = func() map[string]int { return map[string]int{"server": cmd.Process.Pid} }
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(200 * time.Millisecond) {
		if conn, err := pgx.Connect(b.Context(), p.url); err == nil {
			check(b, conn.Close(b.Context()))
			break
		}
	}
	return p.connect(b)
}

// stop shuts the server down cleanly, if it runs.
func (p *ownPostgres) stop(b *testing.B) {
	if cmd := p.postmaster; cmd != nil {
		p.postmaster = nil
		check(b, errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()))
	}
}
