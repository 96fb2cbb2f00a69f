package node

import (
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/shard/integrity"
)

// TestNodeFileFormats: a directory of b9ead5c is taken over; one that holds anything newer than this
// build reads is refused, and stays as it is.
func TestNodeFileFormats(t *testing.T) {
	const who = `"kind":"node","node":"a","cluster":"test","shard":1,"slots":16`
	const current = `{"format":2,` + who + `,"formats":{"hash":1,"keys":2,"lost":1,"records":1,"vectors":2}}` + "\n"
	for stored, refusal := range map[string]string{
		`{"format":1,` + who + `}`: "",
		current:                    "",

		`{"format":3,` + who + `,"more":1}`:                 "it has format 3",
		`{"format":2,` + who + `,"rack":"r1"}`:              `unknown field "rack"`,
		`{"format":2,` + who + `,"formats":{"vectors":3}}`:  `version 3 of format "vectors"`,
		`{"format":2,` + who + `,"formats":{"fulltext":1}}`: `version 1 of format "fulltext"`,
		`{"format":2,`: "damaged",
	} {
		disk := vfs.NewMem()
		if err := errors.Join(makeDir(disk, "data"), integrity.ReplaceFile(disk, "data/NODE", []byte(stored))); err != nil {
			t.Fatal(err)
		}
		_, openErr := openData(disk, "data", identity{Kind: "node", Node: "a", Cluster: "test", Shard: 1})
		f, err := disk.Open("data/NODE")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(f) // of memory
		switch now := string(text); {
		case refusal == "" && (openErr != nil || now != current):
			t.Errorf("%s became %s, %v", stored, now, openErr)
		case refusal != "" && (openErr == nil || !strings.Contains(openErr.Error(), refusal) || now != stored):
			t.Errorf("%s became %s, %v; want it kept, and an error with %q", stored, now, openErr, refusal)
		}
	}
}

// TestOldNodeIsRefused: a node below the cluster's version does not start, and leaves no
// registration. One that started without the control store gets no answer from its peers.
func TestOldNodeIsRefused(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	primary := p.start("s1a", first)

	old := p.options
	old.id, old.data, old.store = "s1b", t.TempDir(), p.store.Client("s1b")
	old.world.versions = &versionGate{supported: protocol.Oldest}
	_, err := startMember(t.Context(), old)
	if _, tooOld := errors.AsType[*protocol.TooOldError](err); !tooOld {
		t.Fatalf("an old node starts: %v", err)
	}
	if nodes, err := shardNodes(t.Context(), old.store); len(nodes) != 1 || err != nil {
		t.Errorf("registered are %v, %v", nodes, err)
	}

	caller := primary.o
	if _, err := greet(t.Context(), caller, primary.nativeAddr); err != nil {
		t.Fatal(err)
	}
	caller.world.versions = old.world.versions
	if _, err := greet(t.Context(), caller, primary.nativeAddr); err == nil || !strings.Contains(err.Error(), "upgrade the older one") {
		t.Errorf("an old node is answered: %v", err)
	}
}

// TestFullStopUpgrade starts a node in a cluster of an older release: it is refused while a process of that
// release runs, and raises the version once none does.
func TestFullStopUpgrade(t *testing.T) {
	t.Parallel()
	t.Run("0.5.0", func(t *testing.T) { testFullStop(t, 15, nil) })
	t.Run("0.6.0", func(t *testing.T) { testFullStop(t, 20, nil) })
	t.Run("held by --max-protocol", func(t *testing.T) {
		testFullStop(t, protocol.Oldest-1, metadata.Pairs(supportedHeader, strconv.Itoa(int(protocol.Oldest-1))))
	})
}

// testFullStop upgrades a cluster of a version, whose old node answers with a header.
func testFullStop(t *testing.T, version protocol.Version, header metadata.MD) {
	t.Parallel()
	p := newPair(t)
	upgraded := p.start("s1a", first)
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() }) // it may be closed already
		return l
	}
	oldRouter, oldListener := listen(), listen()
	oldNode := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		if err := call.SetHeader(header); err != nil {
			return err
		}
		return status.Error(codes.FailedPrecondition, "upgrade the older one")
	}))
	go oldNode.Serve(oldListener) //nolint:errcheck // Stop ends it
	defer oldNode.Stop()

	store := consensus.NewFake().Client("s1b")
	doc := consensus.At[protocol.Cluster](store, protocol.Key)
	before := protocol.Cluster{Version: version, Processes: map[string]protocol.Process{
		oldRouter.Addr().String(): {Kind: protocol.Router, Protocol: version, Renewed: time.Now().UTC()},
	}}
	for id, addr := range map[string]string{"s1a": upgraded.nativeAddr, "s1c": oldListener.Addr().String()} {
		before.Processes[id] = protocol.Process{Kind: protocol.Node, Protocol: version}
		if _, err := consensus.Register(t.Context(), store, consensus.Node{ID: id, Shard: 1, Native: addr}); err != nil {
			t.Fatal(err)
		}
	}
	_, _, err := doc.Swap(t.Context(), before, 0)
	if err != nil {
		t.Fatal(err)
	}
	o := p.options
	o.id, o.data, o.store = "s1b", t.TempDir(), store
	_, err = startMember(t.Context(), o)
	if want := "(node s1c, router " + oldRouter.Addr().String() + ")"; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want a refusal that names %s", err, want)
	}
	nodes, _ := shardNodes(t.Context(), store)
	if now, _, err := doc.Load(t.Context()); err != nil || !now.Equal(before) || len(nodes) != 2 {
		t.Fatalf("the refusal has left %+v and the nodes %v: %v", now, nodes, err)
	}

	oldNode.Stop()
	if err := errors.Join(oldRouter.Close(), fullStop{upgraded.o.world, store}.raise(t.Context())); err != nil {
		t.Fatal(err)
	}
	if now, _, err := doc.Load(t.Context()); err != nil || now.Version != protocol.Oldest {
		t.Errorf("after the full stop the cluster has %+v, %v", now, err)
	}
}
