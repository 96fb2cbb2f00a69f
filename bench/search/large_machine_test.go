//go:build linux

package search

import (
	"os/exec"
	"time"

	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/internal/test/cgroup"
)

const (
	smallMachineClients = 16
	smallMachineRound   = 20 * time.Second
	restartGrace        = 30 * time.Second // from a start until searches must be about as fast as usual
)

// smallMachine returns the limits of a small cloud machine. Its memory, which includes the page cache, is 1.5 times
// -memory for -rows rows, and in proportion for the table's.
func (t *largeTable) smallMachine() cgroup.Limits {
	budget, err := memlimit.ParseSize(*memory)
	check(t.B, err)
	return cgroup.Limits{
		MemoryBytes: budget * 3 / 2 * int64(t.rows) / int64(*rows),
		DiskOf:      t.server.dir, ReadsPerSecond: 3000, ReadBytesPerSecond: 125 << 20,
	}
}

// onSmallMachine restarts each node on a small machine with an empty page cache. It reports the rates of searches there, and
// the time of a tenant's search after that restart and after a switchover.
func (t *largeTable) onSmallMachine() {
	t.server.groups, t.server.launcher = confineNodes(t.B, 1, t.smallMachine())
	t.eachNode("stop", nil)
	check(t.B, eachFile(t.server.dir, dropPages))
	started := time.Now()
	t.eachNode("start", []string{t.server.launcher, "HELIOS_MEMORY=" + *memory})
	defer t.eachNode("stop", nil)
	t.conn = t.server.connect(t.B)
	execute(t.B, t.conn, "SELECT FROM large LIMIT 1")
	t.search(true, 1)
	t.ReportMetric(time.Since(started).Seconds(), "small-first-search-s")
	for time.Since(started) < restartGrace-5*time.Second {
		t.search(true, 1)
		time.Sleep(100 * time.Millisecond)
	}
	restarted := t.search(true, largeChecked).median()
	t.server.measureIdle()
	t.awaitQuietDisks()
	t.ReportMetric(time.Since(started).Seconds(), "small-warm-s")
	t.reportRates()
	time.Sleep(time.Second) // the disk's allowance recovers
	usual := t.search(true, largeChecked).median()
	if *standby {
		var node string
		check(t.B, t.conn.QueryRow(t.Context(), "SELECT node_id FROM helios.cluster_nodes WHERE role = 'standby'").Scan(&node))
		execute(t.B, t.conn, "CALL helios.switchover('"+node+"')")
		t.ReportMetric(float64(t.search(true, 20).median())/float64(usual), "small-switched/usual")
	}
	t.ReportMetric(float64(restarted)/float64(usual), "small-restarted/usual")
	t.ReportMetric(usual.Seconds()*1e3, "small-tenant-ms")
}

// awaitQuietDisks waits until the nodes have filled their caches, whose reads would count as those of searches.
func (t *largeTable) awaitQuietDisks() {
	const period, few = 3 * time.Second, 30
	for before := t.server.diskReads(t.B); ; {
		time.Sleep(period)
		after := t.server.diskReads(t.B)
		if after-before < few {
			return
		}
		before = after
	}
}

// eachNode runs a command of scripts/cluster for the shard's nodes.
func (t *largeTable) eachNode(verb string, env []string) {
	nodes := []string{"s1b", "s1a"}
	if !*standby {
		nodes = nodes[1:]
	}
	for _, node := range nodes {
		cmd := exec.Command("../../scripts/cluster", verb, t.server.dir, node)
		cmd.Env = append(cmd.Environ(), env...)
		check(t.B, cmd.Run())
	}
}

// reportRates reports the searches a second of concurrent clients, and the disk reads for each, after a round that does not
// count.
func (t *largeTable) reportRates() {
	t.server.clients = smallMachineClients
	for i, name := range []string{"all", "tenant"} {
		byTenant, first := i == 1, t.queries
		text, _ := t.statement(byTenant, 0)
		w := (&table{server: t.server, loaded: true}).prepare(t.B, text, func(n int) [][]byte {
			_, args := t.statement(byTenant, first+n)
			return args
		})
		w.runFor(t.B, smallMachineRound)
		reads, began := t.server.diskReads(t.B), time.Now()
		count := float64(w.runFor(t.B, smallMachineRound))
		t.ReportMetric(count/time.Since(began).Seconds(), "small-"+name+"/s")
		t.ReportMetric(float64(t.server.diskReads(t.B)-reads)/count, "small-"+name+"-disk-reads")
		t.queries += w.next
	}
}
