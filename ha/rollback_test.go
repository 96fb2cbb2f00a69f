package ha

import (
	"slices"
	"testing"
	"time"

	"github.com/heliosdb/helios/wal"
)

// diskImage is a snapshot of a node's volume.
type diskImage struct {
	log               []entry
	first, checkpoint int
	founder           uint64
	incarnation       uint64
	promise           Promise
	noted             wal.LSN
}

func (n *testNode) snapshot() *diskImage {
	return &diskImage{slices.Clone(n.log[:n.durable]), n.first, n.checkpoint, n.founder, n.rules.Incarnation, n.promise, n.noted}
}

// rollBack crashes a node and puts its volume back to a snapshot. Acknowledged writes may be lost from then on.
func (w *world) rollBack(n *testNode, to *diskImage) {
	w.crash(n.id)
	w.lossy, w.rolledBack = true, true
	n.log, n.durable, n.first, n.applied, n.checkpoint = slices.Clone(to.log), len(to.log), to.first, to.checkpoint, to.checkpoint
	n.founder, n.rules.Incarnation, n.promise, n.noted, n.halted = to.founder, to.incarnation, to.promise, to.noted, ""
}

// snapshotOrRollBack takes a snapshot of a node, or restores the last one. Half the time the node restarts at
// once, within its lease, and sometimes the other nodes are down then.
func (c *chaos) snapshotOrRollBack(n *testNode) {
	if n.image == nil || n.image.incarnation != n.rules.Incarnation || c.rng.IntN(3) == 0 {
		n.image = n.snapshot()
		if _, ok := c.write(n); !ok || c.rng.IntN(2) == 0 {
			return
		}
		c.quiesce() // the write is committed, and lost before the lease can record it
	}
	c.rollBack(n, n.image)
	if c.rng.IntN(3) == 0 {
		for _, name := range c.names {
			c.crash(name)
		}
	}
	if c.rng.IntN(2) == 0 {
		c.start(n.id)
	}
}

// checkOutdatedClaim checks that a holder claims no term while a member of its sync set, which has promised
// that term, has acknowledged records that the holder lacks (I23). A holder that cannot hand its role over
// need only heed the records that the member knew to be committed.
func (w *world) checkOutdatedClaim(n *testNode, old, next Lease) {
	if !n.core.holdsLease() || next.Forced == next.Term {
		return
	}
	for _, r := range n.core.candidate.electors[1:] {
		reply := w.promised[promise{r, next.Term}]
		if !old.member(r) || r.Position.LastTerm != old.Term {
			continue
		}
		if !n.rules.Auto || old.Released {
			reply.log = reply.log[:reply.commit]
		}
		for _, e := range reply.log[min(len(n.log), len(reply.log)):] {
			w.assert(!reply.acked[e.id], "I23: %s claims term %d without the acknowledged record %d, which %s has", n.id, next.Term, e.id, r.Node)
		}
	}
}

// checkLossRecorded checks that the lease tells of a loss before a node gives up, or halts over, records that
// it knows to be committed (I23).
func (w *world) checkLossRecorded(n *testNode, from, commit int) {
	if from > 0 && from < commit {
		w.assert(w.store.lease.Lossy > n.log[from-1].term, "I23: %s has lost committed records from %d on, and the lease does not say so", n.id, from)
	}
}

// outdatedPair returns a pair that has acknowledged three writes since the snapshots of its nodes were taken.
func outdatedPair(t *testing.T) (w *world, n1, n2 *testNode) {
	w, _ = primaryWith(t)
	n1, n2 = w.nodes["n1"], w.nodes["n2"]
	w.run(10*time.Second, time.Second)
	n1.image, n2.image = n1.snapshot(), n2.snapshot()
	for range 3 {
		w.write(n1)
	}
	w.quiesce()
	return w, n1, n2
}

// expectPrimary requires that n serves with the given number of client writes.
func expectPrimary(t *testing.T, w *world, n *testNode, writes int, lossy bool) {
	t.Helper()
	got := 0
	for _, e := range n.log {
		if e.id != 0 {
			got++
		}
	}
	if l := w.store.lease; !n.serving || got != writes || (l.Lossy != 0) != lossy {
		t.Errorf("%s: serving %v with %d writes, lossy term %d; want it serving with %d, lossy %v; lease %s",
			n.id, n.serving, got, l.Lossy, writes, lossy, describe(l))
	}
}

// A primary that restarts from a snapshot hands its role to the standby at once, whether the lease, the standby
// or neither knows that the missing records were committed.
func TestOutdatedPrimaryYields(t *testing.T) {
	for _, witness := range []string{"lease", "standby", "neither"} {
		t.Run(witness, func(t *testing.T) {
			w, n1, n2 := outdatedPair(t)
			if witness == "lease" {
				w.run(DefaultProfile.Renew, time.Second)
			}
			w.rollBack(n1, n1.image)
			if witness != "standby" {
				n2.checkpoint = n2.image.checkpoint
				w.crash("n2")
				w.start("n2")
			}
			w.start("n1")
			w.run(2*time.Second, time.Second)
			expectPrimary(t, w, n2, 3, false)
			if !slices.Equal(n1.log, n2.log) {
				t.Errorf("n1 has %d records, n2 has %d", len(n1.log), len(n2.log))
			}
		})
	}
}

// Without automatic failover, the outdated primary waits for an operator to promote the standby.
func TestOutdatedPrimaryWaitsForOperator(t *testing.T) {
	w, n1, n2 := outdatedPair(t)
	n1.rules.Auto, n2.core.rules.Auto = false, false
	w.rollBack(n1, n1.image)
	w.start("n1")
	w.run(time.Minute, time.Second)
	if n1.serving || n2.serving {
		t.Fatalf("a node serves: %s", describe(w.store.lease))
	}
	w.step("n2", promote{})
	w.run(time.Second, time.Second)
	expectPrimary(t, w, n2, 3, false)
}

// Whichever node was restored, it does not lead while the one that may have the records is away.
func TestOutdatedNodeWaitsForBetterCopy(t *testing.T) {
	for _, restored := range []string{"n1", "n2"} {
		t.Run(restored, func(t *testing.T) {
			w, outdated, whole := outdatedPair(t)
			if restored == "n2" {
				outdated, whole = whole, outdated
			}
			w.run(DefaultProfile.Renew, time.Second)
			w.crash(whole.id)
			w.rollBack(outdated, outdated.image)
			w.start(outdated.id)
			w.run(time.Minute, time.Second)
			if outdated.serving {
				t.Fatalf("%s serves", outdated.id)
			}
			w.start(whole.id)
			w.run(20*time.Second, time.Second)
			expectPrimary(t, w, whole, 3, false)
		})
	}
}

// If no node has the records any more, the shard continues and records the loss.
func TestAllNodesOutdated(t *testing.T) {
	w, n1, n2 := outdatedPair(t)
	w.run(DefaultProfile.Renew, time.Second)
	w.rollBack(n1, n1.image)
	w.rollBack(n2, n2.image)
	w.start("n1")
	w.start("n2")
	w.run(5*time.Second, time.Second)
	expectPrimary(t, w, n1, 0, true)
}

// A standby that was away while an outdated primary resumed records the loss, and keeps its copy.
func TestLossFoundLater(t *testing.T) {
	w, n1, n2 := outdatedPair(t)
	whole := slices.Clone(n2.log)
	w.crash("n2")
	n2.promise.Safe = lsn(len(whole))
	w.rollBack(n1, n1.image)
	w.start("n1")
	w.run(5*time.Second, time.Second)
	expectPrimary(t, w, n1, 0, false)
	term := w.store.lease.Term
	w.start("n2")
	w.run(5*time.Second, time.Second)
	expectPrimary(t, w, n1, 0, true)
	if l := w.store.lease; l.Term != term+1 || l.Lossy != l.Term {
		t.Errorf("term %d, lossy term %d; want both %d", l.Term, l.Lossy, term+1)
	}
	if n2.halted == "" || !slices.Equal(n2.log, whole) {
		t.Errorf("n2 has %d of its %d records, and halted with %q", len(n2.log), len(whole), n2.halted)
	}

	// An operator can return to that copy.
	w.step("n1", stop{})
	w.quiesce()
	w.crash("n1")
	n2.halted = ""
	w.start("n2")
	w.run(time.Second, time.Second)
	w.step("n2", promote{allowLoss: true})
	w.run(5*time.Second, time.Second)
	w.start("n1")
	w.run(5*time.Second, time.Second)
	expectPrimary(t, w, n2, 3, true)
	if !slices.Equal(n1.log, n2.log) {
		t.Errorf("n1 has %d records, n2 has %d", len(n1.log), len(n2.log))
	}
}

func rewritesLog(e Effect) bool {
	switch e.(type) {
	case truncate, baseBackup:
		return true
	}
	return false
}

// promise identifies a reply to a candidate.
type promise struct {
	by   elector
	term uint32
}

// promisedLog is what a node had when it first made a promise.
type promisedLog struct {
	log    []entry
	commit int
	acked  map[uint64]bool
}
