package ha

import (
	"time"

	"github.com/heliosdb/helios/wal"
)

// Effect is an action that Core asks its node to carry out. The effects of one step are carried out in order,
// and persist is on disk before the next one begins. Slow effects (calls to the control store, truncate,
// baseBackup, dialling) are only started in order, and report their outcome by an event.
type Effect interface{ effect() }

type (
	// persist makes a promise durable before any effect that depends on it.
	persist struct{ promise Promise }
	// persistFounder durably records which history this node's log belongs to; see Lease.Founder.
	persistFounder struct{ founder uint64 }

	// loadLease and swapLease call the control store. Only one call is in progress at a time.
	loadLease struct{}
	swapLease struct {
		lease Lease
		prev  int64
	}

	// follow keeps a stream open to a node, and redials whenever it breaks. An empty node closes the stream.
	follow struct {
		node string
		term uint32
	}
	// drop closes a stream, incoming or outgoing.
	drop struct {
		peer   string
		stream uint64
	}
	// sendHello describes this node's flushed log to the primary.
	sendHello struct {
		peer   string
		stream uint64
		term   uint32
	}
	replyHello struct {
		peer    string
		stream  uint64
		term    uint32
		verdict verdict
		lsn     wal.LSN
	}
	// startSending starts sending the log from an LSN.
	startSending struct {
		peer   string
		stream uint64
		term   uint32
		from   wal.LSN
	}
	sendHeartbeat struct {
		peer     string
		stream   uint64
		term     uint32
		failsafe time.Duration // if not 0, requests a failsafe confirmation; the time by this node's clock
		commit   bool          // sent only for the commit LSN; omitted if outgoing records carry that LSN
	}
	sendAck struct {
		peer     string
		stream   uint64
		term     uint32
		write    wal.LSN
		flush    wal.LSN
		apply    wal.LSN
		failsafe time.Duration // echoes the newest failsafe request
	}
	requestPromise struct {
		peer string
		term uint32
	}
	replyPromise struct {
		token     uint64
		term      uint32
		elector   elector
		refused   bool
		rewriting bool // refused only because the log is being replaced; counts as unreachable
	}

	// probe asks a node for its role, term and flushed LSN.
	probe struct{ peer string }

	// writeRecords appends records to the log at lsn, without waiting for the disk.
	writeRecords struct {
		lsn     wal.LSN
		records []byte
	}
	// truncate undoes what was applied above lsn, and truncates the log there. With lossy, the removed
	// records may have been acknowledged to clients, and are saved first.
	truncate struct {
		lsn   wal.LSN
		lossy bool
	}
	// baseBackup replaces the log and the state by a base backup of peer. The current state remains until the
	// backup is complete. lossy is as in truncate, for the records above lsn.
	baseBackup struct {
		peer  string
		lsn   wal.LSN
		lossy bool
	}
	// installRepair replaces the files of the log and the state by the base backup that a damaged node has staged.
	installRepair struct{}

	// appendTermStart appends the first record of a term. lossy means that acknowledged writes of the previous term
	// may be missing, and forced that an operator accepted this. ceiling is Lease.Ceiling, above which the term's
	// clock must start.
	appendTermStart struct {
		term    uint32
		planned bool
		lossy   bool
		forced  bool
		ceiling uint64
	}
	// appendSyncSet records the commit rule in the log.
	appendSyncSet  struct{ lease Lease }
	appendHandover struct {
		term   uint32
		target string
	}

	// advance reports that the records below lsn are committed, and may be applied and read. Those below safe
	// were committed under a rule that waits for standbys.
	advance struct {
		lsn  wal.LSN
		safe wal.LSN
		term uint32
	}
	// setRole changes the node's role. A primary may append from then on, but serves clients only after
	// serve.
	setRole struct {
		role    Role
		term    uint32
		primary string
	}
	// serve opens the primary to clients.
	serve struct{ term uint32 }
	// drain blocks new transactions and waits for the open ones to end; resume admits transactions again.
	drain  struct{ term uint32 }
	resume struct{ term uint32 }

	// commandRefused reports that a switchover or promotion is impossible, or was undone. commandDone reports
	// that it succeeded.
	commandRefused struct {
		command uint64
		reason  string
	}
	commandDone struct{ command uint64 }
	// failedOver reports that the shard's primary has changed.
	failedOver struct{ failover Failover }
	// report is a message for the server's log.
	report struct {
		level   level
		message string
	}
	// halt stops the node permanently, because continuing would break a guarantee.
	halt struct{ reason string }
)

type level int

const (
	levelInfo level = iota
	levelWarn
)

// Promise is what a node has durably promised, stored beside its log.
type Promise struct {
	Term uint32  `json:"term"` // lower terms are rejected
	Safe wal.LSN `json:"safe"` // committed under a rule that waits for standbys; the log is never truncated below it
}

// Failover describes a change of primary.
type Failover struct {
	Old, New string
	Term     uint32
	LSN      wal.LSN // where the new term begins in the log
	Planned  bool
}

func (persist) effect()         {}
func (persistFounder) effect()  {}
func (loadLease) effect()       {}
func (swapLease) effect()       {}
func (follow) effect()          {}
func (drop) effect()            {}
func (sendHello) effect()       {}
func (replyHello) effect()      {}
func (startSending) effect()    {}
func (sendHeartbeat) effect()   {}
func (sendAck) effect()         {}
func (requestPromise) effect()  {}
func (replyPromise) effect()    {}
func (probe) effect()           {}
func (writeRecords) effect()    {}
func (truncate) effect()        {}
func (baseBackup) effect()      {}
func (installRepair) effect()   {}
func (appendTermStart) effect() {}
func (appendSyncSet) effect()   {}
func (appendHandover) effect()  {}
func (advance) effect()         {}
func (setRole) effect()         {}
func (serve) effect()           {}
func (drain) effect()           {}
func (resume) effect()          {}
func (commandRefused) effect()  {}
func (commandDone) effect()     {}
func (failedOver) effect()      {}
func (report) effect()          {}
func (halt) effect()            {}
