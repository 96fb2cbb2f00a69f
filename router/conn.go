package router

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/balance"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// link is a connection to a shard's primary while a statement or transaction has it.
type link struct {
	r     *Router
	shard cluster.ShardID
	conn  *remote.Conn
	bound bool  // belongs to a transaction, inside a block from its first flight on
	named bool  // the shard knows which transaction it is
	dead  bool  // the connection is lost, and with it what the transaction did there
	err   error // of the last flight
	last  flightNote
	block

	discard bool           // the connection must not be used again
	alone   *atomic.Uint64 // of a session whose write commits by itself over it
	held    *atomic.Int32  // of the transaction that has it; nil: it does not count
	stream  *stream        // rows that are still being read from it

	node     *balance.Node // that counts a balanced read; may be nil
	balanced *balancedRead // nil unless the node is a standby
}

// block is what a shard has heard of a transaction, and is to hear with the next flight.
type block struct {
	open   bool // BEGIN was sent
	saved  int  // savepoints of the transaction that the shard has heard of
	mark   bool // the next flight makes a savepoint for the running statement
	marked bool // it has been made
	try    bool // the same two for the trial of a rowLocker
	tried  bool
	queued []string // statements to send ahead of the next flight
}

// flightNote is what was known of the shard's session when the last flight went out.
type flightNote struct {
	session string // its number in the shard's log; "" if it has not said
	heard   hlc.Timestamp
}

func (l *link) note() { l.last = flightNote{l.conn.Parameter(shardproto.SessionParameter), l.hear()} }

// unknown is an ownership version that no map has: the shard must be told anew.
const unknown = ^uint64(0)

// told is what a shard's session knows of its router, kept with the pooled connection.
type told struct {
	shardproto.Versions
	settings settings
	lost     session.Lost // what failovers have taken from the shard's history
	catalog  string       // the last shardproto.CatalogParameter

	statements []remote.Statement // room for the next flight
	lead       []int
	context    [128]byte
}

// forget notes that a flight has failed: what was said in it may not have been heard, and a
// setting made in it is undone.
func (t *told) forget() { t.Ownership, t.Schema, t.settings = unknown, unknown, settings{} }

func (l *link) told() *told {
	t, ok := l.conn.State.(*told)
	if !ok {
		t = &told{}
		l.conn.State = t
		if text := l.conn.Parameter(shardproto.LostParameter); text != "" {
			var err error
			if t.lost, err = session.ParseLost(text); err != nil {
				l.r.log.Warn("a shard sent a malformed list of lost commits", "shard", l.shard, "err", err)
			}
		}
	}
	if len(t.lost) > 0 {
		l.r.catalogs.noteLost(t.lost)
	}
	return t
}

// survived fails once if the session's last commit, or the one whose token it was given, may
// have been lost when the shard failed over: it must not read older data without a word. A new
// primary's connections are younger than its term, as it ends those that are not.
func (s *sessionState) survived(l *link) error {
	if lost := l.told().lost; len(lost) > 0 && s.info != nil {
		return s.info.Survived(lost)
	}
	return nil
}

// order is a statement for a shard with what is said ahead of it.
type order struct {
	shardproto.Context
	remote.Statement
	bare bool // it reads no rows: nothing but the ownership is said ahead
}

// flight lists what goes out for some orders: settings, BEGIN and savepoints that are
// due, then each order's context and statement. lead is how many results come before
// each order's own. Both are valid until the connection's next flight.
func (l *link) flight(set settings, savepoints int, orders []order) (all []remote.Statement, lead []int) {
	before := 0
	add := func(sql string, params ...remote.Param) {
		all = append(all, remote.Statement{SQL: sql, Params: params})
		before++
	}
	t := l.told()
	all, lead = t.statements[:0], t.lead[:0]
	for i, value := range set {
		if value != "" && value != t.settings[i] {
			// SET is no query: it does not look at what the connection was told of the map before.
			add("SET " + passed[i] + " = " + sql.QuoteLiteral(value))
			t.settings[i] = value
		}
	}
	if l.bound && !l.open {
		add("BEGIN")
	}
	for _, q := range l.queued {
		add(q)
	}
	if l.bound {
		for ; l.saved < savepoints; l.saved++ {
			add("SAVEPOINT " + savepointName(l.saved))
		}
		if l.mark {
			add("SAVEPOINT " + twophase.StatementMark)
			l.mark, l.marked = false, true
		}
		if l.try { // it ends with the statement's savepoint, or the transaction
			add("SAVEPOINT " + trialSavepoint)
			l.try, l.tried = false, true
		}
	}
	for _, o := range orders {
		o.Version = o.Schema
		if o.bare {
			o.Schema = t.Schema
		} else if o.Schema == 0 && o.Copy == nil { // the transaction's own definitions may change again; COPY is bound as it runs
			o.Once = true
		}
		if set, needed := setContext(t.context[:], &o.Context, t.Versions); needed {
			add(set.SQL, set.Params...)
			t.Versions = o.Versions
			l.named = l.named || o.GID != ""
		}
		all = append(all, o.Statement)
		lead = append(lead, before)
		before = 0
	}
	l.queued = nil
	if l.bound {
		l.open = true
	}
	t.statements, t.lead = all, lead
	return all, lead
}

// setContext returns the statement that sends c to a connection that remembers known, and whether
// the shard needs it. It encodes into buffer, which may be nil; one on the stack would escape.
func setContext(buffer []byte, c *shardproto.Context, known shardproto.Versions) (set remote.Statement, needed bool) {
	text := c.Append(buffer[:0], known)
	if len(text) == 0 {
		return set, false
	}
	param := remote.Param{Type: types.TextOID, Format: remote.Text, Value: bytes.Clone(text)}
	return remote.Statement{SQL: shardproto.SetContext, Params: []remote.Param{param}}, true
}

// savepointName is what shards call the savepoint with a number: a client may give one name to
// several, and what it has released is still there until the next flight.
func savepointName(i int) string { return "s" + strconv.Itoa(i) }

func textParam(s string) remote.Param {
	return remote.Param{Type: types.TextOID, Format: remote.Text, Value: []byte(s)}
}

// send makes a flight and stands before its first result. The caller must end it with
// finish.
func (l *link) send(ctx context.Context, set settings, savepoints int, orders []order) (*remote.Rows, []int, error) {
	if err := l.free(); err != nil {
		return nil, nil, err
	}
	before := l.block
	statements, lead := l.flight(set, savepoints, orders)
	l.note()
	rows, err := l.conn.Exec(ctx, statements...)
	clear(statements) // the next flight may be long in coming
	if err != nil {
		if remote.NotSent(err) {
			l.block = before
		}
		return nil, nil, l.failed(err)
	}
	return rows, lead, nil
}

// skip reads past results; false if an error came first.
func skip(rows *remote.Rows, n int) bool {
	for range n {
		if !rows.NextResult() {
			return false
		}
	}
	return true
}

// finish reads to the end of a flight, hears the shard's timestamp and gives the error.
func (l *link) finish(rows *remote.Rows) error {
	err := rows.Close()
	l.hear()
	return l.failed(err)
}

// hear notes the timestamp that the shard has reported last, and gives it.
func (l *link) hear() hlc.Timestamp {
	if l.conn == nil {
		return 0
	}
	if text := l.conn.Parameter(shardproto.CatalogParameter); text != "" && text != l.told().catalog {
		l.told().catalog = text
		l.r.catalogs.behind.Store(true)
	}
	ts, err := shardproto.ParseTimestamp(l.conn.Parameter(shardproto.TimestampParameter))
	if err != nil {
		return 0 // the shard has reported none yet
	}
	l.r.hear(ts)
	return ts
}

// lacks returns ts unless the shard has reported one as great, and 0 otherwise. A session passes its
// last commit, which its next write must exceed whatever the wall clocks say (T1).
func (l *link) lacks(ts hlc.Timestamp) hlc.Timestamp {
	if l.hear() >= ts {
		return 0
	}
	return ts
}

// failed notes what an error means for the connection.
func (l *link) failed(err error) error {
	l.err = err
	if err == nil {
		return nil
	}
	if l.balanced != nil {
		l.balanced.heard(l.node, err)
	}
	if code := types.CodeOf(err); code == "08006" || code == "57P01" || code == "57P02" {
		l.dead = true
	}
	if types.CodeOf(err) == "40003" {
		l.discard = true // the shard will be asked, and refuses what comes of the session then
	}
	if l.conn != nil {
		l.dead = l.dead || l.conn.Broken()
		l.told().forget()
		l.named = false
	}
	return err
}

// guarded runs what a goroutine does with the connection for a statement. Nobody knows where a
// panic has left it.
func (l *link) guarded(f func() error) error {
	err := types.Guarded(f)
	if panicked(err) {
		l.err, l.dead, l.discard = err, true, true
	}
	return err
}

// panicked tells whether a goroutine's panic was the error.
func panicked(err error) bool {
	_, ok := errors.AsType[*types.Panic](err)
	return ok
}

// free makes the connection ready for another flight: rows still to be read from it are
// read into memory.
func (l *link) free() error {
	if l.dead {
		return errLostSession(l.shard)
	}
	if l.stream == nil {
		return nil
	}
	s := l.stream
	l.stream = nil
	return s.detach()
}

// errLostSession tells that a shard lost what the transaction did there.
func errLostSession(id cluster.ShardID) error {
	return types.Errorf("40001", "could not continue: shard %d has lost its part of the transaction", id).
		WithHint("The shard failed over or the connection broke. Run the transaction again.")
}

// exec sends plain statements without answers of interest: COMMIT, ROLLBACK and such.
func (l *link) exec(ctx context.Context, text string) error {
	if err := l.free(); err != nil {
		return err
	}
	_, err := l.conn.Run(ctx, remote.Statement{SQL: text, Once: !isPlain(text)})
	l.hear()
	return l.failed(err)
}

func isPlain(text string) bool { return text == "COMMIT" || text == "ROLLBACK" || text == "BEGIN" }

// rollback ends the shard's part of a transaction without a trace; when the shard cannot
// be told, the connection is given up, which has the same effect.
func (l *link) rollback(ctx context.Context) {
	if l.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	if l.stream != nil {
		l.stream.abandon()
		l.stream = nil
	}
	if l.open && !l.dead && l.conn.TxStatus() != 'I' {
		if err := l.exec(ctx, "ROLLBACK"); err != nil {
			l.r.log.Debug("rollback", "shard", l.shard, "err", err)
		}
		l.told().settings = settings{}
	}
	l.release()
}

const rollbackTimeout = 5 * time.Second

// release gives the connection back to its pool.
func (l *link) release() {
	if l.alone != nil {
		l.alone.Store(0)
	}
	switch {
	case l.conn == nil:
		return
	case l.discard:
		l.conn.Discard()
	default:
		l.conn.Release()
	}
	l.conn = nil
	l.node.Leave()
	if l.held != nil {
		l.held.Add(-1)
	}
}

// inDatabase finds connections to one database on the shards.
func inDatabase(shards *remote.Shards, database types.OID) *remote.Shards {
	if database == 0 || database == catalog.DatabaseOID {
		return shards
	}
	return shards.In(catalog.Address(database))
}

func (r *Router) shardsIn(database types.OID) *remote.Shards { return inDatabase(r.o.Shards, database) }

// connect gives a link to a shard's primary in a session's database; more says that the
// caller holds another.
func (r *Router) connect(ctx context.Context, database types.OID, id cluster.ShardID, more bool) (*link, error) {
	shards := r.shardsIn(database)
	get := shards.Get
	if more {
		get = shards.GetMore
	}
	conn, err := get(ctx, id, remote.Primary)
	if err != nil {
		return nil, err
	}
	return &link{r: r, shard: id, conn: conn}, nil
}
