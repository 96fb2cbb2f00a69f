// Package protocol holds the cluster's protocol version: the newest set of formats and messages
// that every node and router understands.
//
// Each process announces the highest version that it supports. The cluster's version rises to the
// lowest announcement and never falls. Code that writes a new format first checks the cluster's
// version, and a process below that version is refused. docs/format/README.md lists what each
// version permits. A cluster below Oldest is upgraded by a full stop.
package protocol

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Version numbers the formats and messages that the processes of a cluster share.
type Version int

// Each feature of this release that the previous one cannot read has a constant of its own, equal to Newest.
// The next release deletes them with their checks.
const (
	// IndexRebuilds adds helios.rebuild_index, helios.mark_rebuilt and helios.may_have_keys, for outdated indexes.
	IndexRebuilds Version = 22

	// ValueSums has all shards compare the entries of a global index by value, whatever their stored form.
	ValueSums Version = 22

	// Oldest is the version of the previous release, and the lowest with which this build shares a cluster.
	Oldest Version = 21
	// Newest is the highest version that this build supports.
	Newest Version = 22
)

// OldestRelease is the release whose version is Oldest.
const OldestRelease = "0.7.0"

// unannounced stands for the version of a node that has only registered, or is of release 0.1.0.
const unannounced Version = 1

// Key is where the control store keeps the Cluster.
const Key = "protocol"

// Kind is the role of a process in the cluster.
type Kind string

const (
	// Node counts until it is removed from its shard: it has data, so it must be able to return.
	Node Kind = "node"
	// Router is a router or a proxy. It counts until its announcement expires.
	Router Kind = "router"
)

// RouterExpiry is how long a router counts after it last renewed its announcement.
const RouterExpiry = time.Minute

// Process is the announcement of a node or router.
type Process struct {
	Kind     Kind      `json:"kind"`
	Protocol Version   `json:"protocol"`          // the highest that it supports
	Release  string    `json:"release,omitempty"` // of its binary, for operators
	Renewed  time.Time `json:"renewed,omitzero"`  // routers only, by their own clock
}

// Cluster is the version in force with all announcements. It is one document, so that a single
// compare-and-set orders the admission of an old process against a rise of the version.
type Cluster struct {
	Version   Version            `json:"version"`
	Processes map[string]Process `json:"processes"` // by node ID or router address
}

// TooOldError refuses a process that does not support the cluster's version.
type TooOldError struct{ Supported, Cluster Version }

func (e *TooOldError) Error() string {
	return fmt.Sprintf("the cluster uses protocol version %d, but this process supports only up to %d: "+
		"start it with a newer helios binary, and without a lower --max-protocol", e.Cluster, e.Supported)
}

// Admit returns a *TooOldError if a process that supports up to that version must not take part.
func (c Cluster) Admit(supported Version) error {
	if supported < c.Version {
		return &TooOldError{Supported: supported, Cluster: c.Version}
	}
	return nil
}

// Announce returns the cluster after a process has announced itself at time now. nodes are the IDs
// of all registered nodes: one without an announcement holds the version, and a node that is
// not among them no longer counts.
func (c Cluster) Announce(name string, p Process, nodes []string, now time.Time) (Cluster, error) {
	if err := c.Admit(p.Protocol); err != nil {
		return c, err
	}
	all := make(map[string]Process, len(c.Processes)+1)
	for _, id := range nodes {
		all[id] = Process{Kind: Node, Protocol: unannounced}
	}
	for other, known := range c.Processes {
		if known.Kind == Router && now.Sub(known.Renewed) < RouterExpiry || known.Kind == Node && slices.Contains(nodes, other) {
			all[other] = known
		}
	}
	if p.Kind == Router {
		p.Renewed = now
	}
	all[name] = p
	lowest := p.Protocol
	for _, other := range all {
		lowest = min(lowest, other.Protocol)
	}
	return Cluster{Version: max(c.Version, lowest, Oldest), Processes: all}, nil
}

// Equal reports whether two states have the same version and announcements.
func (c Cluster) Equal(other Cluster) bool {
	return c.Version == other.Version && maps.Equal(c.Processes, other.Processes)
}
