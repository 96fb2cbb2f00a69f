package node

import (
	"io"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// historyStandalone is the source of a history that is not sharded.
type historyStandalone struct {
	dir  string
	stop func()
}

// startStandalone returns the address of a new standalone server.
func (r *historyRun) startStandalone() string {
	dir := r.t.TempDir()
	s, err := startStandalone(r.t.Context(), standaloneOptions{
		world: r.options.world, id: "alone", cluster: "test", sql: "127.0.0.1:0", data: dir, database: "heliosdb", verifier: r.options.verifier,
	})
	r.must(err)
	r.standalone = &historyStandalone{dir, sync.OnceFunc(s.stop)}
	r.t.Cleanup(r.standalone.stop)
	return s.addr
}

// convert makes the standalone server the first shard of a cluster, and adds a second. Its small tables are
// spread over the slots at once, and the others by the reshard job.
func (r *historyRun) convert() {
	r.standalone.stop()
	id := nodeID(1, "a")
	r.dirs[id], r.options.slots = r.standalone.dir, cluster.DefaultSlots
	o := r.options
	o.id, o.data, o.store, o.alone = id, r.dirs[id], r.store.Client(id), true
	var err error
	o.world.versions, err = Common{}.versionGate()
	r.must(err)
	r.must(convertStandalone(r.t.Context(), o, io.Discard))
	r.startShard(1, alone)
	r.conn = r.route()
	r.compare("the converted server", r.conn, true)
	r.startShard(2)
	// The job makes a request for each of 512 slots of each table, which is slow under the race detector.
	mustExec(r.t, r.conn, "CALL helios.reshard(2)")
	eventuallyWithin(r.t, 5*time.Minute, "the reshard job", jobSatisfies(r.t, r.conn, "state = 'done'"))
	r.compare("the converted server with a second shard", r.conn, true)
	wantText(r.t, r.conn, failedChecks, "")
}
