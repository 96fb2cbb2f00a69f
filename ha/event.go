package ha

import (
	"fmt"
	"time"

	"github.com/heliosdb/helios/wal"
)

// Event is an input to Core. The events of a stream carry its id, which is unique among this node's
// connections, so late events of a closed stream are ignored.
type Event interface{ event() }

type (
	// tick is the passing of time.
	tick struct{}

	// leaseSeen comes from the watch on the control store. rev is 0 if there is no lease yet.
	leaseSeen struct {
		lease Lease
		rev   int64
	}
	// leaseLoaded answers loadLease.
	leaseLoaded struct {
		lease Lease
		rev   int64
		err   error
	}
	// leaseSwapped answers swapLease. With err the outcome is unknown.
	leaseSwapped struct {
		rev     int64
		swapped bool
		err     error
	}
	// topology lists the shard's nodes, including this one.
	topology struct{ peers []Peer }

	// connected reports that the stream requested by follow is open.
	connected struct {
		peer   string
		stream uint64
	}
	// disconnected reports that a stream, incoming or outgoing, has ended.
	disconnected struct {
		peer   string
		stream uint64
	}
	// standbyLeft reports that a standby is shutting down, and its stream is about to end.
	standbyLeft struct {
		peer   string
		stream uint64
	}
	// helloReceived carries a standby's description of its log. This node's own log ends at end. same means
	// that both logs have the same hash chain at the standby's flush LSN, and differs that they certainly do
	// not; neither is set if this log cannot be read there. retained means that this node still has its log
	// from that LSN on.
	helloReceived struct {
		peer     string
		stream   uint64
		term     uint32 // the sender's promised term
		address  string
		member   Member
		history  []wal.TermStart
		flush    wal.LSN
		end      wal.LSN
		same     bool
		differs  bool
		retained bool
		cascade  bool // the sender is configured to follow a standby
	}
	helloReplied struct {
		peer    string
		stream  uint64
		term    uint32
		verdict verdict
		lsn     wal.LSN
	}
	// appendReceived carries whole records from prev to end.
	appendReceived struct {
		peer    string
		stream  uint64
		term    uint32
		prev    wal.LSN
		end     wal.LSN
		records []byte
		commit  wal.LSN
		safe    wal.LSN
	}
	heartbeatReceived struct {
		peer     string
		stream   uint64
		term     uint32
		end      wal.LSN
		commit   wal.LSN
		safe     wal.LSN
		failsafe time.Duration // if not 0, requests a failsafe confirmation; the time by the primary's clock
	}
	ackReceived struct {
		peer     string
		stream   uint64
		term     uint32 // the sender's promised term
		write    wal.LSN
		flush    wal.LSN
		apply    wal.LSN
		failsafe time.Duration
	}
	// sent reports that the stream will carry the records up to lsn. It is posted before they are sent.
	sent struct {
		peer   string
		stream uint64
		lsn    wal.LSN
	}

	// promiseRequested is a candidate's request for a promise. The reply carries the same token.
	promiseRequested struct {
		peer  string
		term  uint32
		token uint64
	}
	promiseReplied struct {
		elector elector
		term    uint32 // the sender's promised term
		refused bool
		commit  wal.LSN // the sender's commit LSN; 0 if unknown, as when its log is not longer than this node's
	}
	// promiseFailed reports that the peer could not be asked for a promise.
	promiseFailed struct {
		peer string
		term uint32
	}

	// probed answers probe.
	probed struct {
		peer  string
		role  Role
		term  uint32 // the peer's promised term
		flush wal.LSN
	}

	// flushed reports that this node's log is on disk up to lsn. terms is the log's complete term history.
	flushed struct {
		lsn   wal.LSN
		terms []wal.TermStart
	}
	applied struct{ lsn wal.LSN }
	// logEnd reports that the log really ends at lsn, whatever writeRecords asked for. It follows a refused
	// write, and the last appends of a deposed primary.
	logEnd struct{ lsn wal.LSN }
	// termStarted answers appendTermStart.
	termStarted struct {
		term       uint32
		start, end wal.LSN
	}
	// handoverAppended answers appendHandover.
	handoverAppended struct {
		term uint32
		end  wal.LSN
	}
	// truncated answers truncate. With err, nothing was truncated.
	truncated struct {
		lsn   wal.LSN
		terms []wal.TermStart
		err   error
	}
	// baseBackupDone answers baseBackup. With err, the old state is unchanged.
	baseBackupDone struct {
		peer  string
		lsn   wal.LSN // of the state
		end   wal.LSN // of the log, if records came with the state
		terms []wal.TermStart
		err   error
	}
	// damageChanged reports whether this node's files are damaged.
	damageChanged struct{ damaged bool }
	// repairStaged reports that a damaged standby has a complete base backup.
	repairStaged struct{}
	// repairInstalled answers installRepair, also after a failure. The log ends where it did.
	repairInstalled struct{ applied wal.LSN }

	// switchover asks the primary to hand its role to target. command identifies the reply.
	switchover struct {
		target  string
		command uint64
	}
	// drained answers drain: no transaction can commit any more, and none can start.
	drained struct{ term uint32 }
	// promote asks a standby to become primary; with allowLoss, even if that may lose acknowledged writes.
	promote struct {
		allowLoss bool
		command   uint64
	}
	// commandCanceled reports that no caller waits for a command any more.
	commandCanceled struct{ command uint64 }
	// hung reports whether this node's disk or commit path is hung.
	hung struct{ stuck bool }
	// renewEarly asks a primary to renew its lease before that is due.
	renewEarly struct{}
	// stop announces a shutdown. A primary releases its lease.
	stop struct{}
)

// Peer is one node of the shard.
type Peer struct {
	Node     string
	Address  string // host:port of its Replication service
	Class    Mode   // empty: unknown, and counted as a voting copy of a quorum
	Upstream string // the standby that it follows; empty: the primary
}

// verdict is a primary's answer to a hello.
type verdict int

const (
	verdictOK verdict = iota + 1
	verdictTruncate
	verdictBaseCopy
	verdictNotPrimary
)

func (v verdict) String() string {
	return [...]string{"?", "ok", "truncate", "base copy", "not primary"}[v]
}

func (tick) event()              {}
func (leaseSeen) event()         {}
func (leaseLoaded) event()       {}
func (leaseSwapped) event()      {}
func (topology) event()          {}
func (connected) event()         {}
func (disconnected) event()      {}
func (standbyLeft) event()       {}
func (helloReceived) event()     {}
func (helloReplied) event()      {}
func (appendReceived) event()    {}
func (heartbeatReceived) event() {}
func (ackReceived) event()       {}
func (sent) event()              {}
func (promiseRequested) event()  {}
func (promiseReplied) event()    {}
func (promiseFailed) event()     {}
func (probed) event()            {}
func (flushed) event()           {}
func (applied) event()           {}
func (logEnd) event()            {}
func (termStarted) event()       {}
func (handoverAppended) event()  {}
func (truncated) event()         {}
func (baseBackupDone) event()    {}
func (damageChanged) event()     {}
func (repairStaged) event()      {}
func (repairInstalled) event()   {}
func (switchover) event()        {}
func (drained) event()           {}
func (promote) event()           {}
func (commandCanceled) event()   {}
func (hung) event()              {}
func (renewEarly) event()        {}
func (stop) event()              {}

func (c *Core) dispatch(ev Event) {
	switch ev := ev.(type) {
	case tick:
		c.onTick()
	case leaseSeen:
		c.onLeaseSeen(ev)
	case leaseLoaded:
		c.onLeaseLoaded(ev)
	case leaseSwapped:
		c.onLeaseSwapped(ev)
	case topology:
		c.onTopology(ev)
	case connected:
		c.onConnected(ev)
	case disconnected:
		c.onDisconnected(ev)
	case standbyLeft:
		c.onLeft(ev)
	case helloReceived:
		c.onHello(ev)
	case helloReplied:
		c.onHelloReplied(ev)
	case appendReceived:
		c.onAppend(ev)
	case heartbeatReceived:
		c.onHeartbeat(ev)
	case ackReceived:
		c.onAck(ev)
	case sent:
		c.onSent(ev)
	case promiseRequested:
		c.onPromiseRequested(ev)
	case promiseReplied:
		c.onPromiseReplied(ev)
	case promiseFailed:
		c.onPromiseFailed(ev)
	default:
		c.dispatchLocal(ev)
	}
}

// dispatchLocal handles the events of this node's log, state and operator.
func (c *Core) dispatchLocal(ev Event) {
	switch ev := ev.(type) {
	case flushed:
		c.onFlushed(ev)
	case applied:
		c.onApplied(ev)
	case logEnd:
		c.onLogEnd(ev)
	case termStarted:
		c.onTermStarted(ev)
	case handoverAppended:
		c.onHandoverAppended(ev)
	case truncated:
		c.onTruncated(ev)
	case baseBackupDone:
		c.onBaseBackupDone(ev)
	case damageChanged:
		c.damaged = ev.damaged
	case repairStaged:
		c.onRepairStaged()
	case repairInstalled:
		c.onRepairInstalled(ev)
	case switchover:
		c.onSwitchover(ev)
	case drained:
		c.onDrained(ev)
	case promote:
		c.onPromote(ev)
	case commandCanceled:
		c.onCommandCanceled(ev)
	case probed:
		c.onProbed(ev)
	case hung:
		c.onHung(ev)
	case renewEarly:
		c.onRenewEarly()
	case stop:
		c.onStop()
	default:
		panic(fmt.Sprintf("ha: event %T has no handler", ev))
	}
}
