package shardproto

import (
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/types"
)

// The queries by which routers, and shards among themselves, call the functions of a shard. Only
// the routers' role and superusers may run them.

// Statements and snapshots.
const (
	SetContext     = "SELECT helios.ctx($1)"
	Snapshot       = "SELECT helios.snapshot($1)"
	HoldSnapshot   = "SELECT helios.hold_snapshot($1, $2)"
	WaitWriters    = "SELECT helios.wait_writers($1)"
	AwaitSnapshot  = "SELECT helios.await_snapshot($1, $2)"
	ReadDefinition = "SELECT helios.read_definition($1)"
)

// SnapshotKept is the longest time for which routers and shards keep what a snapshot needs. A read at an
// older one may get 72000.
var SnapshotKept = threshold.Of("shardproto.SnapshotKept", time.Hour, 90*time.Second, 2*time.Minute)

// The calls of a repair, and of the restore of one shard. They need protocol version 14.
const (
	SummarizeCatalog = "SELECT helios.catalog_summary()"
	AdoptCatalog     = "SELECT helios.adopt_catalog($1, $2)"
	LockTable        = "SELECT helios.lock_table($1)"
	ReplaceRows      = "SELECT helios.replace_rows($1, $2, $3, $4)"
	RestoreRows      = "SELECT helios.restore_rows($1, $2)"
)

// Outcomes of transactions.
const (
	Outcome        = "SELECT helios.outcome($1, $2)"
	Decide         = "SELECT helios.resolve($1)"
	Abandon        = "SELECT helios.abandon($1)"
	Forget         = "SELECT helios.forget($1)"
	FinishPrepared = "SELECT helios.finish_prepared($1, $2, $3, $4, $5)"
	SessionOutcome = "SELECT helios.session_outcome($1, $2)"
	SessionRows    = "SELECT helios.session_rows($1, $2)"
)

// CommitKept is the least time for which a shard keeps a commit that its router has not reported by
// Forget. To a later Abandon the shard may answer "aborted" for a transaction that has committed.
const CommitKept = 10 * time.Minute

// Locks.
const (
	LockWaits      = "SELECT helios.lock_waits($1)"
	Locks          = "SELECT helios.locks()"
	TableGate      = "SELECT helios.table_gate($1, $2, $3)"
	AdvisoryLock   = "SELECT helios.advisory_lock($1, $2, $3, $4, $5)"
	AdvisoryUnlock = "SELECT helios.advisory_unlock($1, $2)"
	AdvisoryCheck  = "SELECT helios.advisory_check()"
)

// AwaitTurn returns once a shard's scheduler admits more background requests.
const AwaitTurn = "SELECT helios.await_turn()"

// The catalog and definitions.
const (
	CatalogVersion = "SELECT helios.catalog_version()"
	// PrimaryCatalogVersion is CatalogVersion, in its second column, that only a serving primary answers.
	PrimaryCatalogVersion = "SELECT helios.visible(), helios.catalog_version()"
	CatalogChanges        = "SELECT helios.catalog_changes($1)"
	LockCatalog           = "SELECT helios.lock_catalog()"
	LockDefinition        = "SELECT helios.lock_definition($1)"
	LockDefinitionAs      = "SELECT 1 / (helios.lock_definition($1) = $2)::pg_catalog.int4" // fails unless the reply is $2
	SealDefinitions       = "SELECT helios.seal_definitions($1)"
	FillIndex             = "SELECT helios.fill_index($1, $2)"
	RebuildIndex          = "SELECT helios.rebuild_index($1, $2)"
	MayHaveKeys           = "SELECT 1 WHERE helios.may_have_keys($1, $2)"
	SampleTable           = "SELECT helios.sample_table($1, $2)"
	SetStatistics         = "SELECT helios.set_statistics($1)"
)

// Sequences. The first parameter is the sequence and the second the number of slots in every call.
const (
	SequenceBlock  = "SELECT helios.sequence_block($1::oid, $3::bigint, $2::int)"
	SequenceLease  = "SELECT helios.sequence_lease($1::oid, $3::bigint, $4::bigint, $2::int)"
	SequenceReturn = "SELECT helios.sequence_return($1::oid, $3::bigint, $4::bigint, $2::int)"
	SequenceSet    = "SELECT helios.sequence_set($1::oid, $3::text, $2::int)"
	SequenceState  = "SELECT helios.sequence_state($1::oid, $2::int)"
)

// RefreshHeld precedes a run that stays at the snapshot of the one before: see recheck.Held.Stays. It returns a row if that
// run may follow.
const RefreshHeld = "SELECT WHERE helios.refresh_held($1)"

// Placement and boundary replicas.
const (
	SetPlacement   = "SELECT helios.set_placement($1, $2, $3, $4, $5)"
	PlacementStep  = "SELECT helios.placement_step($1, $2)"
	WalkRows       = "SELECT helios.walk_rows($1, $2, $3, $4, $5, $6)"
	WalkDatedRows  = "SELECT helios.walk_rows($1, $2, $3, $4, $5, $6, true)"
	KeepWriteTimes = "SELECT helios.keep_write_times($1, $2)"
	RehomeRows     = "SELECT helios.rehome_rows($1, $2, $3)"
	ReceiveRows    = "SELECT helios.receive_rows($1, $2)"
	BeginExchange  = "SELECT helios.begin_exchange($1, $2)"
	ExchangeRows   = "SELECT helios.exchange_rows($1)"
	EndExchange    = "SELECT helios.end_exchange()"
	WriteShadow    = "SELECT helios.write_shadow($1, $2, $3)"
	SetBorders     = "SELECT helios.set_borders($1, $2, $3, $4)"
	BorderRows     = "SELECT helios.border_rows($1, $2, $3, $4, $5)"
	PutCopies      = "SELECT helios.put_copies($1, $2)"
	DropCopies     = "SELECT helios.drop_copies($1, $2)"
	ClearCopies    = "SELECT helios.clear_copies($1, $2)"
)

// The change stream.
const (
	PinState     = "SELECT helios.pin_state()"
	LockPin      = "SELECT helios.lock_pin($1)"
	WritePin     = "SELECT helios.write_pin($1, $2)"
	OpenWindow   = "SELECT helios.open_window($1)"
	ReadWindow   = "SELECT helios.read_window()"
	WriteMessage = "SELECT helios.write_message($1, $2)"
)

// Notifications.
const (
	Notify             = "SELECT helios.notify($1, $2)"
	AwaitNotifications = "SELECT helios.await_notifications($1)"
	ReadNotifications  = "SELECT helios.read_notifications($1, $2, $3)"
)

// NotificationState is the reply to AwaitNotifications, about the commits above its timestamp.
type NotificationState string

// The values of NotificationState.
const (
	NoNotifications      NotificationState = "none"
	NotificationsPending NotificationState = "pending"
	NotificationsEnded   NotificationState = "ended" // none, and the shard is leaving the cluster
)

// Checks and statistics.
const (
	CheckTable  = "SELECT helios.check_table($1)"
	ListCopies  = "SELECT helios.list_copies($1, $2, $3)"
	CheckCopies = "SELECT helios.check_copies($1, $2, $3)"
	Scans       = "SELECT helios.scans()"
	UnitRows    = "SELECT helios.unit_rows()"
)

// CatalogAt returns the query for the catalog that a snapshot sees.
func CatalogAt(at hlc.Timestamp) string { return fmt.Sprintf("SELECT helios.catalog_at(%d)", at) }

// MarkRebuilt returns the call that ends the rebuild of an outdated index.
func MarkRebuilt(index types.OID) string { return fmt.Sprintf("helios.mark_rebuilt(%d)", index) }

// Strays returns the condition that a row, of a table with the alias t, belongs in another cell.
// vector is the expression of the row's vector.
func Strays(table types.OID, vector string) string {
	return fmt.Sprintf("helios.strays(%d, t.helios_slot, %s::vector)", table, vector)
}

// CellFor returns the expression for the cell in which a table keeps a vector.
func CellFor(table types.OID, vector string) string {
	return fmt.Sprintf("helios.cell_for(%d, %s::vector)", table, vector)
}

// IsSequenceCall reports whether a query is one of the calls for sequences. A draining shard still
// admits those, because open transactions wait for them.
func IsSequenceCall(query string) bool { return strings.HasPrefix(query, "SELECT helios.sequence_") }

// The parameters that a shard reports to a router's connection with ParameterStatus.
const (
	SessionParameter   = "helios.session"   // the session's number in log records
	TimestampParameter = "helios.ts"        // of its last commit or prepare; its next one is above
	LostParameter      = "helios.lost"      // the history that lossy failovers have discarded
	StagingParameter   = "helios.stageable" // MayStage, unless the transaction needs two-phase commit
	RefusedParameter   = "helios.refused"   // a Refused, if the statement's context has asked for it
	DeferredParameter  = "helios.deferred"  // a deferral.Report, if the statement's context has rivals
)

// SequenceLeaseTerm is the longest that setval waits for another router, and how often a router asks about a sequence in use.
const SequenceLeaseTerm = time.Second
