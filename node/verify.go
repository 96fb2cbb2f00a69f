package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// comparing is a comparison of one standby with its primary, which does the counting.
//
// The primary sums up its own state stretch by stretch and passes each sum on to a goroutine
// for every standby, which asks there for the same one.
type comparing struct {
	m    *member
	node cluster.Node
	at   wal.LSN
	work chan shard.Stretch
	err  error // what ended it early

	rows, bytes uint64
	differ      map[string]*difference // by relation
}

type difference struct {
	stretches  int
	here, have uint64 // rows at the primary, rows at the standby
}

// compareLimit is how long a standby may take for one sum, and for getting as far as its
// primary; compareStall how long it may get no further at all on the way there.
const (
	compareLimit = time.Minute
	compareStall = 10 * time.Second
)

// compareAhead is how many stretches the primary may be ahead of a standby.
const compareAhead = 4

// verify compares the nodes of this node's shard, or has the primary do so.
func (m *member) verify(ctx context.Context) ([]admin.Verified, error) {
	if here, err := m.isPrimary(ctx); err != nil {
		return nil, err
	} else if !here {
		return verifyShard(ctx, m.forward, m.o.shard)
	}
	current := m.current.Load()
	if current == nil {
		return nil, errStarting()
	}
	comparison, err := m.shard.Checkpoint(ctx)
	if err != nil {
		return nil, err
	}
	defer comparison.End(ctx)
	at := comparison.At
	s, _ := current.Shard(m.o.shard)
	var all []*comparing
	var running errgroup.Group
	for _, n := range s.Nodes {
		if n.ID == m.o.id {
			continue
		}
		c := &comparing{m: m, node: n, at: at, work: make(chan shard.Stretch, compareAhead), differ: map[string]*difference{}}
		all = append(all, c)
		running.Go(func() error { c.run(ctx); return nil })
	}
	err = m.shard.Stretches(ctx, at, func(x shard.Stretch) error {
		for _, c := range all {
			select {
			case c.work <- x:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return nil
	})
	for _, c := range all {
		close(c.work)
	}
	_ = running.Wait() // none fails: each keeps its error
	if err != nil {
		return nil, err
	}
	out := make([]admin.Verified, len(all))
	for i, c := range all {
		out[i] = c.result()
	}
	return out, nil
}

// run compares until there is no more work; after an error it only takes what comes.
func (c *comparing) run(ctx context.Context) {
	c.err = c.arrive(ctx)
	for x := range c.work {
		if c.err == nil {
			c.err = c.compare(ctx, x)
		}
	}
}

// arrive waits until the standby has applied what is compared.
func (c *comparing) arrive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, compareLimit)
	defer cancel()
	query := "SELECT apply_lsn, state FROM helios.cluster_nodes WHERE node_id = " + sql.QuoteLiteral(c.node.ID)
	moved, applied := time.Now(), int64(-1)
	for {
		once, cancel := context.WithDeadline(ctx, moved.Add(compareStall))
		rows, err := c.m.forward.ask(once, c.node.SQL, firstDatabase, query)
		cancel()
		if err != nil {
			return err
		}
		if len(rows) != 1 || rows[0][0].IsNull() {
			return fmt.Errorf("%s is another node", c.node.SQL)
		}
		now := rows[0][0].AsInt()
		if now >= int64(c.at) {
			return nil
		}
		if now > applied {
			moved, applied = time.Now(), now
		}
		if time.Since(moved) > compareStall || retry.Sleep(ctx, 50*time.Millisecond) != nil {
			return types.Errorf("57014", "replay is stalled at LSN %d of %d; state: %s", now, c.at, rows[0][1].AsText())
		}
	}
}

func (c *comparing) compare(ctx context.Context, x shard.Stretch) error {
	query := fmt.Sprintf(`SELECT helios.sum_rows(%d, '\x%x', '\x%x')`, c.at, x.Lo, x.Hi)
	if x.Rest {
		query = fmt.Sprintf("SELECT helios.sum_rest(%d)", c.at)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, compareLimit, types.Errorf("57014", "the standby gave no answer within %v", compareLimit))
	defer cancel()
	rows, err := c.m.forward.ask(ctx, c.node.SQL, firstDatabase, query)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return err
	}
	if len(rows) != 1 || len(rows[0]) != 1 {
		return fmt.Errorf("expected one checksum row, got %d rows", len(rows))
	}
	sum, err := storage.ParseDigest(rows[0][0].AsText())
	if err != nil {
		return err
	}
	c.rows += x.Sum.Rows
	c.bytes += x.Sum.Bytes
	if sum.Hi == x.Sum.Hi && sum.Lo == x.Sum.Lo && sum.Rows == x.Sum.Rows {
		return nil
	}
	name := c.m.shard.NameOf(x)
	d := c.differ[name]
	if d == nil {
		d = &difference{}
		c.differ[name] = d
	}
	d.stretches++
	d.here += x.Sum.Rows
	d.have += sum.Rows
	return nil
}

func (c *comparing) result() admin.Verified {
	v := admin.Verified{Shard: c.m.o.shard, Node: c.node.ID, LSN: uint64(c.at), Result: admin.Equal, Rows: c.rows, Bytes: c.bytes}
	var found []string
	for _, name := range slices.Sorted(maps.Keys(c.differ)) {
		d := c.differ[name]
		text := fmt.Sprintf("%s has different rows", name)
		if d.here != d.have {
			text = fmt.Sprintf("%s has %d rows where the primary has %d", name, d.have, d.here)
		}
		found = append(found, text)
	}
	if c.err != nil {
		v.Result = admin.NotCompared
		found = append(found, types.AsError(c.err).Message)
	}
	if len(c.differ) > 0 {
		v.Result = admin.Different
	}
	v.Detail = strings.Join(found, "; ")
	return v
}

// verifyFunction is what routers and standbys ask a primary.
func (m *member) verifyFunction() *builtin.Func {
	return shard.RouterFunction("verify_shard", types.TextOID, nil, func(ctx context.Context, _ []types.Value) (types.Value, error) {
		found, err := m.verify(ctx)
		if err != nil {
			return types.Null, err
		}
		text, err := json.Marshal(found)
		return types.Text(string(text)), err
	})
}

func verifyShard(ctx context.Context, peers *forwarder, id cluster.ShardID) (found []admin.Verified, err error) {
	var text string
	err = peers.atPrimary(ctx, id, func(c *remote.Conn) error {
		text, err = oneValue(ctx, c, "SELECT helios.verify_shard()")
		return err
	})
	if err != nil {
		return nil, err
	}
	return found, json.Unmarshal([]byte(text), &found)
}

// verify compares the nodes of all shards, shard by shard side by side.
func (f *front) verify(ctx context.Context) ([]admin.Verified, error) {
	shards := f.current.Load().Shards
	found := make([][]admin.Verified, len(shards))
	g, running := errgroup.WithContext(ctx)
	for i, s := range shards {
		g.Go(func() (err error) {
			found[i], err = verifyShard(running, f.peers, s.ID)
			return err
		})
	}
	err := g.Wait()
	all := slices.Concat(found...)
	slices.SortFunc(all, func(a, b admin.Verified) int {
		return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Node, b.Node))
	})
	return all, err
}
