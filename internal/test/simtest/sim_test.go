package simtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/test/simworld"
	"github.com/heliosdb/helios/node"
)

const (
	password = "simulated"
	secret   = "the secret of a simulated cluster"
	database = "heliosdb"
	slots    = 16

	// quiet is so long that after a load the log is released: a node without one needs a
	// base copy then.
	quiet = 95 * time.Second
)

// sim is one run: shards, routers, clients, and the faults that a seed draws.
type sim struct {
	t        *testing.T
	seed     uint64
	rng      *rand.Rand // of the schedule; used by run alone
	began    time.Time
	net      *simworld.Network
	store    *controlStore
	parts    node.Parts
	shape    shape
	groups   []*group
	routers  []*router
	activity *activity
	log      *slog.Logger
	txBytes  atomic.Int64 // the transaction memory of nodes that start; 0 for ampleTxBytes
	quiet    bool         // the trace goes to the test's log, as the run has no process of its own
}

func newSim(t *testing.T, seed uint64, verifier string) *sim {
	return newShapedSim(t, seed, verifier, shapeOf(seed))
}

func newShapedSim(t *testing.T, seed uint64, verifier string, shape shape) *sim {
	s := &sim{t: t, seed: seed, rng: stream(seed, 0), began: time.Now(), net: simworld.NewNetwork(simworld.Erratic(stream(seed, 1))), store: newControlStore(), shape: shape}
	s.log = slog.New(slog.NewTextHandler(logWriter{s}, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: s.relative}))
	s.parts = node.Parts{
		Cluster: "sim", Database: database, Verifier: verifier, Secret: secret, Slots: slots, Profile: ha.FastProfile,
	}
	if shape.patient {
		s.parts.Profile = ha.DefaultProfile
	}
	for i := range s.shape.groups() {
		s.groups = append(s.groups, newGroup(s, i+1))
	}
	for i := range s.shape.routers {
		s.routers = append(s.routers, newRouter(s, i))
	}
	if s.shape.proxy {
		s.routers = append(s.routers, newRouter(s, len(s.routers)))
	}
	s.activity = newActivity(4 * time.Second)
	if s.shape.sharded() {
		s.activity = newActivity(150 * time.Millisecond)
	}
	return s
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// stream is one of a seed's independent sources of random numbers.
func stream(seed, n uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, n)) }

func (s *sim) relative(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.String("t", s.now())
	}
	return a
}

func (s *sim) now() string { return fmt.Sprintf("%.4f", time.Since(s.began).Seconds()) }

// logWriter prints the log of all processes, and fails the run for a panic that one has recovered from, or for a
// second intent on a key. It also tells when a router has begun to change a table's cells.
type logWriter struct{ sim *sim }

func (w logWriter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("panic")) || bytes.Contains(b, []byte("replacing intents")) {
		w.sim.fail("%s", bytes.TrimSpace(b))
		return len(b), nil
	}
	if bytes.Contains(b, []byte(" msg=cells table=")) {
		offer(w.sim.activity.upkeep)
	}
	return os.Stdout.Write(b)
}

func (s *sim) trace(format string, args ...any) {
	out := io.Writer(os.Stdout)
	if s.quiet {
		out = s.t.Output()
	}
	fmt.Fprintf(out, "%s ---- %s\n", s.now(), fmt.Sprintf(format, args...))
}

func (s *sim) fail(format string, args ...any) {
	s.trace("FAILURE: "+format, args...)
	s.t.Fail()
}

// founding is the shards of the map that founds the cluster.
func (s *sim) founding() (shards []cluster.Shard) {
	for _, g := range s.groups[:s.shape.shards] {
		shards = append(shards, g.founding())
	}
	return shards
}

func (s *sim) machines() (all []*machine) {
	for _, g := range s.groups {
		all = append(all, g.nodes...)
	}
	return all
}

// draining reports whether a client has asked to remove a shard.
func (s *sim) draining() bool {
	return slices.ContainsFunc(s.groups, func(g *group) bool { return g.drained.Load() })
}

// The transaction memory of nodes. The scarce one is less than a store for spills needs, so transactions spill early,
// and share their stores.
const (
	scarceTxBytes = 48 << 10
	ampleTxBytes  = 2 << 30
)

// lacksMemory reports whether nodes have scarceTxBytes for their transactions until the faults have ended.
func (s *sim) lacksMemory() bool { return s.shape.sharded() && s.seed%16 == 10 }

// restartWith gives all nodes another transaction memory.
func (s *sim) restartWith(txBytes int64) {
	s.txBytes.Store(txBytes)
	for _, m := range s.machines() {
		m.powerOff()
		m.powerOn()
	}
}

// run plays a whole run. Everything it started has ended when it returns.
func (s *sim) run() {
	if s.trace("%v", s.shape); s.seed >= firstDisaster {
		s.runDisasters()
		return
	}
	upgrade := s.holdProtocol()
	defer upgrade()
	s.startAll()
	w := newWorkload(s)
	if w.atRouter(30*time.Second, "the first start", w.create) == nil {
		if s.rng.IntN(8) == 0 || s.shape.cascade && s.seed%8 == 1 {
			s.trace("a load, then quiet for %v", quiet)
			w.load()
			time.Sleep(quiet)
			s.replaceCascadingDisk()
		}
		if s.searchesAmidParts() {
			w.parted.begin(stream(s.seed, 79))
		}
		if s.lacksMemory() {
			s.restartWith(scarceTxBytes)
		}
		if s.searchesBlocks() && s.seed%16 == 8 {
			for _, m := range s.machines() {
				m.failWithin(1+stream(s.seed, 83).Int64N(40), spillFiles)
			}
		}
		stop := w.start()
		if s.tends() {
			s.strikeUpkeep(stream(s.seed, 80))
		}
		if s.steers() {
			s.strikeMove(stream(s.seed, 82))
		}
		if s.failsBetweenParts() {
			s.strikeParts(stream(s.seed, 84))
		}
		if s.cutsLinks() {
			s.cutLinks(w, stream(s.seed, 85))
		}
		if s.delaysRequests() {
			s.delayRequests(w, stream(s.seed, 87))
		}
		if s.putsDisksBack() {
			s.putDiskBack(stream(s.seed, 86))
		}
		if s.shape.damages {
			s.startAll()
			s.damageFiles(w, stream(s.seed, 88))
		}
		s.inflict(upgrade)
		s.trace("all faults have ended")
		if s.startAll(); s.upgrades() {
			s.awaitProtocol()
		}
		stop()
		s.awaitReleases()
		if s.lacksMemory() { // the checks need more
			s.restartWith(0)
		}
		w.check()
	}
	s.stopAll()
}

// awaitReleases requires that no process holds memory or turns for clients that have left.
func (s *sim) awaitReleases() {
	for _, m := range s.machines() {
		_ = s.within(15*time.Minute, "the return of a node's memory and turns", m.holdsNothing)
	}
	for _, r := range s.routers {
		_ = s.within(15*time.Minute, "the return of a router's memory", r.holdsNothing)
	}
}

// replaceCascadingDisk makes the standby that follows another, if there is one, ask that for a base copy.
func (s *sim) replaceCascadingDisk() {
	for _, m := range s.machines() {
		if m.upstream != "" {
			m.powerOff()
			m.newDisk()
			m.powerOn()
		}
	}
}

// stopAll ends all processes, and waits for them.
func (s *sim) stopAll() {
	for _, r := range s.routers {
		r.kill()
	}
	for _, m := range s.machines() {
		m.powerOff()
	}
	for _, r := range s.routers {
		r.lives.Wait()
	}
	for _, m := range s.machines() {
		m.lives.Wait()
	}
}

// startAll starts the processes that do not run.
func (s *sim) startAll() {
	for _, m := range s.machines() {
		m.powerOffWithin(0)
		m.powerOn()
	}
	for _, r := range s.routers {
		r.start()
	}
}

// within tries again and again, for a time at most.
func (s *sim) within(limit time.Duration, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if os.Getenv("HELIOS_SEED") != "" { // while the last try still waits
		defer time.AfterFunc(limit-time.Second, s.stacks).Stop()
	}
	for before := error(nil); ; {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			s.fail("%s took longer than %v: %v, and before that: %v", what, limit, err, before)
			for _, g := range s.groups {
				g.describe()
			}
			return err
		}
		before = err
		_ = retry.Sleep(ctx, 50*time.Millisecond)
	}
}

// stacks logs where everybody is.
func (s *sim) stacks() {
	b := make([]byte, 4<<20)
	s.trace("%s", b[:runtime.Stack(b, true)])
}
