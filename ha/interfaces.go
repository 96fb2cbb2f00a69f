package ha

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/wal"
)

// Authority is the lease in the control store, which determines the primary. consensus.Lease[ha.Lease]
// implements it. Its methods may be called concurrently.
type Authority interface {
	// Load returns the lease and its revision, which is 0 if there is no lease.
	Load(ctx context.Context) (Lease, int64, error)
	// Swap replaces the lease if it is still at revision prev. If swapped is false without an error, nothing
	// was written. After an error the outcome is unknown.
	Swap(ctx context.Context, lease Lease, prev int64) (rev int64, swapped bool, err error)
	// Watch calls fn with the current lease and with every change, until ctx ends.
	Watch(ctx context.Context, fn func(lease Lease, rev int64)) error
}

// Applier is the shard's database on this node. Package ha, its only caller, reports to it how far the log is
// committed and which role the node has.
type Applier interface {
	// Advance reports that all records below commit are committed and may be applied. It returns at once; the
	// applier rings the Bell as it progresses.
	Advance(commit wal.LSN, term uint32)
	// Applied returns the LSN below which all records are applied.
	Applied() wal.LSN
	// Rewind undoes the records at or above an LSN, where the log is about to be truncated. When it returns nil,
	// none of those records is applied or counts as committed, and the records that replace them are applied only
	// after another Advance. After any error, for example because applied records cannot be undone, the node takes
	// a base backup.
	Rewind(ctx context.Context, to wal.LSN) error
	// KeepLost durably saves the log's records from an LSN on. They may have been acknowledged to clients,
	// and are about to be truncated.
	KeepLost(ctx context.Context, from wal.LSN) error

	Leader
	Copier
	Clock
}

// Leader is what a shard does when its node's role changes.
type Leader interface {
	// SetRole reports a new role. After it returns, no record of an earlier term is appended, and none at all
	// unless role is Primary.
	SetRole(role Role, term uint32)
	// Lead prepares a new term. It returns the timestamp above which the new primary's clock starts, which is
	// above ceiling. With lossy, acknowledged writes may be missing, and snapshots below that timestamp must
	// be refused.
	Lead(term uint32, lossy bool, ceiling uint64) (floor uint64)
	// Serve opens the shard to clients. The term's first record is committed, and all earlier records are
	// applied.
	Serve(term uint32)
	// Beat appends a heartbeat record, through the path that commits take, and
	// returns its end. It is called about once a second on a primary.
	Beat(ctx context.Context) (wal.LSN, error)
	// Drain blocks new transactions, and returns when none can commit any more and all commits are
	// acknowledged. It ends the transactions that are still open after grace. Resume admits transactions
	// again.
	Drain(ctx context.Context, grace time.Duration) error
	Resume()
}

// Copier transfers a shard's whole state in parts. A standby with an older state receives only the parts that
// differ.
type Copier interface {
	// Export takes a snapshot, calls begin with its LSN, which is the end of an applied record, and passes
	// the snapshot to the Taker. Each call of has returns the next part that the receiver already has; the
	// last has no End.
	Export(ctx context.Context, begin func(at wal.LSN) error, has func() (Part, error), to Taker) error
	// Import replaces the state by what take passes to the Taker, as of LSN at. has lists the local parts,
	// and may run concurrently with the Taker. The old state remains until take has returned nil, also across
	// a crash, and after any error but ErrHalfway.
	Import(ctx context.Context, at wal.LSN, take func(has func(give func(Part) error) error, to Taker) error) error
	// SizeUpTo estimates the bytes on disk up to a part's end, or of the whole state if end is empty.
	SizeUpTo(end []byte) uint64
}

// ErrHalfway means that the installation of a base backup failed partway. The next start finds either the
// backup or the old state; until then the node must do nothing.
var ErrHalfway = errors.New("ha: a base backup was only partly installed")

// Part is a key range of a shard's state, from the previous part's End, or the first key, up to but excluding
// End. An empty End means the rest of the keys.
type Part struct {
	End   []byte
	Bytes uint64 // of keys and values
	Sum   [sha256.Size]byte
}

// Taker receives a base backup. It must not retain the slices that it is passed.
type Taker interface {
	// Part begins the next part. With same, the receiver already has all its pairs. Otherwise they follow,
	// and replace the receiver's pairs in that range.
	Part(end []byte, same bool) error
	Put(key, value []byte) error
}

// Clock provides the timestamps that a primary and its standbys exchange.
type Clock interface {
	// Ceiling returns a timestamp above all that were issued so far.
	Ceiling() uint64
	// Closed returns the closed timestamp, an LSN, and the garbage horizon. No record at or above lsn will commit
	// at or below closed. Versions that only reads below horizon need may be removed.
	Closed() (closed uint64, lsn wal.LSN, horizon uint64)
	// SetClosed gives a standby's applier the results of Closed on its primary. They take effect once all records
	// below lsn are applied.
	SetClosed(closed uint64, lsn wal.LSN, horizon uint64)
	// OldestSnapshot returns the timestamp of the oldest snapshot that is in use on this node or held for a standby
	// that follows it, or 0 if there is none.
	OldestSnapshot() uint64
	// HoldSnapshot tells the applier the oldest snapshot in use on the named standby, so that garbage collection
	// keeps the versions which that snapshot reads. 0 releases the standby's hold.
	HoldSnapshot(node string, oldest uint64)
}

// TermNote is the payload of a TERM_START record.
type TermNote struct {
	Node    string    `json:"node"`
	Planned bool      `json:"planned,omitempty"` // the previous primary released its lease
	Lossy   bool      `json:"lossy,omitempty"`   // acknowledged writes may be missing
	Forced  bool      `json:"forced,omitempty"`  // an operator accepted that loss
	Floor   uint64    `json:"floor"`             // where the term's clock starts
	At      time.Time `json:"at"`                // by the primary's clock
}

// HandoverNote is the payload of a HANDOVER record.
type HandoverNote struct {
	Target string `json:"target"`
}

// ParseTermNote reads the payload of a TERM_START record.
func ParseTermNote(payload []byte) (TermNote, error) {
	var note TermNote
	if err := json.Unmarshal(payload, &note); err != nil {
		return note, fmt.Errorf("ha: payload of TERM_START: %w", err)
	}
	return note, nil
}

// Bell wakes a node when its log was flushed or its applier has progressed.
type Bell chan struct{}

// NewBell returns a bell. Pass its Flushed method as wal.Options.OnFlush.
func NewBell() Bell { return make(Bell, 1) }

// Ring wakes the node. It never blocks.
func (b Bell) Ring() { signal(b) }

// Flushed rings the bell. It has the signature of wal.Options.OnFlush.
func (b Bell) Flushed(wal.LSN) { b.Ring() }
