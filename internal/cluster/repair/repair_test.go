package repair

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// fixture is a Repairer of two shards without tables, whose steps a test supplies.
type fixture struct {
	marked []Finding // by the last MarkRebuilt
	*Repairer
	t     *testing.T
	store consensus.Store
	m     *cluster.Map
	steps map[Step]func() ([]Finding, error)
}

func (f *fixture) do(step Step) ([]Finding, error) {
	if do := f.steps[step]; do != nil {
		return do()
	}
	return nil, nil
}

func (f *fixture) Catalogs(context.Context, bool, func([]Finding) error) ([]Finding, error) {
	return f.do(Catalog)
}

func (f *fixture) MarkRebuilt(_ context.Context, found []Finding) error {
	f.marked = found
	return nil
}

func (f *fixture) AbortChanges(context.Context, func([]Finding) error) ([]Finding, error) {
	return nil, nil
}

func (f *fixture) References(context.Context, bool, []Loss) ([]Finding, error) {
	return f.do(References)
}

func (f *fixture) CopyReference(context.Context, *catalog.Relation, cluster.ShardID) (int64, error) {
	return 0, nil
}

func (f *fixture) GlobalIndexes(context.Context, bool) ([]Finding, error) { return f.do(GlobalIndexes) }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, store: consensus.NewFake().Client("router"), steps: map[Step]func() ([]Finding, error){}}
	f.m = &cluster.Map{Shards: []cluster.Shard{{ID: 1, State: cluster.Active, Primary: "s1a", Term: 1}, {ID: 2, State: cluster.Active, Primary: "s2a", Term: 1}}}
	cat, _, err := catalog.Bootstrap("db", "helios", "")
	f.must(err)
	f.Repairer = New(Options{
		Store: f.store, Logger: slog.New(slog.DiscardHandler), Shards: f,
		Map: func() *cluster.Map { return f.m }, Catalog: func() *catalog.Catalog { return cat },
		Exclusive: func(ctx context.Context, work func(context.Context) error) error { return work(ctx) },
	})
	return f
}

// lose gives shard 2 a lossy term.
func (f *fixture) lose() {
	f.m.Shards[1].Term++
	_, err := consensus.Lease[ha.Lease](f.store, 2).Update(f.t.Context(), func(l *ha.Lease) error {
		l.Term, l.Lossy = f.m.Shards[1].Term, f.m.Shards[1].Term
		return nil
	})
	f.must(err)
}

func (f *fixture) status() Status {
	status, err := f.Status(f.t.Context())
	f.must(err)
	return status
}

func TestLossDuringRepairStaysPending(t *testing.T) {
	f := newFixture(t)
	f.lose()
	f.steps[GlobalIndexes] = func() ([]Finding, error) { f.lose(); return nil, nil }
	f.must(f.repairPending(t.Context(), f.m))
	if got := f.status().Pending; !slices.Equal(got, []Loss{{Shard: 2, Term: 3}}) {
		t.Errorf("pending: %v, want term 3 of shard 2", got)
	}
	clear(f.steps)
	if f.must(f.repairPending(t.Context(), f.m)); len(f.status().Pending) > 0 {
		t.Errorf("pending after a second repair: %v", f.status().Pending)
	}
}

// TestKnownLossesNeedNoStore checks that an outage of the control store fails no transaction under a term whose
// losses the gate has read.
func TestKnownLossesNeedNoStore(t *testing.T) {
	f := newFixture(t)
	store := &failingStore{Store: f.store}
	gate := NewGate(store)
	expect := func(when string, since uint32, want bool) {
		t.Helper()
		if got := gate.LostSince(t.Context(), f.m, 2, since); got != want {
			t.Errorf("%s: lost since term %d: %t, want %t", when, since, got, want)
		}
	}
	f.m.Shards[1].Term++
	_, err := consensus.Lease[ha.Lease](f.store, 2).Update(t.Context(), func(l *ha.Lease) error { l.Term = 2; return nil })
	f.must(err)
	expect("after a switchover", 1, false)
	store.down = true
	expect("in an outage", 1, false)
	f.lose()
	expect("in an outage, under an unread term", 2, true)
	store.down = false
	expect("after a loss", 2, true)
	expect("after a loss", 3, false)
	f.m.Members, f.m.Shards[1].Term = f.m.Members+2, 2
	_, err = consensus.Lease[ha.Lease](f.store, 2).Update(t.Context(), func(l *ha.Lease) error { *l = ha.Lease{Term: 2}; return nil })
	f.must(err)
	expect("after another shard has taken its ID", 1, false)
}

// failingStore fails reads while it is down.
type failingStore struct {
	consensus.Store
	down bool
}

func (s *failingStore) Get(ctx context.Context, key string) (consensus.Item, error) {
	if s.down {
		return consensus.Item{}, errors.New("the store is down")
	}
	return s.Store.Get(ctx, key)
}

// TestGate stalls a repair between the steps for which DDL and nextval wait.
func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		gate, ctx := NewGate(f.store), t.Context()
		f.must(gate.AwaitCatalog(ctx, f.m))
		f.lose()
		if err := gate.AwaitCatalog(ctx, f.m); types.CodeOf(err) != "55000" {
			t.Errorf("DDL before the repair: %v, want 55000", err)
		}
		f.steps[References] = func() ([]Finding, error) { return nil, errors.New("shard 1 is down") }
		if f.repairPending(ctx, f.m) == nil || !strings.Contains(f.status().Error, "shard 1 is down") {
			t.Errorf("the failed repair has left %+v", f.status())
		}
		for i, await := range []func(context.Context, *cluster.Map) error{gate.AwaitCatalog, gate.AwaitSequences, gate.AwaitSequences} {
			began := time.Now()
			if f.must(await(ctx, f.m)); time.Since(began) >= gateWait != (i == 1) {
				t.Errorf("call %d has waited %v", i, time.Since(began))
			}
		}
	})
}

// TestConflictsStayListed holds that a conflict which cannot be found again waits for an operator.
func TestConflictsStayListed(t *testing.T) {
	f := newFixture(t)
	conflict := func(step Step, once bool) {
		f.steps[step] = func() ([]Finding, error) { return []Finding{{Step: step, Result: Conflict, Once: once}}, nil }
	}
	conflict(Catalog, true)
	conflict(GlobalIndexes, false)
	for _, want := range []int{2, 1} {
		f.lose()
		if f.must(f.repairPending(t.Context(), f.m)); len(f.status().Conflicts) != want {
			t.Errorf("listed: %+v, want %d conflicts", f.status().Conflicts, want)
		}
		clear(f.steps)
	}
	found, err := f.Repair(t.Context())
	if f.must(err); len(found) != 1 || len(f.status().Conflicts) > 0 {
		t.Errorf("the operator sees %+v, and %+v stay", found, f.status().Conflicts)
	}
}

// TestMarksSurviveAttempt starts after an attempt that has recorded a rebuilt table and then died.
func TestMarksSurviveAttempt(t *testing.T) {
	f := newFixture(t)
	f.lose()
	f.must(f.update(t.Context(), func(s *State) {
		s.list(Catalog, []Finding{{Step: Catalog, Result: Conflict, Table: "public.t", Once: true}}, time.Now())
	}))
	if f.must(f.repairPending(t.Context(), f.m)); len(f.marked) != 1 || f.marked[0].Table != "public.t" {
		t.Errorf("marked: %+v, want public.t", f.marked)
	}
}

// A term that is marked as lossy before it has begun is no loss to repair yet.
func TestLossOfNextTerm(t *testing.T) {
	f := newFixture(t)
	for term, want := range map[uint32]int{1: 0, 2: 1} {
		_, err := consensus.Lease[ha.Lease](f.store, 2).Update(t.Context(), func(l *ha.Lease) error {
			l.Term, l.Lossy = term, 2
			return nil
		})
		f.must(err)
		if status, err := f.Status(t.Context()); err != nil || len(status.Pending) != want {
			t.Errorf("in term %d: %v are pending, want %d: %v", term, status.Pending, want, err)
		}
	}
}
