package remote

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Formats of parameters and results.
const (
	Text   int16 = 0
	Binary int16 = 1
)

// Param is one parameter, encoded already. A nil Value is NULL.
type Param struct {
	Type   types.OID // 0 leaves it to the shard
	Format int16
	Value  []byte
}

// paramsMax is the protocol's bound on parameters.
const paramsMax = 65535

// Statement is one SQL statement with its parameters.
type Statement struct {
	SQL    string
	Params []Param
	Result int16  // format of all result columns
	Copy   []byte // the rows of a COPY … FROM STDIN, which go along; else nil

	// Once says that the text will hardly come again (it names a transaction, for
	// example), so it is not worth a prepared statement.
	Once bool

	// Version is of the definitions that the statement was made for: one that was prepared for
	// others is prepared anew, because its result may look otherwise now.
	Version uint64
}

// Conn is a connection from a Pool. One goroutine uses it at a time, but for Cancel.
type Conn struct {
	// State is the owner's note about the session at the other end (the ownership version
	// it was told, the settings sent). It stays with the connection in the pool.
	State any

	pool       *Pool
	claim      claim
	pg         *pgconn.PgConn // has logged in, and sends cancel requests
	wire       wire
	users      *atomic.Int64 // of Pool.users, the count that includes its caller; nil while idle
	shared     bool          // it is of Options.DialShared
	route      route         // nil if the dialler has only one
	status     byte
	busy       bool // a flight is under way
	broken     bool
	dismissed  bool        // the node wants another one instead: 57P01
	parameters []parameter // reported by the node
	statements *statementCache
	idleSince  time.Time
	notices    []*types.Error

	watched *watched // of the flight under way, nil for none
	own     bool     // made for it

	shard   cluster.ShardID   // of the node, if Shards has found the connection
	request stmttrace.Request // the flight under way, in the trace of its statement
	timing  string            // the node's report on that flight

	rows Rows   // reused
	tag  string // the last one: most repeat
}

type parameter struct{ name, value string }

// login takes over the connection that pgconn has made. from is what pgconn reads from: where a
// write took long it reads in the background, and keeps what it got there.
func (c *Conn) login(pg *pgconn.PgConn, from io.Reader) error {
	raw, err := pg.Hijack()
	if err != nil {
		return err
	}
	c.pg, c.wire, c.status = pg, newWire(raw.Conn, from, c.pool.client.opts.MessageBytes), raw.TxStatus
	for name, value := range raw.ParameterStatuses {
		c.parameters = append(c.parameters, parameter{name, value})
	}
	if raw.Frontend.ReadBufferLen() > 0 { // it was told to go before it was asked anything
		raw.Conn.Close()
		return errSpoke
	}
	c.pool.client.logins.add(c, raw.ParameterStatuses)
	return nil
}

// Addr is the node's address.
func (c *Conn) Addr() string { return c.pool.key.addr }

// RemoteAddr is the address that Addr has resolved to.
func (c *Conn) RemoteAddr() net.Addr { return c.wire.net.RemoteAddr() }

// Release gives the connection back. One that is broken, has unread rows or stands inside a
// transaction is closed instead.
func (c *Conn) Release() { c.pool.put(c) }

// Discard closes the connection instead of giving it back.
func (c *Conn) Discard() {
	c.pool.discard(c)
	c.pool.overflow.free(c.claim.end())
}

// Broken tells that the connection is of no use any more.
func (c *Conn) Broken() bool { return c.broken }

// errBroken is the answer to a statement on a connection that broke before.
func (c *Conn) errBroken() *types.Error {
	return notSent(types.Errorf("08006", "connection to %s lost", c.Addr()))
}

// Parameter is the newest value of a run-time parameter that the node has reported.
func (c *Conn) Parameter(name string) string {
	for i := range c.parameters {
		if c.parameters[i].name == name {
			return c.parameters[i].value
		}
	}
	return ""
}

// PID is the number of the session's process at the node.
func (c *Conn) PID() uint32 { return c.pg.PID() }

// TxStatus is what the node said last: 'I' idle, 'T' in a transaction block, 'E' in a failed one.
func (c *Conn) TxStatus() byte { return c.status }

// Notices gives the notices since the last call.
func (c *Conn) Notices() []*types.Error {
	n := c.notices
	c.notices = nil
	return n
}

// noticesMax bounds what a connection keeps; later notices are dropped.
const noticesMax = 100

// Exec sends the statements and one Sync in one flight. Without BEGIN among them they are
// one transaction; after an error the rest is skipped. The Rows stand before the first
// result; they must be closed before the next call. Errors, of Exec or of the Rows, are the
// node's own, 57014 (ctx ended) or 08006 (the connection broke; NotSent and Lost say when).
//
// When ctx ends, a CancelRequest goes to the node: the rows then end with 57014.
func (c *Conn) Exec(ctx context.Context, statements ...Statement) (*Rows, error) {
	rows, err := c.start(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range c.statements.takeStale() {
		c.wire.deallocate(name)
		rows.dropping = append(rows.dropping, name)
	}
	for i := range statements {
		if len(statements[i].Params) > paramsMax {
			return nil, c.abandon(types.Errorf("54000", "a statement has %d parameters, at most %d are allowed", len(statements[i].Params), paramsMax))
		}
		c.add(rows, &statements[i])
	}
	c.wire.sync()
	return rows, c.depart()
}

// add puts one statement into the flight.
func (c *Conn) add(rows *Rows, s *Statement) {
	if s.Once {
		c.wire.parse("", s.SQL, s.Params)
		c.wire.bind("", s.Params, s.Result)
		c.wire.describe('P', "")
		c.wire.execute(s.Copy)
		rows.coming = append(rows.coming, coming{format: s.Result})
		return
	}
	st := c.statements.find(s)
	switch {
	case st == nil:
		st = c.statements.add(s)
		c.wire.parse(st.name, s.SQL, s.Params)
		c.wire.describe('S', st.name)
		rows.preparing = append(rows.preparing, st)
	case st.ready:
		rows.used = append(rows.used, st)
	}
	c.wire.bind(st.name, s.Params, s.Result)
	c.wire.execute(s.Copy)
	rows.coming = append(rows.coming, coming{st, s.Result})
}

// Query sends a query string by the simple protocol: several statements perhaps, results
// in text. The Rows are as with Exec.
func (c *Conn) Query(ctx context.Context, sql string) (*Rows, error) {
	rows, err := c.start(ctx)
	if err != nil {
		return nil, err
	}
	rows.simple = true
	c.wire.query(sql)
	return rows, c.depart()
}

// start begins a flight.
func (c *Conn) start(ctx context.Context) (*Rows, error) {
	if c.broken || c.busy {
		return nil, c.errBroken()
	}
	if !c.watch(ctx) {
		return nil, notSent(ended(ctx))
	}
	c.busy = true
	if c.shard != cluster.None {
		c.request = stmttrace.From(ctx).Send(uint16(c.shard))
	}
	c.rows.reset(c, ctx)
	return &c.rows, nil
}

// abandon ends a flight of which nothing was sent.
func (c *Conn) abandon(err *types.Error) error {
	c.statements.forget(c.rows.preparing)
	c.statements.putBack(c.rows.dropping)
	c.rows.closed = true
	c.arrive()
	return notSent(err)
}

// depart sends the flight.
func (c *Conn) depart() error {
	if end := c.wire.send(); end.err != nil {
		err := c.lost(c.rows.ctx, end)
		c.rows.closed = true
		c.arrive()
		return err
	}
	return nil
}

// arrive notes that the flight is over.
func (c *Conn) arrive() {
	c.wire.settle()
	c.unwatch()
	c.request.Answered(c.timing)
	c.busy, c.request, c.timing = false, stmttrace.Request{}, ""
}

// lost gives the connection up and says so; nothing was sent if the write of a flight has
// failed at its first byte.
func (c *Conn) lost(ctx context.Context, end writeEnd) *types.Error {
	c.broken = true
	c.pool.client.logins.remove(c)
	abort(c.wire.net)
	if late := c.wire.settle(); late.err != nil {
		end = late
	}
	e := types.Errorf("08006", "connection to %s lost: %w", c.Addr(), broke{end.err})
	if ctx.Err() != nil {
		e = ended(ctx)
	}
	if end.n == 0 {
		return notSent(e)
	}
	return e
}

// receive gives the next message that is about the flight; an error gives the connection up.
func (c *Conn) receive(ctx context.Context) (kind byte, body []byte, err *types.Error) {
	for {
		kind, body, err := c.wire.next()
		if err != nil {
			return 0, nil, c.lost(ctx, writeEnd{n: 1, err: err})
		}
		switch kind {
		case 'S':
			c.reported(body)
		case 'N':
			c.noticed(body)
		case 'A': // a notification: nobody listens
		case 'Z':
			if len(body) == 1 {
				c.status = body[0]
			}
			return kind, body, nil
		default:
			return kind, body, nil
		}
	}
}

// reported keeps a parameter.
func (c *Conn) reported(body []byte) {
	name, rest := cstring(body)
	value, _ := cstring(rest)
	if string(name) == stmttrace.Parameter {
		c.timing = string(value)
		return
	}
	for i := range c.parameters {
		p := &c.parameters[i]
		if p.name == string(name) {
			if p.value != string(value) {
				p.value = string(value)
			}
			return
		}
	}
	c.parameters = append(c.parameters, parameter{string(name), string(value)})
}

func (c *Conn) noticed(body []byte) {
	var n pgproto3.NoticeResponse
	if n.Decode(body) == nil && len(c.notices) < noticesMax {
		c.notices = append(c.notices, fromServer(pgconn.ErrorResponseToPgError((*pgproto3.ErrorResponse)(&n))))
	}
}

// Run sends the statements as Exec does and reads past all rows; it gives the last one's tag.
func (c *Conn) Run(ctx context.Context, statements ...Statement) (tag string, err error) {
	rows, err := c.Exec(ctx, statements...)
	if err != nil {
		return "", err
	}
	for rows.NextResult() {
		for rows.Next() {
		}
		tag = rows.Tag()
	}
	return tag, rows.Close()
}

// Ping makes one round trip.
func (c *Conn) Ping(ctx context.Context) error {
	rows, err := c.Query(ctx, "-- ping")
	if err != nil {
		return err
	}
	return rows.Close()
}

// Cancel asks the node to end the running statement, over a connection of its own. It may
// be called from any goroutine while a statement runs; when it returns, the node has been told.
func (c *Conn) Cancel(ctx context.Context) error {
	if err := c.pg.CancelRequest(ctx); err != nil {
		return types.Errorf("08006", "cannot ask %s to cancel: %w", c.Addr(), err)
	}
	return nil
}

// close ends the connection: with its running statement, if rows were left unread.
func (c *Conn) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeMax)
	defer cancel()
	if c.busy && !c.broken {
		c.pg.CancelRequest(ctx) //nolint:errcheck // the node finds out when it writes
	}
	if !c.broken && !c.busy {
		c.wire.net.SetDeadline(time.Now().Add(closeMax))
		c.wire.end(c.wire.begin('X'))
		c.wire.net.Write(c.wire.out) //nolint:errcheck // it ends either way
	}
	if !c.busy {
		c.wire.net.Close()
		return
	}
	abort(c.wire.net)
	c.arrive()
}

// closeMax bounds the farewell.
const closeMax = time.Second
