package rebuild

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

const (
	// reportLimit is how long a node may take to report, cleanUpLimit how long Run waits for a
	// shard to have a primary.
	reportLimit  = 5 * time.Second
	cleanUpLimit = 45 * time.Second
)

// ErrCurrent is returned by Run for a store that needs no rebuild.
var ErrCurrent = errors.New("the control store is current: there is nothing to rebuild")

// Job is one rebuild. Run fills in Reports and Version of the Input.
type Job struct {
	Input
	Client Client
	Store  consensus.Store // a client that accepts an empty or stale store
	DryRun bool
	Notice func(string)
	// Bootstrap stores the document from which new shards initialize their catalogs, unless it exists.
	Bootstrap func(ctx context.Context, database string, m *cluster.Map) error
}

// Run rebuilds the store. It writes nothing if there is a conflict. The map comes last, because running
// processes refuse the store until it is there: a run that is interrupted can be repeated.
func (j Job) Run(ctx context.Context) (*cluster.Map, error) {
	stored, _, err := consensus.ClusterMap(j.Store).Load(ctx)
	if err != nil && !errors.Is(err, consensus.ErrNoMap) {
		return nil, err
	}
	registered, err := consensus.Nodes(j.Store).List(ctx)
	if err != nil {
		return nil, err
	}
	j.expect(registered)
	j.collect(ctx, stored)
	if stored, _, err = consensus.ClusterMap(j.Store).Load(ctx); err == nil && len(j.Reports) > 0 && j.covers(stored) {
		return stored, ErrCurrent
	}
	// Maps change less than once a second, so the clock is above the version of any router that was not asked.
	j.Version = uint64(max(0, time.Since(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC))/time.Second))
	result, err := Plan(j.Input)
	if err != nil || j.DryRun {
		return result.Map, err
	}
	if err := j.write(ctx, result, registered); err != nil {
		return nil, fmt.Errorf("write the control store: %w", err)
	}
	j.cleanUp(ctx, result.Map)
	return result.Map, nil
}

// expect adds the registered nodes to those of the cluster file. Nodes that have restarted
// register even with an empty store, so the file need not list shards that were added later.
func (j *Job) expect(registered []consensus.Entry[consensus.Node]) {
	j.Expected = slices.Clone(j.Expected)
	for _, entry := range registered {
		n := entry.Value
		if n.Shard == cluster.None {
			continue
		}
		i := slices.IndexFunc(j.Expected, func(s cluster.Shard) bool { return s.ID == n.Shard })
		if i < 0 {
			i, j.Expected = len(j.Expected), append(j.Expected, cluster.Shard{ID: n.Shard, Weight: n.Weight, Zone: n.Zone})
		}
		s := &j.Expected[i]
		s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(x cluster.Node) bool { return x.ID == n.ID })
		s.Nodes = append(s.Nodes, cluster.Node{ID: n.ID, SQL: n.SQL, Native: n.Native, HTTP: n.HTTP, Class: n.Class})
	}
}

// collect asks every node that the inputs or other nodes' maps name.
func (j *Job) collect(ctx context.Context, stored *cluster.Map) {
	asked := map[string]bool{}
	for {
		shards := slices.Clone(j.Expected)
		for _, m := range []*cluster.Map{stored, j.newestMap()} {
			if m != nil {
				shards = append(shards, m.Shards...)
			}
		}
		var addrs []string
		for _, s := range shards {
			for _, n := range s.Nodes {
				if n.Native != "" && !asked[n.Native] {
					asked[n.Native], addrs = true, append(addrs, n.Native)
				}
			}
		}
		if len(addrs) == 0 {
			return
		}
		reports, failures := j.Client.Reports(ctx, addrs)
		for _, r := range reports {
			if !slices.ContainsFunc(j.Reports, func(have Report) bool { return have.Self == r.Self }) { // else known under two addresses
				j.Reports = append(j.Reports, r)
			}
		}
		for _, addr := range slices.Sorted(maps.Keys(failures)) {
			j.Notice(fmt.Sprintf("the node at %s does not answer: %v", addr, failures[addr]))
		}
	}
}

// Reports asks the nodes at addrs at once. It returns the reports by node ID, and the errors by address.
func (c Client) Reports(ctx context.Context, addrs []string) (reports []Report, failures map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, reportLimit)
	defer cancel()
	failures = map[string]error{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, addr := range addrs {
		calls.Go(func() {
			r, err := c.call(ctx, addr, "Report", 0)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failures[addr] = err
			} else {
				reports = append(reports, r)
			}
		})
	}
	calls.Wait()
	slices.SortFunc(reports, func(a, b Report) int { return strings.Compare(a.Node.ID, b.Node.ID) })
	return reports, failures
}

// covers reports whether a stored map is at least as new as all that the nodes know.
func (in Input) covers(stored *cluster.Map) bool {
	if newest := in.newestMap(); newest != nil && (newest.Ownership > stored.Ownership || newest.Version > stored.Version) {
		return false
	}
	return stored.Ownership >= in.ownership() && !slices.ContainsFunc(in.Reports, func(r Report) bool {
		s, listed := stored.Shard(r.Shard)
		// A serving primary enters its term in the map a moment after its log.
		serving := slices.ContainsFunc(in.Reports, func(x Report) bool { return x.Shard == r.Shard && x.Serving })
		return listed && !serving && r.Position.LastTerm > s.Term
	})
}

func (j Job) write(ctx context.Context, result Result, registered []consensus.Entry[consensus.Node]) error {
	if err := j.register(ctx, result.Map, registered); err != nil {
		return err
	}
	_, err := consensus.At[protocol.Cluster](j.Store, protocol.Key).Update(ctx, func(c *protocol.Cluster) error {
		for _, r := range j.Reports {
			c.Version = max(c.Version, r.Protocol)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := j.Bootstrap(ctx, j.Reports[0].Database, result.Map); err != nil {
		return err
	}
	for id, lease := range result.Leases {
		_, err := consensus.Lease[ha.Lease](j.Store, id).Update(ctx, func(stored *ha.Lease) error {
			if stored.Term > lease.Term {
				return fmt.Errorf("shard %d began term %d during the rebuild: run it again", id, stored.Term)
			}
			*stored = lease
			return nil
		})
		if err != nil {
			return err
		}
	}
	return consensus.ClusterMap(j.Store).Replace(ctx, result.Map)
}

// register makes the registrations of shard nodes those of the map and of the reports.
func (j Job) register(ctx context.Context, m *cluster.Map, registered []consensus.Entry[consensus.Node]) error {
	want := map[string]consensus.Node{}
	add := func(n cluster.Node, s cluster.Shard, state consensus.NodeState) {
		want[n.ID] = consensus.Node{ID: n.ID, State: state, Shard: s.ID, SQL: n.SQL, Native: n.Native, HTTP: n.HTTP, Zone: s.Zone, Weight: s.Weight, Class: n.Class}
	}
	for _, r := range j.Reports {
		add(r.Node, cluster.Shard{ID: r.Shard, Zone: r.Zone, Weight: 100}, consensus.Joining)
	}
	for _, s := range m.Shards {
		for _, n := range s.Nodes {
			add(n, s, consensus.Joined)
		}
	}
	for _, entry := range registered {
		if _, keep := want[entry.ID]; !keep && entry.Value.Shard != cluster.None {
			if _, err := consensus.Nodes(j.Store).At(entry.ID).Remove(ctx, entry.Rev); err != nil {
				return err
			}
		}
	}
	for id, n := range want {
		if _, err := consensus.Nodes(j.Store).At(id).Update(ctx, func(stored *consensus.Node) error { *stored = n; return nil }); err != nil {
			return err
		}
	}
	return nil
}

// cleanUp waits until each shard serves under the new map and has deleted what an unfinished move left
// on it. Such rows are invisible, so a failure costs only disk space.
func (j Job) cleanUp(ctx context.Context, m *cluster.Map) {
	errs := make([]error, len(m.Shards))
	var shards sync.WaitGroup
	for i, s := range m.Shards {
		shards.Go(func() {
			primary, _ := s.PrimaryNode()
			for deadline := time.Now().Add(cleanUpLimit); ; time.Sleep(100 * time.Millisecond) {
				if _, errs[i] = j.Client.call(ctx, primary.Native, "CleanUp", m.Ownership); errs[i] == nil || ctx.Err() != nil || time.Now().After(deadline) {
					return
				}
			}
		})
	}
	shards.Wait()
	for i, err := range errs {
		if err != nil {
			j.Notice(fmt.Sprintf("shard %d does not serve under the new map yet, and keeps any rows of an unfinished move: %v", m.Shards[i].ID, err))
		}
	}
}
