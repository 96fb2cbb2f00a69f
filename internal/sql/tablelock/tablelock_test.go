package tablelock

import "testing"

func TestConflictsAreSymmetric(t *testing.T) {
	for a := range Count {
		if parsed, ok := Parse(a.String()); !ok || parsed != a {
			t.Errorf("%s is parsed as %s", a, parsed)
		}
		for b := range Count {
			if a.Conflicts().Has(b) != b.Conflicts().Has(a) {
				t.Errorf("%s and %s conflict in one order only", a, b)
			}
		}
	}
}

func TestGates(t *testing.T) {
	var g Gates
	g.Close(1, AccessExclusive, nil)
	seen := g.Of(1)
	g.Close(1, Share, nil)
	if g.Open(1, RowExclusive, seen); !g.Of(1).Blocked.Has(AccessShare) {
		t.Error("a statement has opened a gate that was closed behind it")
	}
	if g.Open(1, RowShare, g.Of(1)); g.Of(1).Blocked != 0b1111_1100 {
		t.Errorf("modes %08b are blocked after ROW SHARE has passed", g.Of(1).Blocked)
	}
}

func TestHolder(t *testing.T) {
	var h Holder
	allocs := testing.AllocsPerRun(100, func() {
		h.Add(1, AccessShare)
		mark := h.Mark()
		h.Add(1, AccessShare)
		h.Add(1, RowExclusive)
		if h.ReleaseSince(mark); h.Held(1) != 1<<AccessShare {
			t.Errorf("modes %08b are held after a rollback", h.Held(1))
		}
		h.ReleaseSince(0)
	})
	if locks := h.AppendLocks(nil, 7, 0); allocs > 0 || len(locks) > 0 {
		t.Errorf("%v allocations, and %v remain", allocs, locks)
	}
}
