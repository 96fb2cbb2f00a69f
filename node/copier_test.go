package node

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/reshard/stream"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/wal"
)

// sourceOf returns the service from which other shards copy a node's rows.
func sourceOf(m *member) rpc.ReshardServer { return stream.NewSource(m.o.cluster, m.shard, m.retained) }

// callOn calls an SQL function on a node as a router does, whether or not the node is in the map.
func (p *pair) callOn(m *member, call string) (string, error) {
	rows, err := p.front.peers.ask(p.t.Context(), m.sqlAddr, firstDatabase, "SELECT "+call+"::text")
	if err != nil {
		return "", err
	}
	return rows[0][0].AsText(), nil
}

// copyCatalog makes a node copy the catalog of shard 1, and returns the units of the reference tables.
func (p *pair) copyCatalog(m *member) ([]placement.Unit, error) {
	text, err := p.callOn(m, "helios.copy_catalog(1, true)")
	if err != nil || text == "" {
		return nil, err
	}
	return shard.ParseUnits(text)
}

func (p *pair) copyStatus(m *member, key string) (copystatus.Status, error) {
	text, err := p.callOn(m, "helios.copy_status('"+key+"')")
	if err != nil {
		return copystatus.Status{}, err
	}
	return copystatus.Parse(text)
}

// countingDonor has something done before it gives a range away.
type countingDonor struct {
	rpc.ReshardServer
	asked  atomic.Int64
	before func(n int)
}

func (d *countingDonor) Copy(req *rpc.CopyRequest, wire grpc.ServerStreamingServer[rpc.CopyChunk]) error {
	d.before(int(d.asked.Add(1)))
	return d.ReshardServer.Copy(req, wire)
}

// TestCopyOfPrepared holds that a copy has the rows of a transaction that was prepared before it
// began and committed before it had all ranges, though later ones have replaced them: a snapshot
// between the two reads them at the new owner (T20). The first try loses its connection, and with
// it what the source had noted. What is written meanwhile stays in the source's log.
func TestCopyOfPrepared(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	conn := p.route()
	a.shard.Floor(a.shard.Visible() + hlc.At(60_000, 0)) // as after failovers: ahead of the target's clock
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int, note text)")
	mustExec(t, conn, "CREATE TABLE v (id int PRIMARY KEY, e vector(2), n int) WITH (helios.shard_key = 'e')")
	mustExec(t, conn, "INSERT INTO t SELECT g, 0, repeat('x', 10000) FROM generate_series(1, 100) g")
	mustExec(t, conn, "INSERT INTO v SELECT g, ARRAY[g, 1]::vector, 0 FROM generate_series(1, 100) g")

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	source, server := &countingDonor{ReshardServer: sourceOf(a)}, newGRPCServer(a.o.world)
	rpc.RegisterReshardServer(server, source)
	go server.Serve(listener) //nolint:errcheck // it ends with the test
	defer server.Stop()
	var link atomic.Value
	b := p.start("s2a", first, func(o *memberOptions) {
		o.shard = 2
		o.world.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr != a.nativeAddr {
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}
			c, err := new(net.Dialer).DialContext(ctx, "tcp", listener.Addr().String())
			if err == nil {
				link.Store(c)
			}
			return c, err
		}
	})
	source.before = func(int) {}
	eventually(t, "the catalog", func() error {
		_, err := p.copyCatalog(b)
		return err
	})

	units := unitsOfMap(b)
	if len(b.shard.Ranges(units)) == 0 {
		t.Fatal("the target does not know the tables")
	}
	const ranges = 2 // calls: one for the slots, and one for the cells of v
	at := map[string]hlc.Timestamp{}
	source.asked.Store(0)
	source.before = func(n int) {
		switch n {
		case ranges:
			link.Load().(net.Conn).Close() //nolint:errcheck // it is to break
		case 2 * ranges:
			mustExec(t, conn, "COMMIT PREPARED 'x'")
			at["between"] = a.shard.Visible()
			mustExec(t, conn, "UPDATE t SET n = 2") // more than gRPC takes at first
			mustExec(t, conn, "UPDATE v SET n = 2")
			if none := ^wal.LSN(0); a.retained.Lowest(none) == none {
				t.Error("the log is not kept for the copy")
			}
		}
	}
	mustExec(t, conn, "BEGIN; UPDATE t SET n = 1; UPDATE v SET n = 1; PREPARE TRANSACTION 'x'")
	eventually(t, "the copy", func() error {
		if _, err := p.callOn(b, fmt.Sprintf("helios.copy_start('1.1', '%s', 1, 1)", shard.FormatUnits(units))); err != nil {
			return err
		}
		s, err := p.copyStatus(b, "1.1")
		if err == nil && (s.State != copystatus.Following || s.Reached < uint64(a.shard.Log().End())) {
			err = fmt.Errorf("%+v", s)
		}
		return err
	})
	if n := source.asked.Load(); n != int64(2*ranges+1) {
		t.Errorf("%d ranges were copied, want %d twice, and one for the source's orders", n, ranges)
	}
	at["after"] = a.shard.Visible()
	for when, ts := range at {
		want, err := a.shard.Digest(t.Context(), units, 0, ts)
		if err != nil || want.Rows < 200 {
			t.Fatalf("%s: %d rows at the source: %v", when, want.Rows, err)
		}
		if got, err := b.shard.Digest(t.Context(), units, 0, ts); got != want || err != nil {
			t.Errorf("%s the commits the copy has %v, %v, want %v", when, got, err, want)
		}
	}
}

// unitsOfMap are all units of the cluster map that a node has.
func unitsOfMap(m *member) (units []placement.Unit) {
	current := m.current.Load()
	for n := range current.Slots {
		units = append(units, placement.Unit{N: uint32(n)})
	}
	for space, set := range current.CellSets {
		for _, c := range set.Cells {
			units = append(units, placement.Unit{Space: space, N: c.Cell})
		}
	}
	return units
}
