package node

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// forwarder reaches the primaries of shards by SQL, as the routers' role. It is
// shard.Peers.
type forwarder struct {
	client *remote.Client
	shards *remote.Shards
	prompt *remote.Shards // waits only until the map is up to date: see atPrimary
	maps   *newest
}

var (
	_ shard.Peers     = (*forwarder)(nil)
	_ txntable.Clocks = (*forwarder)(nil)
)

// firstDatabase is where nodes connect to when no client's database matters.
var firstDatabase = catalog.Address(catalog.DatabaseOID)

// hold is how long a statement waits for a shard without a primary.
const hold = 30 * time.Second

// poolOverflowAfter is how long a connection to a node counts against the size of its pool. Sessions
// are bounded where they are admitted (max_connections), so every admitted one gets its connections.
const poolOverflowAfter = 25 * time.Millisecond

func newPeers(w World, secret string, maps *newest) (*forwarder, error) {
	return newForwarder(w, secret, maps, remote.Options{}, hold)
}

// newForwarder makes one whose connections have settings or bounds of their own.
func newForwarder(w World, secret string, maps *newest, o remote.Options, hold time.Duration) (*forwarder, error) {
	o.User, o.Password, o.OverflowAfter = shard.RouterRole, secret, poolOverflowAfter
	if o.Dial == nil {
		o.Dial = w.Dial
	}
	if w.Trust != nil {
		o.TLS = w.Trust.Client
	}
	client, err := remote.NewClient(o)
	if err != nil {
		return nil, err
	}
	return &forwarder{
		client: client, maps: maps, shards: remote.NewShards(client, firstDatabase, maps.Load, hold).Hearing(maps.moved),
		prompt: remote.NewShards(client, firstDatabase, maps.Load, answerLimit).Hearing(maps.moved),
	}, nil
}

func (f *forwarder) close() { f.client.Close() }

// ask runs a query on one node.
func (f *forwarder) ask(ctx context.Context, addr, database, text string) ([]types.Row, error) {
	conn, err := f.client.Pool(addr, database).Get(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Release()
	rows, err := conn.Exec(ctx, remote.Statement{SQL: text, Result: remote.Binary})
	if err != nil {
		return nil, err
	}
	var out []types.Row
	for rows.NextResult() {
		for rows.Next() {
			row, err := decodeRow(rows)
			if err != nil {
				return nil, errors.Join(err, rows.Close())
			}
			out = append(out, row)
		}
	}
	return out, rows.Close()
}

// there asks a node for a sign of life.
func (f *forwarder) there(ctx context.Context, addr string) error {
	_, err := f.ask(ctx, addr, firstDatabase, "SELECT 1")
	return err
}

// Outcome asks the owner of a distributed transaction.
func (f *forwarder) Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error) {
	text, err := f.one(ctx, gid.Owner, shardproto.Outcome, gid.String(), strconv.FormatUint(uint64(at), 10))
	if err != nil {
		return twophase.Outcome{}, err
	}
	return twophase.ParseOutcome(text)
}

// Decide has the owner decide.
func (f *forwarder) Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error) {
	text, err := f.one(ctx, gid.Owner, shardproto.Decide, gid.String())
	if err != nil {
		return twophase.Outcome{}, err
	}
	return twophase.ParseOutcome(text)
}

// Resolve tells a participant the outcome; one that has heard already knows nothing of
// the transaction any more.
func (f *forwarder) Resolve(ctx context.Context, id cluster.ShardID, gid twophase.GID, o twophase.Outcome) error {
	err := f.shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
		_, err := c.Run(ctx, remote.Statement{SQL: shardproto.Resolve(gid, o), Once: true})
		return err
	})
	if types.CodeOf(err) == "42704" {
		return nil
	}
	return err
}

// PushClock implements txntable.Clocks.
func (f *forwarder) PushClock(ctx context.Context, id cluster.ShardID, least hlc.Timestamp) (hlc.Timestamp, error) {
	text, err := f.one(ctx, id, shardproto.Snapshot, strconv.FormatUint(uint64(least), 10))
	if err != nil {
		return 0, err
	}
	view, err := shardproto.ParseView(text)
	return view.Clock, err
}

// one runs a statement that may be repeated on a shard's primary, and gives its only value as text. If
// that primary is replaced before it answers, as one whose machine is gone is, it asks the next.
func (f *forwarder) one(ctx context.Context, id cluster.ShardID, text string, args ...string) (value string, err error) {
	for {
		attempt, cancel := context.WithCancel(ctx)
		asked := f.maps.primary(id)
		overdue := time.AfterFunc(checkLimit, func() { // most calls need no goroutine
			f.maps.awaitSuccessor(attempt, id, asked)
			cancel()
		})
		err = f.shards.Do(attempt, id, remote.Primary, func(c *remote.Conn) error {
			value, err = oneValue(attempt, c, text, args...)
			return err
		})
		replaced := err != nil && attempt.Err() != nil && ctx.Err() == nil
		overdue.Stop()
		if cancel(); !replaced {
			return value, err
		}
	}
}

func oneValue(ctx context.Context, c *remote.Conn, text string, args ...string) (string, error) {
	st := remote.Statement{SQL: text}
	for _, a := range args {
		st.Params = append(st.Params, remote.Param{Value: []byte(a)})
	}
	return valueOf(ctx, c, st)
}

// valueOf runs a statement, and returns its only value as text.
func valueOf(ctx context.Context, c *remote.Conn, st remote.Statement) (string, error) {
	rows, err := c.Exec(ctx, st)
	if err != nil {
		return "", err
	}
	var value string
	if rows.NextResult() && rows.Next() {
		value = string(rows.Raw()[0])
	}
	return value, rows.Close()
}

// newVerifier makes what is stored of a password; a verifier is stored as it is.
func newVerifier(password string) (string, error) {
	if _, err := auth.ParseVerifier(password); err == nil {
		return password, nil
	}
	v, err := auth.NewVerifier(password)
	return v.String(), err
}

func errStarting() error {
	return types.Errorf("57P03", "the database system is starting up")
}
