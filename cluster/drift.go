package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// source says where a cluster file states what.
type source struct {
	name  string
	lines map[string]int    // path of a key to its line
	paths map[string]string // shardName or nodeName to the path of its entry
}

func shardName(id ShardID) string { return fmt.Sprintf("shard %d", id) }
func nodeName(id string) string   { return "node " + id }

// Differences lists, in the order of lines, what a parsed file states otherwise than a cluster's map has
// it. The file only founds a cluster, so these settings are without effect. Keys that the file leaves
// out are not compared, nor are shards if it has none.
func (f *File) Differences(m *Map) []*FileError {
	d := drift{source: f.source}
	if f.Slots != m.SlotCount() {
		d.add("slots", "the file says %d, the cluster has %d", f.Slots, m.SlotCount())
	}
	for _, s := range f.Shards {
		if running, ok := m.Shard(s.ID); ok {
			d.shard(s, running)
		} else {
			d.add(d.paths[shardName(s.ID)]+".id", "the cluster has no shard %d: add it with helios reshard, or delete the entry", s.ID)
		}
	}
	for _, running := range m.Shards {
		if running.State != Dead && !slices.ContainsFunc(f.Shards, func(s Shard) bool { return s.ID == running.ID }) {
			d.add("shards", "the cluster has a shard %d, which the file lacks", running.ID)
		}
	}
	slices.SortStableFunc(d.found, func(a, b *FileError) int { return a.Line - b.Line })
	return d.found
}

// drift gathers the differences between a file and a map.
type drift struct {
	source
	found []*FileError
}

// add notes a difference at a key, if the file has that key.
func (d *drift) add(key, format string, args ...any) {
	if line, stated := d.lines[key]; stated {
		d.found = append(d.found, &FileError{d.name, line, key, fmt.Sprintf(format, args...)})
	}
}

func (d *drift) shard(s, running Shard) {
	path := d.paths[shardName(s.ID)]
	if s.Weight != running.Weight {
		d.add(path+".weight", "the file says %d, shard %d has %d", s.Weight, s.ID, running.Weight)
	}
	if s.Zone != running.Zone {
		d.add(path+".zone", "the file says %q, shard %d has %q", s.Zone, s.ID, running.Zone)
	}
	for _, n := range s.Nodes {
		path := d.paths[nodeName(n.ID)]
		there, ok := running.Node(n.ID)
		if !ok {
			d.add(path+".id", "shard %d has no node %s", s.ID, n.ID)
			continue
		}
		if !sameAddr(n.SQL, there.SQL) {
			d.add(path+".sql", "the file says %s, node %s is at %q", n.SQL, n.ID, there.SQL)
		}
		if !sameAddr(n.Native, there.Native) {
			d.add(path+".native", "the file says %s, node %s is at %q", n.Native, n.ID, there.Native)
		}
	}
	for _, there := range running.Nodes {
		if _, ok := s.Node(there.ID); !ok {
			d.add(path+".nodes", "shard %d has a node %s, which the file lacks", s.ID, there.ID)
		}
	}
}

// sameAddr compares two addresses without asking DNS.
func sameAddr(a, b string) bool {
	plain := func(addr string) string {
		if port, ok := strings.CutPrefix(strings.ToLower(addr), "localhost:"); ok {
			return "127.0.0.1:" + port
		}
		return strings.ToLower(addr)
	}
	return plain(a) == plain(b)
}
