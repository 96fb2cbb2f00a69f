package shard

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/boottime"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// RouterRole is the role with which routers and nodes connect. Only it and superusers may use internal
// settings such as helios.ctx.
const RouterRole = session.RouterRole

// Engine runs the SQL sessions of routers and direct clients on a shard. It implements session.Engine.
type Engine struct {
	*Shard
	o         EngineOptions
	functions []*builtin.Func
	polled    atomic.Pointer[time.Time] // when a router last asked for notifications
	lockers   atomic.Int64              // requests of routers for advisory locks that are in progress
	leases    *liveness.Leases
	latency   clientLatency
	unindexed unindexedCache

	held struct {
		syncutil.Mutex
		conns map[*session.Info]*conn
		views map[*catalog.Catalog]*pgcatalog.View
	}
}

var _ session.Engine = (*Engine)(nil)

// EngineOptions configure an Engine with what the node provides: facts about the cluster, and its own views,
// functions and procedures.
type EngineOptions struct {
	// Alone means that the shard is the whole cluster: it owns every unit, and clients may change the schema
	// directly.
	Alone bool
	// Protocol returns the cluster's protocol version; nil: the newest.
	Protocol func() protocol.Version
	// Async reports whether a failover may lose commits that the shard has acknowledged; nil: it may not.
	Async func() bool
	// Turns shares the processors among tenants while they are saturated; nil: statements never wait for a turn.
	Turns *admission.Turns
	// Now is the clock of the sessions' commit leases; nil: CLOCK_BOOTTIME.
	Now func() time.Duration
	// NextRowID returns a hidden row ID or transaction ID that is unique in the cluster. If it is nil, as in a
	// standalone server, the IDs are timestamps of the shard's clock: a row commits above its ID, and the clock
	// restarts above every commit.
	NextRowID func(ctx context.Context) (int64, error)
	// CatchUp waits until this standby has applied all that the primary had committed at the time of the call, and
	// returns a timestamp that covers those commits. The engine calls it before the reads of a session that began
	// while this node was the primary. If it is nil, such sessions read as on any standby.
	CatchUp func(ctx context.Context) (hlc.Timestamp, error)
	// Views returns the rows of the virtual relations that the node provides or overrides; ok is false for
	// others. Options.Relations defines them.
	Views     func(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error)
	Functions []*builtin.Func
	Shards    func() int                                         // the number of shards in the cluster; nil: unknown
	Password  func(password string) (verifier string, err error) // ddl.Env.Password
	Call      func(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error)
	Signature func(name string) []session.Arg // the parameters of a procedure of Call, by qualified name; nil: unknown
}

// protocol returns the cluster's protocol version, as last read.
func (o *EngineOptions) protocol() protocol.Version {
	if o.Protocol == nil {
		return protocol.Newest
	}
	return o.Protocol()
}

// NewEngine returns an Engine that serves sessions from s.
func NewEngine(s *Shard, o EngineOptions) *Engine {
	if o.Now == nil {
		o.Now = boottime.Now
	}
	if o.NextRowID == nil {
		o.NextRowID = func(context.Context) (int64, error) {
			ts, _ := s.clock.Next() // the ceiling bounds the commit
			return int64(ts), nil
		}
	}
	e := &Engine{Shard: s, o: o, leases: liveness.NewLeases(o.Now)}
	e.held.conns = map[*session.Info]*conn{}
	e.held.views = map[*catalog.Catalog]*pgcatalog.View{}
	e.functions = append(e.ownFunctions(), o.Functions...)
	return e
}

// conn is the shard's state for one session: the settings that a router sent for the next statement, the
// current transaction, advisory locks and the last values of sequences.
type conn struct {
	info     *session.Info
	session  uint64 // identifies the session in log records
	scratch  scratch
	reported hlc.Timestamp   // the last timestamp reported to the router
	staging  string          // the last value of shardproto.StagingParameter
	window   history.Cursor  // the history cursor that a router is reading, or nil
	lost     session.Lost    // the shard's lost spans when the session began
	lease    *liveness.Lease // nil unless the session's router renews one
	ticket   liveness.Ticket // of the renewals that arrive on this session
	tenants  tenantSession

	mu struct {
		syncutil.Mutex
		next    shardproto.Context // the next statement's context; its versions persist across statements
		below   shardproto.Context // the part of the last one that the routines of a relayed statement may share
		older   bool               // the next statement is planned with an older catalog
		asked   string             // session.AskedSetting of the next definition, "" for none
		bulk    bool               // session.BulkIndexSetting of the next definition
		version protocol.Version   // session.ProtocolSetting of the next definition
		commit  *shardproto.CommitRequest
		current map[types.OID]int64
		last    types.OID
		tx      *Tx    // the transaction that began last
		txid    txn.ID // its ID in the lock table
		locks   advisoryOwner
	}
}

func (e *Engine) conn(info *session.Info) *conn {
	e.held.Lock()
	defer e.held.Unlock()
	c := e.held.conns[info]
	if c == nil {
		c = &conn{info: info, session: newSession(), lost: e.lostSpans()}
		c.mu.current = map[types.OID]int64{}
		e.held.conns[info] = c
	}
	return c
}

// tx returns the session's open transaction, or nil.
func (c *conn) tx() *Tx {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.tx == nil || c.mu.tx.over {
		return nil
	}
	return c.mu.tx
}

func (c *conn) takeCommit() *shardproto.CommitRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.mu.commit
	c.mu.commit = nil
	return o
}

// Report returns the parameters that a router receives when it connects: the session's ID in the log, a
// timestamp below all that the session will commit, the lost spans, and whether commits may be staged. It also
// grants the first commit lease, if the router will renew it.
func (e *Engine) Report(info *session.Info) [][2]string {
	if info.Login != RouterRole {
		return nil
	}
	c := e.conn(info)
	c.staging = stagingValue(e.o.mayStage())
	number := strconv.FormatUint(c.session, 10)
	parameters := [][2]string{
		{shardproto.SessionParameter, number},
		{shardproto.TimestampParameter, strconv.FormatUint(uint64(e.Visible()), 10)},
		{shardproto.LostParameter, c.lost.String()},
		{shardproto.StagingParameter, c.staging},
	}
	if renews, _ := info.Setting(liveness.LeaseSetting); renews == "on" {
		c.lease = e.leases.Grant(c.session)
		parameters = append(parameters, [2]string{liveness.LeaseParameter, number})
	}
	return parameters
}

// noteCommit stores a commit's timestamp as the session's token, the timestamp up to which its later reads must see
// all commits. It also reports the timestamp to a router.
func (c *conn) noteCommit(ts hlc.Timestamp) {
	c.info.SetToken(uint64(ts))
	c.reportTimestamp(ts)
}

// reportTimestamp sends a timestamp to a router's session as a parameter status, unless it was the last one
// sent.
func (c *conn) reportTimestamp(ts hlc.Timestamp) {
	if c.info.Login == RouterRole && ts != c.reported {
		c.reported = ts
		c.info.ParameterStatus(shardproto.TimestampParameter, strconv.FormatUint(uint64(ts), 10))
	}
}

// Renew brings the catalog up to date for a statement that failed to plan, and reports whether it changed. It
// fails unless this node is a serving primary, because elsewhere a missing table may still be on its way
// through the log. If a router planned with a newer catalog, Renew resolves the prepared definition that
// created it.
func (e *Engine) Renew(ctx context.Context, info *session.Info) (changed bool, err error) {
	if err := e.pipeline.Serving(); err != nil || info == nil || info.Login != RouterRole {
		return false, err
	}
	before, planned := e.Catalog().Version(), e.conn(info).plannedSchema()
	if planned > before {
		_, err = awaitBase(ctx, e.Shard, planned)
	}
	return e.Catalog().Version() != before, err
}

// Begin starts a transaction. It blocks while the primary is draining for a switchover.
func (e *Engine) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	if e.Shard.Catalog() == nil {
		return nil, types.Errorf("57P03", "the shard is not set up yet")
	}
	// A router draws values of sequences in the middle of its transactions.
	awaited := o.Info.Login == RouterRole && shardproto.IsSequenceCall(o.Info.Activity().Query)
	if err := e.admitTx(ctx, awaited); err != nil {
		return nil, err
	}
	return e.begin(o), nil
}

// syncOwnership checks a statement's ownership version against the shard's, unless the statement has none. If the
// router is behind, it returns a stale-map error. A primary that is behind waits up to five seconds for the map,
// and then returns the same error. A standby does not wait, and returns 57P03 unless m.AnyNode is set. A shard that
// is being restored returns 57P03.
func (e *Engine) syncOwnership(ctx context.Context, m statementContext) error {
	version, anyNode := m.Ownership, m.AnyNode
	if version == 0 {
		return nil
	}
	agreed := func() (bool, error) {
		if err := e.checkMapVersion(version); err != nil {
			return false, err
		}
		if !e.pipeline.LeadingLocked() && !anyNode || e.mu.roster.closed(e.opts.ID) {
			return false, commit.NotPrimary()
		}
		return version == e.mu.adopted || !e.pipeline.LeadingLocked(), nil
	}
	e.mu.Lock()
	ok, err := agreed()
	e.mu.Unlock()
	if ok || err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Second, types.Errorf(shardproto.StaleMap, "stale map: the shard has not received version %d", version))
	defer cancel()
	return e.pipeline.Wait(ctx, agreed)
}

// checkMapVersion returns a stale-map error if a statement was planned with an older ownership version than the
// shard's. The records of a new map are applied before the map counts as adopted, so it compares with both
// versions. e.mu must be held.
func (e *Engine) checkMapVersion(version uint64) error {
	if own := max(e.mu.adopted, e.mu.units.version); version != 0 && version < own {
		return types.Errorf(shardproto.StaleMap, "stale map: version %d is older than the shard's %d", version, own)
	}
	return nil
}

// enlist registers t under its distributed transaction's gid, to show that a router may still commit it here.
func (e *Engine) enlist(t *Tx, gid string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	t.gid = gid
	e.mu.open[gid] = t
}

func (e *Engine) unregisterTx(t *Tx) {
	t.dropExchange()
	t.reruns.release()
	e.uncountTx(t, false)
	resetStaging(t)
	if t.gid == "" && t.fixed == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.mu.fixed, t)
	if e.mu.open[t.gid] == t {
		delete(e.mu.open, t.gid)
	}
}

// Functions returns the SQL functions that the shard and its node provide.
func (e *Engine) Functions() []*builtin.Func { return e.functions }

// InOrder estimates, for the planner, the number of separately sorted runs in which a scan by index x yields rows.
// 1 guarantees that they are fully sorted. A scan by primary key usually yields one run for each unit.
func (e *Engine) InOrder(rel *catalog.Relation, x *catalog.Index) (parts int) {
	hashed := rel.Placement.Strategy == catalog.Hash
	if x != rel.PrimaryKey || rel.Placement.Strategy == catalog.Reference || rel.Placement.Strategy == catalog.Single || hashed && e.opts.Slots == 1 || rel.Placement.OneSlot {
		return 1
	}
	if rel.Placement.Ordered {
		return 2 // the first rows cost one seek, but a scan of many reads slot by slot
	}
	space := uint32(0)
	if !hashed {
		space = rel.Space()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return max(2, len(e.mu.units.of(space).list)) // plans outlive what is owned now
}

// Forget frees the shard's state for a session or, with session.ForgetSequences, only its last sequence
// values.
func (e *Engine) Forget(_ context.Context, info *session.Info, what session.Forget) {
	c := e.conn(info)
	if what == session.ForgetSequences {
		c.mu.Lock()
		defer c.mu.Unlock()
		clear(c.mu.current)
		c.mu.last = 0
		return
	}
	e.forgetAdvisory(c)
	c.closeWindow()
	e.leases.Forget(c.session)
	e.held.Lock()
	defer e.held.Unlock()
	delete(e.held.conns, info)
}

// Call runs one of the stored procedures that the node provides.
func (e *Engine) Call(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error) {
	if e.o.Call == nil {
		return nil, types.Errorf("42883", "procedure %s does not exist", strings.Join(name, "."))
	}
	return e.o.Call(ctx, info, name, args)
}

// Signature returns the parameters of one of the node's procedures, or nil if it does not exist.
func (e *Engine) Signature(name sql.Name) []session.Arg {
	if e.o.Signature == nil {
		return nil
	}
	return e.o.Signature(strings.Join(name, "."))
}

// routerSettings are the settings that only routers and superusers may make.
var routerSettings = []string{
	shardproto.ContextSetting, shardproto.CommitSetting, session.AskedSetting, session.BulkIndexSetting, session.ProtocolSetting, liveness.RenewSetting,
}

// Setting handles SET for the settings that routers send and for the session's token. It returns false for
// other names.
func (e *Engine) Setting(ctx context.Context, info *session.Info, name, value string) (bool, error) {
	switch {
	case session.IsToken(name):
		return true, e.setToken(ctx, info, name, value)
	case !slices.Contains(routerSettings, name):
		return false, nil
	}
	if !e.trusted(info) {
		return true, types.Errorf("42501", "permission denied to set parameter %q", name)
	}
	c := e.conn(info)
	switch name {
	case shardproto.ContextSetting:
		return true, e.setContext(ctx, c, value)
	case liveness.RenewSetting:
		return true, e.leases.Renew(&c.ticket, value)
	case session.AskedSetting:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.asked, c.mu.bulk, c.mu.version = value, false, 0
		return true, nil
	case session.ProtocolSetting:
		version, err := strconv.Atoi(value)
		if err != nil {
			return true, types.Errorf("22023", "invalid value for parameter %q: %q", name, value)
		}
		if protocol.Version(version) < protocol.Oldest { // other shards would apply the definition in that version's way
			return true, types.Errorf("55000", "the router has yet to learn that the cluster has left protocol version %d", version).
				WithHint("Repeat the statement in a few seconds.")
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.version = protocol.Version(version)
		return true, nil
	case session.BulkIndexSetting:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.bulk = value == "on"
		return true, nil
	}
	o, err := shardproto.ParseCommitRequest(value)
	if err != nil {
		return true, err
	}
	c.mu.Lock()
	c.mu.commit = o
	c.mu.Unlock()
	return true, nil
}

// tokenWait is how long setting a token waits for this node to apply the token's timestamp.
const tokenWait = 5 * time.Second

// setToken sets a session's token, the timestamp up to which its reads must see all commits. It first waits up to
// tokenWait for those commits to be visible here. It fails if they are not, or if the timestamp is of a commit that
// a failover has lost.
func (e *Engine) setToken(ctx context.Context, info *session.Info, name, value string) error {
	ts, err := strconv.ParseUint(value, 10, 63)
	if err != nil {
		return types.Errorf("22023", "invalid value for parameter %q: %q", name, value)
	}
	wait, cancel := context.WithTimeout(ctx, tokenWait)
	defer cancel()
	if err := e.WaitVisible(wait, hlc.Timestamp(ts)); err != nil {
		if ctx.Err() != nil {
			return err
		}
		return types.Errorf("55000", "this node has not applied timestamp %d yet", ts).WithHint("Try again, or connect to the primary or a router.")
	}
	if err := e.lostSpans().Check(ts); err != nil {
		return err
	}
	info.SetToken(ts)
	return nil
}

// ForwardedSetting marks a connection on which a standby forwards its own clients' statements. Such a session
// may do only what a direct client of this node may.
const ForwardedSetting = "helios.forwarded"

// isRouter reports whether a session belongs to a router, as opposed to a direct client or one forwarded by a
// standby.
func isRouter(info *session.Info) bool {
	if info.Login != RouterRole {
		return false
	}
	v, _ := info.Setting(ForwardedSetting)
	return v != "on"
}

// seesWholeCluster reports whether a session sees the whole cluster, and so may change data that every shard
// must have. That is true for routers, and for all clients of the only shard.
func (e *Engine) seesWholeCluster(info *session.Info) bool {
	if e.o.Alone || isRouter(info) {
		return true
	}
	return e.o.Shards != nil && e.o.Shards() <= 1
}

// Partial reports whether a session sees only this shard of a cluster that has several.
func (e *Engine) Partial(info *session.Info) bool { return !e.seesWholeCluster(info) }

// trusted reports whether a session may use the routers' internal settings and functions: a router, or a
// superuser who is debugging.
func (e *Engine) trusted(info *session.Info) bool {
	if info.Login == RouterRole {
		return true
	}
	role, ok := e.Catalog().Role(info.User())
	return ok && role.Superuser
}

// view returns the pg_catalog view of a catalog, from a cache keyed by the catalog's address.
func (e *Engine) view(cat *catalog.Catalog) *pgcatalog.View {
	e.held.Lock()
	defer e.held.Unlock()
	v := e.held.views[cat]
	if v == nil {
		if len(e.held.views) > catalogcache.Kept {
			clear(e.held.views)
		}
		v = pgcatalog.New(cat, e)
		e.held.views[cat] = v
	}
	return v
}

// Lookup returns the catalog access that built-in functions use in a session.
func (e *Engine) Lookup(cat *catalog.Catalog, info *session.Info) builtin.Catalog {
	c := e.conn(info)
	return &lookup{Catalog: e.view(cat).Lookup(info, &sequences{e: e, cat: cat, c: c}), e: e, c: c}
}

// lookup is the builtin.Catalog of a session. The shard's own SQL functions find their engine and session
// through it.
type lookup struct {
	builtin.Catalog
	e *Engine
	c *conn
}

// LastValue returns the last value that a sequence issued, and false if there is none.
func (e *Engine) LastValue(seq types.OID) (int64, bool) {
	rel, ok := e.Catalog().ByOID(seq)
	if !ok || rel.Sequence == nil {
		return 0, false
	}
	m, used := e.sequences.Position(e.Catalog().CounterOf(rel).OID)
	return m.Value, used && m.Called
}

// newSession returns a random session ID, which is unique in the cluster for all practical purposes.
func newSession() uint64 { return rand.Uint64()>>1 | 1 }
