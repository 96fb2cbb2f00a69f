package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/simworld"
)

// fakeTimeTest is the environment variable that tells a child process which test it runs.
const fakeTimeTest = "HELIOS_FAKE_TIME"

// simulated is the machine on which all nodes and clients of a test in fake time run. It is nil in
// any process but a child of inFakeTime.
var simulated *simulatedMachine

type simulatedMachine struct {
	*simworld.Host
	disk *simworld.Disk
}

// inFakeTime runs a test in a testing/synctest bubble, whose clock advances only while every
// goroutine waits. It is for tests that need a lease to expire or that bound a duration. Inside,
// newPair, dial and connectURL use a simulated network and disk.
//
// The bubble gets a process of its own, in parallel with other tests. The runtime ends a process
// in which a channel or a WaitGroup leaves its bubble, as it may through a dependency's sync.Pool.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if os.Getenv(fakeTimeTest) != t.Name() {
		t.Parallel()
		runInChild(t)
		return
	}
	synctest.Test(t, func(t *testing.T) {
		simulated = &simulatedMachine{simworld.NewNetwork(simworld.Steady).Host("machine"), simworld.NewDisk(vfs.NewMem(), simworld.DiskOptions{})}
		t.Cleanup(func() { // the clock stops with the test, so whatever still waits must end before
			simulated.Off(0)
			time.Sleep(time.Minute)
		})
		test(t)
	})
}

// runInChild runs the calling test in a new process, and adopts its output and its result.
func runInChild(t *testing.T) {
	t.Helper()
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run="+pattern)
	if deadline, ok := t.Deadline(); ok { // a child that hangs prints its goroutines in time
		cmd.Args = append(cmd.Args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		cmd.Args = append(cmd.Args, "-test.gocoverdir="+dir)
	}
	cmd.Env = append(os.Environ(), fakeTimeTest+"="+t.Name())
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the test in fake time has not passed: %v\n%s", err, out)
	} else {
		t.Logf("%s", out)
	}
}

// dial connects over the test's network: the simulated one in fake time, and else loopback.
func dial(ctx context.Context, addr string) (net.Conn, error) {
	if simulated == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	conn, err := simulated.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return probedConn{conn}, nil
}

// probedConn answers the probe by which package remote finds, before it sends a statement, that the
// peer has closed an idle socket. Without it the outcome of that statement would be unknown.
type probedConn struct{ net.Conn }

func (c probedConn) SyscallConn() (syscall.RawConn, error) {
	if simworld.Ended(c.Conn) {
		return closedSocket{}, nil
	}
	return nil, errors.ErrUnsupported // which the probe takes for an open connection
}

type closedSocket struct{ syscall.RawConn }

func (closedSocket) Control(func(uintptr)) error { return net.ErrClosed }

// listenAt listens on the network that dial uses.
func listenAt(addr string) (net.Listener, error) {
	if simulated != nil {
		return simulated.Listen(addr)
	}
	return net.Listen("tcp", addr)
}

// dialNetwork is dial for clients that name a network.
func dialNetwork(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }

// connectURL is pgx.Connect over the test's network. On one shard of several, the session sees that shard's rows.
func connectURL(ctx context.Context, url string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	config.DialFunc = dialNetwork
	config.RuntimeParams["helios.shard_local"] = "on"
	return pgx.ConnectConfig(ctx, config)
}
