package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// The operators' orders about who is primary. They can be given to any node or router; the
// node that they concern carries them out.

// orderLimit bounds an order; a lease may have to run out first.
const orderLimit = 45 * time.Second

// drainUsual and drainMost are how long a switchover lets open transactions go on, unless told
// otherwise and at most: what comes meanwhile waits, and not for ever.
const (
	drainUsual = 5 * time.Second
	drainMost  = 20 * time.Second
)

// procedures are what operators CALL on a node of a shard. Routers and other nodes hand on
// orders that they have checked.
func (m *member) procedures() *admin.Procedures {
	observers := m.o.observers
	if m.o.inPrimary {
		observers = nil
	}
	return &admin.Procedures{
		Observers:  newObserverAdmin(m.o.world, m.o.store, observers, m.current.Load),
		Superuser:  func(info *session.Info) bool { return info.Login == shard.RouterRole || m.isSuperuser(info.User()) },
		Switchover: m.switchover, Failover: m.failover, Remove: m.remove, Verify: m.verify, Check: m.check,
	}
}

// switchover hands this node's role to a standby, or has the primary do so.
func (m *member) switchover(ctx context.Context, target string) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit)
	defer cancel()
	if here, err := m.isPrimary(ctx); err != nil {
		return err
	} else if !here {
		return tellPrimary(ctx, m.forward, m.o.shard, "switchover", target)
	}
	if target == "" {
		if target = m.successor(ctx, func(id string) bool { return m.fitness.admit(ctx, id) == nil }); target == "" {
			return types.Errorf("55000", "no standby is ready to be primary").
				WithHint("helios.cluster_nodes shows which standbys are in the sync set (column published) and their lag.")
		}
	} else if n, ok := nodeOf(m.current.Load(), target); !ok {
		return noNode(ctx, m.o.store, target)
	} else if err := m.forward.answersSQL(ctx, n); err != nil && m.published(target) {
		return types.Errorf("55000", "%s does not accept connections at %s, so clients could not reach it as primary", target, n.SQL).
			WithHint("Check that node, or name another standby: %v.", err)
	} else if m.published(target) {
		if err := m.fitness.admit(ctx, target); err != nil {
			return err
		}
	}
	err := m.ha.Switchover(ctx, target)
	if _, refused := errors.AsType[*ha.Refusal](err); refused && m.ha.Status().Failsafe && m.published(target) && !m.o.inPrimary {
		return types.Errorf("55000", "%s does not reach the control store, so it cannot hand its role over", m.o.id).
			WithHint("If a majority of the observers is up (%s), run helios failover %s.", strings.Join(m.o.observers, ", "), target)
	}
	return m.refusal(err)
}

// answersSQL asks a node that is to be primary for a sign of life where clients will come.
func (f *forwarder) answersSQL(ctx context.Context, n cluster.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, answerLimit, fmt.Errorf("no answer within %v", answerLimit))
	defer cancel()
	err := f.there(ctx, n.SQL)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// successor is the standby that has most of those that answer clients and are fit: one of class sync
// rather than another.
func (m *member) successor(ctx context.Context, fit func(id string) bool) string {
	standbys := slices.DeleteFunc(m.ha.Standbys(), func(s ha.StandbyStatus) bool {
		return s.State != "streaming" || !m.published(s.NodeID)
	})
	slices.SortFunc(standbys, func(a, b ha.StandbyStatus) int {
		return cmp.Or(-compareBool(a.SyncMode == ha.Sync, b.SyncMode == ha.Sync), cmp.Compare(a.LagBytes, b.LagBytes))
	})
	for _, s := range standbys {
		if n, ok := nodeOf(m.current.Load(), s.NodeID); ok && m.forward.answersSQL(ctx, n) == nil && fit(n.ID) {
			return s.NodeID
		}
	}
	return ""
}

// published reports whether a standby is among those that may take over.
func (m *member) published(id string) bool {
	return slices.ContainsFunc(m.ha.Lease().Members, func(x ha.Member) bool { return x.Node == id })
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// failover makes this standby primary, or hands the order to the node that is named. It answers
// before whoever handed it on gives up.
func (m *member) failover(ctx context.Context, node string, allowLoss bool) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit-answerLimit)
	defer cancel()
	if node != "" && node != m.o.id {
		n, ok := nodeOf(m.current.Load(), node)
		if !ok {
			return noNode(ctx, m.o.store, node)
		}
		return callAt(ctx, m.forward.shards, n.SQL, failoverCall(node, allowLoss))
	}
	if err := m.fitness.admitPromotion(ctx); err != nil {
		return err
	}
	for began, ousted := time.Now(), ""; ; {
		// A primary that alone has lost the control store cannot switch over, so it is replaced.
		primary, hears := m.ha.Hears(ctx) // it may have come back meanwhile
		stranded := m.ha.Status().Failsafe && answers(ctx, m.o.store)
		if stranded {
			ousted = primary
		}
		ousting := ousted != ""
		replaced := func() bool { return ousting && m.ha.Lease().Holder != ousted } // perhaps automatically
		if hears && !stranded && !replaced() {
			return types.Errorf("55000", "shard %d has a working primary, %s", m.o.shard, primary).
				WithHint("Run helios switchover %s, which loses nothing and fails no statement.", m.o.id)
		}
		err := m.ha.Promote(ctx, allowLoss)
		if outrun := ousting && lacksCommits(err) && !m.ha.Status().Failsafe; outrun || err != nil && replaced() {
			err = succession{m.ha, m.forward, m.current.Load(), m.o.shard, m.o.id, ousted}.run(ctx, allowLoss)
		}
		if err == nil && m.shard.WaitLeading(ctx) != nil { // else its client's next statement would look for the old primary
			return noPrimary(m.o.shard)
		}
		if s := m.ha.Status(); ctx.Err() != nil && s.Role == ha.Primary {
			return types.Errorf("55000", "%s was promoted, but no standby acknowledges its writes: it does not accept statements yet", s.NodeID).
				WithHint("Start one of its standbys. You do not need to repeat the command.")
		}
		var refused *ha.Refusal
		if !errors.As(err, &refused) {
			return err
		}
		// A node that has just started has not heard of its control store yet.
		early := refused.Reason == ha.StoreSilent && time.Since(began) < storeSilence
		bound := ousting && refused.Reason == ha.Opposed // other standbys have confirmed the primary for longer
		if !refused.Later && !early && !bound {
			return m.refusal(err)
		}
		if retry.Sleep(ctx, 500*time.Millisecond) != nil {
			return m.refusal(err)
		}
	}
}

// storeSilence is how long an order waits for a control store that says nothing.
const storeSilence = 5 * time.Second

// keptByPrimary is what to do where the control store was lost with the primary.
const keptByPrimary = "The control store ran inside the primary. If the primary is permanently lost, start this node with --ha-mode primary and without --ha-primary, then run helios failover --allow-data-loss."

// refusal words why an order was not obeyed, and what the operator can do.
func (m *member) refusal(err error) error {
	var refused *ha.Refusal
	if !errors.As(err, &refused) {
		return err
	}
	e := types.Errorf("55000", "%s", refused.Reason)
	if better, ok := strings.CutSuffix(refused.Reason, ha.HasMore); ok {
		return e.WithHint("Promote %s; a switchover from it then loses nothing. Or stop it, if its additional writes may be lost.", better)
	}
	if name, ok := strings.CutSuffix(refused.Reason, ha.Unpublished); ok {
		n, _ := nodeOf(m.current.Load(), name)
		return unpublished(e, n, m.ha.Lease().Mode)
	}
	switch refused.Reason {
	case ha.MayLoseWrites:
		return e.WithHint("Restart the old primary, or a standby that is further ahead. To continue without those writes, allow data loss: " +
			"--allow-data-loss, or allow_data_loss => true. helios.lost_writes lists them if the old primary comes back.")
	case ha.LeaseValid:
		return e.WithHint("The primary is still running. Use a switchover, which loses nothing, or stop the primary first.")
	case ha.TookTooLong:
		return e.WithHint("The standby did not catch up in time. helios.cluster_nodes shows its lag.")
	case ha.NeverLed:
		return e.WithHint("Allow data loss (--allow-data-loss, or allow_data_loss => true) to make this node its primary. " +
			"Then start the shard's other nodes as standbys of this one. Do not reuse the old control store.")
	case ha.OldStore:
		return e.WithHint("Start this node as a standby of the current primary. If there is none, allow data loss to continue from this node's data.")
	case ha.StoreSilent:
		if m.o.lodger {
			return e.WithHint(keptByPrimary)
		}
		return e.WithHint("A majority of the observers must be up: %s. If they have lost their data, run helios observer rebuild.", strings.Join(m.o.observers, ", "))
	}
	return e
}

// unpublished says why a standby is not among those that may take over.
func unpublished(e *types.Error, n cluster.Node, mode ha.Mode) error {
	switch {
	case n.Upstream != "":
		e.Message = n.ID + " follows " + n.Upstream + ", not the primary: it cannot take over"
		return e.WithHint("Start it again without --ha-upstream, or name another standby.")
	case n.Class == string(ha.Async) && mode != ha.Async:
		e.Message = n.ID + " is an asynchronous standby: it may lack acknowledged writes, and cannot take over"
		return e.WithHint("Start it again with --ha-sync-mode semi-sync or sync, or name another standby.")
	}
	return e.WithHint("It is down or still catching up. helios.cluster_nodes shows which standbys are in the sync set (column published).")
}

// switchover has a shard's primary hand over.
func (f *front) switchover(ctx context.Context, target string) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit)
	defer cancel()
	id, err := f.shardOf(ctx, target)
	if err != nil {
		return err
	}
	return tellPrimary(ctx, f.peers, id, "switchover", target)
}

// failover has a standby take over, the best if none is named.
func (f *front) failover(ctx context.Context, node string, allowLoss bool) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit)
	defer cancel()
	id, err := f.shardOf(ctx, node)
	if err != nil {
		return err
	}
	if node == "" {
		if node = f.heir(ctx, id, allowLoss); node == "" {
			return types.Errorf("55000", "no standby of shard %d is reachable", id)
		}
	}
	n, ok := nodeOf(f.current.Load(), node)
	if !ok {
		return noNode(ctx, f.o.store, node)
	}
	return callAt(ctx, f.peers.shards, n.SQL, failoverCall(node, allowLoss))
}

// standing is what speaks for a standby when a new primary is sought.
type standing struct {
	node      string
	published bool
	term      int64 // of its log's last record
	flush     int64
}

// compare puts published ones first, and only then looks at the log. With allowLoss the log decides,
// as it does in the election then: whoever has less than another one that answers is refused.
func (a standing) compare(b standing, allowLoss bool) int {
	published, term, flush := compareBool(a.published, b.published), cmp.Compare(a.term, b.term), cmp.Compare(a.flush, b.flush)
	if allowLoss {
		return cmp.Or(term, flush, published)
	}
	return cmp.Or(published, term, flush)
}

// heir is the best of the standbys that answer.
func (f *front) heir(ctx context.Context, id cluster.ShardID, allowLoss bool) string {
	s, _ := f.current.Load().Shard(id)
	var best standing
	var bestHealthy bool
	for _, n := range s.Nodes {
		wait, cancel := context.WithTimeout(ctx, checkLimit)
		rows, err := f.ask(wait, n.SQL, "SELECT published, coalesce(log_term, 0), w.flush_lsn, state "+
			"FROM helios.cluster_nodes n JOIN helios.wal_stats w USING (node_id) WHERE role = 'standby' AND node_id = "+sql.QuoteLiteral(n.ID))
		cancel()
		if err != nil || len(rows) != 1 || rows[0][0].IsNull() {
			continue
		}
		x := standing{n.ID, rows[0][0].AsBool(), rows[0][1].AsInt(), rows[0][2].AsInt()}
		if healthy := rows[0][3].AsText() != damaged; best.node == "" || cmp.Or(x.compare(best, allowLoss), compareBool(healthy, bestHealthy)) > 0 {
			best, bestHealthy = x, healthy
		}
	}
	return best.node
}

// shardOf is the shard that an order concerns.
func (f *front) shardOf(ctx context.Context, node string) (cluster.ShardID, error) {
	m := f.current.Load()
	if node == "" {
		if len(m.Shards) != 1 {
			return cluster.None, types.Errorf("22023", "the cluster has %d shards: name the node that shall be primary", len(m.Shards))
		}
		return m.Shards[0].ID, nil
	}
	_, id, ok := m.Node(node)
	if !ok {
		return cluster.None, noNode(ctx, f.o.store, node)
	}
	return id, nil
}

func nodeOf(m *cluster.Map, id string) (cluster.Node, bool) {
	if m == nil {
		return cluster.Node{}, false
	}
	n, _, ok := m.Node(id)
	return n, ok
}

// noNode refuses an order about what is no node of a shard: an observer, or nobody.
func noNode(ctx context.Context, store consensus.Store, id string) error {
	if n, rev, err := consensus.Nodes(store).At(id).Load(ctx); err == nil && rev != 0 && n.Shard == cluster.None {
		return types.Errorf("42809", "%s is an observer: it has no data, cannot be primary and belongs to no shard", id).
			WithHint("Name a standby. The set of observers is fixed when the cluster is initialized, and a majority of them must be running.")
	}
	return types.Errorf("42704", "node \"%s\" does not exist", id).WithHint("SELECT node_id FROM helios.cluster_nodes lists them.")
}

// tellPrimary gives an order about a node to the primary of its shard.
func tellPrimary(ctx context.Context, peers *forwarder, id cluster.ShardID, procedure, node string) error {
	return peers.atPrimary(ctx, id, func(c *remote.Conn) error {
		_, err := c.Run(ctx, remote.Statement{SQL: "CALL helios." + procedure + "(" + sql.QuoteLiteral(node) + ")", Once: true})
		return err
	})
}

func failoverCall(node string, allowLoss bool) remote.Statement {
	loss := "false"
	if allowLoss {
		loss = "true"
	}
	return remote.Statement{SQL: "CALL helios.failover(" + sql.QuoteLiteral(node) + ", " + loss + ")", Once: true}
}

// answerLimit is how long an order waits for a primary: a map that was just changed has to get
// around, but the order must not outlast its client.
const answerLimit = 5 * time.Second

// atPrimary gives an order to a shard's primary: 55000 if none answers. One that were obeyed
// later, when its client has gone, might undo what was ordered since.
func (f *forwarder) atPrimary(ctx context.Context, id cluster.ShardID, order func(*remote.Conn) error) error {
	limited, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	conn, err := f.prompt.GetMore(limited, id, remote.Primary)
	if err == nil {
		defer conn.Release()
		err = conn.Ping(limited) // a process that stands still would obey when it goes on
	}
	switch code := types.CodeOf(err); {
	case err == nil:
		return order(conn)
	case ctx.Err() == nil && (limited.Err() != nil || strings.HasPrefix(code, "57P") || strings.HasPrefix(code, "08")):
		return noPrimary(id)
	}
	return err
}

// noPrimary is no 57P03, which has a router try again.
func noPrimary(id cluster.ShardID) error {
	return types.Errorf("55000", "shard %d has no reachable primary", id).
		WithHint("Restart the primary, or promote a standby: helios failover, or CALL helios.failover().")
}

// isPrimary tells whether this node is its shard's primary. While the map says so and it is not,
// it waits for one of both to change: 55000 in the end.
func (m *member) isPrimary(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	for {
		if _, leading := m.shard.Leading(); leading {
			return true, nil
		}
		if current := m.current.Load(); current != nil {
			if s, _ := current.Shard(m.o.shard); s.Primary != m.o.id {
				return false, nil
			}
		}
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			return false, noPrimary(m.o.shard)
		}
	}
}

func callAt(ctx context.Context, shards *remote.Shards, addr string, call remote.Statement) error {
	c, err := shards.At(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Release()
	_, err = c.Run(ctx, call)
	return err
}
