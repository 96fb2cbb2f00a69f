package driver

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
)

// join turns a registered shard into an active one by giving it the catalog and the reference tables.
// The tables are copied while clients write to them, as in a move, and copied again if their
// definition changes. Each copy of the catalog blocks DDL. Writes to reference tables are blocked
// only at the end, while the copies catch up and until every shard has seen the map in which the
// new shard is active.
func (v *mover) join(ctx context.Context, job *reshard.Job, id cluster.ShardID) error {
	m, err := v.addToMap(ctx, id)
	if err != nil {
		return err
	}
	if s, _ := m.Shard(id); s.State != cluster.Joining { // an earlier driver has activated it
		return v.awaitAdopted(ctx, m)
	}
	j := &joiner{mover: v, job: job, from: m.Lowest().ID, to: id}
	if err := j.stop(ctx); err != nil { // copies of an earlier attempt
		return err
	}
	if j.units, err = j.syncCatalog(ctx, true); err != nil {
		return err
	}
	for changed := j.units; changed != ""; {
		if err := j.copy(ctx, changed); err != nil {
			return err
		}
		if err := j.awaitSmallLag(ctx); err != nil {
			return err
		}
		if len(j.copies) == copiesMax {
			break
		}
		if changed, err = j.syncCatalog(ctx, false); err != nil {
			return err
		}
	}
	if id > j.from {
		return j.admit(ctx, 0)
	}
	return v.withDutiesYielded(ctx, j.from, func(yielded uint64) error { return j.admit(ctx, yielded) })
}

// joiner holds the state of one attempt to join a shard.
type joiner struct {
	*mover
	job      *reshard.Job
	from, to cluster.ShardID
	units    string          // of the reference tables that the first copy covers
	copies   []*reshard.Move // running copies; each after the first covers tables that were redefined
}

// copiesMax bounds the copies of a join that run at once.
var copiesMax = threshold.Of("driver.copiesMax", 4, 1, 2)

// move returns the pseudo-move for copy n. Its ID is not positive, unlike those of the job's moves.
func (j *joiner) move(n int) *reshard.Move {
	return &reshard.Move{ID: -n, From: j.from, To: j.to}
}

// copy starts one more copy, and returns once it follows the source's log.
func (j *joiner) copy(ctx context.Context, units string) error {
	m := j.move(len(j.copies))
	j.copies = append(j.copies, m)
	return j.mover.copy(ctx, j.job, m, units)
}

// stop ends all copies of the join, including any that an earlier driver started.
func (j *joiner) stop(ctx context.Context) error {
	for i := range copiesMax {
		if _, err := j.o.Query(ctx, j.to, "SELECT helios.copy_stop($1)", copyKey(j.job, j.move(i))); err != nil {
			return err
		}
	}
	j.copies = nil
	return nil
}

// awaitCopies reads the source's log position once, and waits until every copy of the reference tables on
// the joining shard has reached it.
func (j *joiner) awaitCopies(ctx context.Context) error {
	if len(j.copies) == 0 {
		return nil
	}
	source, err := j.sourceProgress(ctx, j.copies[0], "SELECT helios.standing($1, $2::int)", j.units)
	if err != nil {
		return err
	}
	for _, m := range j.copies {
		if err := j.awaitCaughtUp(ctx, j.job, m, source); err != nil {
			return err
		}
	}
	return nil
}

// awaitSmallLag waits until the copies catch up quickly or, when network latency dominates, until
// catching up stops getting faster.
func (j *joiner) awaitSmallLag(ctx context.Context) error {
	for last := lockTimeout; ; {
		began := time.Now()
		if err := j.awaitCopies(ctx); err != nil {
			return err
		}
		took := time.Since(began)
		if took < fastCompare || took < lockTimeout/sealFactor && took >= last {
			return nil
		}
		last = took
	}
}

// lockTimeout bounds how long a join may block DDL and writes to reference tables.
const lockTimeout = time.Minute

// syncCatalog copies the catalog to the new shard under the catalog lock, and returns the units of the
// reference tables to copy next. If restart is set, the shard first drops their rows.
func (j *joiner) syncCatalog(ctx context.Context, restart bool) (units string, err error) {
	for safe := ""; safe != "t"; { // let the standbys catch up before the lock is taken
		if safe, err = j.o.Query(ctx, j.to, "SELECT helios.copy_safe()"); err != nil {
			return "", err
		}
		if err := j.checkAbort(ctx, j.job); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	conn, err := j.o.Conn(ctx, j.from)
	if err != nil {
		return "", err
	}
	defer conn.Discard() // closing the connection releases the lock
	if _, err := conn.Run(ctx, remote.Statement{SQL: "BEGIN"}, remote.Statement{SQL: shardproto.LockCatalog}); err != nil {
		return "", err
	}
	return j.copyCatalog(ctx, restart)
}

// copyCatalog is syncCatalog for a caller that holds the catalog lock.
func (j *joiner) copyCatalog(ctx context.Context, restart bool) (units string, err error) {
	return j.o.Query(ctx, j.to, fmt.Sprintf("SELECT helios.copy_catalog($1::int, %t)", restart), strconv.Itoa(int(j.from)))
}

// admit blocks DDL and writes to reference tables, finishes the copies and activates the shard. It also copies the
// tables that were created or redefined since the last copy began. yielded is the version of the map in which the
// lowest shard was marked as yielding, or 0 if it was not.
func (j *joiner) admit(ctx context.Context, yielded uint64) error {
	j.blocking = true
	defer func() { j.blocking = false }()
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	conn, err := j.o.Conn(ctx, j.from)
	if err != nil {
		return err
	}
	defer conn.Discard() // closing the connection releases the locks
	if err := j.lockReplicated(ctx, conn); err != nil {
		return err
	}
	if err := j.awaitCopies(ctx); err != nil {
		return err
	}
	if err := j.stop(ctx); err != nil {
		return err
	}
	if j.units, err = j.copyCatalog(ctx, false); err != nil {
		return err
	}
	if j.units != "" {
		if err := j.copy(ctx, j.units); err != nil {
			return err
		}
		if err := j.awaitCopies(ctx); err != nil {
			return err
		}
		if err := j.stop(ctx); err != nil {
			return err
		}
	}
	if yielded, err = j.fence(ctx, conn, yielded); err != nil {
		return err
	}
	return j.setState(ctx, j.to, cluster.Active, yielded)
}

// fence marks the joining shard as yielding in the map, which blocks DDL and writes to reference tables, as the
// locks on conn do. The locks alone do not suffice: a failover or a broken connection releases them, and the map
// update that activates the shard may arrive after that. fence waits until the lowest shard has adopted the marked
// map, checks that the locks are still held, and returns that map's version. A non-zero yielded is the version that
// the map must have before. Prepare clears the mark of a failed attempt.
func (j *joiner) fence(ctx context.Context, conn *remote.Conn, yielded uint64) (uint64, error) {
	m, err := j.editShardsAt(ctx, yielded, func(s *cluster.Shard) { s.Yielding = s.Yielding || s.ID == j.to })
	if err != nil {
		return 0, err
	}
	for {
		d, err := j.duties(ctx, j.from)
		if err != nil {
			return 0, err
		}
		if d.adopted >= m.Version {
			_, err := conn.Run(ctx, remote.Statement{SQL: "SELECT 1"}) // fails if its transaction has ended
			return m.Version, err
		}
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// setState sets a shard's state in the map, clears all yielding marks, and waits until every shard has
// adopted that map. Unless yielded is 0, the map must still have that version, in which a shard was marked as
// yielding.
func (v *mover) setState(ctx context.Context, id cluster.ShardID, state cluster.ShardState, yielded uint64) error {
	m, err := consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if s, ok := now.Shard(id); !ok || s.State == state {
			return now, nil
		}
		if yielded != 0 && now.Version != yielded {
			return nil, errMapChanged
		}
		return now.Edit(func(next *cluster.Map) error {
			for i := range next.Shards {
				s := &next.Shards[i]
				if s.Yielding = false; s.ID == id {
					s.State = state
				}
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	return v.awaitAdopted(ctx, m)
}

// lockReplicated begins a transaction on conn, which leads to the lowest shard, and locks the catalog
// and all reference tables. It renews the router's catalog once that is locked, because another
// router may have created a table that this one has not seen.
func (v *mover) lockReplicated(ctx context.Context, conn *remote.Conn) error {
	if _, err := conn.Run(ctx, remote.Statement{SQL: "BEGIN"}, remote.Statement{SQL: shardproto.LockCatalog}); err != nil {
		return err
	}
	if err := v.o.Renew(ctx); err != nil {
		return err
	}
	var locks []remote.Statement
	for rel := range v.o.Catalog().Relations() {
		if rel.Kind == catalog.KindTable && !rel.Virtual && rel.Placement.Strategy == catalog.Reference {
			locks = append(locks, remote.Statement{SQL: fmt.Sprintf("SELECT helios.lock_table(%d)", rel.OID), Once: true})
		}
	}
	if len(locks) == 0 {
		return nil
	}
	_, err := conn.Run(ctx, locks...)
	return err
}

// addToMap adds a shard to the map in state Joining, unless it is there already. It waits for the
// shard to have a primary, and returns the map as it was stored.
func (v *mover) addToMap(ctx context.Context, id cluster.ShardID) (*cluster.Map, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	nodes, err := v.o.Registered(ctx)
	if err != nil {
		return nil, err
	}
	s := v.newShard(nodes, id)
	if len(s.Nodes) == 0 {
		return nil, fmt.Errorf("%w: no nodes are registered: start them with --shard %d", reshard.ErrRefused, id)
	}
	found, err := consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if _, known := now.Shard(id); known {
			return now, nil
		}
		return now.WithShard(s)
	})
	if err != nil {
		return nil, err
	}
	for {
		m := v.o.Map()
		if s, ok := m.Shard(id); ok && s.Primary != "" {
			return found, nil
		}
		if _, err := v.o.Refresh(ctx, m.Version); err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, errors.New("timed out waiting for a primary")
		}
	}
}

// removeUnjoined removes from the map the shards of a job that are still joining. They own nothing,
// but their presence keeps a single shard from acting as a whole cluster.
func (v *mover) removeUnjoined(ctx context.Context, job *reshard.Job) error {
	for _, id := range job.Shards {
		if s, ok := v.o.Map().Shard(id); ok && s.State == cluster.Joining && s.Primary != "" {
			soon, cancel := context.WithTimeout(ctx, 5*time.Second)
			if err := (&joiner{mover: v, job: job, to: id}).stop(soon); err != nil {
				v.o.Logger.Info("could not stop the copies of a shard whose join was aborted", "shard", id, "err", err)
			}
			cancel()
		}
	}
	_, err := consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (next *cluster.Map, err error) {
		next = now
		for _, id := range job.Shards {
			if s, ok := next.Shard(id); !ok || s.State != cluster.Joining {
				continue
			}
			if next, err = next.WithoutShard(id); err != nil {
				return nil, err
			}
		}
		return next, nil
	})
	return err
}

// newShard builds the map entry of a joining shard from the registrations of its nodes.
func (d *Driver) newShard(nodes []consensus.Node, id cluster.ShardID) cluster.Shard {
	s := cluster.Shard{ID: id, Weight: d.o.Weight, State: cluster.Joining}
	for _, n := range nodes {
		if n.Shard != id {
			continue
		}
		s.Nodes = append(s.Nodes, cluster.Node{ID: n.ID, Role: cluster.Candidate, SQL: n.SQL, Native: n.Native, HTTP: n.HTTP, Class: n.Class})
		if n.Zone != "" {
			s.Zone = n.Zone
		}
		if n.Weight != 0 && n.Weight != d.o.Weight { // a node without --weight registers the default
			s.Weight = n.Weight
		}
	}
	return s
}

// awaitAdopted waits until every shard of a map has adopted its ownership version.
func (v *mover) awaitAdopted(ctx context.Context, m *cluster.Map) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, s := range m.Shards {
		g.Go(func() error {
			for {
				text, err := v.o.Query(ctx, s.ID, "SELECT helios.map_version()")
				if err != nil {
					return err
				}
				if n, err := strconv.ParseUint(text, 10, 64); err != nil || n >= m.Ownership {
					return err
				}
				if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
					return err
				}
			}
		})
	}
	return g.Wait()
}
