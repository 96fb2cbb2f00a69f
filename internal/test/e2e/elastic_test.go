//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/sample"
)

// elastic is a cluster whose shards change while clients work and processes fail.
type elastic struct {
	*cluster
	t      *testing.T
	random *rand.Rand
	faults int // in each job
	net    *segment
	store  string // the name of the observer
	struck int    // faults so far, from a random start: their kinds take turns
}

// TestElasticCluster goes from 3 to 6 shards, changes a weight, shrinks to 2, changes a table's placement,
// replaces the observer and grows to 4, while clients transfer money, insert unique ids and search
// vectors. During each job processes are killed, frozen or cut off; HELIOS_SEED selects which. The
// default form has one fault in each job.
// HELIOS_LONG=1 selects four, more rows and busier clients.
func TestElasticCluster(t *testing.T) {
	rows, faults, pause := 500, 1, 100*time.Millisecond
	if os.Getenv("HELIOS_LONG") != "" {
		rows, faults, pause = 20_000, 4, 20*time.Millisecond
	}
	seed, err := strconv.ParseUint(os.Getenv("HELIOS_SEED"), 10, 64)
	if err != nil {
		seed = sample.Number(t)
	}
	t.Logf("HELIOS_SEED=%d", seed)
	e := startElastic(t, seed, faults)
	check := e.startClients(rows, pause)

	e.add(4, 5, 6)
	e.run("start", "--shards", "6")
	e.run("weight", "2", "200")
	e.wantShares(100, 200, 100, 100, 100, 100)
	e.run("start", "--shards", "2")
	e.wantShares(100, 200)
	e.discard(3, 4, 5, 6)
	e.changePlacement("live", "shard_key = 'drawn'")
	e.replaceObserver()
	e.add(3, 4)
	e.run("start", "--shards", "4")
	e.wantShares(100, 200, 100, 100)
	check()
}

func startElastic(t *testing.T, seed uint64, faults int) *elastic {
	c := &cluster{t: t, dir: t.TempDir(), port: freePorts(t, 70), env: []string{"HELIOS_PROFILE=" + fastProfile(t)}}
	e := &elastic{cluster: c, t: t, random: rand.New(rand.NewPCG(seed, 0)), faults: faults, net: newSegment(t), store: "observer"}
	e.struck = e.random.IntN(3)
	guard(t, c.dir)
	t.Cleanup(c.end)
	e.addHost("observer")
	for shard := 1; shard <= 6; shard++ {
		e.addHost(fmt.Sprint("s", shard, "a"))
		e.addHost(fmt.Sprint("s", shard, "b"))
	}
	c.url = strings.TrimSpace(c.script("up", c.dir))
	c.awaitStandbys()
	return e
}

// addHost gives a node a machine of its own, and returns its address.
func (e *elastic) addHost(name string) string {
	addr, namespace := e.net.host(name), ""
	if e.net.real {
		namespace = e.net.prefix + name
	}
	e.editFile("hosts", func(text string) string { return text + fmt.Sprintln(name, addr, namespace) })
	return addr
}

func (e *elastic) editFile(name string, edit func(string) string) {
	path := filepath.Join(e.dir, name)
	text, err := os.ReadFile(path)
	if err == nil || errors.Is(err, os.ErrNotExist) {
		err = os.WriteFile(path, []byte(edit(string(text))), 0o600)
	}
	if err != nil {
		e.t.Fatal(err)
	}
}

// changePlacement changes a table's placement in the background, injects faults, and waits for the switch.
func (e *elastic) changePlacement(table, options string) {
	e.expect(true, "", "placement", "start", table, options, "--rows-per-second", "200", "--url", e.url)
	for range e.faults {
		e.injectFault()
	}
	eventually(e.t, 5*time.Minute, "the new placement", func() (bool, string) {
		got := e.ask("SELECT concat(reloptions) FROM pg_class WHERE relname = '" + table + "'")
		return strings.Contains(got, strings.NewReplacer(" ", "", "'", "").Replace(options)), got
	})
}

// replaceObserver moves the control store to another machine, and waits for the old observer to exit.
func (e *elastic) replaceObserver() {
	old, next := fmt.Sprint(e.net.hosts[e.store], ":", e.port), fmt.Sprint(e.addHost("observer2"), ":", e.port)
	e.do("start", "observer2")
	eventually(e.t, time.Minute, "the observer", func() (bool, string) {
		out, ok := cli("observer", "list", "--url", e.url)
		return ok && strings.Contains(out, " up"), out
	})
	e.expect(true, "", "observer", "replace", old, next, "--url", e.url)
	e.editFile("cluster.yaml", func(text string) string { return strings.Replace(text, "["+old+"]", "["+next+"]", 1) })
	eventually(e.t, time.Minute, "the exit of the old observer", func() (bool, string) { _, running := e.pid(e.store); return !running, "it is running" })
	if err := os.Remove(filepath.Join(e.dir, e.store+".pid")); err != nil {
		e.t.Fatal(err)
	}
	e.store = "observer2"
}

// startClients creates the tables and starts the clients. check stops them and audits the data.
func (e *elastic) startClients(rows int, pause time.Duration) (check func()) {
	t, conn := e.t, connect(e.t, e.url)
	mustExec(t, conn, "CREATE TABLE places (id bigint PRIMARY KEY, embedding vector(8)) WITH (helios.shard_key = 'embedding')")
	set := clustered(rows, 0, 8)
	copyVectors(t, e.url, "places", set.base)
	mustExec(t, conn, "CALL helios.train('places', 24)", pgx.QueryExecModeSimpleProtocol)
	mustExec(t, conn, "CREATE TABLE live (id bigint PRIMARY KEY, drawn bigserial UNIQUE)")
	b, places := newBank(t, conn, 60), checksum(t, conn, "SELECT * FROM places ORDER BY id")
	var live ids
	insert := func(ctx context.Context, conn *pgx.Conn) error {
		id := live.next.Add(1)
		_, err := conn.Exec(ctx, "INSERT INTO live VALUES ($1)", id)
		if err == nil {
			live.ack(id)
		}
		return err
	}
	search := func(ctx context.Context, conn *pgx.Conn) error { return readNearest(ctx, conn, set) }
	l := newLoad(t)
	for _, work := range []func(context.Context, *pgx.Conn) error{insert, insert, b.transfer, b.transfer, b.sum, search} {
		l.client(e.url, func(ctx context.Context, conn *pgx.Conn) error {
			time.Sleep(pause) // leaves the processors to the cluster
			return work(ctx, conn)
		})
	}
	return func() {
		l.stop()
		l.check("40001", "40003", "57P01", "57P03", "08006", "connection")
		conn := connect(t, e.url)
		if now := checksum(t, conn, "SELECT * FROM places ORDER BY id"); now != places {
			t.Errorf("the vectors were %s, and are %s", places, now)
		}
		if lost := live.missing(t, conn, "live"); len(lost) > 0 || live.count() == 0 || b.moved.count() == 0 {
			t.Errorf("of %d acknowledged rows, these are lost: %v; %d transfers", live.count(), lost, b.moved.count())
		}
		b.audit(t, conn)
		e.sound()
		eventually(t, time.Minute, "equal standbys", func() (bool, string) {
			out, err := exec.Command(helios, "verify", "--url", e.url).CombinedOutput()
			if strings.Contains(string(out), "different") {
				t.Fatalf("helios verify:\n%s", out)
			}
			return err == nil, string(out)
		})
		t.Logf("rows=%d transfers=%d %s", live.count(), b.moved.count(), l.failures())
	}
}

// ask runs a query of one text value on a new connection, since the router may have been killed.
func (e *elastic) ask(query string) (text string) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), slowdown*time.Minute) // a hang fails this test, not all that follow
	defer cancel()
	eventually(e.t, time.Minute, query, func() (bool, string) {
		conn, err := pgx.Connect(ctx, e.url)
		if err == nil {
			err = errors.Join(conn.QueryRow(ctx, query).Scan(&text), conn.Close(ctx))
		}
		return err == nil, errorText(err)
	})
	return text
}

func (e *elastic) add(shards ...int) {
	for _, shard := range shards {
		e.do("start", fmt.Sprint("s", shard, "a"))
		e.do("start", fmt.Sprint("s", shard, "b"))
	}
	for _, shard := range shards {
		e.do("add", itoa(shard))
	}
}

// run starts a job with "helios reshard", injects faults while it runs, and waits until it is done.
func (e *elastic) run(args ...string) {
	t, began := e.t, time.Now()
	t.Helper()
	if out, err := exec.Command(helios, slices.Concat([]string{"reshard"}, args, []string{"--url", e.url})...).CombinedOutput(); err != nil {
		t.Fatalf("helios reshard %v: %v\n%s", args, err, out)
	}
	for range e.faults {
		time.Sleep(time.Duration(e.random.IntN(200*e.faults)) * time.Millisecond)
		e.injectFault()
	}
	eventually(t, 5*time.Minute, "the end of the job", func() (bool, string) {
		time.Sleep(150 * time.Millisecond)
		state := e.ask("SELECT concat_ws(' ', state, moves_done, moves_total, error) FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1")
		if strings.HasPrefix(state, "aborted") {
			t.Fatalf("helios reshard %v: %s", args, state)
		}
		return strings.HasPrefix(state, "done"), state
	})
	t.Logf("helios reshard %v took %.1f s", args, time.Since(began).Seconds())
}

// injectFault kills and restarts a process, or freezes it or cuts it off for longer than a lease.
func (e *elastic) injectFault() {
	names := strings.Fields("router " + e.store + " " + e.ask("SELECT string_agg(format('s%sa s%sb', shard, shard), ' ' ORDER BY shard) FROM helios.shards"))
	e.struck++
	name, kind := names[e.random.IntN(len(names))], []string{"kill", "freeze", "cut"}[e.struck%3]
	pid, running := e.pid(name)
	if !running { // its shard has just been removed
		return
	}
	e.t.Log(kind, name)
	const outage = 1500 * time.Millisecond
	switch hosts := slices.Collect(maps.Keys(e.net.hosts)); {
	case kind == "kill":
		e.do("kill", name)
		e.do("start", name)
	case kind == "cut" && e.net.real && name == "router": // it runs in the test's namespace
		defer e.net.cutFromTest(hosts)()
		time.Sleep(outage)
	case kind == "cut" && e.net.real:
		defer e.net.cut([]string{name}, hosts)()
		defer e.net.cutFromTest([]string{name})()
		time.Sleep(outage)
	case syscall.Kill(pid, syscall.SIGSTOP) == nil:
		time.Sleep(outage)
		if err := syscall.Kill(pid, syscall.SIGCONT); err != nil && !errors.Is(err, syscall.ESRCH) { // it may have been exiting
			e.t.Error(err)
		}
	}
}

// pid returns the process of a node, and whether it is running.
func (e *elastic) pid(name string) (int, bool) {
	out, err := e.try("pid", e.dir, name)
	pid, _ := strconv.Atoi(strings.TrimSpace(out))
	return pid, err == nil && pid > 0
}

// discard waits until the nodes of removed shards have stopped by themselves. It checks that one of
// them is refused with its old directory, and deletes the directories.
func (e *elastic) discard(shards ...int) {
	t := e.t
	awaitExit := func(name string) {
		eventually(t, time.Minute, "the exit of "+name, func() (bool, string) { _, running := e.pid(name); return !running, "it is running" })
	}
	for _, shard := range shards {
		for _, letter := range []string{"a", "b"} {
			name := fmt.Sprint("s", shard, letter)
			awaitExit(name)
			if shard == shards[0] && letter == "a" {
				e.do("start", name)
				awaitExit(name)
				if log := e.script("logs", e.dir, name); !strings.Contains(log, "start the node with an empty directory") {
					t.Errorf("%s was not refused with its old directory:\n%s", name, log)
				}
			}
			if err := errors.Join(os.RemoveAll(filepath.Join(e.dir, name)), os.RemoveAll(filepath.Join(e.dir, name+".pid"))); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// wantShares checks that shards 1, 2, … are the active ones, with these weights and their quota of slots.
func (e *elastic) wantShares(weights ...int) {
	e.t.Helper()
	var want []string
	total := 0
	for i, w := range weights {
		want, total = append(want, fmt.Sprint(i+1, " active ", w, " t")), total+w
	}
	query := fmt.Sprintf("SELECT string_agg(concat_ws(' ', shard, state, weight, abs(slots - weight * 1024.0 / %d) < 1), ', ' ORDER BY shard) FROM helios.shards", total)
	eventually(e.t, 10*time.Second, "the shares "+strings.Join(want, ", "), func() (bool, string) {
		got := e.ask(query)
		return got == strings.Join(want, ", "), got
	})
}
