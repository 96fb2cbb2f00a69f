package routers

import (
	"net/netip"
	"time"

	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/monitor/stmtstats"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// Op is what a Request asks for. docs/format/routers.md describes the messages.
type Op string

// The operations, each with the fields that it uses.
const (
	Sessions   Op = "sessions"   // Reply.Sessions: all, or the one with Request.PID
	Cancel     Op = "cancel"     // Request.PID, Reply.Found
	Terminate  Op = "terminate"  // Request.PID, Reply.Found
	LockOwners Op = "locks"      // Reply.LockOwners
	Statements Op = "statements" // Reply.Statements
	Reset      Op = "reset"      // Request.Match
	Workload   Op = "workload"   // Request.Match.Database, Reply.Workload
	Load       Op = "load"       // Reply.Load
	TableLocks Op = "tables"     // Reply.TableLocks: all, or those on Request.Table
	CloseGate  Op = "gate"       // Request.Table and Mode, Reply.TableLocks
)

// Request is a question or a command from one router to another. The sender has checked its
// client's privileges.
type Request struct {
	Op    Op
	PID   uint32         `json:",omitzero"`
	Match stmtstats.Key  `json:",omitzero"`
	Table types.OID      `json:",omitzero"`
	Mode  tablelock.Mode `json:",omitzero"`
}

// Reply is a router's answer. It covers that router alone.
type Reply struct {
	From       string               `json:"-"` // address, set by the receiver
	Router     uint32               // the answering router's number
	Found      bool                 `json:",omitzero"`
	Sessions   []Session            `json:",omitzero"`
	LockOwners Owners               `json:",omitzero"`
	Statements stmtstats.Snapshot   `json:",omitzero"`
	Workload   []workload.Statement `json:",omitzero"`
	Load       sqlmetrics.Load      `json:",omitzero"`
	TableLocks []tablelock.Lock     `json:",omitzero"`
}

// Session is a row of pg_stat_activity, before the reader's privileges are applied.
type Session struct {
	PID                                       uint32
	DatabaseOID                               types.OID
	Database, User, Application, State, Query string
	Client                                    netip.AddrPort
	Started, TxStart, QueryStart, StateChange time.Time
	Copy                                      *Copy       `json:",omitempty"`
	IndexBuild                                *IndexBuild `json:",omitempty"`
	WaitEvent                                 [2]string   `json:",omitzero"` // its type and name, unless it is for a lock
	Internal                                  bool        `json:",omitzero"` // it belongs to Helios's own work
}

// IndexBuild is the progress of the global index that a session builds.
type IndexBuild struct {
	Table, Index types.OID
	Concurrent   bool
	Loading      bool  // the scan has ended, and entries are being written
	Done, Total  int64 // rows; Total is 0 during the scan
}

// Copy is the progress of a session's running COPY.
type Copy struct {
	Table         types.OID
	From          bool
	Bytes, Tuples int64
}

// Owners maps the identities under which shards know lock holders to the PIDs of sessions.
type Owners struct {
	Names    map[string]uint32 // by the name of a transaction, or of a session with advisory locks
	Backends map[uint64]uint32 // by shard << 32 | PID on that shard, for autocommit writes
	// Paused has the locks that each definition between two attempts has waited for. No shard lists them.
	Paused []string `json:",omitempty"`
}
