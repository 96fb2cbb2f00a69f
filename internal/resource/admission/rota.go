package admission

import (
	"slices"
	"time"
)

// Tenant identifies those whose statements share turns. It is a hash: two tenants that collide count as one.
type Tenant uint64

// A turn ends by itself after turnLength, so a long statement, or one that is blocked in an unlisted way, holds up nobody.
// Each such statement that still runs adds turnLength to its tenant's next turns, up to turnLengthMax. Otherwise a
// flood of long statements would pass the queue.
const (
	turnLength    = 25 * time.Millisecond
	turnLengthMax = 250 * time.Millisecond
)

// seatState is where a statement is in a rota.
type seatState uint8

const (
	absent seatState = iota
	queued
	seated
	overdue // it runs on after the end of its turn
)

// seat is one statement's place in a rota.
type seat struct {
	state seatState
	party *party
	ends  time.Time     // of its turn
	woken chan struct{} // Turns closes it when the wait is over; nil if nobody waits
}

// party is the statements of one tenant in a rota.
type party struct {
	tenant          Tenant
	queue           []*seat
	seated, overdue int
}

// rota decides which statements run. It is a pure state machine: it has no lock and reads no clock.
//
// A statement may start if a slot is free, or if its tenant has less than an equal share of the slots, which is at least one.
// So no tenant waits for another's statements, and none can starve or deadlock another. Free slots go to the waiting
// tenants in rotation. The statements of one tenant start in the order of their arrival.
type rota struct {
	slots   int // 0: everybody may run
	parties map[Tenant]*party
	waiting []*party // those with a queue, least recently served first
	seats   []*seat  // those that are seated
}

// arrive queues an absent seat.
func (r *rota) arrive(s *seat, tenant Tenant) {
	p := r.parties[tenant]
	if p == nil {
		if r.parties == nil {
			r.parties = map[Tenant]*party{}
		}
		p = &party{tenant: tenant}
		r.parties[tenant] = p
	}
	if len(p.queue) == 0 {
		r.waiting = append(r.waiting, p)
	}
	*s, p.queue = seat{state: queued, party: p}, append(p.queue, s)
}

// next seats a statement that may start now, and returns nil if there is none.
func (r *rota) next(now time.Time) *seat {
	if len(r.waiting) == 0 {
		return nil
	}
	share := max(1, r.slots/len(r.parties))
	i := slices.IndexFunc(r.waiting, func(p *party) bool { return p.seated < share })
	if i < 0 && r.slots > 0 && len(r.seats) >= r.slots {
		return nil
	}
	i = max(i, 0)
	p := r.waiting[i]
	s := p.queue[0]
	r.waiting = slices.Delete(r.waiting, i, i+1)
	if p.queue = slices.Delete(p.queue, 0, 1); len(p.queue) > 0 {
		r.waiting = append(r.waiting, p)
	}
	s.state, s.ends = seated, now.Add(min(turnLength*time.Duration(1+p.overdue), turnLengthMax))
	p.seated++
	r.seats = append(r.seats, s)
	return s
}

// expire frees the slots of the turns that have run out.
func (r *rota) expire(now time.Time) {
	r.seats = slices.DeleteFunc(r.seats, func(s *seat) bool {
		if now.Before(s.ends) {
			return false
		}
		s.state = overdue
		s.party.seated--
		s.party.overdue++
		return true
	})
}

// leave makes a seat absent, whatever its state.
func (r *rota) leave(s *seat) {
	p := s.party
	switch s.state {
	case absent:
		return
	case queued:
		if p.queue = without(p.queue, s); len(p.queue) == 0 {
			r.waiting = without(r.waiting, p)
		}
	case seated:
		r.seats = without(r.seats, s)
		p.seated--
	case overdue:
		p.overdue--
	}
	if s.state, s.party = absent, nil; len(p.queue)+p.seated+p.overdue == 0 {
		delete(r.parties, p.tenant)
	}
}

func without[T comparable](list []T, x T) []T {
	i := slices.Index(list, x)
	return slices.Delete(list, i, i+1)
}
