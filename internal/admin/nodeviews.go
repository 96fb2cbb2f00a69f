package admin

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// Replication is what a node of a shard tells about it; *ha.Node is one.
type Replication interface {
	Status() ha.Status
	Standbys() []ha.StandbyStatus
	Primary() (row ha.PrimaryStatus, ok bool)
	Metrics() ha.Metrics
	Lease() ha.Lease
	Slots() []ha.Slot
	BaseCopies() []ha.BaseCopy
}

// NodeViews are the views as one node of a shard answers them. The fields are set once,
// before the first call; the methods may be called by many goroutines at once.
type NodeViews struct {
	ID                string
	Shard             cluster.ShardID
	SQL, Native, HTTP string // addresses, host:port; empty where nothing is served
	Started           time.Time

	HA    Replication                                          // nil: a standalone node
	DB    *shard.Shard                                         // nil: log positions come from HA alone
	Terms func() ([]shard.TermStart, error)                    // nil: there were no failovers
	Lost  func(ctx context.Context) ([]shard.LostWrite, error) // nil: none took anything back
	Peers *ClusterViews                                        // of the shard's nodes, for what only one of them has; nil: there are no others

	Map  func() *cluster.Map                              // nil, or giving nil: no cluster
	Jobs func(ctx context.Context) ([]reshard.Job, error) // nil: there are none

	Store consensus.Store // for protocol versions; nil: a standalone node

	// Problem returns the state of a primary that should hand its role over, or "". It may be nil.
	Problem func() string
	// Files says whether the node's files are damaged, and when they were checked. It may be nil.
	Files *integrity.Monitor
}

// Rows gives the rows of a view; ok is false for relations that are not of this package.
func (v *NodeViews) Rows(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error) {
	def := byOID[rel.OID]
	if def == nil {
		return nil, false, nil
	}
	if def.name == statementHistory && info != nil {
		return statementHistoryRows(info), true, nil
	}
	if def.name == vectorRecall && info != nil && v.catalog() != nil {
		return info.RecallRows(v.catalog()), true, nil
	}
	if def.name == tables && info != nil && v.catalog() != nil {
		return tableRows(v.catalog().In(info.DatabaseOID)), true, nil
	}
	if isRepairView(def.name) {
		rows, err = repairRows(ctx, def.name, v.Store, v.clusterMap(), v.catalog(), info)
		return rows, true, err
	}
	// Lost writes lie on the disk of the primary that had them. Who asks for a router, or for
	// another node, asks everybody.
	if def.name == lostWrites && v.Peers != nil && info.Login != shard.RouterRole && v.Peers.Map() != nil {
		rows, err = v.Peers.rows(ctx, def)
		return rows, true, err
	}
	rows, err = v.rows(ctx, def.name)
	return visibleRows(def, rows, v.catalog(), info), true, err
}

func (v *NodeViews) rows(ctx context.Context, name string) ([]types.Row, error) {
	switch name {
	case replicationStatus:
		return []types.Row{statusRow(v.read())}, nil
	case replicationStandbys:
		return standbyRows(v.read()), nil
	case replicationPrimary:
		return primaryRows(v.read()), nil
	case replicationMetrics:
		return []types.Row{metricsRow(v.read())}, nil
	case clusterNodes:
		return nodeRows(describeFromNode(v.clusterMap(), v.read())), nil
	case placementDecisions:
		return decisionRows(ctx, v.Store)
	case protocolVersions:
		return protocolRows(ctx, v.Store)
	case disks:
		return diskRows(v.read()), nil
	case walStats:
		return []types.Row{walRow(v.read())}, nil
	case oldestSnapshots:
		return oldestSnapshotRows(v.read()), nil
	case failoverHistory:
		if v.Terms == nil {
			return nil, nil
		}
		terms, err := v.Terms()
		if err != nil {
			return nil, err
		}
		return historyRows(v.Shard, terms)
	case lostWrites:
		if v.Lost == nil {
			return nil, nil
		}
		writes, err := v.Lost(ctx)
		if err != nil {
			return nil, err
		}
		return lostRows(v.ID, v.Shard, writes)
	case vectorIndexes:
		return v.vectorRows(), nil
	case tenantLoad:
		return tenantLoadRows(v), nil
	case vectorOrders:
		return vectorOrderRows(v), nil
	case createIndex:
		return v.buildRows(), nil
	case replicationSlots:
		if v.HA == nil {
			return nil, nil
		}
		return replicationSlotRows(v.HA.Slots()), nil
	case baseCopies:
		if v.HA == nil {
			return nil, nil
		}
		return baseCopyRows(v.Shard, v.HA.BaseCopies()), nil
	}
	return sharedRows(ctx, name, v.clusterMap(), v.catalog(), v.Jobs)
}

// diskRows is the row of helios.disks. A node that does not watch its free space has none.
func diskRows(r reading) []types.Row {
	if r.stats.DiskTotal == 0 {
		return nil
	}
	return []types.Row{{types.Text(r.id), types.Int(int64(r.shard)), types.Int(r.stats.DiskFree), types.Int(r.stats.DiskTotal)}}
}

// sharedRows are the views that a node and a router answer alike: from map and jobs.
func sharedRows(ctx context.Context, name string, m *cluster.Map, cat *catalog.Catalog,
	load func(context.Context) ([]reshard.Job, error),
) ([]types.Row, error) {
	switch name {
	case shards:
		return shardRows(m), nil
	case slots:
		return slotRows(m, movesUnderWay(ctx, load)), nil
	case cells:
		return cellRows(m, cat, nil, movesUnderWay(ctx, load)), nil
	case ranges:
		return rangeRows(m, cat), nil
	case tables: // without a session there is no database
		return nil, nil
	case links, backgroundWork: // package node provides the rows, where there are any
		return nil, nil
	case placementChanges:
		return changeRows(cat), nil
	case groups:
		return groupRows(m, cat), nil
	case unreviewedDefaults:
		return unreviewedDefaultRows(cat), nil
	}
	if load == nil {
		return nil, nil
	}
	jobs, err := load(ctx)
	if err != nil {
		return nil, types.Errorf("58000", "the reshard jobs could not be read from the control store: %w", err)
	}
	if name == reshardJobs {
		return jobRows(jobs), nil
	}
	return moveRows(jobs), nil
}

func (v *NodeViews) clusterMap() *cluster.Map {
	if v.Map == nil {
		return nil
	}
	return v.Map()
}

func (v *NodeViews) catalog() *catalog.Catalog {
	if v.DB == nil {
		return nil
	}
	return v.DB.Catalog()
}

// reading is what a node's parts told at one moment. All rows about a node are functions
// of it.
type reading struct {
	id                string
	shard             cluster.ShardID
	sql, native, http string
	uptime            time.Duration
	role              string // primary, standby, standalone
	status            ha.Status
	standbys          []ha.StandbyStatus
	primary           *ha.PrimaryStatus // nil on a primary
	lease             ha.Lease
	metrics           ha.Metrics
	stats             shard.Stats
	problem           string // of a primary: why it should not be one
	bare              bool   // there is no catalog yet: no SQL is answered
	idle              bool   // it leads no term that has begun: it takes no writes

	damaged                 bool
	checkAge, checkInterval time.Duration // of the file check
}

// read asks the parts. A standalone node has no replication: its positions are the log's
// own, and what is flushed is committed.
func (v *NodeViews) read() reading {
	r := reading{id: v.ID, shard: v.Shard, sql: v.SQL, native: v.Native, http: v.HTTP, uptime: time.Since(v.Started)}
	r.damaged = v.Files.Damaged()
	r.checkAge, r.checkInterval = v.Files.CheckAge()
	if v.DB != nil {
		r.stats, r.bare = v.DB.Stats(), v.DB.Catalog() == nil
		_, leading := v.DB.Leading()
		r.idle = !leading
	}
	if v.HA != nil {
		r.status, r.standbys, r.metrics, r.lease = v.HA.Status(), v.HA.Standbys(), v.HA.Metrics(), v.HA.Lease()
		if p, ok := v.HA.Primary(); ok {
			r.primary = &p
		} else if v.Problem != nil {
			r.problem = v.Problem()
		}
		r.role = roleName(r.status.Role)
		return r
	}
	r.role = "standalone"
	r.status = ha.Status{NodeID: v.ID, SyncMode: ha.Async, StandbyCount: -1, LeaseValid: true, Primary: v.ID, ReplicationPort: portOf(v.Native)}
	r.metrics = ha.Metrics{WALWrites: r.stats.Log.Records, WALBytesWritten: r.stats.Log.Bytes}
	if v.DB != nil {
		term, leading := v.DB.Leading()
		r.status.Term, r.status.IsReadOnly = term, !leading
		r.status.CurrentLSN, r.status.Flush = v.DB.Log().End(), v.DB.Log().Flushed()
		r.status.Commit, r.status.Apply = r.status.Flush, v.DB.Applied()
	}
	return r
}

// roleName is the role as the views know it: a candidate is still a standby, and so is a
// node that has given its role away.
func roleName(role ha.Role) string {
	if role == ha.Primary {
		return "primary"
	}
	return "standby"
}

// portOf is the port of host:port, 0 if there is none.
func portOf(address string) int {
	_, digits, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}
	port, err := strconv.Atoi(digits)
	if err != nil {
		return 0
	}
	return port
}
