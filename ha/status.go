package ha

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// Status is one row of pg_replication_status: this node.
type Status struct {
	NodeID          string
	Role            Role
	SyncMode        Mode // primary: the rule in force; standby: its class
	ListenAddress   string
	ReplicationPort int
	CurrentLSN      wal.LSN
	IsReadOnly      bool
	StandbyCount    int // connected; -1 unless primary
	Uptime          time.Duration

	Term       uint32
	LogTerm    uint32 // of the last record on disk
	Commit     wal.LSN
	Flush      wal.LSN
	Apply      wal.LSN
	Degraded   bool
	LeaseValid bool
	Copying    bool // the node's rows are invalid until a base backup replaces them
	Primary    string
	Failsafe   bool // the primary does not renew its lease, and relies on its standbys' confirmations
}

// StandbyStatus is one row of pg_replication_standbys.
type StandbyStatus struct {
	NodeID        string
	Address       string
	SyncMode      Mode
	State         string // connecting, copying, catching_up, synced, streaming, disconnected
	CurrentLSN    wal.LSN
	FlushLSN      wal.LSN
	ApplyLSN      wal.LSN
	LagBytes      uint64        // committed and not applied there
	Lag           time.Duration // age of the oldest such record, 0 if there is none
	ConnectedAt   time.Time     // zero: not connected
	LastHeartbeat time.Time     // zero: never
}

// PrimaryStatus is the row of pg_replication_primary on a standby.
type PrimaryStatus struct {
	NodeID        string
	Address       string
	State         string // disconnected, connecting, connected, streaming, error
	PrimaryLSN    wal.LSN
	LocalLSN      wal.LSN
	LagBytes      uint64        // as in StandbyStatus, by the last commit LSN received
	Lag           time.Duration // age of the oldest such record; LastHeartbeat shows how current this is
	FencingToken  uint32
	ConnectedAt   time.Time
	LastHeartbeat time.Time
}

// Metrics is the row of pg_replication_metrics. Counters begin at zero when the
// node starts.
type Metrics struct {
	WALWrites          uint64 // records
	WALBytesWritten    uint64
	RecordsReplicated  uint64 // sent or received
	BytesReplicated    uint64
	HeartbeatsSent     uint64
	HeartbeatsReceived uint64
	ReconnectCount     uint64 // streams to a primary that were established after an earlier one
	LastWALWrite       time.Time
	LastReplication    time.Time
	Skew               time.Duration // how far the wall clock is ahead of the primary's, as last measured
}

type metrics struct {
	records, bytes, beatsOut, beatsIn atomic.Uint64
	lastReplication                   atomic.Int64
	skew                              atomic.Int64 // as Metrics.Skew, in nanoseconds
}

// replicated counts records that were sent to a standby or received from a primary, and returns their number.
func (m *metrics) replicated(records []byte, now time.Time) (count int) {
	count = wal.CountRecords(records)
	m.records.Add(uint64(count))
	m.bytes.Add(uint64(len(records)))
	m.lastReplication.Store(now.UnixNano())
	return count
}

func (m *metrics) beatSent()     { m.beatsOut.Add(1) }
func (m *metrics) beatReceived() { m.beatsIn.Add(1) }

// Term returns the fencing token: the highest term that this node has promised.
func (n *Node) Term() uint32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.promise.Term
}

// Status describes this node.
func (n *Node) Status() Status {
	end, flush, apply, commit := n.opts.Log.End(), n.opts.Log.Flushed(), n.opts.Applier.Applied(), n.gate.Commit()
	valid := n.LeaseValid()
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.mu.core
	s := Status{
		NodeID: c.rules.Node, Role: c.role, SyncMode: c.lease.ModeOf(c.rules.Class), CurrentLSN: end, Flush: flush, Apply: apply, Commit: commit,
		IsReadOnly: c.role != Primary, StandbyCount: -1, Uptime: time.Since(n.began), Term: c.promise.Term,
		LogTerm: c.position().LastTerm, LeaseValid: valid, Copying: c.needsBackup, Primary: c.lease.Holder, Failsafe: c.inFailsafe(),
	}
	s.ListenAddress, s.ReplicationPort = n.opts.Address, port(n.opts.Address)
	if c.role == Primary {
		s.SyncMode, s.StandbyCount = c.lease.InForce(), 0
		s.Degraded = s.SyncMode != c.lease.Mode
		for _, p := range c.primary.progress {
			if p.stream != 0 {
				s.StandbyCount++
			}
		}
	}
	return s
}

func port(address string) int {
	_, digits, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}
	p, err := strconv.Atoi(digits)
	if err != nil {
		return 0
	}
	return p
}

// Standbys describes all standbys that follow this node, or should.
func (n *Node) Standbys() []StandbyStatus {
	end := n.opts.Log.End()
	n.mu.Lock()
	defer n.mu.Unlock()
	c, now, wall := n.mu.core, n.opts.Now(), time.Now()
	committed := c.committed()
	var rows []StandbyStatus
	for _, p := range c.primary.progress {
		if p.stream == 0 && c.followsAnother(p.member.Node) {
			continue
		}
		row := StandbyStatus{
			NodeID: p.member.Node, Address: p.address, SyncMode: c.lease.ModeOf(p.member.Class), State: c.stateOf(p, end, now),
			CurrentLSN: p.write, FlushLSN: p.flush, ApplyLSN: p.apply, LastHeartbeat: wall.Add(p.heard - now),
		}
		row.LagBytes, row.Lag = n.mu.lag.behind(committed, p.applied(), now)
		if p.stream != 0 {
			row.ConnectedAt = wall.Add(p.since - now)
		}
		rows = append(rows, row)
	}
	for _, peer := range c.peers {
		mine := peer.Upstream == c.rules.Node || c.role == Primary && peer.Upstream == ""
		if _, found := c.find(peer.Node); !found && mine && peer.Node != c.rules.Node {
			row := StandbyStatus{NodeID: peer.Node, Address: peer.Address, SyncMode: c.lease.ModeOf(peer.Class), State: "disconnected"}
			row.LagBytes, row.Lag = n.mu.lag.behind(committed, 0, now)
			rows = append(rows, row)
		}
	}
	for i := range rows {
		if n.sendsBackupTo(rows[i].NodeID) {
			rows[i].State = "copying"
		}
	}
	slices.SortFunc(rows, func(a, b StandbyStatus) int { return compareNames(a.NodeID, b.NodeID) })
	return rows
}

// stateOf returns a standby's state in pg_replication_standbys. It is connecting until its first ack,
// catching_up while it lags, and synced while it is being admitted to the sync set. It is streaming once it
// is a member, or if it can never be one.
func (c *Core) stateOf(p progress, end wal.LSN, now time.Duration) string {
	switch quiet := now - p.heard; {
	case p.stream == 0 || quiet >= c.rules.Profile.TTL:
		return "disconnected"
	case !p.acked:
		return "connecting"
	case quiet >= 3*c.rules.Profile.Heartbeat || lag(end, p.flush) > uint64(joinLag):
		return "catching_up"
	case c.role == Primary && c.mayJoin(p) && !c.lease.member(elector{Member: p.member}):
		return "synced"
	}
	return "streaming"
}

// applied returns the standby's applied LSN, or its flushed LSN before its first ack.
func (p progress) applied() wal.LSN {
	if p.acked {
		return p.apply
	}
	return p.flush
}

// Primary describes this standby's stream; ok is false on a primary.
func (n *Node) Primary() (row PrimaryStatus, ok bool) {
	end, apply := n.opts.Log.End(), n.opts.Applier.Applied()
	n.mu.Lock()
	defer n.mu.Unlock()
	c, f := n.mu.core, n.mu.follower
	if c.role == Primary {
		return PrimaryStatus{}, false
	}
	row = PrimaryStatus{
		NodeID: f.peer.Node, Address: f.peer.Address, State: f.state, PrimaryLSN: max(f.end, end), LocalLSN: end,
		FencingToken: c.promise.Term, ConnectedAt: f.connectedAt, LastHeartbeat: f.heard,
	}
	row.LagBytes, row.Lag = n.mu.lag.behind(c.committed(), apply, n.opts.Now())
	if row.NodeID == "" {
		row.NodeID = c.lease.Holder
	}
	if row.State == "" {
		row.State = "disconnected"
	}
	return row, true
}

// Hears reports whether this node streams directly from the shard's primary, and the primary is still alive.
// It waits for the primary's next message, for up to three heartbeats.
func (n *Node) Hears(ctx context.Context) (primary string, hears bool) {
	began := n.opts.Now()
	_ = n.await(ctx, func(c *Core) bool {
		primary, hears = c.lease.Holder, c.hearsPrimary() && c.standby.heard > began
		return hears || !c.hearsPrimary()
	})
	return primary, hears
}

// Metrics returns the node's counters.
func (n *Node) Metrics() Metrics {
	log := n.opts.Log.Stats()
	n.mu.Lock()
	reconnects, lastWrite := n.mu.follower.reconnects, n.mu.grown.at
	n.mu.Unlock()
	m := Metrics{
		WALWrites: log.Records, WALBytesWritten: log.Bytes,
		RecordsReplicated: n.metrics.records.Load(), BytesReplicated: n.metrics.bytes.Load(),
		HeartbeatsSent: n.metrics.beatsOut.Load(), HeartbeatsReceived: n.metrics.beatsIn.Load(),
		ReconnectCount: reconnects, LastWALWrite: lastWrite, Skew: time.Duration(n.metrics.skew.Load()),
	}
	if at := n.metrics.lastReplication.Load(); at != 0 {
		m.LastReplication = time.Unix(0, at)
	}
	return m
}

// Lease returns the shard's lease as this node last saw it.
func (n *Node) Lease() Lease {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.mu.core.lease
	l.Members = slices.Clone(l.Members)
	return l
}

// Mode returns the mode that the lease records. It is cheaper than Lease().Mode, which copies the sync set.
func (n *Node) Mode() Mode {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.lease.Mode
}

// Self returns this node's name, incarnation and class, in the form in which a lease lists its sync set.
func (n *Node) Self() Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.me().Member
}

// reply is this node's answer to a health check.
func (n *Node) reply() *rpc.NodeReply {
	s := n.Status()
	closed, _, _ := n.opts.Applier.Closed()
	return &rpc.NodeReply{
		Fence: n.fence(s.Term), Node: s.NodeID, Role: string(s.Role), LeaseValid: s.LeaseValid, Primary: s.Primary,
		Current: uint64(s.CurrentLSN), Flush: uint64(s.Flush), Commit: uint64(s.Commit), Apply: uint64(s.Apply),
		Closed: closed, SyncMode: string(s.SyncMode), Degraded: s.Degraded, Process: n.process,
	}
}

// Answered reports whether a reply to a health check came from this process, not from another with the same
// node name.
func (n *Node) Answered(r *rpc.NodeReply) bool { return r.GetProcess() == n.process }

// committed returns the highest commit LSN that this node knows of. A standby may not have received all the
// records below it.
func (c *Core) committed() wal.LSN {
	if c.role == Primary {
		return c.commit
	}
	return max(c.commit, c.standby.commit)
}

// lagMeter records when the commit LSN reached each position, to convert a standby's lag in bytes into time. The
// lag in time is how long ago the oldest unapplied record was committed. It is zero when all committed records are
// applied, however long ago the last commit was.
type lagMeter struct {
	samples []lagSample
}

type lagSample struct {
	end wal.LSN
	at  time.Duration
}

// maxLagSamples limits the meter's size. A full meter drops every other sample.
var maxLagSamples = threshold.Of("ha.maxLagSamples", 4096, 4, 32)

func (m *lagMeter) sample(end wal.LSN, now time.Duration) {
	if k := len(m.samples); k > 0 && m.samples[k-1].end >= end {
		if m.samples[k-1].end > end { // the log was truncated
			m.samples = slices.DeleteFunc(m.samples, func(s lagSample) bool { return s.end > end })
		}
		return
	}
	if len(m.samples) == maxLagSamples {
		for i := range maxLagSamples / 2 {
			m.samples[i] = m.samples[2*i+1]
		}
		m.samples = m.samples[:maxLagSamples/2]
	}
	m.samples = append(m.samples, lagSample{end, now})
}

// behind returns how far applied is behind committed, in bytes and as the age of the first unapplied record.
// Truncated records do not count, even if the meter still has samples of them.
func (m *lagMeter) behind(committed, applied wal.LSN, now time.Duration) (bytes uint64, age time.Duration) {
	if bytes = lag(committed, applied); bytes == 0 {
		return 0, 0
	}
	i, _ := slices.BinarySearchFunc(m.samples, applied, func(s lagSample, lsn wal.LSN) int {
		if s.end > lsn {
			return 1
		}
		return -1
	})
	if i == len(m.samples) {
		return bytes, 0
	}
	return bytes, max(0, now-m.samples[i].at)
}
