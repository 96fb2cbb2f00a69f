package router

import (
	"bytes"
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// retryTransient calls f until it succeeds, fails with an error that is not transient, or ctx ends. Between
// calls it refreshes the cluster map and backs off.
func (r *Router) retryTransient(ctx context.Context, f func() error) error {
	for backoff := retry.NewBackoff(10*time.Millisecond, time.Second); ; {
		err := types.Guarded(f)
		if err == nil || !isTransient(err) {
			return err
		}
		if m := r.o.Map(); m != nil {
			if err := r.refreshMap(ctx, m); err != nil {
				return err
			}
		}
		if sleep(ctx, backoff.Next()) != nil {
			return err
		}
	}
}

// endpoint is the destination of Router.queryValue.
type endpoint struct {
	shard    cluster.ShardID
	database types.OID // 0 for the default database
	anyNode  bool      // a proxy may ask a standby while the primary is away
}

func primaryOf(id cluster.ShardID) endpoint { return endpoint{shard: id} }

// queryValue runs a query on a shard outside any transaction, and returns the first column of its last row as
// text.
func (r *Router) queryValue(ctx context.Context, at endpoint, query string, params ...remote.Param) (text string, err error) {
	shards, from := r.shardsIn(at.database), remote.Primary
	if at.anyNode {
		shards, from = r.source()
	}
	err = shards.Do(ctx, at.shard, from, func(c *remote.Conn) error {
		var rows [][][]byte
		rows, err = queryOn(ctx, c, remote.Statement{SQL: query, Params: params})
		if ts, perr := shardproto.ParseTimestamp(c.Parameter(shardproto.TimestampParameter)); perr == nil {
			r.observe(ts)
		}
		if err == nil && len(rows) > 0 {
			text = string(rows[len(rows)-1][0])
		}
		return err
	})
	return text, err
}

// queryOn runs statements on a connection and returns copies of all their rows. It is for statements that do
// not depend on ownership, so it first clears the map version that the shard's session would otherwise check.
func queryOn(ctx context.Context, c *remote.Conn, statements ...remote.Statement) (out [][][]byte, err error) {
	ahead := 0
	if t, ok := c.State.(*remoteSession); ok && t.Ownership != 0 {
		set, _ := setContext(nil, &shardproto.Context{}, shardproto.Versions{Ownership: t.Ownership})
		t.Ownership, ahead = 0, 1
		statements = append([]remote.Statement{set}, statements...)
	}
	rows, err := c.Exec(ctx, statements...)
	if err != nil {
		return nil, err
	}
	for i := 0; rows.NextResult(); i++ {
		for rows.Next() {
			if i < ahead {
				continue
			}
			row := make([][]byte, len(rows.Raw()))
			for i, b := range rows.Raw() {
				row[i] = bytes.Clone(b)
			}
			out = append(out, row)
		}
	}
	if err := rows.Close(); err != nil {
		if t, ok := c.State.(*remoteSession); ok {
			t.forget()
		}
		return out, err
	}
	return out, nil
}
