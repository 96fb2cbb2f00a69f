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
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// link is a pooled connection to a shard, normally to its primary, while a statement or transaction uses it.
type link struct {
	r     *Router
	shard cluster.ShardID
	conn  *remote.Conn
	bound bool  // it belongs to a transaction, and its first pipeline sends BEGIN
	named bool  // the shard has received the transaction's GID
	dead  bool  // the connection is lost, and with it what the transaction did there
	err   error // of the last pipeline
	last  sendNote
	remoteTx

	discard bool           // the connection must not be used again
	alone   *atomic.Uint64 // sessionState.alone, while the link carries a write that commits by itself
	turns   *sessionTurns  // of the session whose statement has taken the link; may be nil
	held    *atomic.Int32  // Tx.held, which counts this link; may be nil
	stream  *stream        // rows that are still being read from it

	node     *balance.Node // the node whose load counts this balanced read; may be nil
	balanced *balancedRead // nil unless the node is a standby
}

// remoteTx tracks a transaction's state on one shard: what has been sent there, and what the next pipeline
// must send first.
type remoteTx struct {
	open   bool // BEGIN was sent
	saved  int  // how many of the transaction's savepoints were sent
	mark   bool // the next pipeline makes a savepoint for the running statement
	marked bool // that savepoint exists
	try    bool // try and tried are mark and marked for the savepoint of a rowLocker's trial
	tried  bool
	base   bool // base and based are the same for the savepoint of a lockOrder
	based  bool
	queued []string // statements to send at the start of the next pipeline
}

// sendNote identifies the shard's session and its last reported timestamp just before a pipeline was sent. If
// the reply is lost, these let the router ask whether the pipeline has committed.
type sendNote struct {
	session string // its number in the shard's log; "" if it has not said
	heard   hlc.Timestamp
}

func (l *link) noteSend() {
	l.last = sendNote{l.conn.Parameter(shardproto.SessionParameter), l.observe()}
}

// unknown is a version that no map or catalog has. It forces the next pipeline to send the versions again.
const unknown = ^uint64(0)

// remoteSession caches the state of the shard's session behind a pooled connection, such as the versions and
// settings already sent, so that pipelines send only changes.
type remoteSession struct {
	shardproto.Versions
	settings settings
	lost     session.Lost // the commits that the shard's failovers have lost

	statements []remote.Statement // reused buffer for the next pipeline
	lead       []int
	context    [128]byte
}

// forget invalidates the cached versions and settings after a failed pipeline. The shard may not have
// received them, and a rollback undoes SET.
func (t *remoteSession) forget() { t.Ownership, t.Schema, t.settings = unknown, unknown, settings{} }

func (l *link) remoteSession() *remoteSession {
	t, ok := l.conn.State.(*remoteSession)
	if !ok {
		t = &remoteSession{}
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

// checkLostCommit fails, once, if a failover of the link's shard may have lost the session's last commit, or
// the commit named by the read-your-writes token that the client has set. The session must not silently read
// older data. A new primary closes all connections from before its term, so every connection has the current
// list of losses.
func (s *sessionState) checkLostCommit(l *link) error {
	if lost := l.remoteSession().lost; len(lost) > 0 && s.info != nil {
		return s.info.Survived(lost)
	}
	return nil
}

// shardRequest is a statement for a shard, with the statement context that is sent before it.
type shardRequest struct {
	shardproto.Context
	remote.Statement
	bare bool // it reads no rows, like COMMIT, so its context has only the ownership version
}

// buildPipeline returns all statements to send for some requests: changed settings, BEGIN and savepoints that
// are due, then each request's context and statement. It records them as sent. lead[i] is how many results to
// skip before that of request i. Both slices are valid until the connection's next pipeline.
func (l *link) buildPipeline(set settings, savepoints int, requests []shardRequest) (all []remote.Statement, lead []int) {
	before := 0
	add := func(sql string, params ...remote.Param) {
		all = append(all, remote.Statement{SQL: sql, Params: params})
		before++
	}
	t := l.remoteSession()
	all, lead = t.statements[:0], t.lead[:0]
	for i, value := range set {
		if value != "" && value != t.settings[i] {
			// Unlike a query, SET is not checked against the map version that the connection last received.
			add("SET " + forwardedSettings[i] + " = " + sql.QuoteLiteral(value))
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
		if l.base { // it ends with the transaction
			add("SAVEPOINT " + orderSavepoint)
			l.base, l.based = false, true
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
	for _, o := range requests {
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

// setContext returns the statement that sends the statement context c to a shard session. known are the
// versions that the session already has, and needed is false if there is nothing to send. buffer is scratch
// space for the encoding, and may be nil. The caller provides it because a local array would escape to the
// heap.
func setContext(buffer []byte, c *shardproto.Context, known shardproto.Versions) (set remote.Statement, needed bool) {
	text := c.Append(buffer[:0], known)
	if len(text) == 0 {
		return set, false
	}
	param := remote.Param{Type: types.TextOID, Format: remote.Text, Value: bytes.Clone(text)}
	return remote.Statement{SQL: shardproto.SetContext, Params: []remote.Param{param}}, true
}

// savepointName returns the name on shards of the transaction's i-th savepoint. The client's own names are
// unsuitable: a client may reuse a name, and a savepoint that it has released stays on a shard until the next
// pipeline.
func savepointName(i int) string { return "s" + strconv.Itoa(i) }

func textParam(s string) remote.Param {
	return remote.Param{Type: types.TextOID, Format: remote.Text, Value: []byte(s)}
}

// send sends requests as one pipeline, and returns its results and buildPipeline's lead counts. The caller
// must end the pipeline with finish.
func (l *link) send(ctx context.Context, set settings, savepoints int, requests []shardRequest) (*remote.Rows, []int, error) {
	if err := l.drain(); err != nil {
		return nil, nil, err
	}
	before := l.remoteTx
	statements, lead := l.buildPipeline(set, savepoints, requests)
	l.noteSend()
	rows, err := l.conn.Exec(ctx, statements...)
	clear(statements) // do not retain the parameters until the next pipeline
	if err != nil {
		if remote.NotSent(err) {
			l.remoteTx = before
		}
		return nil, nil, l.noteError(err)
	}
	return rows, lead, nil
}

// skip advances rows past n results, and returns false if an error came first.
func skip(rows *remote.Rows, n int) bool {
	for range n {
		if !rows.NextResult() {
			return false
		}
	}
	return true
}

// finish reads to the end of a pipeline, records the shard's timestamp, and returns the pipeline's error.
func (l *link) finish(rows *remote.Rows) error {
	err := rows.Close()
	l.observe()
	return l.noteError(err)
}

// observe returns the timestamp that the shard last reported on this connection, or 0, and raises the router's
// greatest known timestamp to it.
func (l *link) observe() hlc.Timestamp {
	if l.conn == nil {
		return 0
	}
	ts, err := shardproto.ParseTimestamp(l.conn.Parameter(shardproto.TimestampParameter))
	if err != nil {
		return 0 // the shard has reported none yet
	}
	l.r.observe(ts)
	return ts
}

// lacks returns ts if the shard has not yet reported a timestamp at or above it on this connection, and
// otherwise 0. The caller passes its session's last commit, which the session's next write must exceed whatever
// the wall clocks say (T1).
func (l *link) lacks(ts hlc.Timestamp) hlc.Timestamp {
	if l.observe() >= ts {
		return 0
	}
	return ts
}

// noteError updates the link's state after a pipeline, and returns err. An error may mark the link as dead or
// to be discarded, and invalidates the cached session state.
func (l *link) noteError(err error) error {
	l.err = err
	if err == nil {
		return nil
	}
	if l.balanced != nil {
		l.balanced.noteError(l.node, err)
	}
	if code := types.CodeOf(err); code == "08006" || code == "57P01" || code == "57P02" {
		l.dead = true
	}
	if types.CodeOf(err) == "40003" {
		l.discard = true // once asked for the outcome, the shard refuses further commits of this session
	}
	if l.conn != nil {
		l.dead = l.dead || l.conn.Broken()
		l.remoteSession().forget()
		l.named = false
	}
	return err
}

// guarded calls f, which uses the connection, and returns a panic as an error. After a panic the connection's
// state is unknown, so the link is marked as dead.
func (l *link) guarded(f func() error) error {
	err := types.Guarded(f)
	if panicked(err) {
		l.err, l.dead, l.discard = err, true, true
	}
	return err
}

// panicked reports whether err is a recovered panic.
func panicked(err error) bool {
	_, ok := errors.AsType[*types.Panic](err)
	return ok
}

// drain makes the connection ready for another pipeline, by spooling the unread rows of its stream. It fails
// if the link is dead.
func (l *link) drain() error {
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

// errLostSession returns the error 40001 for a shard that has lost its part of the transaction.
func errLostSession(id cluster.ShardID) error {
	return types.Errorf("40001", "could not continue: shard %d has lost its part of the transaction", id).
		WithHint("The shard failed over or the connection broke. Run the transaction again.")
}

// exec runs a statement whose result is not needed, such as COMMIT or ROLLBACK.
func (l *link) exec(ctx context.Context, text string) error {
	if err := l.drain(); err != nil {
		return err
	}
	_, err := l.conn.Run(ctx, remote.Statement{SQL: text, Once: !isPlain(text)})
	l.observe()
	return l.noteError(err)
}

// rollbackTo rolls the shard's part of the transaction back to a savepoint. A shard takes the context even if its part has failed.
func (l *link) rollbackTo(ctx context.Context, savepoint string, keepLocks bool) error {
	if err := l.drain(); err != nil {
		return err
	}
	if keepLocks {
		known := l.remoteSession().Versions
		set, _ := setContext(nil, &shardproto.Context{Versions: known, KeepsLocks: true}, known)
		if _, err := l.conn.Run(ctx, set); err != nil {
			return l.noteError(err)
		}
	}
	return l.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepoint)
}

func isPlain(text string) bool { return text == "COMMIT" || text == "ROLLBACK" || text == "BEGIN" }

// rollback rolls back the shard's part of the transaction, and releases the link. If the shard cannot be
// reached, the connection is given up, which has the same effect.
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
		l.remoteSession().settings = settings{}
	}
	l.release()
}

const rollbackTimeout = 5 * time.Second

// release returns the connection to its pool, or closes it if discard is set. A second call is harmless.
func (l *link) release() {
	if l.alone != nil {
		l.alone.Store(0)
	}
	if l.conn == nil {
		return
	}
	if l.turns.end(l); l.discard {
		l.conn.Discard()
	} else {
		l.conn.Release()
	}
	l.conn = nil
	l.node.Leave()
	if l.held != nil {
		l.held.Add(-1)
	}
}

// inDatabase returns the connection pools for one database; 0 is the default database.
func inDatabase(shards *remote.Shards, database types.OID) *remote.Shards {
	if database == 0 || database == catalog.DatabaseOID {
		return shards
	}
	return shards.In(catalog.Address(database))
}

func (r *Router) shardsIn(database types.OID) *remote.Shards { return inDatabase(r.o.Shards, database) }

// connect returns a link to a shard's primary in a database. more says that the caller already holds a
// connection.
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
