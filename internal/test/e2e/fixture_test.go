//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// A fixture is a folder below fixtures, named after the commit that wrote it. For a standalone
// server and for a cluster it holds the data directories (KIND.tar.gz), and the scripts that
// read and write them with the output that this commit gave (KIND-answers.tar.gz).
const fixtures = "testdata/fixtures"

// fixturePort is the first port of the processes that write a fixture. It lies above the
// ephemeral ports and those of freePorts, so the addresses stored in a fixture are no test's.
const fixturePort = 61400

// deployment is a fixture's data directories with the processes that serve them.
type deployment interface {
	// up starts all processes on ports from port on and returns the URL for clients.
	up(port int) (url string)
	// crash kills all processes, so that the next start must replay the logs.
	crash()
}

var deployments = map[string]func(t *testing.T, dir string) deployment{
	"standalone": func(t *testing.T, dir string) deployment { return &standalone{t: t, dir: dir} },
	"cluster":    func(t *testing.T, dir string) deployment { return &sharded{cluster: cluster{t: t, dir: dir}} },
}

// TestFixtures opens the data that earlier releases wrote. It must hold the same rows, take the
// same writes and pass helios check, also after a further crash.
func TestFixtures(t *testing.T) {
	holdStoredPorts(t)
	for kind, deploy := range deployments {
		archives, _ := filepath.Glob(filepath.Join(fixtures, "*", kind+".tar.gz")) // the pattern is valid
		if len(archives) == 0 {
			t.Errorf("there is no %s fixture", kind)
		}
		for _, archive := range archives {
			commit := filepath.Base(filepath.Dir(archive))
			t.Run(commit+"/"+kind, func(t *testing.T) {
				t.Parallel()
				dir, want := t.TempDir(), t.TempDir()
				unpack(t, readFile(t, archive), dir)
				unpack(t, readFile(t, strings.TrimSuffix(archive, ".tar.gz")+"-answers.tar.gz"), want)
				exercise(t, deploy(t, dir), want, func(step, got string) {
					if want := additions.Replace(string(readFile(t, filepath.Join(want, step)))); additions.Replace(got) != want {
						t.Errorf("%s differs from the release's:\n%s", step, firstDifference(got, want))
					}
				})
			})
		}
	}
}

// additions removes what some releases did not print: the warning for rows of a zone that has no shard,
// and the role and settings of a schema change in helios.diff.
var additions = strings.NewReplacer(
	"WARNING:  01000\n", "",
	`"role": "helios", "settings": {"TimeZone": "UTC", "DateStyle": "ISO, MDY", "IntervalStyle": "postgres"}, `, "",
)

// exercise starts a deployment, runs read.sql and write.sql of the folder scripts, and passes
// each output to answered. A reshard that was under way must finish.
func exercise(t *testing.T, d deployment, scripts string, answered func(step, output string)) {
	port := freePorts(t, 60)
	url := serve(t, d, port)
	run := func(step, script string) {
		answered(step, psql(t, url, string(readFile(t, filepath.Join(scripts, script))), "-At", "-v", "ON_ERROR_STOP=1"))
	}
	run("opened.out", "read.sql")
	reader := "postgres://reader:reader-password@" + url[strings.Index(url, "@")+1:]
	answered("reader.out", psql(t, reader, "SELECT * FROM app.rich ORDER BY mail", "-At"))
	conn := connect(t, url)
	mustExec(t, conn, "COMMIT PREPARED 'unfinished'")
	if _, ok := d.(*sharded); ok {
		eventually(t, 3*time.Minute, "the end of the reshard", func() (bool, string) {
			state := value[string](t, conn, "SELECT state || ' ' || coalesce(error, '') FROM helios.reshard_jobs")
			return strings.HasPrefix(state, "done"), state
		})
		answered("shards.out", psql(t, url, "SELECT shard, state, slots FROM helios.shards ORDER BY shard", "-At"))
	}
	run("write.out", "write.sql")
	run("written.out", "read.sql")
	d.crash()
	url = serve(t, d, port)
	run("restarted.out", "read.sql")
	eventually(t, time.Minute, "helios check", func() (bool, string) {
		out, errs, code := command(t, "check", "--url", url)
		if code == 3 {
			lines := slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool { return strings.Contains(line, " equal ") })
			t.Fatalf("helios check finds a difference:\n%s%s", strings.Join(lines, "\n"), errs)
		}
		return code == 0 && strings.Contains(out, "item_near"), out + errs // 1 while an index loads
	})
}

// serve starts a deployment and reads a table that is on every shard. That waits until the
// primaries have replayed their logs; before, a router lists the tables of an older catalog.
func serve(t *testing.T, d deployment, port int) (url string) {
	url = d.up(port)
	value[int](t, connect(t, url), "SELECT count(*) FROM account")
	return url
}

// holdStoredPorts listens on the addresses that fixtures have stored and closes what connects:
// nodes dial them until the cluster map has their new ones. A port that is taken belongs to
// another run of this test.
func holdStoredPorts(t *testing.T) {
	for port := fixturePort; port < fixturePort+40; port++ {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			continue
		}
		t.Cleanup(func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				conn.Close()
			}
		}()
	}
}

// standalone is one server without replication.
type standalone struct {
	t          *testing.T
	dir        string
	server     *exec.Cmd
	flags, env []string // further ones
}

func (s *standalone) up(port int) string {
	var log bytes.Buffer
	addr := fmt.Sprint("127.0.0.1:", port)
	s.server = exec.Command(helios, "server", "--data", s.dir, "--listen", addr, "--node-id", "standalone")
	s.server.Args, s.server.Env = append(s.server.Args, s.flags...), slices.Concat(os.Environ(), s.env, []string{"HELIOS_PASSWORD=fixture"})
	s.server.Stdout, s.server.Stderr = &log, &log
	if err := s.server.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if s.crash(); s.t.Failed() {
			s.t.Log(&log)
		}
	})
	url := "postgres://helios:fixture@" + addr + "/heliosdb"
	eventually(s.t, time.Minute, "the server", func() (bool, string) {
		conn, err := pgx.Connect(s.t.Context(), url)
		return err == nil && conn.Close(context.Background()) == nil, errorText(err)
	})
	return url
}

func (s *standalone) crash() {
	_ = s.server.Process.Signal(syscall.SIGKILL) // it may have ended already
	_ = s.server.Wait()                          // reports the signal
}

// sharded is a cluster of scripts/cluster that was founded with two shards.
type sharded struct{ cluster }

func (s *sharded) up(port int) string {
	if s.port == 0 {
		guard(s.t, s.dir)
		s.t.Cleanup(s.end)
	}
	s.port = port
	writeFile(s.t, filepath.Join(s.dir, "settings"), fmt.Appendf(nil, "port=%d shards=2 profile=default\n", port))
	if err := os.RemoveAll(filepath.Join(s.dir, "cluster.yaml")); err != nil { // the script writes it with the new ports
		s.t.Fatal(err)
	}
	s.url = strings.TrimSpace(s.script("up", s.dir))
	return s.url
}

func (s *sharded) crash() {
	running, _ := filepath.Glob(filepath.Join(s.dir, "*.pid")) // the pattern is valid
	for _, pid := range running {
		s.do("kill", strings.TrimSuffix(filepath.Base(pid), ".pid"))
	}
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func writeFile(t testing.TB, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
}
