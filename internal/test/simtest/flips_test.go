package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/test/simworld"
)

// firstFlip is the first seed whose faults damage files.
const firstFlip = 250_000

// fileCheck is the interval of the file check in a cluster whose files get damaged.
const fileCheck = 8 * time.Second

// fileKinds are the patterns of all files that a node reads again.
var fileKinds = []string{
	"db*/*.sst", "db*/*.blob", "db*/MANIFEST-*", "wal/*.wal", "wal/state", "ha",
	"db*/OPTIONS-*", "db*/GARBAGE", "NODE", "NODE.copy", "CHECKED",
}

// checkedKinds is how many of the first fileKinds hold the shard's data and promises.
const checkedKinds = 6

func (m *machine) files() *vfs.MemFS {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.files
}

func (m *machine) has(pattern string) bool { return len(simworld.Glob(m.files(), "data/"+pattern)) > 0 }

// damageFiles damages one copy of a shard at a time, and waits until the shard has only good ones again.
func (s *sim) damageFiles(w *workload, rng *rand.Rand) {
	w.load()
	for _, kind := range []int{0, int(s.seed/2) % checkedKinds, rng.IntN(len(fileKinds))} {
		g := s.groups[rng.IntN(s.shape.shards)]
		if s.within(5*time.Minute, "good copies", g.mended) != nil || g.drained.Load() {
			return
		}
		m := pick(rng, []*machine{g.primary(), g.standby(rng)})
		s.operate(m.sql, "CHECKPOINT")
		time.Sleep(time.Second)
		s.activity.warmUp(rng)
		name := m.damage(kind, rng)
		if rng.IntN(2) == 0 { // amid the handover or the copy
			time.Sleep(between(rng, 100*time.Millisecond, fileCheck/2))
			m.powerOffWithin(1 + rng.Int64N(300))
			time.Sleep(fileCheck / 2)
			s.startAll()
		}
		s.activity.stir()
		time.Sleep(fileCheck + time.Second)
		_ = s.within(5*time.Minute, "the repair of "+name, func(ctx context.Context) error {
			if kind < 2 && m.has(strings.TrimPrefix(name, "data/")) && !g.drained.Load() {
				return errors.New("the file is still there")
			}
			return g.mended(ctx)
		})
	}
}

// damage flips a bit, or at times many, in a file of a kind, while the node runs or is off. It returns the path.
func (m *machine) damage(kind int, rng *rand.Rand) string {
	if rng.IntN(3) > 0 || kind >= checkedKinds {
		m.powerOff()
		defer m.powerOn()
	}
	names := simworld.Glob(m.files(), "data/"+fileKinds[kind])
	if len(names) == 0 {
		return "nothing"
	}
	name, mask := pick(rng, names), []byte{1 << rng.IntN(8)}
	if kind < checkedKinds && rng.IntN(4) == 0 {
		mask = bytes.Repeat([]byte{0xa5}, 16)
	} else if fileKinds[kind] == "NODE" {
		mask[0] = 0x10 << rng.IntN(4) // a lower bit may raise a version, which the node must refuse
	}
	offset := 0
	err := simworld.Invert(m.files(), name, func(size int) int {
		offset = pick(rng, []int{rng.IntN(size), rng.IntN(size), rng.IntN(min(size, 40)), size - 1 - rng.IntN(min(size, 200))})
		return offset
	}, mask...)
	m.sim.trace("%s: inverted %x at %d of %s: %v", m.name, mask, offset, name, err)
	return name
}

// mended returns an error unless all nodes of the shard are level, and none is damaged.
func (g *group) mended(context.Context) error {
	err := g.level()
	for _, m := range g.nodes {
		if !g.drained.Load() && m.has("DAMAGED") {
			return fmt.Errorf("%s is damaged", m.name)
		}
	}
	return err
}
