package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/remote"
)

// fleet watches the nodes of a proxy's shard and finds connections for reads. A node that
// does not answer in time is down: no read goes there. From the next time on that it does not answer
// either, reads that have heard nothing from it since the time before are cut off, so that they run
// elsewhere. Writes that a silent primary has got are cut off when they have waited as long as for one
// that is gone. Who is primary is the cluster map's to say, where each
// new one writes itself with its term.
//
// Threads: run, and a check for each node.
type fleet struct {
	f     *front
	reads *forwarder
	wires wires
	ask   func(ctx context.Context, n cluster.Node) error // whether it may have reads: askNode

	mu struct {
		sync.Mutex
		states map[string]string    // by node: admin.Up, admin.Down, or why it gets no reads
		silent map[string]time.Time // by node: when it was asked last, if it did not answer
	}
}

// A node is asked every checkEvery, and down when it does not answer within checkLimit. One
// that is further behind than lagMax gets no reads while another can have them.
const (
	checkEvery = 500 * time.Millisecond
	checkLimit = time.Second
	lagMax     = 10 * time.Second
)

func newFleet(f *front, o remote.Options) (*fleet, error) {
	v := &fleet{f: f}
	v.wires.dialer.Connect = f.o.world.Dial
	v.mu.states, v.mu.silent = map[string]string{}, map[string]time.Time{}
	v.ask = v.askNode
	o.Dial, o.DialShared = v.wires.connect, nil
	var err error
	v.reads, err = newForwarder(f.o.world, f.o.secret, &f.current, o, f.o.hold)
	if err == nil {
		v.reads.shards.Watched(v.up)
	}
	return v, err
}

// up tells whether a node may have reads: it answered when it was asked last, and follows the
// primary itself. One behind another standby does not know how far the primary is.
func (v *fleet) up(node string) bool {
	if m := v.f.current.Load(); m != nil && len(m.Shards) > 0 && m.Shards[0].Primary != node {
		if n, ok := m.Shards[0].Node(node); ok && n.Upstream != "" {
			return false
		}
	}
	return v.state(node) == admin.Up
}

// state is what the last check has found; before the first one a node is taken to be up.
func (v *fleet) state(node string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return cmp.Or(v.mu.states[node], admin.Up)
}

// run checks all nodes until the proxy stops.
func (v *fleet) run() {
	for {
		var checks sync.WaitGroup
		for _, n := range v.nodes() {
			checks.Go(func() { v.check(n) })
		}
		checks.Wait()
		select {
		case <-time.After(checkEvery):
		case <-v.f.ctx.Done():
			return
		}
	}
}

func (v *fleet) nodes() []cluster.Node {
	m := v.f.current.Load()
	if m == nil || len(m.Shards) == 0 {
		return nil
	}
	return m.Shards[0].Nodes
}

func (v *fleet) check(n cluster.Node) {
	ctx, cancel := context.WithTimeout(v.f.ctx, checkLimit)
	defer cancel()
	began := time.Now()
	err := v.ask(ctx, n)
	if v.f.ctx.Err() != nil {
		return
	}
	state := admin.Up
	if bad, ok := errors.AsType[unfit](err); ok {
		state = bad.state
	} else if err != nil {
		state = admin.Down
	}
	was := v.state(n.ID)
	v.mu.Lock()
	v.mu.states[n.ID] = state
	before, again := v.mu.silent[n.ID]
	if state == admin.Down {
		v.mu.silent[n.ID] = began
	} else {
		delete(v.mu.silent, n.ID)
	}
	v.mu.Unlock()
	if state == admin.Down && again {
		v.wires.cutQuiet(n.SQL, before)
	}
	switch {
	case state == was:
	case state == admin.Up:
		v.f.log.Info("node is up", "backend", n.ID, "address", n.SQL)
	default:
		v.f.log.Warn("node is "+state, "backend", n.ID, "address", n.SQL, "err", err)
	}
}

// unfit is the error of a node that answers, but is to have no reads.
type unfit struct{ state, why string }

func (u unfit) Error() string { return u.why }

// askState gives a node's state, its lag, and for how many seconds a standby without a stream
// has heard nothing: what it lacks since then it does not know.
const askState = `SELECT n.state, n.lag_ms,
	CASE WHEN p.state <> 'streaming' THEN coalesce(extract(epoch FROM now() - p.last_heartbeat)::bigint, n.uptime_seconds) END
	FROM helios.cluster_nodes n LEFT JOIN pg_replication_primary p ON true WHERE n.node_id = `

// askNode has a node say what it is.
func (v *fleet) askNode(ctx context.Context, n cluster.Node) error {
	rows, err := v.f.ask(ctx, n.SQL, askState+sql.QuoteLiteral(n.ID))
	if err != nil {
		return err
	}
	if len(rows) != 1 || len(rows[0]) != 3 {
		return fmt.Errorf("%s is another node", n.SQL)
	}
	lag := time.Duration(0)
	for i, unit := range []time.Duration{time.Millisecond, time.Second} {
		if v := rows[0][1+i]; !v.IsNull() {
			lag = max(lag, time.Duration(v.AsInt())*unit)
		}
	}
	if m := v.f.current.Load(); rows[0][0].AsText() == damaged && v.led() && m.Shards[0].Primary != n.ID {
		return unfit{damaged, "it has damaged files"}
	}
	return mayRead(rows[0][0].AsText(), lag, v.led())
}

// mayRead tells why a node gets no reads, by what it says of itself. A standby that follows
// nobody has all there is while the shard has no primary (led).
func mayRead(state string, lag time.Duration, led bool) error {
	switch {
	case state == "fenced":
		return unfit{state, "its lease has expired"}
	case state == "copying":
		return unfit{state, "it is about to take a base backup from the primary"}
	case lag > lagMax && (led || state == "streaming"):
		return unfit{admin.Behind, fmt.Sprintf("it is %v behind", lag)}
	}
	return nil
}

// led tells whether the shard's primary answered when it was asked last.
func (v *fleet) led() bool {
	m := v.f.current.Load()
	if m == nil || len(m.Shards) == 0 {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.states[m.Shards[0].Primary] == admin.Up
}
