package recheck

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

func TestApplies(t *testing.T) {
	scan := &ir.Values{}
	for _, c := range []struct {
		root ir.Node
		want bool
	}{
		{&ir.Delete{Source: scan}, true},
		{&ir.Gather{Fragment: &ir.Update{Source: scan}}, true},
		{&ir.Insert{Source: &ir.Delete{Source: scan}}, true},
		{&ir.Insert{Source: scan}, false},
		{&ir.Update{Source: &ir.Delete{Source: scan}}, true},
		{&ir.Delete{Source: &ir.Limit{Input: scan}}, true},
		{&ir.Delete{Source: &ir.Lock{Input: scan}}, true},
		{&ir.Lock{Input: scan}, true},
		{&ir.Insert{Source: scan, OnConflict: &ir.OnConflict{DoUpdate: true}}, true},
	} {
		if got := Applies(c.root); got != c.want {
			t.Errorf("%#v: got %t", c.root, got)
		}
	}
	if !RunsRoutinesMeanwhile(&ir.Insert{Source: &ir.Lock{Input: scan}}) || RunsRoutinesMeanwhile(&ir.Delete{Source: &ir.Lock{Input: scan}}) {
		t.Error("the triggers of an INSERT see outdated rows, and those of a DELETE do not")
	}
}

func TestReportCountsForItsSnapshot(t *testing.T) {
	stale := Report{Newest: 9, Departed: true, Passed: 8, Unchanged: 3, Changed: 2, Kept: 1}
	stale.Keys = Digests{1 << 63, 2, 3, 4}
	if got := ParseReport(stale.Text(5), 5); got != stale {
		t.Errorf("got %v, want %v", got, stale)
	}
	for _, text := range []string{stale.Text(4), "", "5 9 true"} {
		if got := ParseReport(text, 5); got != (Report{}) {
			t.Errorf("%q: got %v, want none", text, got)
		}
	}
}

func TestPassingOf(t *testing.T) {
	table := &catalog.Relation{OID: 1, Kind: catalog.KindTable}
	own, other := &ir.Scan{Rel: table}, &ir.Scan{Rel: &catalog.Relation{OID: 2}}
	lock := func(s *ir.Scan) *ir.Lock { return &ir.Lock{Input: s, Targets: []ir.LockTarget{{Rel: s.Rel}}} }
	for i, c := range []struct {
		root ir.Node
		want Passing
	}{
		{&ir.Delete{Rel: table, Source: own}, PassAll},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: other}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: &ir.Limit{Input: other}}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: &ir.Limit{Input: own}}}, PassNone},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: own}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: &ir.Aggregate{Input: other}}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Kind: ir.AntiJoin, Left: own, Right: other}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Kind: ir.AntiJoin, Left: own, Right: own}}, PassNone},
		{&ir.Update{Rel: table, Source: &ir.Delete{Rel: table, Source: own}}, PassNone},
		{lock(own), PassAll},
		{&ir.Limit{Input: lock(own)}, PassNone},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: lock(own)}}, PassNew},
		{&ir.Delete{Rel: table, Source: &ir.Join{Left: own, Right: lock(other)}}, PassNone},
		{&ir.Merge{Parts: []ir.Node{&ir.Delete{Rel: table, Source: own}}}, PassNone},
	} {
		if got := PassingOf(c.root); got != c.want {
			t.Errorf("plan %d: got %d, want %d", i, got, c.want)
		}
	}
}

func TestStaysAfterFreshRuns(t *testing.T) {
	table := &catalog.Relation{OID: 1, Kind: catalog.KindTable}
	own := &ir.Scan{Rel: table}
	ranked := &ir.Join{Left: own, Right: &ir.Aggregate{Input: own}}
	for i, c := range []struct {
		root  ir.Node
		stays bool
	}{
		{&ir.Delete{Rel: table, Source: ranked}, true},
		{&ir.Delete{Rel: table, Source: own}, false},
		{&ir.Delete{Rel: table, Source: &ir.Lock{Input: ranked}}, false},
		{&ir.Delete{Rel: table, Source: ranked, Triggers: &ir.Triggers{BeforeStatement: []ir.Trigger{{}}}}, false},
		{&ir.Merge{Parts: []ir.Node{&ir.Delete{Rel: table, Source: ranked}}}, false},
	} {
		var held Held
		for run := 1; run <= runsPerSnapshot; run++ {
			held = (&Run{At: 5, Earlier: held, complete: true}).Next(ShapeOf(c.root))
			if want := c.stays && run >= freshRuns && run < runsPerSnapshot; held.Stays != want || want && held.Rule(5, PassNew) != (Rule{}) {
				t.Errorf("plan %d, run %d: %+v", i, run, held)
			}
		}
	}
}
