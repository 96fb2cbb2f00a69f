// Package protocol holds the cluster's protocol version: the newest set of formats and messages
// that every node and router understands.
//
// Each process announces the highest version that it supports. The cluster's version rises to the
// lowest announcement and never falls. Code that writes a new format first checks the cluster's
// version, and a process below that version is refused. docs/format/README.md lists what each
// version permits.
package protocol

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Version numbers the formats and messages that the processes of a cluster share.
type Version int

const (
	// Unannounced is the version of release b9ead5c, whose processes announce nothing.
	Unannounced Version = 1
	// Announced adds announcements and format numbers in the control store. A build cannot be
	// limited to less.
	Announced Version = 2
	// PagedMap stores the owners of cells and ranges in pages beside the cluster map.
	PagedMap Version = 3
	// Elastic adds the removal of shards, weights, rebalancing, and the pausing and throttling of jobs.
	Elastic Version = 4
	// Extensible adds pins and the change stream, functions, triggers, inverted indexes and the
	// types of text search and extensions.
	Extensible Version = 5
	// Migration adds catalog imports, and placement by a vector column without dimensions.
	Migration Version = 6
	// Replication adds subscriptions, branches and regions.
	Replication Version = 7
	// BulkIndex adds index entries that are logged before their definition commits, and the
	// fingerprints of a branch's functions and views.
	BulkIndex Version = 8
	// Rehash adds tables that stay in one slot when a standalone server is converted, and the
	// placement step that spreads them.
	Rehash Version = 9
	// OutOfLine adds store format 3, which a base backup passes from node to node, and the distance
	// bound of a vector search.
	OutOfLine Version = 10
	// Identity adds catalog fields and change stream marks that keep the identity of tables, rows,
	// functions and privileges apart from their names and storage.
	Identity Version = 11
	// Serializable adds serializable transactions, the modes of table locks, collations, and the
	// catalog fields of aggregates, exclusion constraints and further types.
	Serializable Version = 12
	// Staged adds the staged commit: its GIDs, and the votes of its members.
	Staged Version = 13
	// CollationVersions adds version 2 of the collations whose order was wrong, and their refresh.
	CollationVersions Version = 14
	// SearchLimits adds the quota of a search, and the report of the rows that its filter has rejected.
	SearchLimits Version = 14
	// BalancedReads adds reads from standbys at a snapshot that they have confirmed.
	BalancedReads Version = 14
	// ListBlocks adds the blocks in which vector lists are stored.
	ListBlocks Version = 14
	// RangeIndexes adds indexes of ranges, and locks of their spans.
	RangeIndexes Version = 14
	// StoredExpressions adds helios.stored, and unique indexes that compare by language.
	StoredExpressions Version = 14
	// UsedRelations adds the list of the relations that a statement uses.
	UsedRelations Version = 14
	// Groups adds automatic placement: groups of tables, relayed statements, and changes that yield to DDL.
	Groups Version = 14
	// Repair adds the calls of repairs and of a shard's restore, the rebuilding of global indexes by
	// REINDEX, and the digests in the global indexes of tables that are placed by zone.
	Repair Version = 14

	// ParallelMoves adds reshard jobs whose moves run side by side, at rates that follow the shards' clients.
	ParallelMoves Version = 15
	// RewriteMarks adds the catalog field by which a restore finds that a table was converted or truncated.
	RewriteMarks Version = 15
	// ManagedPlacement adds the option helios.managed, the candidates of placement decisions, and the
	// requests for recorded statements.
	ManagedPlacement Version = 15
	// TrainedCopies adds idle shadows, and cells that are stored by the transaction that places a table by vector.
	TrainedCopies Version = 15
	// Detours adds the connections that a third process carries around a cut link.
	Detours Version = 15
	// BackgroundLabels adds the label of background requests to the statement context, and helios.await_turn.
	BackgroundLabels Version = 16
	// FilterOrders adds the setting helios.vector_orders, which routers forward to shards.
	FilterOrders Version = 16

	// PlacementEvidence adds the counts of changed values to recorded statements, and placement decisions that wait
	// for statements.
	PlacementEvidence Version = 16

	// Dependencies has DROP and RENAME follow the catalog's dependency graph.
	Dependencies Version = 16

	// Events adds the events by which a replication slot delivers each change in order, and logical messages.
	Events Version = 17
	// Patches adds the updates that refer to their unchanged vectors, in the log and in store format 4.
	Patches Version = 17
	// Rechecks adds the runs of an UPDATE or DELETE that hold their rows, and the marks of rows that updates move.
	Rechecks Version = 17
	// CopiedHorizons adds the meta row in which the target of a move keeps the garbage horizon of its source.
	CopiedHorizons Version = 17

	// DeferredRows adds the rivals of a search, and the report of the rows that they have beaten.
	DeferredRows Version = 18

	// KeptLocks adds the rollback to a savepoint that keeps the locks.
	KeptLocks Version = 19

	// KeptSnapshots adds helios.refresh_held, after which a statement runs again at its snapshot.
	KeptSnapshots Version = 20

	// Oldest is the version of the previous release, and the lowest with which this build shares a cluster.
	Oldest Version = 20
	// Newest is the highest version that this build supports.
	Newest Version = 21
)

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
// of all registered nodes: one without an announcement counts as Unannounced, and a node that is
// not among them no longer counts.
func (c Cluster) Announce(name string, p Process, nodes []string, now time.Time) (Cluster, error) {
	if err := c.Admit(p.Protocol); err != nil {
		return c, err
	}
	all := make(map[string]Process, len(c.Processes)+1)
	for _, id := range nodes {
		all[id] = Process{Kind: Node, Protocol: Unannounced}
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
	return Cluster{Version: max(c.Version, lowest), Processes: all}, nil
}

// Equal reports whether two states have the same version and announcements.
func (c Cluster) Equal(other Cluster) bool {
	return c.Version == other.Version && maps.Equal(c.Processes, other.Processes)
}
