//go:build e2e

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/sample"
)

// fault is something that goes wrong with a shard under writes, and is put right again
// before strike returns.
type fault struct {
	name   string
	cuts   bool // needs links that can be cut
	strike func(c *trio, h *history)
}

var allModes = []string{"async", "semi-sync", "sync", "quorum"}

// modes are those in which a fault can be held to something: async alone loses writes, and for good
// if the disk that has them is lost.
func (f fault) modes() []string {
	switch f.name {
	case lostDisk:
		return allModes[1:]
	case lostWrites:
		return allModes[:1]
	}
	return allModes
}

const (
	lostDisk   = "F1 primary lost with its disk"
	lostWrites = "F13 primary comes back with what its successor lacks"
)

// Clocks that jump (F16) and late messages of an older term (F20) are internal/test/simtest's: here the
// machine has one clock, and TCP drops what comes late with its connection.
//
// Profile fast: a lease lives for 1.2 s, a silent standby is given up after 1 s.
var faults = []fault{
	{"F1 primary killed", false, func(c *trio, _ *history) {
		p := c.primary()
		c.stop(syscall.SIGKILL, p)
		c.primary(p)
		c.start(p)
	}},
	{lostDisk, false, func(c *trio, _ *history) {
		p := c.primary()
		c.stop(syscall.SIGKILL, p)
		c.primary(p)
		c.newDisk(p)
		c.start(p)
	}},
	{"F2 primary stopped", false, func(c *trio, _ *history) {
		p := c.primary()
		c.stop(syscall.SIGTERM, p)
		c.primary(p)
		c.start(p)
	}},
	{"F3 primary sleeps past its lease", false, func(c *trio, h *history) {
		p := c.primary()
		c.signal(p, syscall.SIGSTOP)
		c.primary(p)
		h.goesOn(30*time.Second, p)
		c.signal(p, syscall.SIGCONT)
	}},
	{"F4 standby killed", false, func(c *trio, h *history) {
		s := c.standbys()[0]
		c.stop(syscall.SIGKILL, s)
		h.goesOn(30*time.Second, s)
		c.start(s)
	}},
	{"F4 standby with a new disk", false, func(c *trio, h *history) {
		s := c.standbys()[1]
		c.stop(syscall.SIGKILL, s)
		h.goesOn(30*time.Second, s)
		c.newDisk(s)
		c.start(s)
	}},
	{"F5 all killed", false, func(c *trio, _ *history) {
		c.stop(syscall.SIGKILL, dataNodes...)
		for _, i := range rand.Perm(len(dataNodes)) {
			c.start(dataNodes[i])
			time.Sleep(time.Duration(rand.IntN(1000)) * time.Millisecond)
		}
	}},
	{lostWrites, true, func(c *trio, _ *history) {
		p, before := c.primary(), lastID.Load()
		heal := c.net.cut([]string{p}, slices.Concat(c.standbys(), observers)) // it answers until its lease runs out
		c.primary(p)
		c.stop(syscall.SIGKILL, p)
		heal()
		c.start(p)
		c.asked("router", fmt.Sprint("SELECT count(*) > 0 FROM helios.lost_writes WHERE table_name = 'public.events' AND (row_data->>'id')::bigint > ", before))
	}},
	{"F14 commits wait, then the primary dies", false, func(c *trio, _ *history) {
		p, standbys := c.primary(), c.standbys()
		for _, s := range standbys {
			c.signal(s, syscall.SIGSTOP)
		}
		time.Sleep(500 * time.Millisecond)
		c.stop(syscall.SIGKILL, p)
		for _, s := range standbys {
			c.signal(s, syscall.SIGCONT)
		}
		time.Sleep(time.Duration(rand.IntN(3000)) * time.Millisecond)
		c.start(p)
	}},
	{"F15 primary restarts with what no standby has", false, func(c *trio, _ *history) {
		p, standbys := c.primary(), c.standbys()
		for _, s := range standbys {
			c.signal(s, syscall.SIGSTOP)
		}
		time.Sleep(500 * time.Millisecond)
		c.stop(syscall.SIGKILL, p)
		c.start(p)
		time.Sleep(time.Duration(rand.IntN(3000)) * time.Millisecond)
		for _, s := range standbys {
			c.signal(s, syscall.SIGCONT)
		}
	}},
	{"F22 a hundred transactions are open when the primary dies", false, func(c *trio, h *history) {
		p := c.primary()
		there, forwarded := h.open(c.url(p), 70), h.open(c.url(h.way), 30)
		c.stop(syscall.SIGKILL, p)
		time.Sleep(time.Duration(rand.IntN(3000)) * time.Millisecond)
		there()
		forwarded()
		c.start(p)
	}},
	{"F9 standby bounces while the primary dies", false, func(c *trio, _ *history) {
		p, s := c.primary(), c.standbys()[0]
		c.stop(syscall.SIGKILL, s)
		c.start(s)
		time.Sleep(time.Duration(rand.IntN(1000)) * time.Millisecond)
		c.stop(syscall.SIGKILL, p)
		time.Sleep(3 * time.Second)
		c.start(p)
	}},
	{"F8 standbys gone, then the primary", false, func(c *trio, _ *history) {
		p, standbys := c.primary(), c.standbys()
		c.stop(syscall.SIGKILL, standbys...)
		first := c.unfit(p, standbys)
		c.stop(syscall.SIGKILL, p)
		c.start(first)
		c.refuses(first)
		for _, s := range standbys {
			if s != first {
				c.start(s)
			}
		}
		time.Sleep(time.Second)
		c.start(p)
	}},
	{"F10 the primary's disk fails", false, func(c *trio, _ *history) {
		p := c.primary()
		c.failDisk(p)
		c.gaveUp(p)
		c.primary(p)
		c.start(p)
	}},
	{"F10 the primary's syncs fail", false, func(c *trio, _ *history) {
		p := c.primary()
		conn := connect(c.t, c.url(p))
		heal := c.tamperWith(syncs, "error=EIO", p)
		_, _ = conn.Exec(c.t.Context(), "COMMENT ON TABLE events IS '"+strings.Repeat("no small group ", 1000)+"'") // it dies of that, if not before
		c.gaveUp(p)
		heal()
		c.primary(p)
		c.start(p)
	}},
	{"F10 the primary's disk hangs", false, func(c *trio, h *history) {
		p := c.primary()
		heal := c.tamperWith(syncsAndWrites, "delay_enter=600s", p)
		c.primary(p)
		h.goesOn(30*time.Second, p)
		heal()
	}},
	{"F11 a standby's log is damaged", false, func(c *trio, _ *history) {
		s := c.standbys()[0]
		for _, damage := range []func(string) error{flipBit, loseSegment} {
			c.stop(syscall.SIGKILL, s)
			if err := damage(filepath.Join(c.dir, "data-"+s, "wal")); err != nil {
				c.t.Fatal(err)
			}
			c.start(s)
			c.whole()
		}
	}},
	{"F7 an observer killed", false, func(c *trio, h *history) {
		o := observers[rand.IntN(len(observers))]
		c.stop(syscall.SIGKILL, o)
		h.goesOn(30 * time.Second)
		c.start(o)
	}},
	{"F7 all observers killed", false, func(c *trio, h *history) {
		c.stop(syscall.SIGKILL, observers...)
		time.Sleep(3 * time.Second)
		h.goesOn(10 * time.Second) // its standbys vow to promote nobody
		for _, o := range observers {
			c.start(o)
		}
	}},
	{"F7 the observers' disks are slow", false, func(c *trio, h *history) {
		p := c.primary()
		heal := c.tamperWith(syncs, "delay_enter=2s", observers...) // longer than a lease lives
		time.Sleep(4 * time.Second)
		h.goesOn(30 * time.Second)
		c.stop(syscall.SIGKILL, p)
		time.Sleep(3 * time.Second) // claims are on their way, and nobody hears what became of them
		heal()
		c.primary(p)
		c.start(p)
	}},
	{"F6 primary cut off", true, func(c *trio, h *history) {
		p := c.primary()
		heal := c.net.cut([]string{p}, slices.Concat(c.standbys(), observers))
		c.primary(p)
		h.goesOn(30*time.Second, p)
		heal()
	}},
	{"F6 primary not heard", true, func(c *trio, h *history) {
		p := c.primary()
		others := slices.Concat(c.standbys(), observers)
		c.net.silence(p, others...)
		c.primary(p)
		h.goesOn(30*time.Second, p)
		c.net.hear(p, others...)
	}},
	{"F7 all nodes cut off their observers", true, func(c *trio, h *history) {
		heal := c.net.cut(dataNodes, observers)
		time.Sleep(3 * time.Second)
		h.goesOn(30 * time.Second)
		heal()
	}},
	{"F7 primary reaches its observers by a detour", true, func(c *trio, h *history) {
		heal := c.net.cut([]string{c.primary()}, observers)
		time.Sleep(3 * time.Second)
		h.goesOn(30 * time.Second)
		heal()
	}},
	{"F6 standby cut off", true, func(c *trio, h *history) {
		s := c.standbys()[0]
		heal := c.net.cut([]string{s}, slices.Concat(dataNodes, observers))
		time.Sleep(2 * time.Second)
		h.goesOn(30*time.Second, s)
		heal()
	}},
	{"F6 standby reaches its primary by a detour", true, func(c *trio, h *history) {
		s := c.standbys()[0]
		heal := c.net.cut([]string{s}, []string{c.primary()})
		time.Sleep(2 * time.Second)
		h.goesOn(30*time.Second, s)
		heal()
	}},
	{"F17 role handed over and over", false, func(c *trio, h *history) {
		conn := connect(c.t, c.url("router"))
		rounds := 5
		if sample.Long() {
			rounds = 20
		}
		for range rounds {
			was := c.primary()
			mustExec(c.t, conn, "CALL helios.switchover('"+c.standbys()[rand.IntN(2)]+"')")
			c.primary(was)
			c.whole()
		}
		h.undisturbed()
	}},
	{"F12 standby away until its log is gone", false, func(c *trio, _ *history) {
		s := c.standbys()[0]
		c.stop(syscall.SIGKILL, s)
		c.outrun(s)
		c.start(s)
	}},
	{"F25 standby stands still until its log is gone", false, func(c *trio, _ *history) {
		s := c.standbys()[1]
		c.signal(s, syscall.SIGSTOP)
		c.outrun(s)
		c.signal(s, syscall.SIGCONT)
	}},
	{"F18 primary dies while it gives a copy", false, func(c *trio, _ *history) {
		s := c.standbys()[0]
		c.stop(syscall.SIGKILL, s)
		c.newDisk(s)
		c.ballast(100 << 20)
		p := c.forgetful() // much to write may have cost the first its short lease
		before := value[string](c.t, connect(c.t, c.url(p)), "SELECT now()::text")
		c.start(s)
		c.asked(p, "SELECT count(*) > 0 FROM helios.base_copies WHERE node_id = '"+s+"' AND started_at > '"+before+"'")
		c.showsCopy(p, s)
		c.stop(syscall.SIGKILL, p)
		if c.mode != "quorum" { // there two of three copies are gone
			c.primary(p)
		}
		c.start(p)
	}},
	{"F18 primary dies amid a large statement", false, func(c *trio, _ *history) {
		mustExec(c.t, connect(c.t, c.url("router")), "CREATE TABLE large (n int, text text)")
		if rand.IntN(2) == 0 {
			c.dieAmid("INSERT INTO large SELECT i, repeat(md5(i::text), 32) FROM generate_series(1, 150000) i", "SELECT count(*) FROM large", 150_000)
		} else {
			mustExec(c.t, connect(c.t, c.url("router")), "INSERT INTO large SELECT i, '' FROM generate_series(1, 200000) i")
			c.dieAmid("CREATE INDEX large_n ON large (n)", "SELECT count(*) FROM pg_indexes WHERE indexname = 'large_n'", 1)
		}
		mustExec(c.t, connect(c.t, c.url("router")), "DROP TABLE large")
	}},
	{"F26 node of another cluster", true, func(c *trio, h *history) {
		c.meetStranger()
		h.goesOn(30 * time.Second)
	}},
	{"F19 router and proxy restarted", false, func(c *trio, _ *history) {
		for _, name := range []string{"router", "proxy"} {
			c.stop(syscall.SIGKILL, name)
			c.start(name)
		}
	}},
	{"F19 router and proxy know an old primary alone", true, func(c *trio, _ *history) {
		p, standbys := c.primary(), c.standbys()
		quiet := []*pgx.Conn{connect(c.t, c.url("router")), connect(c.t, c.url("proxy"))}
		find := c.net.cutFromTest(slices.Concat(standbys, observers))
		heal := c.net.cut([]string{p}, slices.Concat(standbys, observers)) // which they can still reach
		next, id := c.leading(standbys), lastID.Add(1)
		if out, err := c.onMachine(next, fmt.Sprint("INSERT INTO events VALUES (", id, ")")); err != nil {
			c.t.Fatalf("%v: %s", err, out)
		}
		for _, way := range []string{"router", "proxy"} {
			c.notWithout(way, id)
		}
		find()
		c.primary(p)
		for _, conn := range quiet { // which have said nothing all the while
			mustExec(c.t, conn, "INSERT INTO events VALUES ($1)", lastID.Add(1))
		}
		heal()
	}},
}

// TestFaults lets things go wrong under 32 writers: a sixth of the faults (HELIOS_SAMPLE), with
// commit rule and way in drawn by a seed (HELIOS_SEED, which runs each fault once). HELIOS_LONG=1 tries each in every mode and by every way, and hands the role
// over 20 times instead of 5.
// Proves S14, S65, S92, S93, S94.
func TestFaults(t *testing.T) {
	seed, parts := sample.Number(t), 6
	if text := os.Getenv("HELIOS_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatal(err)
		}
		parts = 1
	}
	t.Logf("HELIOS_SEED=%d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	ways := []string{"a", "b", "router", "proxy"}
	order := rng.Perm(len(faults))
	for _, mode := range allModes {
		t.Run(mode, func(t *testing.T) {
			ways := ways
			if mode == "async" {
				ways = ways[2:] // async standbys refuse writes
			}
			var c *trio // started for the first fault that is drawn
			for i, at := range order {
				f, chosen := faults[at], ways[rng.IntN(len(ways))]
				modes := f.modes()
				for _, way := range ways {
					drawn := modes[i%len(modes)] == mode && way == chosen && sample.Has(t, at, parts)
					if long := sample.Long(); !drawn && !long || !slices.Contains(modes, mode) || t.Failed() {
						continue
					}
					if c == nil {
						c = startTrio(t, mode)
					}
					t.Run(f.name+" by "+way, func(t *testing.T) {
						if f.cuts && !c.net.real {
							t.Skip("a partition needs network namespaces: run as root, with iproute2")
						}
						c.suffer(t, f, way)
					})
				}
			}
		})
	}
}

// suffer has a fault strike, waits until all is well, and looks what became of the writes.
func (c *trio) suffer(t *testing.T, f fault, way string) {
	defer func(outer *testing.T) { c.t = outer }(c.t)
	c.t = t
	h := newHistory(t, connect(t, c.url("router")), way)
	c.primary()
	lossy := func() int64 { // the role may go and come back
		return value[int64](t, connect(t, c.url("router")), "SELECT coalesce(max(term), 0) FROM helios.failover_history WHERE lossy")
	}
	before := lossy()
	h.start(c.url(way), 32)
	defer h.stop()
	h.goesOn(30 * time.Second)
	f.strike(c, h)
	c.whole()
	h.goesOn(30 * time.Second)
	h.stop()
	h.check(connect(t, c.url("router")), c.mode == "async" && lossy() != before)
}
