//go:build linux

package search

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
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
	p := newContainedPostgres(b)
	t := &largeTable{B: b, server: p.server, data: newDataset(b), rows: *peerRows}
	t.conn = p.start(b, nil, 4<<30)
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
	options, bytes := t.smallMachine()
	t.conn = p.start(b, options, bytes/4)
	b.ReportMetric(t.recalls(t.search(true, largeChecked))[0], "tenant-recall")
	t.reportRates()
	b.ReportMetric(0, "ns/op")
}

// containedPostgres is a PostgreSQL that runs in a container of an empty image, with the host's programs.
type containedPostgres struct {
	*server
	image string
	port  int
}

// postgresUser is the user ID "nobody", since PostgreSQL refuses to run as root.
const postgresUser = 65534

func newContainedPostgres(b *testing.B) *containedPostgres {
	dir, err := os.MkdirTemp("", "helios-peer-")
	check(b, err)
	p := &containedPostgres{server: &server{dir: dir}, image: newContainers(b, 0).image, port: freePorts(b, 1)}
	p.url = fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", p.port)
	b.Cleanup(func() {
		_ = exec.Command("docker", "rm", "--force", p.image).Run() // it may not have started
		check(b, os.RemoveAll(dir))
	})
	check(b, os.Chown(dir, postgresUser, postgresUser))
	p.run(b, nil, "initdb", "-D", dir, "-U", "postgres", "-A", "trust", "--no-locale")
	return p
}

// run runs one of PostgreSQL's programs in a container with further options.
func (p *containedPostgres) run(b *testing.B, options []string, program string, args ...string) {
	options = append(options, "--name", p.image, "--network=host", fmt.Sprint("--user=", postgresUser), "--volume", p.dir+":"+p.dir)
	for _, path := range []string{"/bin", "/lib", "/lib64", "/usr", "/etc/passwd", *postgresDir} {
		if _, err := os.Stat(path); err == nil {
			options = append(options, "--volume", path+":"+path+":ro")
		}
	}
	docker(b, nil, slices.Concat([]string{"run"}, options, []string{p.image, filepath.Join(*postgresDir, program)}, args)...)
	if !slices.Contains(options, "--detach") {
		docker(b, nil, "rm", p.image)
	}
}

// start starts the server with shared buffers of a size, and returns a connection.
func (p *containedPostgres) start(b *testing.B, limits []string, buffers int64) *pgx.Conn {
	p.run(b, append(limits, "--detach"), "postgres", "-D", p.dir, "-p", strconv.Itoa(p.port), "-k", "", "-h", "127.0.0.1",
		fmt.Sprintf("--shared_buffers=%dkB", buffers>>10), "--max_parallel_workers_per_gather=0", "--max_wal_size=8GB",
		"--random_page_cost=1.1", "--effective_io_concurrency=64", "--jit=off")
	out, err := exec.Command("docker", "inspect", "--format", "{{.State.Pid}}", p.image).Output()
	check(b, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
	check(b, err)
	p.processes = func() map[string]int { return map[string]int{"server": pid} }
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(200 * time.Millisecond) {
		if conn, err := pgx.Connect(b.Context(), p.url); err == nil {
			check(b, conn.Close(b.Context()))
			break
		}
	}
	return p.connect(b)
}

// stop shuts the server down cleanly.
func (p *containedPostgres) stop(b *testing.B) {
	docker(b, nil, "kill", "--signal=INT", p.image)
	docker(b, nil, "wait", p.image)
	docker(b, nil, "rm", p.image)
}
