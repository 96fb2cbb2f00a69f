package node

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/remote"
)

// writesToAllShards lists statements that change every shard, each with a query that then counts 1 on a shard.
var writesToAllShards = map[string]struct{ statement, count string }{
	"definition": {"CREATE TABLE later (id int)", "SELECT count(*) FROM pg_class WHERE relname = 'later'"},
	"reference":  {"INSERT INTO r VALUES (1)", "SELECT count(*) FROM r"},
}

// TestWriteByMapBeforeJoin sends a statement through a router that has not heard of a new shard.
func TestWriteByMapBeforeJoin(t *testing.T) {
	for name, write := range writesToAllShards {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPair(t)
			mustExec(t, p.sharded(1), "CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = 'reference')")
			late, err := startFront(t.Context(), frontOptions{
				world: p.options.world, id: "late", listen: "127.0.0.1:0", store: p.store.Client("late"),
				secret: p.options.secret, limits: cluster.DefaultLimits,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer late.stop()
			writer, joining := p.connect(late.addr), p.startShard(2)
			mustExec(t, writer, "CREATE TABLE earlier (id int)") // it learns the cluster's protocol version
			p.store.Cut("late", consensus.CutOff)
			if err := joinShard(t.Context(), p.calls(driverOptions(p.front)), 2); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(300*time.Millisecond, func() { p.store.Cut("late", consensus.Connected) })
			mustExec(t, writer, write.statement)
			wantText(t, p.connect(joining.sqlAddr), write.count, "1")
		})
	}
}

// storeWithHook calls before ahead of each write.
type storeWithHook struct {
	consensus.Store
	before func()
}

func (s storeWithHook) Swap(ctx context.Context, writes ...consensus.Write) (int64, error) {
	s.before()
	return s.Store.Swap(ctx, writes...)
}

// TestJoinLosesItsLocks ends the connection that holds the locks of a join, before the first or the second
// write to the control store after the last copy. A statement that commits then must reach the new shard too.
func TestJoinLosesItsLocks(t *testing.T) {
	for name, write := range writesToAllShards {
		for moment, skip := range map[string]int{"first": 0, "second": 1} {
			t.Run(name+"/"+moment, func(t *testing.T) {
				t.Parallel()
				p := newPair(t)
				conn := p.sharded(1)
				mustExec(t, conn, "CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = 'reference')")
				writer, joining, o := p.connect(p.front.addr), p.startShard(2), driverOptions(p.front)
				var locking *remote.Conn
				var writing sync.WaitGroup
				connect, query, copied, left := o.Conn, o.Query, false, skip
				o.Conn = func(ctx context.Context, id cluster.ShardID) (c *remote.Conn, err error) {
					locking, err = connect(ctx, id)
					return locking, err
				}
				o.Query = func(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error) {
					if strings.Contains(text, "copy_catalog") {
						copied = textOf(t, conn, "SELECT count(*) FROM pg_locks WHERE relation = 'r'::regclass") != "0"
					}
					return query(ctx, id, text, args...)
				}
				o.Store = storeWithHook{o.Store, func() {
					if !copied {
						return
					}
					if left--; left != -1 {
						return
					}
					_, _ = locking.Run(t.Context(), remote.Statement{SQL: "SELECT pg_terminate_backend(pg_backend_pid())"}) // it fails
					writing.Go(func() {
						if _, err := writer.Exec(t.Context(), write.statement); err != nil {
							t.Error(err)
						}
					})
					time.Sleep(300 * time.Millisecond) // for it to commit, if it can
				}}
				eventually(t, "the join", func() error { return joinShard(t.Context(), p.calls(o), 2) })
				writing.Wait()
				wantText(t, p.connect(joining.sqlAddr), write.count, "1")
			})
		}
	}
}
