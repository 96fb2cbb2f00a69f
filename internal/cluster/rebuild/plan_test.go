package rebuild

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
)

// restarted returns two pairs that have lost all memory. Shard 1 owns slot 0, and shard 2 slot 1 and
// cell 5 of table 9. Reports are in the order s1a, s1b, s2a, s2b.
func restarted() Input {
	in := Input{Cluster: "c", Version: 100}
	for id := cluster.ShardID(1); id <= 2; id++ {
		s := cluster.Shard{ID: id, Weight: 100}
		for i, letter := range []string{"a", "b"} {
			name := fmt.Sprint("s", id, letter)
			n := cluster.Node{ID: name, SQL: name + ":1", Native: name + ":2"}
			s.Nodes = append(s.Nodes, n)
			r := Report{
				Node: n, Shard: id, Slots: 2, Self: ha.Member{Node: name, Incarnation: 7, Class: ha.SemiSync}, Term: 3,
				Position: ha.Position{LastTerm: 3, Flush: 1000}, Tables: map[uint32]uint64{9: 2}, Owned: record.Ownership{Version: 4},
			}
			if i == 0 {
				r.Mode = ha.Sync
			}
			r.log(0, uint32(id-1), 1, record.UnitOwned)
			if id == 2 {
				r.log(9, 5, 1, record.UnitOwned)
			}
			in.Reports = append(in.Reports, r)
		}
		in.Expected = append(in.Expected, s)
	}
	return in
}

func (r *Report) log(space, n, epoch uint32, state record.UnitState) {
	r.Owned.Units = append(r.Owned.Units, record.OwnedUnit{Unit: placement.Unit{Space: space, N: n}, Epoch: epoch, State: state})
}

func summary(r Result, err error) string {
	if err != nil {
		return err.Error()
	}
	var parts []string
	for _, s := range r.Map.Shards {
		l := r.Leases[s.ID]
		parts = append(parts, fmt.Sprintf("%s/%d/%s/%d", l.Holder, l.Term, l.Mode, len(l.Members)))
	}
	for _, o := range r.Map.Slots {
		parts = append(parts, fmt.Sprintf("%d@%d", o.Shard, o.Epoch))
	}
	for _, c := range r.Map.CellSets[9].Cells {
		parts = append(parts, fmt.Sprintf("cell%d:%d@%d", c.Cell, c.Shard, c.Epoch))
	}
	return strings.Join(parts, " ")
}

func TestPlan(t *testing.T) {
	const primaries = "s1a/3/sync/0 s2a/3/sync/0 "
	remember := func(in *Input, ownership uint64, slot0 cluster.Owner) {
		in.Known = &cluster.Map{ClusterID: "c", Version: 500, Ownership: ownership, Shards: in.Expected, Slots: []cluster.Owner{slot0, {Shard: 2, Epoch: 1}}}
	}
	for _, c := range []struct {
		name   string
		change func(in *Input)
		want   string
	}{
		{"nothing moves", func(*Input) {}, primaries + "1@1 2@1 cell5:2@1"},
		{"reads are off, and nobody saw a cutover", func(in *Input) { in.Reports[0].log(0, 0, 1, record.UnitReadsOff) }, primaries + "1@5 2@1 cell5:2@1"},
		{"only the target has logged the cutover", func(in *Input) {
			in.Reports[0].log(0, 0, 1, record.UnitReadsOff)
			in.Reports[2].log(0, 0, 2, record.UnitOwned)
		}, "s2a/3/sync/0 2@2 2@1 cell5:2@1"}, // shard 1 owns nothing, and leaves the map
		{"only the source has logged the cutover", func(in *Input) { in.Reports[0].log(0, 0, 2, record.UnitGone) }, "no shard that answers owns slot 0 (1 units in all)"},
		{"the operator assigns that slot", func(in *Input) {
			in.Reports[0].log(0, 0, 2, record.UnitGone)
			in.AssignUnowned = 2
		}, "s2a/3/sync/0 2@6 2@1 cell5:2@1"},
		{"only a router saw the cutover, and a cell leave the map", func(in *Input) { remember(in, 5, cluster.Owner{Shard: 2, Epoch: 2}) }, primaries + "2@2 2@1"},
		{"a map older than the logs is ignored", func(in *Input) { remember(in, 3, cluster.Owner{Shard: 2, Epoch: 1}) }, primaries + "1@1 2@1 cell5:2@1"},
		{"two shards claim a slot", func(in *Input) { in.Reports[2].log(0, 0, 1, record.UnitOwned) }, "shards [1 2] all claim slot 0 at epoch 1"},
		{"the longest log counts", func(in *Input) {
			in.Reports[3].Position.Flush++
			in.Reports[3].log(0, 0, 2, record.UnitOwned)
		}, "s2b/3/sync/0 2@2 2@1 cell5:2@1"},
		{"a base backup does not count", func(in *Input) { in.Reports[1].Position.Flush, in.Reports[1].Copying = 5000, true }, primaries + "1@1 2@1 cell5:2@1"},
		{"a node is silent", func(in *Input) { in.Reports = in.Reports[1:] }, "shard 1 has no serving primary, and its node s1a does not answer"},
		{"it is declared lost", func(in *Input) { in.Reports, in.Without = in.Reports[1:], []string{"s1a"} }, "s1b/3//0 s2a/3/sync/0 1@1 2@1 cell5:2@1"},
		{"a running node is declared lost", func(in *Input) { in.Without = []string{"s1a"} }, "node s1a was declared lost, but it is running"},
		{"a serving primary needs no standby", func(in *Input) {
			in.Reports = in.Reports[1:]
			in.Reports[0].Serving, in.Reports[0].Lease = true, ha.Lease{Holder: "s1b", Term: 3, Mode: ha.SemiSync, Members: []ha.Member{{Node: "s1a"}}}
		}, "s1b/3/semi-sync/1 s2a/3/sync/0 1@1 2@1 cell5:2@1"},
		{"two primaries", func(in *Input) { in.Reports[0].Serving, in.Reports[1].Serving = true, true }, "shard 1 has two primaries, s1a and s1b"},
		{"nobody lists a shard", func(in *Input) { in.Reports, in.Expected = in.Reports[:2], in.Expected[:1] }, "no shard that answers owns slot 1 (1 units in all)"},
		{"a cell of a dropped table has no owner", func(in *Input) { in.Reports[0].log(8, 1, 2, record.UnitGone) }, primaries + "1@1 2@1 cell5:2@1"},
		{"a shard waits for a reshard", func(in *Input) {
			in.Reports = append(in.Reports, Report{Node: cluster.Node{ID: "s3a", SQL: "s3a:1", Native: "s3a:2"}, Shard: 3, Slots: 1024})
		}, primaries + "1@1 2@1 cell5:2@1"},
	} {
		in := restarted()
		c.change(&in)
		result, err := Plan(in)
		if got := summary(result, err); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
		if err == nil && (result.Map.Version < in.Version || in.Known != nil && result.Map.Version <= in.Known.Version) {
			t.Errorf("%s: version %d is not above all that processes remember", c.name, result.Map.Version)
		}
	}
}
