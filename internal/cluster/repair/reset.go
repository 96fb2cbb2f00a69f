package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Nodes reaches single nodes, which a router cannot find by the map while their shard is closed.
type Nodes interface {
	// Inspect asks a node how leases name it, and whether its log is empty.
	Inspect(ctx context.Context, n cluster.Node) (self ha.Member, empty bool, err error)
	// Query runs a statement on a node, and returns its single value.
	Query(ctx context.Context, n cluster.Node, text string, args ...[]byte) (string, error)
}

// RestoreRequest is the first argument of helios.restore_shard, as JSON. The second has the rows of a
// request with a Table.
type RestoreRequest struct {
	Shard   cluster.ShardID           `json:"shard"`
	Cluster string                    `json:"cluster"`        // the system ID in the backup
	At      uint64                    `json:"at"`             // the point that is restored
	Term    uint32                    `json:"term,omitempty"` // the answer to the first request; 0 in that one
	Table   *shardproto.RestoredTable `json:"table,omitempty"`

	// Done, unless it is 0, says that the shard has the first so many pieces of the client's Plan.
	Plan string `json:"plan,omitempty"`
	Done int64  `json:"done,omitempty"`
}

// Restore takes one request of a shard's restore. The first closes the shard, those with a table fill
// it, and one without opens it. It returns the term of the shard's primary. A failover in between could
// lose rows, so the restore fails then, and is run again.
func (r *Repairer) Restore(ctx context.Context, q RestoreRequest, rows []byte) (term uint32, err error) {
	if q.Term == 0 {
		if id := r.o.Catalog().SystemID(); q.Cluster == "" || q.Cluster != id {
			return 0, types.Errorf("22023", "the backup is not of this cluster").
				WithHint("One shard can be restored only from a backup of its own cluster, taken with protocol version 11 or later.")
		}
		if term, err = r.close(ctx, q.Shard, q.At); err != nil {
			return 0, err
		}
		return term, r.update(ctx, func(s *State) { s.add(rebuiltBranches(r.o.Catalog(), r.o.Map(), q.Shard), time.Now().UTC()) })
	}
	primary, lease, err := r.holder(ctx, q.Shard)
	switch {
	case err != nil:
		return 0, err
	case lease.Term != q.Term:
		return 0, errInterrupted(q.Shard)
	case q.Table == nil:
		return q.Term, r.open(ctx, q.Shard, q.Term)
	}
	table, err := json.Marshal(q.Table)
	if err != nil {
		return 0, err
	}
	answer, err := r.o.Nodes.Query(ctx, primary, shardproto.RestoreRows, table, rows)
	if err != nil {
		return 0, err
	}
	found, err := Damaged(r.o.Catalog(), q.Shard, []byte(answer))
	if len(found) > 0 {
		err = r.update(ctx, func(s *State) { s.add(found, time.Now().UTC()) })
	}
	if err == nil && q.Done > 0 {
		err = recordProgress(ctx, r.o.Store, q)
	}
	return q.Term, err
}

// rebuiltBranches lists the branches that inherit rows on a shard that is restored. A backup has such rows as the
// branch's own, so a merge would take them all for inserts. The repair that follows marks their tables.
func rebuiltBranches(cat *catalog.Catalog, m *cluster.Map, id cluster.ShardID) (found []Finding) {
	mayHaveRows := func(rel *catalog.Relation) bool {
		if cat.BaseOf(rel) == 0 || rel.Placement.Strategy == catalog.Reference {
			return false
		}
		placer, err := placement.For(rel, m.SlotCount())
		if err != nil || rel.Placement.Strategy != catalog.Single {
			return true
		}
		unit, _ := placer.Key(nil)
		return m.Slots[unit.N].Shard == id
	}
	for _, d := range cat.Databases() {
		if d.Branch != nil && slices.ContainsFunc(slices.Collect(cat.In(d.OID).Relations()), mayHaveRows) {
			found = append(found, Finding{
				Step: Catalog, Result: Conflict, Once: true, Database: d.Name, Name: shardproto.RebuiltBranch,
				Detail: fmt.Sprintf("shard %d: the branch's rows were restored without its branch point, so it cannot be compared or merged", id),
			})
		}
	}
	return found
}

func errInterrupted(id cluster.ShardID) error {
	return types.Errorf("40001", "the primary of shard %d has changed while the shard was filled", id).WithHint("Run the command again.")
}

// Reset gives up the rows of a shard that has lost all its disks. Its empty nodes serve again, with the
// catalog and the reference tables of the other shards.
func (r *Repairer) Reset(ctx context.Context, id cluster.ShardID) error {
	term, err := r.close(ctx, id, 0)
	if err != nil {
		return err
	}
	return r.open(ctx, id, term)
}

// close makes an empty node the primary of a lost shard, hidden from routers, and gives it what all
// shards have. It resumes an earlier attempt, unless that has loaded rows of another point than at.
func (r *Repairer) close(ctx context.Context, id cluster.ShardID, at uint64) (term uint32, err error) {
	m, _, err := consensus.ClusterMap(r.o.Store).Load(ctx)
	if err != nil {
		return 0, err
	}
	s, ok := m.Shard(id)
	switch {
	case !ok || !s.Serves():
		return 0, types.Errorf("42704", "shard %d is not in the cluster", id).WithHint("helios.shards lists the shards.")
	case len(m.Shards) == 1:
		return 0, types.Errorf("0A000", "the only shard of a cluster cannot be replaced").WithHint("Start a new cluster, and restore the whole backup.")
	}
	successor, err := r.emptyNode(ctx, s)
	for limit := time.Now().Add(startWait); err != nil && !errors.Is(err, errHasData) && time.Now().Before(limit) && retry.Sleep(ctx, 200*time.Millisecond) == nil; {
		s, _ = r.o.Map().Shard(id)
		successor, err = r.emptyNode(ctx, s)
	}
	if err == nil {
		err = r.appoint(ctx, id, successor)
	} else if s.Closed() && errors.Is(err, errHasData) {
		err = r.sameRestore(ctx, id, at)
	}
	if err == nil {
		err = r.update(ctx, func(s *State) {
			if s.Restoring == nil {
				s.Restoring = map[cluster.ShardID]uint64{}
			}
			s.Restoring[id] = at
		})
	}
	if err != nil {
		return 0, err
	}
	return r.seed(ctx, m, id)
}

var errHasData = errors.New("a node has data")

const (
	answerWait = 3 * time.Second  // for a node to say whether it is empty
	startWait  = 15 * time.Second // for nodes that the operator has just started
)

// emptyNode returns a node that may lead the shard, if all nodes that answer are empty.
func (r *Repairer) emptyNode(ctx context.Context, s cluster.Shard) (successor ha.Member, err error) {
	for _, n := range s.Nodes {
		asking, cancel := context.WithTimeout(ctx, answerWait)
		self, empty, err := r.o.Nodes.Inspect(asking, n)
		switch cancel(); {
		case err != nil: // the operator says that it is lost
		case !empty:
			e := types.Errorf("55000", "node %s still has data of shard %d", n.ID, s.ID).
				WithHint("Promote it with helios failover, or move its data directory aside and start it again.")
			e.Cause = errHasData
			return successor, e
		case successor.Node == "" && n.Upstream == "":
			successor = self
		}
	}
	if successor.Node == "" {
		return successor, types.Errorf("55000", "no node of shard %d answers", s.ID).
			WithHint("Start its primary and standby with empty data directories and --shard %d.", s.ID)
	}
	return successor, nil
}

func (r *Repairer) sameRestore(ctx context.Context, id cluster.ShardID, at uint64) error {
	state, _, err := stateDoc(r.o.Store).Load(ctx)
	if begun := state.Restoring[id]; err == nil && begun != 0 && begun != at {
		return types.Errorf("55000", "shard %d has rows of an unfinished restore of another point", id).
			WithHint("Repeat that restore, or start the shard's nodes with empty data directories again.")
	}
	return err
}

// appoint closes a shard, and hands its lease to an empty node once the lease has run out. The term is
// lossy and forced, so a former node that returns with its disk puts its log aside and follows.
func (r *Repairer) appoint(ctx context.Context, id cluster.ShardID, successor ha.Member) error {
	doc := consensus.Lease[ha.Lease](r.o.Store, id)
	old, rev, err := doc.Load(ctx)
	if err != nil {
		return err
	}
	if !old.Released {
		if err := retry.Sleep(ctx, old.TTL+old.TTL/4); err != nil {
			return err
		}
	}
	term := old.Term + 1
	next := ha.Lease{
		Term: term, Holder: successor.Node, Incarnation: successor.Incarnation, Founder: old.Founder, Renewal: old.Renewal + 1,
		TTL: old.TTL, Mode: old.Mode, Count: old.Count, Acks: old.Acks, Ceiling: old.Ceiling, Lossy: term, Forced: term,
	}
	errAlive := types.Errorf("55000", "node %s is still the primary of shard %d", old.Holder, id).WithHint("Stop it, or restore the network to it.")
	if _, now, err := doc.Load(ctx); err != nil {
		return err
	} else if now != rev {
		return errAlive
	}
	_, err = consensus.ClusterMap(r.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		s, _ := now.Shard(id)
		return now.WithPrimary(id, "", max(s.Term, 1), nil)
	})
	if err != nil {
		return err
	}
	_, swapped, err := doc.Swap(ctx, next, rev)
	if err == nil && !swapped { // it has returned in the last moment
		if old, _, err = doc.Load(ctx); err == nil {
			err = errors.Join(errAlive, r.open(ctx, id, old.Term))
		}
	}
	return err
}

// holder returns the lease of a shard, and the node that holds it.
func (r *Repairer) holder(ctx context.Context, id cluster.ShardID) (cluster.Node, ha.Lease, error) {
	lease, _, err := consensus.Lease[ha.Lease](r.o.Store, id).Load(ctx)
	s, _ := r.o.Map().Shard(id)
	n, ok := s.Node(lease.Holder)
	if err == nil && !ok {
		err = types.Errorf("57P03", "shard %d has no primary", id)
	}
	return n, lease, err
}

// seedWait bounds the wait for the new primary, and for a shard to copy from.
const seedWait = time.Minute

// seed copies the catalog and the reference tables to a closed shard. Nobody can change them meanwhile,
// because that takes all shards.
func (r *Repairer) seed(ctx context.Context, m *cluster.Map, id cluster.ShardID) (term uint32, err error) {
	sources := slices.DeleteFunc(slices.Clone(m.Shards), func(s cluster.Shard) bool { return s.ID == id || !s.Serves() || s.Closed() })
	if len(sources) == 0 {
		return 0, types.Errorf("55000", "no other shard has the catalog").WithHint("Start a new cluster, and restore the whole backup.")
	}
	sources = r.withNewestCatalog(ctx, sources)
	for i, limit := 0, time.Now().Add(seedWait); ; i++ {
		primary, lease, err := r.holder(ctx, id)
		if err == nil && lease.Term == lease.Forced { // the node has yet to claim a term of its own
			err = types.Errorf("57P03", "node %s has not taken over shard %d", lease.Holder, id)
		}
		if err == nil {
			err = r.copyShared(ctx, primary, sources[i%len(sources)].ID)
		}
		if err == nil || time.Now().After(limit) || retry.Sleep(ctx, 200*time.Millisecond) != nil {
			return lease.Term, err
		}
	}
}

// withNewestCatalog returns those of some shards that have the newest catalog, because another shard may
// have lost definitions in the same outage. It returns all if none answers.
func (r *Repairer) withNewestCatalog(ctx context.Context, shards []cluster.Shard) []cluster.Shard {
	versions := map[cluster.ShardID]uint64{}
	for _, s := range shards {
		asking, cancel := context.WithTimeout(ctx, answerWait)
		if primary, ok := s.PrimaryNode(); ok {
			text, _ := r.o.Nodes.Query(asking, primary, shardproto.SummarizeCatalog) // a silent shard counts as version 0
			summary, _ := shardproto.ParseCatalogSummary(text)
			versions[s.ID] = summary.Version
		}
		cancel()
	}
	newest := versions[slices.MaxFunc(shards, func(a, b cluster.Shard) int { return cmp.Compare(versions[a.ID], versions[b.ID]) }).ID]
	return slices.DeleteFunc(shards, func(s cluster.Shard) bool { return versions[s.ID] < newest })
}

func (r *Repairer) copyShared(ctx context.Context, to cluster.Node, from cluster.ShardID) error {
	key, source := []byte("restore"), strconv.AppendInt(nil, int64(from), 10)
	if _, err := r.o.Nodes.Query(ctx, to, "SELECT helios.copy_stop($1)", key); err != nil {
		return err
	}
	units, err := r.o.Nodes.Query(ctx, to, "SELECT helios.copy_catalog($1::text::int, true)", source)
	if err != nil || units == "" {
		return err
	}
	_, err = r.o.Nodes.Query(ctx, to, "SELECT helios.copy_start($1, $2, $3::text::int, 4)", key, []byte(units), source)
	for status := (copystatus.Status{}); err == nil && status.State != copystatus.Following; {
		var text string
		if text, err = r.o.Nodes.Query(ctx, to, "SELECT helios.copy_status($1)", key); err == nil {
			status, err = copystatus.Parse(text)
		}
		if err == nil && !status.Running() {
			err = types.Errorf("58000", "could not copy the reference tables from shard %d: %s", from, status.Cause)
		}
		if err == nil {
			err = retry.Sleep(ctx, 20*time.Millisecond)
		}
	}
	if err == nil {
		_, err = r.o.Nodes.Query(ctx, to, "SELECT helios.copy_stop($1)", key)
	}
	return err
}

// open names the shard's primary in the map, which starts the repair.
func (r *Repairer) open(ctx context.Context, id cluster.ShardID, term uint32) error {
	primary, lease, err := r.holder(ctx, id)
	if err != nil {
		return err
	}
	if lease.Term != term {
		return errInterrupted(id)
	}
	m, err := consensus.ClusterMap(r.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		if s, _ := now.Shard(id); !s.Closed() {
			return now, nil
		}
		return now.WithPrimary(id, primary.ID, term, nil)
	})
	for err == nil && r.o.Map().Version < m.Version {
		err = retry.Sleep(ctx, 5*time.Millisecond)
	}
	if err == nil {
		err = forgetProgress(ctx, r.o.Store, id)
	}
	if err != nil {
		return err
	}
	return r.update(ctx, func(s *State) { delete(s.Restoring, id) })
}
