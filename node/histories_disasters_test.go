package node

import (
	"fmt"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/test/histories"
)

// detach gives a shard a standby that stops at once, so that it lacks the rest of the history.
func (r *historyRun) detach(shard string) {
	if !r.Sharded || r.detached != 0 {
		return
	}
	_, err := fmt.Sscan(shard, &r.detached)
	r.must(err)
	standby := r.startStandby()
	r.published(nodeID(r.detached, "a"), standby.o.id)
	standby.fitness.retire()
	r.stopNode(standby.o.id)
}

func (r *historyRun) startStandby() *member {
	return r.start(nodeID(r.detached, "b"), func(o *memberOptions) { o.shard = r.detached })
}

// stopNode stops a node cleanly, so that nobody has to wait for its lease.
func (r *historyRun) stopNode(id string) {
	m := r.nodes[id]
	m.stop()
	reservePorts(r.t, m.sqlAddr, m.nativeAddr)
	delete(r.nodes, id)
}

// disaster ends a history with the loss of commits or of a disk. Either loses all pins, so it comes
// after the followers have finished. A standalone server becomes a cluster instead.
func (r *historyRun) disaster() {
	switch {
	case r.standalone != nil:
		r.convert()
	case r.detached != 0:
		r.promoteDetached()
	case r.Sharded && r.Has(histories.Archive):
		r.restoreShard(1 + cluster.ShardID(r.Seed/8)%r.shards)
	}
}

func (r *historyRun) promoteDetached() {
	r.stopNode(nodeID(r.detached, "a"))
	standby := r.startStandby()
	eventually(r.t, "the lossy promotion", func() error { return standby.ha.Promote(r.t.Context(), true) })
	r.awaitRepair()
	wantText(r.t, r.conn, failedChecks+` AND NOT EXISTS (
		SELECT FROM helios.repair_conflicts r WHERE (r.table_name, r.object_name) = (c.table_name, c.index_name))`, "")
	contents(r.t, r.conn)
	mustExec(r.t, r.conn, "CREATE TABLE afterwards (id int)")
}

// loseAndRestore replaces a shard's only node by an empty one, and restores it from the archive.
func (r *historyRun) loseAndRestore(id cluster.ShardID) {
	r.stopNode(nodeID(id, "a"))
	delete(r.dirs, nodeID(id, "a"))
	r.startShard(id)
	_, err := r.archive.Restore(r.t.Context(), r.url, backup.RestoreOptions{Shard: id})
	r.must(err)
	r.awaitRepair()
}

// restoreShard loses nothing, because the archive is complete.
func (r *historyRun) restoreShard(id cluster.ShardID) {
	r.loseAndRestore(id)
	r.compare("the cluster with a restored shard", r.conn, true)
	wantText(r.t, r.conn, allRows("helios.repair_conflicts"), "")
	wantText(r.t, r.conn, failedChecks, "")
}

// awaitRepair continues in a new session, since one that has lost commits gets 40001.
func (r *historyRun) awaitRepair() {
	r.conn = inDatabase(r.t, r.conn, "heliosdb")
	eventually(r.t, "the repair", func() error {
		var pending string
		err := r.conn.QueryRow(r.t.Context(), "SELECT coalesce(string_agg(x::text, ' '), '') FROM helios.repairs x").Scan(&pending)
		if err != nil {
			return err
		}
		return errorUnless(pending == "", pending)
	})
	eventually(r.t, "the vector indexes", func() error {
		_, err := r.conn.Exec(r.t.Context(), "SELECT 1 / (count(*) = 0)::int FROM helios.check() WHERE result = 'not compared'")
		return err
	})
}
