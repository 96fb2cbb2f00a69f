package ha

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// shardOf starts a shard of nodes n1, n2, … of these classes, all published; n1 is the primary.
func shardOf(t *testing.T, mode Mode, classes ...Mode) *world {
	t.Helper()
	var rules []Rules
	for i, class := range classes {
		rules = append(rules, Rules{Node: fmt.Sprint("n", i+1), Mode: mode, Class: class, Auto: true, Bootstrap: i == 0, Profile: DefaultProfile})
	}
	w := newWorld(rules...)
	w.fail = func(format string, args ...any) { t.Errorf(format, args...) }
	for _, name := range w.names {
		w.start(name)
	}
	w.quiesce()
	if got := w.published(); len(got) != len(classes)-1 {
		t.Fatalf("published are %v of %d nodes", got, len(classes))
	}
	return w
}

func (w *world) published() (nodes []string) {
	for _, m := range w.store.lease.Members {
		nodes = append(nodes, m.Node)
	}
	return nodes
}

// commits writes at the primary, and tells whether that is committed though no time passes.
func (w *world) commits(t *testing.T) bool {
	t.Helper()
	p := w.nodes[w.primary()]
	if _, ok := w.write(p); !ok {
		t.Fatalf("%s does not serve", p.id)
	}
	w.quiesce()
	return index(p.core.commit) == len(p.log)
}

// TestPromotionWritesSyncSet: the write that claims a term publishes only those that have
// promised it. So who is left alone commits at once, and does not first wait for the others.
func TestPromotionWritesSyncSet(t *testing.T) {
	for _, test := range []struct {
		name      string
		nodes     int
		crash     []string // in this order
		start     string
		published []string
	}{
		{"a standby is left", 2, []string{"n1"}, "", nil},
		{"the old primary is back alone", 2, []string{"n2", "n1"}, "n1", nil},
		{"one of two standbys is left", 3, []string{"n2", "n1"}, "n1", []string{"n3"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := shardOf(t, SemiSync, slices.Repeat([]Mode{SemiSync}, test.nodes)...)
			for _, name := range test.crash {
				w.crash(name)
			}
			if test.start != "" {
				w.start(test.start)
			}
			for range 300 {
				if w.store.lease.Term == 2 {
					break
				}
				w.run(100*time.Millisecond, 100*time.Millisecond)
			}
			if got := w.published(); w.store.lease.Term != 2 || !slices.Equal(got, test.published) {
				t.Errorf("term %d begins with %v published, want term 2 with %v", w.store.lease.Term, got, test.published)
			}
			if !w.commits(t) {
				t.Error("the new primary waits for one who is gone")
			}
		})
	}
}

// TestSyncClasses: in mode sync a commit waits for a standby of class sync; when none is left
// among the published, for one of class semi-sync; and when that is gone, too, until one is back.
func TestSyncClasses(t *testing.T) {
	w := shardOf(t, Sync, Sync, Sync, SemiSync)
	sync, semi := w.nodes["n2"], w.nodes["n3"]
	semi.paused = true
	if !w.commits(t) {
		t.Error("a commit waits for the semi-sync standby, and there is a sync one")
	}
	semi.paused, sync.paused = false, true
	w.quiesce()
	if w.commits(t) {
		t.Error("a commit does not wait for the sync standby, which is published")
	}
	w.run(2*DefaultProfile.Degrade, 100*time.Millisecond)
	if !w.commits(t) {
		t.Errorf("the semi-sync standby does not take the place of the sync one: %s", describe(w.store.lease))
	}
	semi.paused = true
	if w.commits(t) {
		t.Error("a commit waits for nobody")
	}
	w.run(10*DefaultProfile.Degrade, 100*time.Millisecond)
	if w.commits(t) {
		t.Error("a commit waits for nobody after a while")
	}
	sync.paused = false
	w.run(10*time.Second, 100*time.Millisecond)
	if !w.commits(t) {
		t.Error("a commit waits, though a sync standby is back")
	}
}

// TestAsyncLossBounded: in mode async a primary that is cut off answers writes until its lease
// runs out, and no longer. Those are what its successor lacks, and it keeps each of them. Proves
// S94.
func TestAsyncLossBounded(t *testing.T) {
	w := shardOf(t, Async, Async, Async)
	w.run(time.Second, 100*time.Millisecond)
	old, next := w.nodes["n1"], w.nodes["n2"]
	had, cut := len(w.acked), w.now
	w.cut[[2]string{"n1", "n2"}], w.cut[[2]string{"n2", "n1"}], old.noStore = true, true, true
	var last time.Duration
	for w.primary() == "n1" && w.now < cut+time.Minute {
		if _, ok := w.write(old); ok {
			last = w.now
		}
		w.run(100*time.Millisecond, 100*time.Millisecond)
	}
	answered := len(w.acked) - had
	if limit := DefaultProfile.TTL - DefaultProfile.Margin; answered == 0 || last > cut+limit {
		t.Errorf("alone it answers %d writes, the last after %v, want some within %v", answered, last-cut, limit)
	}
	kept := false
	w.trace = func(node, what string) { kept = kept || node == "n1" && strings.Contains(what, "keeps") }
	clear(w.cut)
	old.noStore = false
	w.run(30*time.Second, 100*time.Millisecond)
	lost := had + answered
	for _, e := range next.log {
		if w.acked[e.id] {
			lost--
		}
	}
	if lost != answered || !kept || !slices.Equal(old.log, next.log) {
		t.Errorf("%d of %d answered writes are lost, kept %v", lost, answered, kept)
	}
}
