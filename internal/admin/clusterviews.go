package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// askLimit is how long a router waits for a node before it shows it as down.
const askLimit = time.Second

// ClusterViews are the views as a router or proxy answers them: the rows of all nodes of
// all shards. The fields are set once, before the first call; the methods may be called by
// many goroutines at once.
type ClusterViews struct {
	Map     func() *cluster.Map
	Nodes   func(ctx context.Context) ([]consensus.Node, error) // registered; nil: those of the map are all
	Jobs    func(ctx context.Context) ([]reshard.Job, error)    // nil: there are none
	Store   consensus.Store                                     // for protocol versions; nil: none are shown
	Catalog func() *catalog.Catalog                             // for names of tables; nil: numbers

	// Ask runs a query on the node at an SQL address and gives all its rows, as values of
	// the columns' types. It returns when ctx ends.
	Ask func(ctx context.Context, sqlAddr, sql string) ([]types.Row, error)
	// Observer asks the observer at an address for a sign of life until ctx ends; nil: none is asked.
	Observer func(ctx context.Context, addr string) error

	State   func(node string) string // a health check's word, see Up; nil: nobody watches the nodes
	Traffic func() Traffic           // counters of this router; nil: none
	Cells   func(ctx context.Context) (map[router.Cell]router.CellStats, error)
	Started time.Time

	registered atomic.Pointer[[]consensus.Node] // as Nodes gave them last
}

// What a health check says of a node. Any other word is why one that answers cannot serve.
const (
	Up     = "up"
	Down   = down
	Behind = "behind" // too far for reads that another node can have
)

// Rows gives the rows of a view; ok is false for relations that are not of this package. A
// node that does not answer within a second has its row in pg_replication_status and
// helios.cluster_nodes as the map knows it, state down, and none elsewhere.
func (v *ClusterViews) Rows(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error) {
	def := byOID[rel.OID]
	if def == nil {
		return nil, false, nil
	}
	switch m := v.Map(); {
	case def.name == statementHistory && info != nil:
		rows = statementHistoryRows(info)
	case def.name == shardTraffic && info != nil && m != nil:
		rows = v.shardTrafficRows(ctx, info, m)
	case def.name == ranges && info != nil && m != nil && v.Catalog != nil: // bounds are data of their database
		rows = rangeRows(m, v.Catalog().In(info.DatabaseOID))
	case def.name == vectorRecall && info != nil && v.Catalog != nil:
		rows = info.RecallRows(v.Catalog())
	case def.name == tables && info != nil && v.Catalog != nil:
		rows = tableRows(v.Catalog().In(info.DatabaseOID))
	case def.name == tenantLoad && v.Catalog == nil: // nobody's privileges are known
	case isRepairView(def.name) && v.Catalog != nil:
		rows, err = repairRows(ctx, def.name, v.Store, m, v.Catalog(), info)
	case def.name == createIndex && info != nil:
		rows, err = v.rows(ctx, def)
		rows = append(rows, info.IndexBuildRows()...)
	default:
		if rows, err = v.rows(ctx, def); v.Catalog != nil {
			rows = visibleRows(def, rows, v.Catalog(), info)
		}
	}
	return rows, true, err
}

func (v *ClusterViews) rows(ctx context.Context, def *view) ([]types.Row, error) {
	m := v.Map()
	if m == nil {
		return nil, types.Errorf("57P03", "this router has not received the cluster map yet").
			WithHint("The router cannot reach the control store. Its log gives the reason.")
	}
	switch def.name {
	case placementDecisions:
		return decisionRows(ctx, v.Store)
	case protocolVersions:
		return protocolRows(ctx, v.Store)
	case replicationStatus, replicationStandbys, replicationPrimary, replicationMetrics, clusterNodes, walStats, failoverHistory,
		lostWrites, vectorIndexes, vectorOrders, createIndex, replicationSlots, baseCopies, disks, oldestSnapshots, tenantLoad:
	default:
		var cat *catalog.Catalog
		if v.Catalog != nil {
			cat = v.Catalog()
		}
		if def.name == cells && v.Cells != nil {
			stats, err := v.Cells(ctx)
			return cellRows(m, cat, stats, movesUnderWay(ctx, v.Jobs)), err
		}
		return sharedRows(ctx, def.name, m, cat, v.Jobs)
	}
	nodes, err := v.known(ctx, m)
	if err != nil {
		return nil, err
	}
	return merge(def.name, nodes, v.askAll(ctx, def, nodes)), nil
}

// known lists the nodes of the map and those that are registered. While the control store does not
// answer these are the ones that were read last: the observers, which keep it, are among them.
func (v *ClusterViews) known(ctx context.Context, m *cluster.Map) ([]nodeInfo, error) {
	if v.Nodes == nil {
		return describeMap(m, nil), nil
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	registered, err := v.Nodes(ctx)
	last := v.registered.Load()
	switch {
	case err == nil:
		v.registered.Store(&registered)
	case last != nil:
		registered = *last
	case ctx.Err() == nil:
		return nil, types.Errorf("58000", "the registered nodes could not be read from the control store: %w", err)
	}
	return describeMap(m, registered), nil
}

// Follow reads now and then who is registered, until ctx ends, so that it is known when the control
// store does not answer.
func (v *ClusterViews) Follow(ctx context.Context) {
	for {
		v.known(ctx, nil) //nolint:errcheck // the next time, then
		select {
		case <-time.After(followEvery):
		case <-ctx.Done():
			return
		}
	}
}

// followEvery is how often Follow reads.
const followEvery = 30 * time.Second

// answer is what one node said; err tells why it said nothing.
type answer struct {
	rows   []types.Row
	copied []types.Row // of helios.cluster_nodes: standbys that it gives a first copy, which answer no SQL yet
	err    error
}

// askAll asks the nodes that serve a shard, all at once, and observers whether they are there. Routers
// are left out: they would ask everybody in turn.
func (v *ClusterViews) askAll(ctx context.Context, def *view, nodes []nodeInfo) []answer {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	answers := make([]answer, len(nodes))
	var asked sync.WaitGroup
	for i, n := range nodes {
		switch {
		case n.role == "observer" && def.name == clusterNodes && v.Observer != nil:
			asked.Go(func() { answers[i].err = v.Observer(ctx, n.native) })
		case n.shard != cluster.None && n.sql != "":
			asked.Go(func() { answers[i] = v.ask(ctx, def, n) })
		}
	}
	asked.Wait()
	return answers
}

func (v *ClusterViews) ask(ctx context.Context, def *view, n nodeInfo) answer {
	where := ""
	if def.name == clusterNodes {
		where = " WHERE node_id = " + sql.QuoteLiteral(n.id) + " OR state = '" + copying + "'"
	}
	rows, err := v.Ask(ctx, n.sql, def.query(where))
	if err != nil {
		return answer{err: err}
	}
	width := len(def.cols())
	for _, row := range rows {
		if len(row) != width {
			return answer{err: fmt.Errorf("node %s: %d columns of %s instead of %d", n.id, len(row), def.name, width)}
		}
	}
	if def.name != clusterNodes {
		return answer{rows: rows}
	}
	var a answer
	for _, row := range rows {
		if row[0].AsText() == n.id {
			a.rows = append(a.rows, row)
		} else {
			a.copied = append(a.copied, row)
		}
	}
	return a
}

// merge makes one view of what all nodes answered, in the order of the nodes.
func merge(name string, nodes []nodeInfo, answers []answer) []types.Row {
	var rows []types.Row
	for i, n := range nodes {
		a := answers[i]
		silent := n.shard != cluster.None && len(a.rows) == 0
		if silent && succeeded(name, n, nodes, answers) {
			n.role, n.term = "standby", 0
		}
		switch {
		case name == replicationStatus && (silent || n.role == "observer"):
			rows = append(rows, n.statusRow())
		case name == clusterNodes && silent:
			rows = append(rows, n.silentRow(answers))
		case name == clusterNodes && n.shard == cluster.None:
			if a.err != nil {
				n.state = down
			}
			rows = append(rows, n.row())
		default:
			rows = append(rows, a.rows...)
		}
	}
	if name == failoverHistory {
		return onceEach(rows)
	}
	return rows
}

// silentRow is the row of a node that does not answer: what another one says that copies its rows
// to it, or that it is down.
func (n nodeInfo) silentRow(answers []answer) types.Row {
	for _, a := range answers {
		for _, row := range a.copied {
			if row[0].AsText() == n.id {
				return row
			}
		}
	}
	n.state, n.leader = down, false
	return n.row()
}

// succeeded tells whether another node of a node's shard says that it is primary: the map hears
// of a failover later.
func succeeded(name string, n nodeInfo, nodes []nodeInfo, answers []answer) bool {
	role, told := map[string]int{replicationStatus: 1, clusterNodes: 2}[name]
	for i, other := range nodes {
		if rows := answers[i].rows; told && other.shard == n.shard && len(rows) > 0 && rows[0][role].AsText() == "primary" {
			return true
		}
	}
	return false
}

// onceEach leaves one row for each shard and term: every node of a shard knows of all its
// failovers.
func onceEach(rows []types.Row) []types.Row {
	const at, shard, term = 0, 1, 2
	slices.SortStableFunc(rows, func(a, b types.Row) int {
		return cmp.Or(types.Compare(a[shard], b[shard]), types.Compare(a[term], b[term]), types.Compare(a[at], b[at]))
	})
	rows = slices.CompactFunc(rows, func(a, b types.Row) bool {
		return types.Equal(a[shard], b[shard]) && types.Equal(a[term], b[term])
	})
	slices.SortStableFunc(rows, func(a, b types.Row) int { return types.Compare(a[at], b[at]) })
	return rows
}
