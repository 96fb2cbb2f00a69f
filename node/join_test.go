package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/reshard"
)

// joinShard makes one shard join. The job counts as planned, so the driver does nothing else.
func joinShard(ctx context.Context, calls reshard.Calls, id cluster.ShardID) error {
	return calls.Prepare(ctx, &reshard.Job{ID: 1, Shards: []cluster.ShardID{id}, Moves: make([]reshard.Move, 1)})
}

// TestStandStill: a router that lets a shard join locks reference tables that it has not
// heard of, too.
func TestStandStill(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE known (id int PRIMARY KEY) WITH (helios.strategy = 'reference')")
	other, err := startFront(t.Context(), frontOptions{
		world: p.options.world, id: "other", listen: "127.0.0.1:0", store: p.store.Client("other"),
		secret: p.options.secret, limits: cluster.DefaultLimits,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer other.stop()
	mustExec(t, p.connect(other.addr), "CREATE TABLE unheard (id int PRIMARY KEY) WITH (helios.strategy = 'reference')")

	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	direct := p.connect(a.sqlAddr)
	var waits []string // the tables that are locked during the last copy of the catalog
	o := driverOptions(p.front)
	o.Query = func(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error) {
		if strings.Contains(text, "helios.copy_catalog") {
			waits = nil
			for _, table := range []string{"known", "unheard"} {
				if _, err := direct.Exec(ctx, "BEGIN; LOCK TABLE "+table+" IN ROW EXCLUSIVE MODE NOWAIT"); err != nil {
					waits = append(waits, table)
				}
				mustExec(t, direct, "ROLLBACK")
			}
		}
		return p.front.peers.one(ctx, id, text, args...)
	}
	if err := joinShard(t.Context(), p.calls(o), 2); err != nil {
		t.Fatal(err)
	}
	if want := []string{"known", "unheard"}; !slices.Equal(waits, want) {
		t.Errorf("locked are %v, want %v", waits, want)
	}
}

// TestJoinAgain: a shard that was sent a reference table in vain has none of the rows, when it
// joins in the end, that were deleted since and that the source has forgotten.
func TestJoinAgain(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE ref (id int PRIMARY KEY, name text UNIQUE) WITH (helios.strategy = 'reference')")
	mustExec(t, conn, "INSERT INTO ref VALUES (1, 'one'), (2, 'two')")
	b := p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	var units []placement.Unit
	eventually(t, "the first copy of the catalog", func() (err error) {
		units, err = p.copyCatalog(b)
		return err
	})
	var left []storage.Version
	for _, r := range a.shard.Ranges(units) {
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

	if err := joinShard(t.Context(), p.calls(driverOptions(p.front)), 2); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*member{a, b} {
		if n := count(t, p.connect(m.sqlAddr), "SELECT count(*) FROM ref"); n != 2 {
			t.Errorf("%s has %d rows, want 2", m.o.id, n)
		}
	}
	if _, err := p.copyCatalog(b); err == nil {
		t.Error("a shard that serves a reference table gives it away")
	}
}

// TestAbortedJoin: a shard that has found no primary is off the map when its job has been aborted,
// and the one there was goes on as the whole cluster.
func TestAbortedJoin(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	p.route()
	p.start("s2b", func(o *memberOptions) { o.shard = 2 })
	v := p.calls(driverOptions(p.front))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := joinShard(ctx, v, 2); err == nil {
		t.Fatal("a shard without a primary has joined")
	}
	direct := p.connect(a.sqlAddr)
	eventually(t, "a shard of two", func() error {
		if _, err := direct.Exec(t.Context(), "CREATE TABLE early (id serial PRIMARY KEY)"); codeOf(err) != "0A000" {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	job := reshard.Job{ID: 1, State: reshard.Aborted, Shards: []cluster.ShardID{1, 2}}
	if _, err := v.Save(t.Context(), &job); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a table on the one shard", func() error {
		_, err := direct.Exec(t.Context(), "CREATE TABLE t (id serial PRIMARY KEY)")
		return err
	})
	mustExec(t, direct, "INSERT INTO t DEFAULT VALUES")
}

// busyDonor has something done before it gives rows away: those that a table has, and the first that
// its log brings.
type busyDonor struct {
	rpc.ReshardServer
	m    *member
	rows func(start []byte)
	log  func()
}

func (d *busyDonor) Copy(req *rpc.CopyRequest, wire grpc.ServerStreamingServer[rpc.CopyChunk]) error {
	d.rows(req.GetRange().GetStart())
	return d.ReshardServer.Copy(req, wire)
}

func (d *busyDonor) Tail(req *rpc.TailRequest, wire grpc.ServerStreamingServer[rpc.TailRecord]) error {
	return d.ReshardServer.Tail(req, busyTail{wire, d.log})
}

// serve has a node that is to be started find the donor in the place of its member.
func (d *busyDonor) serve(t *testing.T) func(o *memberOptions) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := newGRPCServer(d.m.o.world)
	rpc.RegisterReshardServer(server, d)
	go server.Serve(listener) //nolint:errcheck // it ends with the test
	t.Cleanup(server.Stop)
	return func(o *memberOptions) {
		o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == d.m.nativeAddr {
				addr = listener.Addr().String()
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
}

type busyTail struct {
	grpc.ServerStreamingServer[rpc.TailRecord]
	first func()
}

func (t busyTail) Send(r *rpc.TailRecord) error {
	if r.GetType() > 0 {
		t.first()
	}
	return t.ServerStreamingServer.Send(r)
}

// TestJoinHoldsNobodyUp: clients write to reference tables and define others while a shard that
// joins copies them, copies again what was defined anew and reads the log since, and it has all of that
// in the end.
func TestJoinHoldsNobodyUp(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE ref (id int PRIMARY KEY, name text) WITH (helios.strategy = 'reference')")
	mustExec(t, conn, "CREATE TABLE small (id int PRIMARY KEY, n int) WITH (helios.strategy = 'reference')")
	mustExec(t, conn, "INSERT INTO ref SELECT g, 'first' FROM generate_series(1, 100) g")
	mustExec(t, conn, "INSERT INTO small SELECT g, g FROM generate_series(1, 100) g")

	var b *member
	var mu sync.Mutex
	run := func(texts ...string) {
		mu.Lock()
		defer mu.Unlock()
		for _, text := range texts {
			if _, err := conn.Exec(t.Context(), text); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
	run("SET statement_timeout = '10s'")
	copied := map[string]int{} // by table
	source := &busyDonor{ReshardServer: sourceOf(a), m: a}
	source.rows = func(start []byte) {
		for _, table := range []string{"ref", "small"} {
			rel, _ := a.shard.Catalog().Relation("public", table)
			if !bytes.Equal(start, a.shard.Ranges([]placement.Unit{{Space: rel.Space()}})[0][0]) {
				continue
			}
			mu.Lock()
			copied[table]++
			n := copied[table]
			mu.Unlock()
			switch {
			case table == "ref" && n == 1:
				run("UPDATE ref SET name = 'second' WHERE id <= 50", "DELETE FROM ref WHERE id = 100", "CREATE INDEX ON small (n)",
					"CREATE TABLE late (id int PRIMARY KEY) WITH (helios.strategy = 'reference')", "INSERT INTO late VALUES (1)")
			case table == "small" && n == 2:
				run("INSERT INTO small VALUES (101, 101)")
			}
		}
	}
	source.log = sync.OnceFunc(func() {
		eventually(t, "all rows", func() error {
			if s, err := p.copyStatus(b, "1.0"); err != nil || s.State != copystatus.Following {
				return errors.Join(err, errors.New(s.String()))
			}
			return nil
		})
		time.Sleep(200 * time.Millisecond) // whoever goes on already has come to lock the tables
		run("INSERT INTO ref VALUES (101, 'third')")
	})
	b = p.start("s2a", first, source.serve(t), func(o *memberOptions) { o.shard = 2 })
	if err := joinShard(t.Context(), p.calls(driverOptions(p.front)), 2); err != nil {
		t.Fatal(err)
	}
	direct := p.connect(b.sqlAddr)
	mustExec(t, direct, "SET enable_seqscan = off")
	for text, want := range map[string]int{
		"SELECT count(*) FROM ref": 100, "SELECT count(*) FROM ref WHERE name = 'second'": 50,
		"SELECT count(*) FROM small WHERE n > 0": 101, "SELECT count(*) FROM late": 1,
	} {
		if n := count(t, direct, text); n != want {
			t.Errorf("%s: %d, want %d", text, n, want)
		}
	}
}
