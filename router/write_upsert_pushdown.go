package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// shardUpsert is a batch of an INSERT whose ON CONFLICT DO UPDATE runs on the shards, in one round trip. A
// shard gets several statements and cannot tell that two of them change one row, so the router sends only
// batches in which that cannot happen.
type shardUpsert struct {
	*ir.ShardUpsert
	s     *statement
	n     *ir.Insert
	t     tableSQL
	at    []placed
	args  []remote.Param
	byKey map[string]int // positions in at
	own   *ownRows       // nil if the batch is all that the statement writes
}

// newShardUpsert prepares a batch of an upsert for execution on the shards. It returns nil if the router must
// resolve the batch's conflicts itself.
func newShardUpsert(ctx context.Context, s *statement, env *exec.Env, n *ir.Insert, at []placed) (*shardUpsert, error) {
	if n.ShardUpsert() == nil {
		return nil, nil
	}
	u := &shardUpsert{ShardUpsert: n.ShardUpsert(), s: s, n: n, t: s.writingSQL(n.Rel), at: at, byKey: make(map[string]int, len(at))}
	if !s.oneWriter(n) || env.Nested != nil || !env.OnlyBatch && !exec.IsWhole(n.Source, len(at)) {
		if n.OnConflict.Arbiters[0].OID != n.Rel.PrimaryKey.OID { // own rows are known by their primary keys
			return nil, nil
		}
		u.own = s.ownRows(env, n.Rel)
	}
	for i, p := range at {
		key := u.keyOf(p.row)
		if _, repeated := u.byKey[key]; repeated {
			return nil, nil
		}
		if u.byKey[key] = i; u.own == nil {
			continue
		}
		if written, err := u.own.Has([]byte(u.t.keyOf(p.row))); written || err != nil {
			return nil, err
		}
	}
	// The clause's arguments are evaluated in advance, but may raise an error only if a row conflicts. If a
	// function's statement failed here, the router could not undo that failure.
	if len(u.Args) > 0 && s.q.Nests {
		return nil, nil
	}
	var err error
	if u.args, err = paramsOf(ctx, env, u.Args); err != nil {
		return nil, nil //nolint:nilerr // the router meets the error again if a row conflicts
	}
	return u, nil
}

func (u *shardUpsert) keyOf(row types.Row) string {
	var key []byte
	for _, attr := range u.Key {
		key = types.AppendKey(key, row[attr], false, false)
	}
	return string(key)
}

// run executes the upsert, and returns one row for each proposed row, or nil where none was written. The
// columns that the statement reads have their stored values.
func (u *shardUpsert) run(ctx context.Context) ([]types.Row, error) {
	out := make([]types.Row, len(u.at))
	send := func(from, to int) error { return u.send(ctx, from, to, out) }
	var err error
	if slices.ContainsFunc(u.at, func(p placed) bool { return p.shards[0] != u.at[0].shards[0] }) {
		err = rowLocker{u.s, send}.run(ctx, len(u.at))
	} else { // one shard keeps the order by itself
		err = send(0, len(u.at))
	}
	for i := 0; i < len(out) && err == nil; i++ {
		err = u.own.note(ctx, u.t, out[i])
	}
	return out, err
}

// send upserts the rows at positions [from, to) in one round trip, and stores their results in out.
func (u *shardUpsert) send(ctx context.Context, from, to int, out []types.Row) error {
	byShard := batchRows{}
	clear(out[from:to])
	for i, p := range u.at[from:to] {
		if byShard.add(p.shards[0], i, p.row); u.Returned == nil {
			out[from+i] = p.row
		}
	}
	var keep func(answer) error
	if u.Returned != nil {
		keep = func(a answer) error { return u.keepReturned(a, out) }
	}
	w := u.s.newLockingBatch()
	for id, x := range byShard {
		w.addRows(id, x, u.t.insertAfter(u.args, x.rows, u.Clause, remote.Binary), keep)
	}
	// A pipeline may commit by itself only if the result is known without its reply, which can be lost.
	all := to-from == len(u.at) && !u.s.trying
	err := w.run(ctx, all && keep == nil && u.own == nil && oneBatch(u.n, u.s.q.Root, len(u.at), len(u.s.t.links) == 0))
	if w.committed {
		u.s.staged = int64(len(u.at))
	}
	return err
}

// keepReturned puts the rows of a shard's answer at the positions of their proposed rows.
func (u *shardUpsert) keepReturned(a answer, out []types.Row) error {
	columns := make([]ir.Col, len(u.Returned))
	for i, attr := range u.Returned {
		columns[i].Type = u.n.Rel.Columns[attr].Type
	}
	for _, raw := range a.rows {
		values, err := decode(columns, raw)
		if err != nil {
			return err
		}
		row := make(types.Row, len(u.n.Rel.Columns))
		for i, attr := range u.Returned {
			row[attr] = values[i]
		}
		i, proposed := u.byKey[u.keyOf(row)]
		if !proposed {
			return types.Errorf("08P01", "a shard returned a row of %q that was not proposed", u.n.Rel.Name)
		}
		out[i] = row
	}
	return nil
}

// upsertsValues reports whether a plan is a shard upsert that reads no table. Each shard then changes the
// newest versions of its rows, as READ COMMITTED asks, and the statement needs no snapshot.
func upsertsValues(root ir.Node) bool {
	n, ok := root.(*ir.Insert)
	return ok && n.ShardUpsert() != nil && !asksShards(n)
}
