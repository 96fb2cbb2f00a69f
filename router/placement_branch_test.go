package router_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// openFork is an open transaction that creates a branch of a range-placed table.
type openFork struct {
	*client
	w              *world
	source         *shard.Shard     // a participant of the commit
	parent, branch []placement.Unit // its range of each table
}

func beginFork(t *testing.T) openFork {
	w := newWorld(t, 2)
	f := openFork{client: w.connect(w.newRouter(1)), w: w, source: w.node(2).now().shard}
	f.must("CREATE TABLE t (id int PRIMARY KEY) WITH (strategy = 'range', split_at = '10'); INSERT INTO t VALUES (1), (11)")
	f.must("BEGIN")
	f.must(catalogcopy.Request{Stage: catalogcopy.Fork, Database: "dev", At: f.r.Catalog().Version()}.Statement())
	spaces := slices.Sorted(maps.Keys(w.mapNow().CellSets))
	f.parent, f.branch = []placement.Unit{{Space: spaces[0], N: 1}}, []placement.Unit{{Space: spaces[1], N: 1}}
	return f
}

func (f openFork) seal(units []placement.Unit) {
	if _, err := f.source.Seal(f.t.Context(), units, []uint32{1}, shard.SealDeadlineMax); err != nil {
		f.t.Error(err)
	}
}

// TestForkYieldsToMove begins a cutover that would separate a new branch from the rows that it inherits.
func TestForkYieldsToMove(t *testing.T) {
	for i, name := range []string{"parent", "branch"} {
		synctest.Test(t, func(t *testing.T) {
			f := beginFork(t)
			f.seal([][]placement.Unit{f.parent, f.branch}[i])
			if out := f.run("COMMIT"); !strings.HasPrefix(out, "ERROR 40001") {
				t.Errorf("while the range of the %s moves: %s", name, out)
			}
		})
	}
}

// TestMoveAwaitsPreparedFork seals a range on a shard that does not know yet whether it has a branch.
func TestMoveAwaitsPreparedFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFork(t)
		var drained []bool
		ask := func() {
			done, err := f.source.Drained(f.parent)
			if drained = append(drained, done); err != nil {
				t.Error(err)
			}
		}
		f.w.fault.mu.Lock()
		f.w.fault.text, f.w.fault.passes, f.w.fault.then = "PREPARE TRANSACTION", true, func() { f.seal(f.parent); ask() }
		f.w.fault.mu.Unlock()
		f.must("COMMIT")
		if ask(); !slices.Equal(drained, []bool{false, true}) {
			t.Errorf("drained while the branch is prepared, and after its commit: %v", drained)
		}
	})
}

// TestMoveComparesNewBranchAgain creates a branch after a move has found one of its ranges empty. The
// inherited rows are older than that comparison, so the changes since would not show them.
func TestMoveComparesNewBranchAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFork(t)
		before := f.source.Visible()
		f.must("COMMIT")
		after := f.source.Visible()
		if _, err := f.source.Digest(t.Context(), f.branch, before, after); types.CodeOf(err) != "72000" {
			t.Errorf("the changes since a time before the branch: %v", err)
		}
		if _, err := f.source.Digest(t.Context(), f.branch, after, after); err != nil {
			t.Errorf("the changes since its creation: %v", err)
		}
	})
}
