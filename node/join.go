package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/sql/catalog"
)

// join makes a registered shard a member of the cluster: it gets the catalog and the reference
// tables. They are copied while clients change them, as other rows are when they move, and copied
// again if they are defined anew meanwhile. Nobody can change them for as long as it takes to get the
// little that is left and to have the map say that the shard is active, which every shard must have
// heard of before changes are let in again.
func (v *mover) join(ctx context.Context, job *reshard.Job, id cluster.ShardID) error {
	m, err := v.introduce(ctx, id)
	if err != nil {
		return err
	}
	if s, _ := m.Shard(id); s.State != cluster.Joining { // a driver before this one has come so far
		return v.adopted(ctx, m)
	}
	j := &joining{mover: v, job: job, from: v.f.current.Load().Shards[0].ID, to: id}
	if err := j.stop(ctx); err != nil { // of an earlier try
		return err
	}
	if j.units, err = j.catalog(ctx, true); err != nil {
		return err
	}
	for changed := j.units; changed != ""; {
		if err := j.copy(ctx, changed); err != nil {
			return err
		}
		if err := j.near(ctx); err != nil {
			return err
		}
		if len(j.copies) == copiesMax {
			break
		}
		if changed, err = j.catalog(ctx, false); err != nil {
			return err
		}
	}
	return j.admit(ctx)
}

// joining is a shard on its way to have what every shard has.
type joining struct {
	*mover
	job      *reshard.Job
	from, to cluster.ShardID
	units    string          // of the reference tables that there were at first
	copies   []*reshard.Move // under way: the first of all these, each other one of what was defined anew
}

// copiesMax bounds the copies under way at once.
const copiesMax = 4

// move stands for a copy. Its number is none of the job's moves'.
func (j *joining) move(n int) *reshard.Move {
	return &reshard.Move{ID: -n, From: j.from, To: j.to}
}

func (j *joining) copy(ctx context.Context, units string) error {
	m := j.move(len(j.copies))
	j.copies = append(j.copies, m)
	return j.mover.copy(ctx, j.job, m, units)
}

// stop ends all copies, those of another driver, too.
func (j *joining) stop(ctx context.Context) error {
	for i := range copiesMax {
		if _, err := j.one(ctx, j.to, "SELECT helios.copy_stop($1)", copyKey(j.job, j.move(i))); err != nil {
			return err
		}
	}
	j.copies = nil
	return nil
}

// followed waits until the copies have all that the source has now.
func (j *joining) followed(ctx context.Context) error {
	if len(j.copies) == 0 {
		return nil
	}
	source, err := j.standing(ctx, j.copies[0], "SELECT helios.standing($1, $2::int)", j.units)
	if err != nil {
		return err
	}
	for _, m := range j.copies {
		if err := j.caughtUp(ctx, j.job, m, source); err != nil {
			return err
		}
	}
	return nil
}

// near waits until the copies get what is left in no time, or as soon as the way to the shards allows.
func (j *joining) near(ctx context.Context) error {
	for last := standstill; ; {
		began := time.Now()
		if err := j.followed(ctx); err != nil {
			return err
		}
		took := time.Since(began)
		if took < quickly || took < standstill/sealShare && took >= last {
			return nil
		}
		last = took
	}
}

// standstill is how long definitions and writers to reference tables may be held up.
const standstill = time.Minute

// catalog has the shard take the catalog, which nobody can change meanwhile, if anew in the place of
// all that it has of what every shard has. It gives the units of the reference tables to copy.
func (j *joining) catalog(ctx context.Context, anew bool) (units string, err error) {
	for safe := ""; safe != "t"; { // otherwise the standbys would get what came earlier under the lock
		if safe, err = j.one(ctx, j.to, "SELECT helios.copy_safe()"); err != nil {
			return "", err
		}
		if err := j.wanted(ctx, j.job); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, standstill)
	defer cancel()
	conn, err := j.f.peers.shards.Get(ctx, j.from, remote.Primary)
	if err != nil {
		return "", err
	}
	defer conn.Discard() // gives the lock back, whatever happens
	if _, err := conn.Run(ctx, remote.Statement{SQL: "BEGIN"}, remote.Statement{SQL: "SELECT helios.lock_catalog()"}); err != nil {
		return "", err
	}
	return j.takeCatalog(ctx, anew)
}

func (j *joining) takeCatalog(ctx context.Context, anew bool) (units string, err error) {
	return j.one(ctx, j.to, fmt.Sprintf("SELECT helios.copy_catalog($1::int, %t)", anew), strconv.Itoa(int(j.from)))
}

// admit makes the shard a member. Reference tables that were made or changed since the copies began are
// copied now.
func (j *joining) admit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, standstill)
	defer cancel()
	conn, err := j.f.peers.shards.Get(ctx, j.from, remote.Primary)
	if err != nil {
		return err
	}
	defer conn.Discard() // gives the locks back, whatever happens
	if err := j.standStill(ctx, conn); err != nil {
		return err
	}
	if err := j.followed(ctx); err != nil {
		return err
	}
	if err := j.stop(ctx); err != nil {
		return err
	}
	if j.units, err = j.takeCatalog(ctx, false); err != nil {
		return err
	}
	if j.units != "" {
		if err := j.copy(ctx, j.units); err != nil {
			return err
		}
		if err := j.followed(ctx); err != nil {
			return err
		}
		if err := j.stop(ctx); err != nil {
			return err
		}
	}
	return j.activate(ctx, j.to)
}

// activate has the map say that a shard has what every shard has, and waits until all have heard.
func (v *mover) activate(ctx context.Context, id cluster.ShardID) error {
	m, err := consensus.ClusterMap(v.f.o.store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		s, ok := now.Shard(id)
		if !ok || s.State == cluster.Active {
			return now, nil
		}
		s.State = cluster.Active
		return now.WithShard(s)
	})
	if err != nil {
		return err
	}
	return v.adopted(ctx, m)
}

// standStill begins a transaction on the lowest shard in which nobody else can change the
// schema or a reference table. Which tables those are is known only once the schema stands
// still: this router may not have heard of one that another router made.
func (v *mover) standStill(ctx context.Context, conn *remote.Conn) error {
	if _, err := conn.Run(ctx, remote.Statement{SQL: "BEGIN"}, remote.Statement{SQL: "SELECT helios.lock_catalog()"}); err != nil {
		return err
	}
	if _, err := v.f.router.Renew(ctx, nil); err != nil {
		return err
	}
	var locks []remote.Statement
	for rel := range v.f.router.Catalog().Relations() {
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

// introduce puts a shard into the map as joining, unless it is there, waits for its primary and
// gives the map.
func (v *mover) introduce(ctx context.Context, id cluster.ShardID) (*cluster.Map, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	nodes, err := registered(ctx, v.f.o.store)
	if err != nil {
		return nil, err
	}
	s := newShard(nodes, id)
	if len(s.Nodes) == 0 {
		return nil, fmt.Errorf("%w: it has no nodes: start them with --shard %d", reshard.ErrRefused, id)
	}
	found, err := consensus.ClusterMap(v.f.o.store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if _, known := now.Shard(id); known {
			return now, nil
		}
		return now.WithShard(s)
	})
	if err != nil {
		return nil, err
	}
	for {
		m := v.f.current.Load()
		if s, ok := m.Shard(id); ok && s.Primary != "" {
			return found, nil
		}
		if _, err := v.f.refresh(ctx, m.Version); err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, errors.New("it has no primary yet")
		}
	}
}

// dismiss takes the shards of a job off the map that have not joined: they own nothing, and as long
// as they are there all others count as some of several.
func (v *mover) dismiss(ctx context.Context, job *reshard.Job) error {
	for _, id := range job.Shards {
		if s, ok := v.f.current.Load().Shard(id); ok && s.State == cluster.Joining && s.Primary != "" {
			soon, cancel := context.WithTimeout(ctx, 5*time.Second)
			if err := (&joining{mover: v, job: job, to: id}).stop(soon); err != nil {
				v.f.log.Info("a shard that does not join may still copy", "shard", id, "err", err)
			}
			cancel()
		}
	}
	_, err := consensus.ClusterMap(v.f.o.store).Edit(ctx, func(now *cluster.Map) (next *cluster.Map, err error) {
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

// newShard is a shard as its nodes have registered it.
func newShard(nodes []consensus.Node, id cluster.ShardID) cluster.Shard {
	s := cluster.Shard{ID: id, Weight: defaultWeight, State: cluster.Joining}
	for _, n := range nodes {
		if n.Shard != id {
			continue
		}
		s.Nodes = append(s.Nodes, cluster.Node{ID: n.ID, Role: cluster.Candidate, SQL: n.SQL, Native: n.Native, HTTP: n.HTTP, Class: n.Class})
		if n.Zone != "" {
			s.Zone = n.Zone
		}
	}
	return s
}

// adopted waits until every active shard has heard of a map.
func (v *mover) adopted(ctx context.Context, m *cluster.Map) error {
	for _, s := range m.Shards {
		for {
			text, err := v.one(ctx, s.ID, "SELECT helios.map_version()")
			if err != nil {
				return err
			}
			if n, err := strconv.ParseUint(text, 10, 64); err != nil {
				return err
			} else if n >= m.Ownership {
				break
			}
			if err := sleep(ctx, 5*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

// undo gives units back whose move stands still, with the epochs that the map has now.
func (m *member) undo(ctx context.Context, units []placement.Unit) error {
	now, _, err := consensus.ClusterMap(m.o.store).Load(ctx)
	if err != nil {
		return err
	}
	epochs := make([]uint32, len(units))
	for i, u := range units {
		epochs[i] = ownerOf(now, u).Epoch
	}
	return undoMove(ctx, m.o.store, m.o.shard, units, epochs)
}
