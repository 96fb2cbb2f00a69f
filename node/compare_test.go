package node

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
)

// moving starts two shards, each of one node, and names a move of all slots of the first.
func (p *pair) moving(setup ...string) (a, b *member, v reshard.Calls, m *reshard.Move) {
	p.t.Helper()
	a, b = p.start("s1a", first), p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	conn := p.route()
	for _, text := range setup {
		mustExec(p.t, conn, text)
	}
	p.awaitResolved(a)
	m = &reshard.Move{ID: 1, From: 1, To: 2}
	for n, o := range p.front.current.Load().Slots {
		if o.Shard == 1 {
			m.Units = append(m.Units, reshard.Unit{N: uint32(n)})
		}
	}
	return a, b, p.calls(driverOptions(p.front)), m
}

// awaitResolved waits until a node has stored all acknowledged rows as versions.
func (p *pair) awaitResolved(m *member) {
	p.t.Helper()
	awaitText(p.t, p.connect(m.sqlAddr), "SELECT count(*) FROM pg_prepared_xacts", "0")
}

// calls returns the driver's calls for job 1, with which a test takes the steps itself.
func (p *pair) calls(o driver.Options) reshard.Calls {
	p.t.Helper()
	_, calls, err := driver.New(o).Open(p.t.Context(), 1)
	if err != nil {
		p.t.Fatal(err)
	}
	return calls
}

func unitsOfMove(m *reshard.Move) (units []placement.Unit) {
	for _, u := range m.Units {
		units = append(units, placement.Unit{Space: u.Space, N: u.N})
	}
	return units
}

// step has an effect carried out, and wants its outcome.
func step(t *testing.T, v reshard.Calls, m *reshard.Move, effect, want reshard.Kind) {
	t.Helper()
	e := v.Do(t.Context(), &reshard.Job{ID: 1, Streams: 2}, m, reshard.Effect{Kind: effect})
	if e.Kind != want {
		t.Fatalf("%s: %s %s", effect, e.Kind, e.Text)
	}
	if want == reshard.Equal {
		m.Epochs = e.Epochs
	}
}

// TestSealReadsChanges holds that source and target are compared in full ahead of the seal: while
// writes wait both read no more than what has changed.
func TestSealReadsChanges(t *testing.T) {
	p := newPair(t)
	a, b, v, m := p.moving("CREATE TABLE t (id int PRIMARY KEY, n int, note text)",
		"INSERT INTO t SELECT g, 0, repeat('x', 10000) FROM generate_series(1, 6000) g")
	conn := p.connect(p.front.addr)
	step(t, v, m, reshard.Copy, reshard.Copied)
	reads := func() (n int64) {
		for _, node := range []*member{a, b} {
			s := node.shard.Stats().Store
			n += s.CacheHits + s.CacheMisses
		}
		return n
	}
	least := int64(1 << 60)
	for range 3 { // a clean-up reads, too
		step(t, v, m, reshard.Compare, reshard.Equal)
		mustExec(t, conn, "UPDATE t SET n = n + 1 WHERE id <= 10")
		step(t, v, m, reshard.Seal, reshard.IsSealed)
		before := reads()
		step(t, v, m, reshard.Drain, reshard.IsDrained)
		least = min(least, reads()-before)
		step(t, v, m, reshard.Unseal, "")
	}
	t.Logf("blocks=%d", least)
	if least > 200 {
		t.Errorf("%d blocks were read under the seal", least)
	}
	// One changed row at the target shows.
	step(t, v, m, reshard.Compare, reshard.Equal)
	step(t, v, m, reshard.Seal, reshard.IsSealed)
	key := append(b.shard.Ranges(unitsOfMove(m))[0][0], "no such row"...)
	if err := b.shard.Ingest(t.Context(), []storage.Version{{Key: key, Time: a.shard.Visible(), Tombstone: true}}); err != nil {
		t.Fatal(err)
	}
	step(t, v, m, reshard.Drain, reshard.Differ)
}

// TestCopyOverAnEarlierOne holds that a copy leaves nothing of an earlier one that was lost: the
// source may have removed its rows since, and forgotten that there were any.
func TestCopyOverAnEarlierOne(t *testing.T) {
	p := newPair(t)
	a, b, v, m := p.moving("CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)", "INSERT INTO t SELECT g, g FROM generate_series(1, 100) g")
	var left []storage.Version
	for _, r := range a.shard.Ranges(unitsOfMove(m)) {
		it := a.shard.ExportUnits(r[0], r[1])
		for it.Next() {
			row := it.Version()
			row.Key, row.Value = append(bytes.Clone(row.Key), "of old"...), bytes.Clone(row.Value)
			left = append(left, row)
		}
		if err := it.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.shard.Ingest(t.Context(), left); err != nil || len(left) == 0 {
		t.Fatal(len(left), err)
	}
	step(t, v, m, reshard.Copy, reshard.Copied)
	step(t, v, m, reshard.Compare, reshard.Equal)
}

// distantConn is a connection to another city.
type distantConn struct {
	net.Conn
	trip time.Duration // there and back
}

func (c distantConn) Write(b []byte) (int, error) {
	time.Sleep(c.trip)
	return c.Conn.Write(b)
}

// farAway has routers dial all shards from afar.
func (p *pair) farAway(trip time.Duration) {
	p.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		c, err := dial(ctx, addr)
		return distantConn{c, trip}, err
	}
}

// TestMoveFromAfar holds that a move comes to its flip though each call on a shard takes its time,
// and takes many sequences along.
func TestMoveFromAfar(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.farAway(70 * time.Millisecond)
		setup := []string{"CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 100)"}
		for range 8 {
			setup = append(setup, "CREATE SEQUENCE s"+strconv.Itoa(len(setup)), "SELECT nextval('s"+strconv.Itoa(len(setup))+"')")
		}
		_, b, v, m := p.moving(setup...)
		step(t, v, m, reshard.Copy, reshard.Copied)
		step(t, v, m, reshard.Compare, reshard.Equal)
		step(t, v, m, reshard.Seal, reshard.IsSealed)
		step(t, v, m, reshard.Drain, reshard.IsDrained)
		step(t, v, m, reshard.StopRead, reshard.ReadsOff)
		step(t, v, m, reshard.Flip, reshard.FlipDone)
		marks := b.shard.SequenceMarks(unitsOfMove(m), p.front.current.Load().SlotCount())
		if n := strings.Count(marks, "="); n == 0 {
			t.Errorf("the target has the sequences %s", marks)
		}
	})
}

// TestCompareFromAfar holds that a comparison ends though each call on a shard takes its time.
func TestCompareFromAfar(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.farAway(25 * time.Millisecond)
		_, _, v, m := p.moving("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 100)")
		step(t, v, m, reshard.Copy, reshard.Copied)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if e := v.Do(ctx, &reshard.Job{ID: 1, Streams: 2}, m, reshard.Effect{Kind: reshard.Compare}); e.Kind != reshard.Equal {
			t.Errorf("%s %s", e.Kind, e.Text)
		}
	})
}

// TestCompareWaitsForPrepared holds that nothing is compared, and no writer held up by a seal, while
// a client has left a transaction prepared that holds rows of the move.
func TestCompareWaitsForPrepared(t *testing.T) {
	p := newPair(t)
	a, _, _, m := p.moving("CREATE TABLE t (id int PRIMARY KEY, n int)", "INSERT INTO t SELECT g, 0 FROM generate_series(1, 100) g")
	var comparing atomic.Int64 // calls that belong to a comparison
	o := driverOptions(p.front)
	o.Query = func(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error) {
		if strings.Contains(text, "helios.standing") || strings.Contains(text, "helios.digest") {
			comparing.Add(1)
		}
		return p.front.peers.one(ctx, id, text, args...)
	}
	v := p.calls(o)
	conn := p.connect(p.front.addr)
	step(t, v, m, reshard.Copy, reshard.Copied)
	for _, text := range []string{"UPDATE t SET n = 1", "SELECT FROM t FOR UPDATE"} {
		mustExec(t, conn, "BEGIN; "+text+"; PREPARE TRANSACTION 'x'")
		prepared := a.shard.Visible()
		eventually(t, "half a second of the shard's clock", func() error { // it stands still for a while after a start
			mustExec(t, conn, "INSERT INTO t SELECT max(id) + generate_series(1, 100) FROM t")
			if since := a.shard.Visible().Millis() - prepared.Millis(); since < shard.SealDeadline.Milliseconds() {
				return fmt.Errorf("%d ms", since)
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		e := v.Do(ctx, &reshard.Job{ID: 1, Streams: 2}, m, reshard.Effect{Kind: reshard.Compare})
		cancel()
		if n := comparing.Load(); e.Kind != reshard.Failed || n != 0 {
			t.Errorf("with a prepared %s: %s %s, after %d calls to compare", text, e.Kind, e.Text, n)
		}
		mustExec(t, conn, "COMMIT PREPARED 'x'")
	}
	step(t, v, m, reshard.Compare, reshard.Equal)
	if comparing.Load() == 0 {
		t.Error("the test does not recognize the calls of a comparison")
	}
}
