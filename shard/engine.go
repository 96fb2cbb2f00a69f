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
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/pgcatalog"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// RouterRole is the role that routers and nodes connect with; it alone may say what
// helios.ctx and its like say.
const RouterRole = session.RouterRole

// Engine is a shard as its sessions see it.
type Engine struct {
	*Shard
	o         EngineOptions
	functions []*builtin.Func
	rowIDs    atomic.Int64
	polled    atomic.Pointer[time.Time] // when a router last asked for notifications
	lockers   atomic.Int64              // requests of routers for advisory locks that are in progress

	held struct {
		syncutil.Mutex
		conns map[*session.Info]*conn
		views map[*catalog.Catalog]*pgcatalog.View
	}
}

var _ session.Engine = (*Engine)(nil)

// EngineOptions are what a node adds to a shard: views and procedures of its own.
type EngineOptions struct {
	// Alone tells that the shard is the whole cluster: clients may change the schema here
	// and the shard owns every unit.
	Alone bool
	// BulkIndexes reports whether the cluster's protocol version permits bulk loads of indexes; nil: only if Alone.
	BulkIndexes func() bool
	// Protocol returns the cluster's protocol version; nil: the newest if Alone, and otherwise none.
	Protocol func() protocol.Version
	// Async reports whether a failover may lose commits that the shard has acknowledged; nil: it may not.
	Async func() bool
	// Views gives the rows of virtual relations that the node provides, or knows better; ok is
	// false for others. Relations are their definitions.
	Views     func(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error)
	Functions []*builtin.Func
	Shards    func() int                                         // in the cluster; nil: unknown
	Password  func(password string) (verifier string, err error) // ddl.Env.Password
	Call      func(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error)
	Signature func(name string) []session.Arg // of what Call runs, by its name with schema; nil: unknown
}

// protocol returns the version with which the definitions of the shard's own clients are applied.
func (o *EngineOptions) protocol() protocol.Version {
	switch {
	case o.Protocol != nil:
		return o.Protocol()
	case o.Alone:
		return protocol.Newest
	}
	return 0
}

// NewEngine serves sessions from a shard.
func NewEngine(s *Shard, o EngineOptions) *Engine {
	e := &Engine{Shard: s, o: o}
	e.held.conns = map[*session.Info]*conn{}
	e.held.views = map[*catalog.Catalog]*pgcatalog.View{}
	e.functions = append(e.ownFunctions(), o.Functions...)
	return e
}

// conn is what the shard keeps for one session: what a router said ahead of the next
// statement, and values of sequences.
type conn struct {
	info     *session.Info
	session  uint64 // its number in the log's records
	scratch  scratch
	reported hlc.Timestamp  // reported to a router last
	staging  string         // the last value of shardproto.StagingParameter
	window   history.Cursor // that a router is reading; nil for none
	lost     session.Lost   // what the shard had lost when the session began

	mu struct {
		syncutil.Mutex
		next    shardproto.Context // of the next statement; its versions outlast it
		older   bool               // and it is planned with an older catalog
		asked   string             // session.AskedSetting of the next definition, "" for none
		bulk    bool               // session.BulkIndexSetting of the next definition
		version protocol.Version   // session.ProtocolSetting of the next definition
		commit  *shardproto.CommitRequest
		current map[types.OID]int64
		last    types.OID
		tx      *Tx    // the transaction that began last
		txid    txn.ID // its number in the lock table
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

// tx gives the session's transaction, nil if it is over.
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

// Report tells a router the session's number in the log, and a timestamp below all that the
// session will commit.
func (e *Engine) Report(info *session.Info) [][2]string {
	if info.Login != RouterRole {
		return nil
	}
	c := e.conn(info)
	c.staging = stagingValue(e.o.mayStage())
	return [][2]string{
		{shardproto.SessionParameter, strconv.FormatUint(c.session, 10)},
		{shardproto.TimestampParameter, strconv.FormatUint(uint64(e.Visible()), 10)},
		{shardproto.LostParameter, c.lost.String()},
		{shardproto.StagingParameter, c.staging},
	}
}

// noteCommit notes the timestamp of a commit of the session.
func (c *conn) noteCommit(ts hlc.Timestamp) {
	c.info.SetToken(uint64(ts))
	c.reportTimestamp(ts)
}

// reportTimestamp reports a timestamp to a router.
func (c *conn) reportTimestamp(ts hlc.Timestamp) {
	if c.info.Login == RouterRole && ts != c.reported {
		c.reported = ts
		c.info.ParameterStatus(shardproto.TimestampParameter, strconv.FormatUint(uint64(ts), 10))
	}
}

// Renew tells whether the catalog is the newest: one that does not know a table may still be
// on its way through the log, and a statement that needs it is the primary's. If a router has planned with
// a newer catalog, the shard has yet to hear that a prepared definition has committed, and asks.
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

// Begin starts a transaction.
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

// syncOwnership holds that router and shard have the same ownership in mind: an older shard
// waits for its map, an older router is told.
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

// checkMapVersion refuses a statement planned with an older ownership than the shard's; e.mu is
// held. The records of a new map are applied before the map counts as adopted, so both are
// compared.
func (e *Engine) checkMapVersion(version uint64) error {
	if own := max(e.mu.adopted, e.mu.units.version); version != 0 && version < own {
		return types.Errorf(shardproto.StaleMap, "stale map: version %d is older than the shard's %d", version, own)
	}
	return nil
}

// enlist notes that a coordinator may still commit this transaction here.
func (e *Engine) enlist(t *Tx, gid string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	t.gid = gid
	e.mu.open[gid] = t
}

func (e *Engine) unregisterTx(t *Tx) {
	t.dropExchange()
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

// Functions are the shard's own functions.
func (e *Engine) Functions() []*builtin.Func { return e.functions }

// InOrder tells in how many parts a scan by an index gives rows, each in its order: by the
// primary key they come unit by unit.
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

// Forget frees what is kept for a session.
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
	e.held.Lock()
	defer e.held.Unlock()
	delete(e.held.conns, info)
}

// Call runs a procedure of the node.
func (e *Engine) Call(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error) {
	if e.o.Call == nil {
		return nil, types.Errorf("42883", "procedure %s does not exist", strings.Join(name, "."))
	}
	return e.o.Call(ctx, info, name, args)
}

// Signature tells the parameters of a procedure of the node, nil if there is none.
func (e *Engine) Signature(name sql.Name) []session.Arg {
	if e.o.Signature == nil {
		return nil
	}
	return e.o.Signature(strings.Join(name, "."))
}

// routerSettings are the settings that only routers and superusers may make.
var routerSettings = []string{shardproto.ContextSetting, shardproto.CommitSetting, session.AskedSetting, session.BulkIndexSetting, session.ProtocolSetting}

// Setting takes the settings that a router makes, and the session's token.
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

// tokenWait is how long a session that is given a token waits for the node to show as much.
const tokenWait = 5 * time.Second

// setToken returns when all that a token stands for is visible here, as it stays.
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

// ForwardedSetting marks the connections on which a standby forwards what its own clients
// say: they may do what a client of this node may.
const ForwardedSetting = "helios.forwarded"

// isRouter tells whether a session is a router's, which knows all shards.
func isRouter(info *session.Info) bool {
	if info.Login != RouterRole {
		return false
	}
	v, _ := info.Setting(ForwardedSetting)
	return v != "on"
}

// seesWholeCluster tells whether a session may change what every shard has to have.
func (e *Engine) seesWholeCluster(info *session.Info) bool {
	if e.o.Alone || isRouter(info) {
		return true
	}
	return e.o.Shards != nil && e.o.Shards() <= 1
}

// Partial reports whether a session sees one shard of several.
func (e *Engine) Partial(info *session.Info) bool { return !e.seesWholeCluster(info) }

// trusted tells whether a session may speak as a router: one, or a superuser who looks
// for a fault.
func (e *Engine) trusted(info *session.Info) bool {
	if info.Login == RouterRole {
		return true
	}
	role, ok := e.Catalog().Role(info.User())
	return ok && role.Superuser
}

// view is pg_catalog over a catalog value; one is kept per value.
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

// Lookup answers catalog questions of functions for a session.
func (e *Engine) Lookup(cat *catalog.Catalog, info *session.Info) builtin.Catalog {
	c := e.conn(info)
	return &lookup{Catalog: e.view(cat).Lookup(info, &sequences{e: e, cat: cat, c: c}), e: e, c: c}
}

// lookup is a session's look-up that the shard's own functions find their session in.
type lookup struct {
	builtin.Catalog
	e *Engine
	c *conn
}

// LastValue is the value that a sequence handed out last.
func (e *Engine) LastValue(seq types.OID) (int64, bool) {
	rel, ok := e.Catalog().ByOID(seq)
	if !ok || rel.Sequence == nil {
		return 0, false
	}
	m, used := e.sequences.Position(e.Catalog().CounterOf(rel).OID)
	return m.Value, used && m.Called
}

// rowID draws the hidden key of a row: 40 bits of seconds and a counter, so that rows
// lie in the order of their writing, then 24 bits of the shard and chance. The seconds are never
// behind the clock of the shard: a new primary starts that above what the old one has given.
func (e *Engine) rowID() int64 {
	seconds := max(e.opts.Wall(), e.clock.Last().Millis()) / 1000
	for {
		last := e.rowIDs.Load()
		next := max(last+1, seconds<<24|int64(e.opts.ID)<<12)
		if e.rowIDs.CompareAndSwap(last, next) {
			return next
		}
	}
}

// newSession draws the number of a session, which no other has in the whole cluster.
func newSession() uint64 { return rand.Uint64()>>1 | 1 }
