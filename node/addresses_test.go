package node

import (
	"fmt"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/shard"
)

// copied is a Replication service that takes the keys of a base copy.
type copied struct {
	rpc.UnimplementedReplicationServer
	got chan int
}

func (c copied) BaseCopy(wire grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]) error {
	m, err := wire.Recv()
	c.got <- len(m.GetPart().GetEnd())
	return err
}

// TestLongKeys: a node takes messages as large as others may send: what a standby has is named by
// keys, and those of an index are as long as what is indexed.
func TestLongKeys(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := World{}.withDefaults()
	server, service := newGRPCServer(w), copied{got: make(chan int, 1)}
	rpc.RegisterReplicationServer(server, service)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), dialOptions(w)...)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	wire, err := rpc.NewReplicationClient(conn).BaseCopy(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const size = 5 << 20
	if err := wire.Send(&rpc.BaseCopyRequest{Part: &rpc.BaseCopyPart{End: make([]byte, size)}}); err != nil {
		t.Fatal(err)
	}
	if got := <-service.got; got != size {
		_, err := wire.Recv()
		t.Errorf("got a key of %d bytes, %v, want %d", got, err, size)
	}
}

// TestRecordsFit: whatever a shard logs, its standbys can be sent.
func TestRecordsFit(t *testing.T) {
	m := &rpc.PrimaryMessage{
		Fence: &rpc.Fence{Cluster: strings.Repeat("c", 1000), Shard: math.MaxUint32, Term: math.MaxUint32},
		Body: &rpc.PrimaryMessage_Append{Append: &rpc.Append{
			Prev: math.MaxUint64, Commit: math.MaxUint64, ReplicatedCommit: math.MaxUint64, SentMs: math.MaxInt64, Records: make([]byte, shard.MaxRecordBytes),
		}},
	}
	if size := proto.Size(m); size > rpc.MaxMessageBytes {
		t.Errorf("the largest record takes a message of %d bytes, %d may be sent", size, rpc.MaxMessageBytes)
	}
}

// TestOwnAddresses: a node with others on other machines can be reached from there. Proves S43.
func TestOwnAddresses(t *testing.T) {
	far := []string{"db1:7000"}
	for _, c := range []struct {
		o           ServerOptions
		native, sql string
		refused     string
	}{
		{ServerOptions{Mode: "standalone"}, "", "127.0.0.1:5432", ""},
		{ServerOptions{Mode: "primary"}, "127.0.0.1:5433", "127.0.0.1:5432", ""},
		{ServerOptions{Mode: "standby", Primary: "localhost:5433", Native: "127.0.0.1:6433"}, "127.0.0.1:6433", "127.0.0.1:5432", ""},
		{ServerOptions{Mode: "standby", Primary: "db1:5433"}, "0.0.0.0:5433", "0.0.0.0:5432", ""},
		{ServerOptions{Mode: "primary", Common: Common{Observers: far}}, "0.0.0.0:5433", "0.0.0.0:5432", ""},
		{ServerOptions{Mode: "primary", Native: "10.0.0.1:5433"}, "10.0.0.1:5433", "10.0.0.1:5432", ""},
		{ServerOptions{Mode: "standby", Primary: "db1:5433", Native: "127.0.0.1:5433"}, "", "", "--ha-bind"},
		{ServerOptions{Mode: "standby", Primary: "db1:5433", Listen: "localhost:5432"}, "", "", "--listen"},
		{ServerOptions{Mode: "observer", Native: "127.0.0.1:7000", Common: Common{Observers: far}}, "", "", "--ha-bind"},
		{ServerOptions{Mode: "standby", Primary: "127.0.0.1"}, "", "", "missing port"},
	} {
		o := c.o
		err := o.ownAddresses()
		if c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused)) {
			t.Errorf("%+v: %v, want a word of %s", c.o, err, c.refused)
		}
		if c.refused == "" && (err != nil || o.Native != c.native || o.Listen != c.sql) {
			t.Errorf("%+v: got %s and %s, %v, want %s and %s", c.o, o.Native, o.Listen, err, c.native, c.sql)
		}
	}
	for native, want := range map[string]string{"db1:5433": "", "127.0.0.1:5433": "127.0.0.1:8080"} {
		m := member{nativeAddr: native, web: web{addr: "127.0.0.1:8080"}}
		if got := m.node().HTTP; got != want {
			t.Errorf("the map of the node at %s has its HTTP port at %q, want %q", native, got, want)
		}
	}
}

// posing is a listener that calls itself by another's address.
type posing struct {
	net.Listener
	as net.Addr
}

func (p posing) Addr() net.Addr { return p.as }

// TestSameAddress: two machines of one name do not take their address from one another for ever, and
// the primary keeps its own.
func TestSameAddress(t *testing.T) {
	for _, id := range []string{"s1a", "s1b"} {
		t.Run(id, func(t *testing.T) { testSameAddress(t, id) })
	}
}

func testSameAddress(t *testing.T, id string) {
	p := newPair(t)
	s1a := p.start("s1a", first, alone)
	p.start("s1b", alone)
	taken := p.nodes[id]
	p.start("s1c", alone, func(o *memberOptions) {
		as := []string{taken.sqlAddr, taken.nativeAddr}
		o.world.Listen = func(addr string) (net.Listener, error) {
			l, err := net.Listen("tcp", addr)
			if err != nil {
				return nil, err
			}
			other, err := net.ResolveTCPAddr("tcp", as[0])
			as = as[1:]
			return posing{l, other}, err
		}
	})
	eventually(t, "the map is at rest", func() error {
		versions := [2]uint64{}
		for i := range versions {
			m, _, err := consensus.ClusterMap(p.store.Client("test")).Load(t.Context())
			if err != nil {
				return err
			}
			versions[i] = m.Version
			if n, _, _ := m.Node("s1a"); n.SQL != s1a.sqlAddr || n.Native != s1a.nativeAddr {
				return fmt.Errorf("the map has the primary at %q and %q", n.SQL, n.Native)
			}
			time.Sleep(500 * time.Millisecond)
		}
		if versions[0] != versions[1] {
			return fmt.Errorf("half a second has taken it from version %d to %d", versions[0], versions[1])
		}
		return nil
	})
}
