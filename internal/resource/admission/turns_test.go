package admission

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestRotaKeepsItsRules drives a rota with drawn events, and compares it with what the statements themselves show.
func TestRotaKeepsItsRules(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		r, now := rota{slots: 1 + random.IntN(8)}, time.Unix(0, 0)
		var present []*seat // in the order of arrival
		for range 300 {
			switch event := random.IntN(20); {
			case event < 10:
				present = append(present, new(seat))
				r.arrive(present[len(present)-1], Tenant(random.IntN(1+random.IntN(5))))
			case event < 17 && len(present) > 0:
				s := present[random.IntN(len(present))]
				r.leave(s)
				present = without(present, s)
			case event < 19:
				now = now.Add(time.Duration(random.Int64N(int64(2 * turnLength))))
				r.expire(now)
			default:
				r.slots = random.IntN(8)
			}
			for s := r.next(now); s != nil; s = r.next(now) {
				checkStart(t, &r, present, s)
			}
			checkWaiters(t, &r, present)
		}
		for _, s := range present {
			r.leave(s)
		}
		if len(r.parties)+len(r.waiting)+len(r.seats) > 0 {
			t.Fatalf("seed %d: an empty rota keeps %+v", seed, r)
		}
	}
}

// census returns the seated statements of each tenant that is present, and of all.
func census(present []*seat) (each map[Tenant]int, all int) {
	each = map[Tenant]int{}
	for _, s := range present {
		each[s.party.tenant] += 0
		if s.state == seated {
			each[s.party.tenant]++
			all++
		}
	}
	return each, all
}

func checkStart(t *testing.T, r *rota, present []*seat, s *seat) {
	t.Helper()
	each, all := census(present)
	if r.slots > 0 && all > r.slots && each[s.party.tenant] > max(1, r.slots/len(each)) {
		t.Fatalf("tenant %d exceeds its share of %d slots: %v", s.party.tenant, r.slots, each)
	}
	if slices.ContainsFunc(present[:slices.Index(present, s)], func(o *seat) bool { return o.state == queued && o.party == s.party }) {
		t.Fatal("a statement has overtaken one of its tenant")
	}
}

func checkWaiters(t *testing.T, r *rota, present []*seat) {
	t.Helper()
	each, all := census(present)
	for _, s := range present {
		if s.state == queued && (r.slots == 0 || all < r.slots || each[s.party.tenant] < max(1, r.slots/len(each))) {
			t.Fatalf("tenant %d waits needlessly for %d slots: %v", s.party.tenant, r.slots, each)
		}
	}
}

// TestRotaSharesByTenant lets clients repeat their statements, and counts the turns of each tenant.
func TestRotaSharesByTenant(t *testing.T) {
	for _, c := range []struct {
		slots         int
		clients, want []int // by tenant; want is in percent
	}{
		{2, []int{64, 2}, []int{50, 50}},
		{8, []int{64, 1}, []int{87, 12}},
		{8, []int{64, 16, 8}, []int{33, 33, 33}},
		{1, []int{64, 3, 1}, []int{33, 33, 33}},
	} {
		r, now := rota{slots: c.slots}, time.Unix(0, 0)
		for tenant, clients := range c.clients {
			for range clients {
				r.arrive(new(seat), Tenant(tenant))
			}
		}
		const rounds = 10_000
		turns := make([]int, len(c.clients))
		for range rounds {
			for r.next(now) != nil {
			}
			oldest := r.seats[0]
			tenant := oldest.party.tenant
			turns[tenant]++
			r.leave(oldest)
			r.arrive(oldest, tenant)
		}
		for tenant, want := range c.want {
			if got := turns[tenant] * 100 / rounds; got < want-2 || got > want+2 {
				t.Errorf("%+v: the turns are %v", c, turns)
			}
		}
	}
}

// TestLongStatementsDoNotAllStart has a flood of statements that outlast their turns.
func TestLongStatementsDoNotAllStart(t *testing.T) {
	r, started := rota{slots: 1}, 0
	for range 64 {
		r.arrive(new(seat), 1)
	}
	for elapsed := time.Duration(0); elapsed < 40*turnLength; elapsed += reviewEvery {
		now := time.Unix(0, 0).Add(elapsed)
		for r.expire(now); r.next(now) != nil; {
			started++
		}
	}
	if started != 9 { // 1 + 2 + … + 8 lengths have passed
		t.Errorf("%d statements have started", started)
	}
}

func TestWhatEndsAWaitForATurn(t *testing.T) {
	type scene struct {
		holder *Ticket
		slots  *atomic.Int64
		cancel func()
	}
	for name, c := range map[string]struct {
		event func(scene)
		after time.Duration
		err   error
	}{
		"the holder ends":            {event: func(s scene) { s.holder.EndTurn() }},
		"it waits for its client":    {event: func(s scene) { s.holder.AwaitClient() }},
		"it waits for memory":        {event: func(s scene) { s.holder.noteWait(ForMemory) }},
		"it waits for a lock":        {event: func(s scene) { EndTurn(NewContext(t.Context(), s.holder)) }},
		"it runs on":                 {event: func(scene) {}, after: turnLength},
		"the processors have time":   {event: func(s scene) { s.slots.Store(0) }, after: reviewEvery},
		"the statement is cancelled": {event: func(s scene) { s.cancel() }, err: context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			var slots atomic.Int64
			slots.Store(1)
			q, gate := NewTurns(TurnOptions{Slots: func() int { return int(slots.Load()) }}), NewGate(Options{})
			holder, waiter, other := gate.NewTicket(nil), gate.NewTicket(nil), gate.NewTicket(nil)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for tenant, ticket := range []*Ticket{holder, other} {
				if waited, err := ticket.TakeTurn(ctx, q, Tenant(tenant)); waited != 0 || err != nil {
					t.Errorf("%s: the first statement of a tenant waits %v: %v", name, waited, err)
				}
			}
			other.EndTurn()
			go func() {
				if synctest.Wait(); waiter.Waits() != ForTurn {
					t.Errorf("%s: the wait shows as %d", name, waiter.Waits())
				}
				c.event(scene{holder, &slots, cancel})
			}()
			if waited, err := waiter.TakeTurn(ctx, q, 0); waited != c.after || !errors.Is(err, c.err) {
				t.Errorf("%s: waited %v, error %v", name, waited, err)
			}
			holder.EndTurn()
			waiter.EndTurn()
			time.Sleep(reviewEvery)
			if len(q.mu.parties) > 0 || waiter.Waits() != Running {
				t.Errorf("%s: something is left: %+v", name, q.mu.parties)
			}
		})
	}
}

func TestLoneTenantSharesWithNobody(t *testing.T) {
	q, now := NewTurns(TurnOptions{}), time.Unix(1, 0)
	q.Note(7, now)
	if q.Note(7, now); q.Shared(now) {
		t.Error("one tenant shares the process")
	}
	if q.Note(8, now); !q.Shared(now) || q.Shared(now.Add(sharedFor)) {
		t.Error("a second tenant does not count, or counts for ever")
	}
}
