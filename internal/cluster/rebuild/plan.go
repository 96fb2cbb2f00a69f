package rebuild

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
)

// Input is everything that Plan decides from.
type Input struct {
	Cluster string
	Reports []Report
	// Expected are the shards and nodes of the cluster file and of the store's registrations. They
	// count only if no running process remembers the map.
	Expected []cluster.Shard
	// Known is the map of the router that runs the rebuild, if there is one.
	Known *cluster.Map
	// Version is the least version for the new map: above any that a process may remember.
	Version uint64

	Without       []string        // nodes that the operator declares lost for good
	AssignUnowned cluster.ShardID // gets the units that no shard claims; None: they are conflicts
}

// Result is the content of a rebuilt store.
type Result struct {
	Map    *cluster.Map
	Leases map[cluster.ShardID]ha.Lease
}

// Conflicts are the reasons why no map follows from the reports.
type Conflicts []string

func (c Conflicts) Error() string { return strings.Join(c, "; ") }

// planner holds the intermediate results of Plan.
type planner struct {
	Input
	remembered *cluster.Map               // the newest map in any process, if no shard has logged a newer one
	leaders    map[cluster.ShardID]Report // the node of each shard whose log counts
	conflicts  Conflicts
}

func (p *planner) conflict(format string, args ...any) {
	p.conflicts = append(p.conflicts, fmt.Sprintf(format, args...))
}

// Plan returns the map and leases that follow from the reports, or Conflicts.
func Plan(in Input) (Result, error) {
	p := &planner{Input: in, leaders: map[cluster.ShardID]Report{}}
	if len(in.Reports) == 0 {
		return Result{}, Conflicts{"no node answers"}
	}
	version := max(in.Version, in.ownership()+1)
	if newest := in.newestMap(); newest != nil {
		if version = max(version, newest.Version+1); newest.Ownership >= in.ownership() {
			p.remembered = newest
		}
	}
	m := &cluster.Map{ClusterID: in.Cluster, Version: version, Ownership: version, Members: version}
	if p.remembered != nil {
		m.Members = p.remembered.Members
	}
	out := Result{Map: m, Leases: map[cluster.ShardID]ha.Lease{}}
	for _, s := range p.shards() {
		if lease, ok := p.elect(&s); ok {
			out.Leases[s.ID], m.Shards = lease, append(m.Shards, s)
		}
	}
	if len(p.conflicts) == 0 { // otherwise the units of a silent shard would be listed, too
		p.assignUnits(m)
	}
	if len(p.conflicts) > 0 {
		return Result{}, p.conflicts
	}
	m.Shards = slices.DeleteFunc(m.Shards, func(s cluster.Shard) bool { return !p.isMember(m, s.ID) })
	if err := m.Validate(); err != nil {
		return Result{}, Conflicts{err.Error()}
	}
	return out, nil
}

// ownership returns the newest ownership version that a shard has logged.
func (in Input) ownership() (version uint64) {
	for _, r := range in.Reports {
		version = max(version, r.Owned.Version)
	}
	return version
}

// newestMap returns the newest map that a process remembers, or nil.
func (in Input) newestMap() *cluster.Map {
	newest := in.Known
	for _, r := range in.Reports {
		if r.Map != nil && (newest == nil || cmp.Or(cmp.Compare(r.Map.Ownership, newest.Ownership), cmp.Compare(r.Map.Version, newest.Version)) > 0) {
			newest = r.Map
		}
	}
	return newest
}

// isMember reports whether a shard belongs into the map. One that owns nothing and that no map
// remembers was waiting for a reshard, and goes on waiting.
func (p *planner) isMember(m *cluster.Map, id cluster.ShardID) bool {
	if p.remembered != nil {
		if _, ok := p.remembered.Shard(id); ok {
			return true
		}
	}
	for _, set := range m.CellSets {
		if slices.ContainsFunc(set.Cells, func(c cluster.CellOwner) bool { return c.Shard == id }) {
			return true
		}
	}
	return slices.ContainsFunc(m.Slots, func(o cluster.Owner) bool { return o.Shard == id })
}

// shards returns every shard with the nodes that it is known to have, by ascending ID.
func (p *planner) shards() []cluster.Shard {
	known := p.Expected
	if p.remembered != nil {
		known = p.remembered.Shards
	}
	byID := map[cluster.ShardID]cluster.Shard{}
	for _, s := range known {
		s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(n cluster.Node) bool { return slices.Contains(p.Without, n.ID) })
		s.Yielding = false // the job that was draining a shard is lost with the store
		if p.remembered == nil || s.State == cluster.Draining {
			s.State = cluster.Active
		}
		byID[s.ID] = s
	}
	for _, r := range p.Reports {
		s, ok := byID[r.Shard]
		if !ok {
			s = cluster.Shard{ID: r.Shard, Weight: 100, State: cluster.Active}
		}
		s.Zone = cmp.Or(s.Zone, r.Zone)
		if slices.Contains(p.Without, r.Node.ID) {
			p.conflict("node %s was declared lost, but it is running", r.Node.ID)
		}
		if i := slices.IndexFunc(s.Nodes, func(n cluster.Node) bool { return n.ID == r.Node.ID }); i >= 0 {
			s.Nodes[i] = r.Node
		} else {
			s.Nodes = append(s.Nodes, r.Node)
		}
		byID[s.ID] = s
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b cluster.Shard) int { return cmp.Compare(a.ID, b.ID) })
}

// elect chooses a shard's primary and returns its lease. A primary that still serves keeps its lease.
// Otherwise the longest log wins, which has every acknowledged write only if all nodes have answered.
func (p *planner) elect(s *cluster.Shard) (lease ha.Lease, ok bool) {
	reports := slices.DeleteFunc(slices.Clone(p.Reports), func(r Report) bool { return r.Shard != s.ID })
	serving := slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return !r.Serving })
	switch {
	case len(serving) > 1:
		p.conflict("shard %d has two primaries, %s and %s", s.ID, serving[0].Node.ID, serving[1].Node.ID)
		return lease, false
	case len(serving) == 1:
		lease, p.leaders[s.ID] = serving[0].Lease, serving[0]
		if i := slices.IndexFunc(reports, func(r Report) bool { return r.Position.LastTerm > lease.Term }); i >= 0 {
			p.conflict("%s serves shard %d in term %d, but %s has a log of term %d",
				lease.Holder, s.ID, lease.Term, reports[i].Node.ID, reports[i].Position.LastTerm)
		}
	default:
		if lease, ok = p.electByLog(*s, reports); !ok {
			return lease, false
		}
	}
	s.Primary, s.Term, s.SyncSet = lease.Holder, lease.Term, nil
	for i := range s.Nodes {
		if s.Nodes[i].Role = cluster.Standby; s.Nodes[i].ID == s.Primary {
			s.Nodes[i].Role = cluster.Primary
		}
	}
	return lease, true
}

func (p *planner) electByLog(s cluster.Shard, reports []Report) (lease ha.Lease, ok bool) {
	ok = true
	for _, n := range s.Nodes {
		if !slices.ContainsFunc(reports, func(r Report) bool { return r.Node.ID == n.ID }) {
			p.conflict("shard %d has no serving primary, and its node %s does not answer", s.ID, n.ID)
			ok = false
		}
	}
	var last ha.Lease
	for _, r := range reports {
		if r.Lease.Term > last.Term {
			last = r.Lease
		}
		lease.Term, lease.Ceiling = max(lease.Term, r.Term, r.Position.LastTerm, r.Lease.Term), max(lease.Ceiling, r.Lease.Ceiling)
		if r.Mode != "" {
			lease.Mode, lease.Count = r.Mode, r.Count
		}
	}
	reports = slices.DeleteFunc(reports, func(r Report) bool { return r.Copying })
	if !ok || len(reports) == 0 {
		return lease, false
	}
	// Among equal logs the last primary is preferred, then a node that was started as one, then
	// one that may be promoted.
	rank := func(r Report) (n int) {
		for _, holds := range []bool{r.Node.ID == last.Holder, r.Mode != "", r.Self.Class != ha.Async} {
			if n *= 2; holds {
				n++
			}
		}
		return n
	}
	best := slices.MaxFunc(reports, func(a, b Report) int { return cmp.Or(a.Position.Compare(b.Position), cmp.Compare(rank(a), rank(b))) })
	if last.Mode != "" {
		lease.Mode, lease.Count = last.Mode, last.Count
	}
	// The sync set is empty: a standby re-enters it when it has caught up with the new primary.
	lease.Holder, lease.Incarnation, lease.Start = best.Node.ID, best.Self.Incarnation, best.Position
	lease.Term, lease.Founder, lease.TTL, lease.Lossy, lease.Forced = max(lease.Term, 1), last.Founder, last.TTL, last.Lossy, last.Forced
	p.leaders[s.ID] = best
	return lease, true
}
