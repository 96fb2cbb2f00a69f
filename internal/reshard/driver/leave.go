package driver

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/reshard"
)

// Finish implements reshard.Finisher. It plans moves for units that are left on emptied shards, or else
// stores the new weights and removes the drained shards.
func (v *mover) Finish(ctx context.Context, job *reshard.Job) error {
	if job.Goal.IsZero() {
		return nil
	}
	return v.unlessPaused(ctx, job, func() error {
		if added, err := v.planLeftovers(ctx, job); added || err != nil {
			return err
		}
		if err := v.editShards(ctx, func(s *cluster.Shard) {
			if !slices.Contains(job.Goal.Remove, s.ID) {
				*s = job.Goal.Apply(*s)
			}
		}); err != nil {
			return err
		}
		// Highest first, so that the duties of the lowest shard move only once.
		for _, id := range slices.Backward(job.Goal.Remove) {
			if err := v.remove(ctx, id); err != nil {
				return fmt.Errorf("remove shard %d: %w", id, err)
			}
		}
		return nil
	})
}

// planLeftovers appends moves for the units that DDL or training has placed on an emptied shard since
// the job was planned.
func (v *mover) planLeftovers(ctx context.Context, job *reshard.Job) (added bool, err error) {
	m, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
	if err != nil || !slices.ContainsFunc(m.Shards, func(s cluster.Shard) bool { return job.Goal.Empties(s.ID) }) {
		return false, err
	}
	if err := v.o.Renew(ctx); err != nil {
		return false, err
	}
	moves, err := job.Goal.Plan(m, reshard.Survey{Zones: v.zones(m)})
	for _, move := range moves {
		move.ID = len(job.Moves) + 1
		job.Moves = append(job.Moves, move)
	}
	return len(moves) > 0, err
}

// editShards applies change to each shard of the stored map, and writes the map if that changed it.
func (v *mover) editShards(ctx context.Context, change func(*cluster.Shard)) error {
	_, err := v.editShardsAt(ctx, 0, change)
	return err
}

var errMapChanged = errors.New("the cluster map changed while the set of shards was about to change")

// editShardsAt is like editShards, and returns the resulting map. Unless version is 0, it fails with errMapChanged
// if the stored map has another version.
func (v *mover) editShardsAt(ctx context.Context, version uint64, change func(*cluster.Shard)) (*cluster.Map, error) {
	return consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if version != 0 && now.Version != version {
			return nil, errMapChanged
		}
		next, err := now.Edit(func(next *cluster.Map) error {
			for i := range next.Shards {
				change(&next.Shards[i])
			}
			return nil
		})
		// During a join even an edit without a change is written. The new version makes a delayed write of a failed
		// attempt's fence fail, should that still reach the store.
		joining := slices.ContainsFunc(now.Shards, func(s cluster.Shard) bool { return s.State == cluster.Joining })
		if err == nil && !joining && reflect.DeepEqual(next.Shards, now.Shards) {
			return now, nil
		}
		return next, err
	})
}

// cancelDrain returns draining shards to service when a job is aborted. A shard that has stopped
// serving has missed changes to the catalog and the reference tables, so its removal is completed.
func (v *mover) cancelDrain(ctx context.Context) error {
	m, err := v.editShardsAt(ctx, 0, func(s *cluster.Shard) {
		if s.Yielding = false; s.State == cluster.Draining {
			s.State = cluster.Active
		}
	})
	if err != nil {
		return err
	}
	for _, s := range m.Shards {
		if s.State == cluster.Dead {
			err = errors.Join(err, v.remove(ctx, s.ID))
		}
	}
	return err
}

// remove takes an empty shard out of the cluster (T26). It resumes from what the control store shows.
func (v *mover) remove(ctx context.Context, id cluster.ShardID) error {
	m, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
	if err != nil {
		return err
	}
	s, ok := m.Shard(id)
	switch lowest := m.Lowest().ID; {
	case !ok:
		return nil
	case s.State == cluster.Dead:
	case id == lowest:
		err = v.withDutiesYielded(ctx, id, func(yielded uint64) error { return v.stopServing(ctx, lowest, id, yielded) })
	default:
		err = v.stopServing(ctx, lowest, id, 0)
	}
	if err != nil {
		return err
	}
	if err := v.markNodes(ctx, s); err != nil {
		return err
	}
	return v.forget(ctx, id)
}

// leaveLockTimeout bounds how long one attempt to remove a shard blocks DDL and writes to reference tables.
const leaveLockTimeout = 5 * time.Second

// stopServing makes a shard Dead, while DDL and writes to reference tables are blocked. The map refuses
// that if the shard owns a unit.
func (v *mover) stopServing(ctx context.Context, lowest, id cluster.ShardID, yielded uint64) error {
	ctx, cancel := context.WithTimeout(ctx, leaveLockTimeout)
	defer cancel()
	lockOn := []cluster.ShardID{lowest}
	if id == lowest { // writers with the new map begin on its successor
		shards := v.o.Map().Shards
		if i := slices.IndexFunc(shards, func(s cluster.Shard) bool { return s.Serves() && s.ID != id }); i >= 0 {
			lockOn = append(lockOn, shards[i].ID)
		}
	}
	for _, on := range lockOn {
		conn, err := v.o.Conn(ctx, on)
		if err != nil {
			return err
		}
		defer conn.Discard() // closing the connection releases the locks
		if err := v.lockReplicated(ctx, conn); err != nil {
			return fmt.Errorf("lock the catalog and the reference tables: %w", err)
		}
	}
	return v.setState(ctx, id, cluster.Dead, yielded)
}

// The lowest shard yields for at most yieldTimeout at a time, during which new advisory locks and PREPARE
// TRANSACTION wait. If clients still hold one then, it serves them normally for yieldRest before the next
// attempt.
const (
	yieldTimeout = time.Second
	yieldRest    = 2 * time.Second
)

// withDutiesYielded runs a change that gives the cluster another lowest shard. It marks the current one as
// yielding, so that it accepts no new advisory locks or prepared transactions from clients, waits until it
// holds none, and calls change with the version of that map. It fails with reshard.ErrBusy if clients keep
// holding one.
func (v *mover) withDutiesYielded(ctx context.Context, lowest cluster.ShardID, change func(yielded uint64) error) error {
	m, err := v.editShardsAt(ctx, 0, func(s *cluster.Shard) { s.Yielding = s.ID == lowest })
	if err == nil {
		err = v.awaitNoDuties(ctx, lowest, m.Version)
	}
	if err == nil {
		err = change(m.Version)
	}
	if err == nil {
		return nil
	}
	if undo := v.editShards(ctx, func(s *cluster.Shard) { s.Yielding = false }); undo != nil || !errors.Is(err, reshard.ErrBusy) {
		return errors.Join(err, undo)
	}
	return errors.Join(err, retry.Sleep(ctx, yieldRest))
}

// duties is a shard's answer to helios.duties(): how many advisory locks and prepared transactions of clients
// it holds.
type duties struct {
	adopted         uint64 // the version of its map
	locks, prepared int
}

func (v *mover) duties(ctx context.Context, id cluster.ShardID) (d duties, err error) {
	text, err := v.o.Query(ctx, id, "SELECT helios.duties()")
	if err != nil {
		return d, err
	}
	if _, err := fmt.Sscan(text, &d.adopted, &d.locks, &d.prepared); err != nil {
		return d, fmt.Errorf("parse the duties of shard %d: %w", id, err)
	}
	return d, nil
}

func (v *mover) awaitNoDuties(ctx context.Context, id cluster.ShardID, version uint64) error {
	for deadline := time.Now().Add(yieldTimeout); ; {
		d, err := v.duties(ctx, id)
		if err != nil {
			return err
		}
		if d.adopted >= version && d.locks == 0 && d.prepared == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: shard %d holds %d advisory locks and %d prepared transactions (see pg_locks and pg_prepared_xacts)",
				reshard.ErrBusy, id, d.locks, d.prepared)
		}
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// markNodes waits until no prepared transaction involves the Dead shard s, and then marks its nodes as removed in
// the control store. A marked primary may be gone, so a resumed removal that finds its mark skips the wait.
func (v *mover) markNodes(ctx context.Context, s cluster.Shard) error {
	marks := consensus.RemovedNodes(v.o.Store)
	_, begun, err := marks.At(s.Primary).Load(ctx)
	if err == nil && begun == 0 {
		err = v.awaitUninvolved(ctx, s.ID)
	}
	if err != nil {
		return err
	}
	registered, err := v.o.Registered(ctx)
	if err != nil {
		return err
	}
	names := []string{s.Primary}
	for _, n := range slices.Concat(s.Nodes, v.newShard(registered, s.ID).Nodes) {
		if !slices.Contains(names, n.ID) {
			names = append(names, n.ID)
		}
	}
	for _, name := range names {
		if _, err := marks.At(name).Update(ctx, func(mark *consensus.RemovedNode) error {
			mark.Shard = s.ID
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// awaitUninvolved waits until every shard has durably resolved the transactions that the Dead shard id coordinates,
// and that shard has nothing prepared. It first waits for all shards to adopt the current map, after which they
// accept no new such transactions.
func (v *mover) awaitUninvolved(ctx context.Context, id cluster.ShardID) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	m, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
	if err != nil {
		return err
	}
	if err := v.awaitAdopted(ctx, m); err != nil {
		return err
	}
	for _, s := range m.Shards {
		for _, want := range []struct{ query, answer string }{
			{"SELECT helios.involving(" + strconv.Itoa(int(id)) + ")", "0"},
			{"SELECT helios.copy_safe()", "t"},
		} {
			for {
				text, err := v.o.Query(ctx, s.ID, want.query)
				if text == want.answer {
					break
				}
				if err = errors.Join(err, retry.Sleep(ctx, 20*time.Millisecond)); err != nil {
					return fmt.Errorf("wait for the prepared transactions of shard %d: %w", s.ID, err)
				}
			}
		}
	}
	return nil
}

// forget deletes the registrations and the lease of a Dead shard, so that new nodes can take its
// number, and then its entry in the map.
func (v *mover) forget(ctx context.Context, id cluster.ShardID) error {
	for clean := false; !clean; {
		nodes, err := consensus.Nodes(v.o.Store).List(ctx)
		if err != nil {
			return err
		}
		lease := consensus.Lease[consensus.Holder](v.o.Store, id)
		_, rev, err := lease.Load(ctx)
		if err != nil {
			return err
		}
		// Read last: a driver that was frozen must not delete what belongs to a new shard of this number.
		m, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
		if err != nil {
			return err
		}
		if s, _ := m.Shard(id); s.State != cluster.Dead {
			return nil
		}
		nodes = slices.DeleteFunc(nodes, func(n consensus.Entry[consensus.Node]) bool { return n.Value.Shard != id })
		clean = rev == 0 && len(nodes) == 0
		for _, n := range nodes {
			if _, err := consensus.Nodes(v.o.Store).At(n.ID).Remove(ctx, n.Rev); err != nil {
				return err
			}
		}
		if rev != 0 {
			if _, err := lease.Remove(ctx, rev); err != nil {
				return err
			}
		}
	}
	_, err := consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if s, _ := now.Shard(id); s.State != cluster.Dead {
			return now, nil
		}
		return now.WithoutShard(id)
	})
	return err
}
