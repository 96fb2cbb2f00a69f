package detour

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

// inquiry finds out which route of a suspect link works. It runs until the link is direct and works, until the peer
// turns out to be stopped, or until nobody wants the link.
type inquiry struct {
	*Dialer
	link *link

	nextSearch time.Time
	answered   int // direct probes in a row, while on a detour
}

const (
	// These bound the pauses, which grow with the time that a link has been down.
	probePauseMax   = 500 * time.Millisecond
	searchPauseMax  = 2 * time.Second
	refusedPauseMax = time.Minute

	// searchLeast is how long a search lasts at least: each carrier takes a TLS handshake.
	searchLeast = time.Second
	// pairsMax bounds the routes by two carriers that one search tries.
	pairsMax = 24
	// returnAfter is the number of direct probes in a row, one step apart, that end a detour.
	returnAfter = 4
)

var errSilent = errors.New("no answer")

func (q *inquiry) run() {
	for q.ctx.Err() == nil && q.round() {
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.link
	l.examined, l.since, l.down = false, time.Time{}, time.Time{}
	l.failed = l.failed && time.Since(l.wanted) <= wantedFor
}

// round probes the link once, and acts on the result. It reports whether the inquiry goes on.
func (q *inquiry) round() bool {
	q.mu.Lock()
	l := q.link
	w, unused, unwanted := l.way, l.unused(time.Now()), time.Since(l.wanted) > wantedFor
	q.mu.Unlock()
	_, member := q.members.Load().byAddr[l.addr]
	switch {
	case len(w.route) == 0:
		return member && (q.nextSearch.IsZero() || !unwanted) && q.whileDirect(w) // a survey gets one search
	case unused || !member:
		q.take(nil, false)
		return false
	}
	return q.whileDetoured(w)
}

func (q *inquiry) whileDirect(w *way) bool {
	began, pause := time.Now(), q.pace()
	if q.nextSearch.IsZero() && q.wary() {
		pause /= 4
	}
	err := q.probe(q.ctx, nil, 2, pause)
	if err == nil {
		q.works(w)
		return false
	}
	if began.Before(q.nextSearch) {
		return true
	}
	r, found := q.search(w)
	switch {
	case found && len(r) == 0:
		q.works(w)
		return false
	case found:
		q.take(r, !q.heardSince(w, began))
	case refused(err):
		q.stopped()
		return false
	case q.heardSince(w, began): // too slow for probes, but not cut
		q.works(w)
		return false
	default:
		q.isDown(began)
	}
	return true
}

func (q *inquiry) whileDetoured(w *way) bool {
	began := time.Now()
	direct := q.probe(q.ctx, nil, 1, q.step())
	if q.answered++; direct != nil {
		q.answered = 0
	}
	if q.answered >= returnAfter {
		q.take(nil, false)
		return false
	}
	_ = retry.Sleep(q.ctx, q.step()-time.Since(began)) // run sees the end
	q.mu.Lock()
	suspect := q.link.suspect() || !q.link.down.IsZero()
	q.mu.Unlock()
	if !suspect {
		return true
	}
	began = time.Now()
	if q.probe(q.ctx, w.route, 2, q.pace()) == nil {
		q.works(w)
		return true
	}
	if began.Before(q.nextSearch) && direct != nil {
		return true
	}
	switch r, found := q.search(w); {
	case found && slices.Equal(r, w.route), !found && q.heardSince(w, began):
		q.works(w)
	case found:
		q.take(r, !q.heardSince(w, began))
		return len(r) > 0
	case refused(direct): // the link is back, and the peer has stopped
		q.take(nil, true)
		return false
	default:
		q.isDown(began)
	}
	return true
}

// pace returns the time between probes.
func (q *inquiry) pace() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.link.down.IsZero() {
		return q.step()
	}
	return max(q.step(), min(time.Since(q.link.down)/8, probePauseMax))
}

func (q *inquiry) heardSince(w *way, t time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return w.heardSince(t)
}

// try connects to the link's address by a route, and disconnects. reached is called if the first carrier answers.
func (q *inquiry) try(ctx context.Context, r route, reached func()) error {
	if len(r) == 0 {
		c, err := q.o.Direct(ctx, q.link.addr)
		if err == nil {
			c.Close()
		}
		return err
	}
	s, err := q.call(ctx, r[0], request{Path: slices.Concat(r[1:], []string{q.link.addr}), Probe: true}, reached)
	if err == nil {
		s.close()
	}
	return err
}

// probe starts a number of tries, pause apart, and returns nil as soon as one succeeds. It counts pauses and not
// time, so that a process that was itself frozen does not blame the link.
func (q *inquiry) probe(ctx context.Context, r route, tries int, pause time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, last := make(chan error, tries), errSilent
	for range tries {
		q.threads.Go(func() { results <- q.try(ctx, r, nil) })
		for next := time.After(pause); next != nil; {
			select {
			case last = <-results:
				if last == nil {
					return nil
				}
			case <-next:
				next = nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return last
}

// search returns a route that answers. It prefers the current one: another is returned only if that has failed
// again afterwards, for at least twice as long as the other took.
func (q *inquiry) search(current *way) (r route, found bool) {
	q.beWary()
	r, took, found := q.race()
	if found && !slices.Equal(r, current.route) && q.probe(q.ctx, current.route, 3, max(q.step(), 2*took)/3) == nil {
		r = current.route
	}
	return r, found && q.ctx.Err() == nil
}

// race tries the direct route and single carriers at once, and pairs of carriers after a step. It returns the first
// route that answers.
func (q *inquiry) race() (r route, took time.Duration, found bool) {
	limit := max(4*q.step(), searchLeast)
	ctx, cancel := context.WithTimeout(q.ctx, limit)
	defer cancel()
	type answer struct {
		route route
		took  time.Duration
	}
	answers := make(chan answer, 1+carriersMax+pairsMax)
	start := func(r route, reached func()) {
		q.threads.Go(func() {
			if began := time.Now(); q.try(ctx, r, reached) == nil {
				answers <- answer{r, time.Since(began)}
			}
		})
	}
	pace := q.pace()
	q.threads.Go(func() {
		if q.probe(ctx, nil, 1+int(limit/pace), pace) == nil {
			answers <- answer{}
		}
	})
	doors := q.members.Load().carriers(q.link.addr, q.proven())
	var near sync.Map // the doors that have answered
	for _, door := range doors {
		start(route{door}, func() { near.Store(door, true) })
	}
	for later := time.After(max(q.step(), limit/4)); ; {
		select {
		case a := <-answers:
			return a.route, a.took, true
		case <-later:
			for _, pair := range pairs(doors, func(door string) bool { _, ok := near.Load(door); return ok }) {
				start(pair, nil)
			}
		case <-ctx.Done():
			return nil, 0, false
		}
	}
}

// pairs returns routes by two carriers: one that this process reaches, and one that it does not. A second carrier
// that it reaches would have done alone. So there are none if only the target is lost.
func pairs(doors []string, near func(door string) bool) (routes []route) {
	for _, first := range doors {
		for _, second := range doors {
			if near(first) && !near(second) {
				routes = append(routes, route{first, second})
			}
		}
	}
	shuffle(routes)
	return routes[:min(len(routes), pairsMax)]
}

// stopped notes that the peer's machine answers, and that no carrier finds a process at the address.
func (q *inquiry) stopped() {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.link
	l.searchPause = min(max(2*l.searchPause, searchPauseMax), refusedPauseMax)
	l.searchAfter = time.Now().Add(l.searchPause)
	l.way.calm()
	l.restartDials()
}

// isDown notes that no route answers.
func (q *inquiry) isDown(since time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.link
	if l.since.IsZero() {
		l.since = since
	}
	q.nextSearch = time.Now()
	if q.ctx.Err() != nil || time.Since(l.wanted) > wantedFor {
		return
	}
	if l.down.IsZero() {
		l.down = since
		q.o.Log.Warn("no route reaches a member of the cluster", "peer", q.members.Load().name(l.addr), "address", l.addr)
	}
	q.nextSearch = time.Now().Add(min(time.Since(l.down)/4, searchPauseMax))
}

// works notes that the current way answers. If it has been down for long, TCP may take as long again to resend what
// was lost. So the connections that then still wait in vain are given up.
func (q *inquiry) works(w *way) {
	q.mu.Lock()
	l, now := q.link, time.Now()
	down := l.down
	l.down, l.stalled, l.failed = time.Time{}, 0, false
	if down.IsZero() {
		w.calm()
		q.mu.Unlock()
		return
	}
	l.restartDials()
	orphans := l.orphans
	l.orphans = nil
	waiting := w.matching(func(c *conn) bool { return c.asked.Load() || c.reading.Load() })
	q.mu.Unlock()
	q.o.Log.Info("a member of the cluster is reachable again", "peer", q.members.Load().name(l.addr), "address", l.addr)
	signal(q.rerouted)
	q.tell(w.route, orphans)
	if now.Sub(down) < max(6*q.step(), stuckAfter) || retry.Sleep(q.ctx, max(2*q.step(), stuckGrace)) != nil {
		return
	}
	q.mu.Lock()
	stuck := slices.DeleteFunc(waiting, func(c *conn) bool { return c.heard.Load() || c.heardAt.After(down) })
	w.calm()
	q.mu.Unlock()
	q.giveUp(stuck, w.route)
}

// TCP's pause between retransmissions exceeds stuckGrace once a link has been down for stuckAfter.
const stuckAfter, stuckGrace = 2 * time.Second, 500 * time.Millisecond

// take makes a route the current one. If the former is lost, its connections are given up.
func (q *inquiry) take(r route, lost bool) {
	members := q.members.Load()
	q.mu.Lock()
	l, former := q.link, q.link.way
	former.outdated.Store(true)
	l.way, l.old, l.down = newWay(r), append(l.old, former), time.Time{}
	if l.since.IsZero() {
		l.since = time.Now()
	}
	l.restartDials()
	l.wanted = time.Now()
	var ending []*conn
	if lost || len(former.route) > 0 && members.byAddr[l.addr].SQL != l.addr { // gRPC has no pool that would end them
		ending = former.matching(every)
	}
	q.mu.Unlock()
	q.answered, q.nextSearch = 0, time.Time{}
	if len(r) > 0 {
		q.o.Log.Warn("a network link is down: using a detour", "peer", members.name(l.addr), "address", l.addr, "via", members.describe(r))
	} else {
		q.o.Log.Info("the detour has ended", "peer", members.name(l.addr), "address", l.addr)
	}
	signal(q.rerouted)
	if lost || len(ending) > 0 {
		q.giveUp(ending, r)
	}
}

// checkOld gives up the connections of a former way that has stopped answering.
func (q *inquiry) checkOld(w *way) {
	began := time.Now()
	silent := q.probe(q.ctx, w.route, 4, q.step()) != nil && q.ctx.Err() == nil
	q.mu.Lock()
	var ending []*conn
	if silent && !w.heardSince(began) && q.link.down.IsZero() {
		ending = w.matching(every)
	}
	w.calm()
	w.examined = false
	current := q.link.way.route
	q.mu.Unlock()
	if len(ending) > 0 {
		q.giveUp(ending, current)
	}
}

// giveUp resets connections, and tells the peer of them and of the link's other orphans by a route.
func (q *inquiry) giveUp(conns []*conn, by route) {
	for _, c := range conns {
		resetOnClose(c)
		c.Close()
	}
	q.mu.Lock()
	orphans := q.link.orphans
	q.link.orphans = nil
	q.mu.Unlock()
	q.tell(by, orphans)
}

// tell has a node end the sessions of orphans, in the background. If that fails, TCP's keepalive ends them.
func (q *inquiry) tell(by route, orphans []orphan) {
	node := q.members.Load().byAddr[q.link.addr]
	if len(orphans) == 0 || node.SQL != q.link.addr || node.GRPC == "" {
		return
	}
	path := slices.Concat(by, []string{node.GRPC})
	notice := request{Path: path[1:]}
	for _, o := range orphans {
		notice.Abandoned = append(notice.Abandoned, o.tail)
	}
	q.threads.Go(func() {
		for range 3 {
			ctx, cancel := context.WithTimeout(q.ctx, connectLimit)
			s, err := q.call(ctx, path[0], notice, nil)
			cancel()
			if err == nil {
				s.close()
				return
			}
			if retry.Sleep(q.ctx, q.step()) != nil {
				return
			}
		}
	})
}
