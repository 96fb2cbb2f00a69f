package repair

import (
	"fmt"
	"testing"
	"time"
)

// TestFindingsStayUntilAcknowledged holds that neither a router's repair nor an operator's loses what it alone could find.
func TestFindingsStayUntilAcknowledged(t *testing.T) {
	f := newFixture(t)
	f.steps[Catalog] = func() ([]Finding, error) { return []Finding{{Step: Catalog, Result: Conflict, Once: true}}, nil }
	f.steps[References] = func() ([]Finding, error) { return []Finding{{Step: References, Result: Repaired, Rows: 3}}, nil }
	f.steps[GlobalIndexes] = func() ([]Finding, error) { return []Finding{{Step: GlobalIndexes, Result: Conflict}}, nil }
	f.lose()
	f.must(f.repairPending(t.Context(), f.m))
	clear(f.steps)
	for range 2 {
		_, err := f.Repair(t.Context())
		f.must(err)
	}
	kept, err := ReadFindings(t.Context(), f.store)
	if f.must(err); len(kept) != 2 || !kept[0].Once || kept[1].Rows != 3 || kept[1].Found.IsZero() {
		t.Fatalf("the findings are %+v", kept)
	}
	forgotten, err := f.Acknowledge(t.Context())
	f.must(err)
	if kept, err = ReadFindings(t.Context(), f.store); len(forgotten) != 2 || len(kept) > 0 || err != nil {
		t.Errorf("%+v are acknowledged, and %+v stay: %v", forgotten, kept, err)
	}
}

func TestFullLogKeepsConflicts(t *testing.T) {
	var l findingLog
	l.add([]Finding{{Result: Conflict, Once: true}}, time.Now())
	for n := range 2 * conflictsMax {
		l.add([]Finding{{Result: Repaired, Table: fmt.Sprint(n)}}, time.Now())
	}
	if last := l.Findings[len(l.Findings)-1]; len(l.Findings) != conflictsMax || !l.Findings[0].Once || last.Table != fmt.Sprint(2*conflictsMax-1) {
		t.Errorf("the log has %d findings, from %+v to %+v", len(l.Findings), l.Findings[0], last)
	}
}
