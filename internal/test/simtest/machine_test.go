package simtest

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/test/simworld"
	"github.com/heliosdb/helios/node"
)

// machine is a computer that runs one node of a shard: its disk outlives its lives.
type machine struct {
	sim         *sim
	group       *group
	name        string
	sql, native string
	first       bool
	upstream    string
	skew        time.Duration // of its clock for leases
	wall        atomic.Int64  // how many ms its time of day is ahead
	full        atomic.Bool   // its disk is below the floor of free space

	lives sync.WaitGroup
	mu    struct {
		sync.Mutex
		life  *life // nil: no power
		files *vfs.MemFS
		rng   *rand.Rand
	}
}

// life is what a machine is from power on to power off.
type life struct {
	txMemory *txn.Budget
	scarce   scarcity
	host     *simworld.Host
	disk     *simworld.Disk
	store    consensus.Store
	inParts  int64 // from how many bytes on a transaction is logged in parts, 0: it never is here
	over     context.Context
	end      context.CancelFunc
	shutdown chan chan struct{} // asks for a clean stop, after which the node closes what it got
	running  struct {
		sync.Mutex
		member *node.Member // nil before it has started and when it stops
	}
}

func (l *life) setMember(m *node.Member) {
	l.running.Lock()
	defer l.running.Unlock()
	l.running.member = m
}

func newMachine(g *group, i int, rng *rand.Rand) *machine {
	port := 5400 + 100*int(g.id) + 10*i
	m := &machine{
		sim: g.sim, group: g, name: fmt.Sprintf("s%d%c", g.id, 'a'+i), first: i == 0, skew: time.Duration(rng.Int64N(int64(time.Hour))),
		sql: fmt.Sprintf("127.0.0.1:%d", port), native: fmt.Sprintf("127.0.0.1:%d", port+1),
	}
	if g.sim.shape.cascade && i == 2 {
		m.upstream = g.nodes[1].name
	}
	m.mu.files, m.mu.rng = vfs.NewCrashableMem(), rng
	return m
}

// powerOn starts the node, if the machine is off.
func (m *machine) powerOn() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.life != nil {
		return
	}
	l := &life{host: m.sim.net.Host(m.name), store: m.sim.store.connect(m.name), scarce: m.sim.newScarcity()}
	l.disk = simworld.NewDisk(m.mu.files, simworld.DiskOptions{Yields: m.mu.rng.IntN(4) * 20, Full: m.full.Load, PowerOff: func() { m.cut(l) }})
	l.txMemory = txn.NewBudget(cmp.Or(m.sim.txBytes.Load(), ampleTxBytes))
	l.shutdown = make(chan chan struct{})
	l.over, l.end = context.WithCancel(context.Background())
	l.inParts = pick(m.mu.rng, []int64{0, 200})
	if m.sim.shape.sharded() { // its loads make a file of each part
		l.inParts = pick(m.mu.rng, []int64{0, 0, 0, 0, 1 << 10, 4 << 10, 16 << 10})
	}
	if m.sim.failsBetweenParts() {
		l.inParts = max(l.inParts, 4<<10)
	}
	m.mu.life = l
	m.sim.trace("%s: power on, spill bytes %d", m.name, l.inParts)
	m.lives.Go(func() { m.live(l) })
}

// powerOff takes the power away at this very moment: what the network already has
// arrives, of what the disk was not told to sync only a random part stays.
func (m *machine) powerOff() {
	m.mu.Lock()
	l := m.mu.life
	m.mu.Unlock()
	m.cut(l)
}

// cut takes the power away from one life: what still moves of an earlier one must not end
// the present one.
func (m *machine) cut(l *life) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l == nil || m.mu.life != l {
		return
	}
	m.mu.life = nil
	share := []int{0, 0, 30, 80}[m.mu.rng.IntN(4)]
	m.sim.trace("%s: power off, %d %% of what is not synced stays", m.name, share)
	m.sim.store.disconnect(m.name) // first, or the node might still give its lease away
	l.end()
	l.host.Off(time.Duration(m.mu.rng.Int64N(int64(300 * time.Millisecond))))
	m.mu.files = l.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: share, RNG: m.mu.rng})
}

// newDisk replaces the disk of a machine that is off.
func (m *machine) newDisk() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.life == nil {
		m.sim.trace("%s: new disk", m.name)
		m.mu.files = vfs.NewCrashableMem()
	}
}

// powerOffWithin takes the power away before one of the next changes to the disk.
func (m *machine) powerOffWithin(changes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.life != nil {
		m.mu.life.disk.PowerOffWithin(changes)
	}
}

// spillFiles is in the paths of sorts and of large transactions. A node must survive their failure.
const spillFiles = "/open/"

// failWithin makes one of the next changes to files whose path contains a text fail, in the present life.
func (m *machine) failWithin(changes int64, inPath string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.life != nil {
		m.mu.life.disk.FailWithin(changes, inPath)
	}
}

// inspect calls f with the node that runs now, which does not stop meanwhile; f must not
// wait for anything. It returns false if none runs.
func (m *machine) inspect(f func(*node.Member)) bool {
	m.mu.Lock()
	l := m.mu.life
	m.mu.Unlock()
	if l == nil {
		return false
	}
	l.running.Lock()
	defer l.running.Unlock()
	if l.running.member == nil {
		return false
	}
	f(l.running.member)
	return true
}

// live runs the node until the power goes; then what still moves of it is swept up.
func (m *machine) live(l *life) {
	m.awaitUpstream(l)
	started, vectorBytes := m.sim.began, int64(0)
	if m.sim.searchesBlocks() {
		vectorBytes = blockCacheBytes
	}
	var checkEvery time.Duration
	if m.sim.shape.damages {
		checkEvery = fileCheck
	}
	member, err := node.StartMember(l.over, node.MemberConfig{
		Parts: m.sim.parts, ID: m.name, Shard: m.group.id, SQL: m.sql, Native: m.native, Data: "data",
		Store: l.store, First: m.first, Mode: m.sim.shape.mode, Upstream: m.upstream, Manual: m.sim.shape.manual,
		World: node.World{
			Quiet: true, NoDetours: m.sim.shape.direct, FileCheck: checkEvery, Turns: l.scarce.turns, Admission: l.scarce.gate,
			FS: l.disk, Listen: l.host.Listen, Dial: l.host.Dial, Logger: m.sim.log,
			Now:          func() time.Duration { return time.Since(started) + m.skew },
			Wall:         func() int64 { return time.Now().UnixMilli() + m.wall.Load() },
			SegmentBytes: 32 << 10, CacheBytes: 1 << 20, TxSpillBytes: l.inParts, TxMemory: l.txMemory, VectorBytes: vectorBytes,
		},
	})
	if err != nil {
		m.exited(l, "does not start", err)
		return
	}
	l.setMember(member)
	select {
	case <-l.over.Done():
	case err := <-member.Failed():
		m.exited(l, "stopped", err)
	case stopped := <-l.shutdown:
		l.setMember(nil)
		member.Shutdown()
		close(stopped)
		return
	}
	l.setMember(nil)
	member.Stop()
}

// awaitUpstream waits until the node that this one follows has registered: it refuses to start before.
func (m *machine) awaitUpstream(l *life) {
	for m.upstream != "" {
		_, rev, _ := consensus.Nodes(m.sim.store.observer()).At(m.upstream).Load(l.over) // an error leaves 0
		if rev != 0 || retry.Sleep(l.over, 10*time.Millisecond) != nil {
			return
		}
	}
}

// exited fails the run for a node that ends while it has power, unless its disk has failed or its shard was removed.
func (m *machine) exited(l *life, how string, err error) {
	inPath, failed := l.disk.Failed()
	switch {
	case l.over.Err() != nil:
	case m.sim.shape.damages && integrity.IsDamage(err): // a server restarts its node
		m.sim.trace("%s %s: %v", m.name, how, err)
		m.cut(l)
		m.powerOn()
	case failed && inPath != spillFiles:
		m.sim.trace("%s %s: %v", m.name, how, err)
		m.cut(l)
	case m.group.drained.Load() && strings.Contains(err.Error(), "removed"):
		m.sim.trace("%s %s: %v", m.name, how, err)
	default:
		m.sim.fail("%s %s: %v", m.name, how, err)
	}
}

// holdsNothing returns an error if transactions or statements hold memory or turns of the node.
func (m *machine) holdsNothing(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.mu.life
	if l == nil {
		return nil
	}
	if l.txMemory.Held() != 0 {
		return fmt.Errorf("%s counts %d bytes of transactions", m.name, l.txMemory.Held())
	}
	return l.scarce.free(m.name)
}
