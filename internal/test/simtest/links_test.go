package simtest

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// link is the way from one process to another.
type link struct{ from, to string }

// processes names the nodes and routers.
func (s *sim) processes() (names []string) {
	for _, m := range s.machines() {
		names = append(names, m.name)
	}
	for _, r := range s.routers {
		names = append(names, r.name)
	}
	return names
}

// linksBetween lists both directions between each of some processes and each of others.
func linksBetween(some, others []string) (links []link) {
	for _, a := range some {
		for _, b := range others {
			if a != b {
				links = append(links, link{a, b}, link{b, a})
			}
		}
	}
	return links
}

// cut silences links until end is called.
func (s *sim) cut(links []link) (end func()) {
	set := func(cut bool) {
		for _, l := range links {
			s.net.Silence(l.from, l.to, cut)
		}
	}
	set(true)
	return func() { set(false) }
}

// anyLinks draws a set of links, of which some are cut in one direction only.
func (s *sim) anyLinks(rng *rand.Rand) (links []link) {
	names, share := s.processes(), 0.1+0.6*rng.Float64()
	for i, a := range names {
		for _, b := range names[:i] {
			if rng.Float64() < share {
				links = append(links, pick(rng, [][]link{{{a, b}}, {{b, a}}, {{a, b}, {b, a}}})...)
			}
		}
	}
	return links
}

// connected reports whether all processes still reach each other, with at most two others between them.
func (s *sim) connected(cut []link) bool {
	names := s.processes()
	for _, start := range names {
		reached := []string{start}
		for range 3 {
			for _, a := range reached { // those of the round before
				for _, b := range names {
					if !slices.Contains(reached, b) && !slices.Contains(cut, link{a, b}) && !slices.Contains(cut, link{b, a}) {
						reached = append(reached, b)
					}
				}
			}
		}
		if len(reached) < len(names) {
			return false
		}
	}
	return true
}

// cutsLinks reports whether the run checks progress under cut links.
func (s *sim) cutsLinks() bool { return s.seed%3 == 0 && !s.upgrades() }

// progressBound is how long a write may wait for detours, beside the other clients' work.
const progressBound = 10 * time.Second

// cutLinks cuts links but leaves a path between all processes, and holds that each router writes to every shard.
func (s *sim) cutLinks(w *workload, rng *rand.Rand) {
	s.startAll()
	everywhere := func(limit time.Duration, what string) {
		for _, r := range s.routers {
			_ = s.within(limit, what+" through "+r.name, func(ctx context.Context) error {
				if err := w.writeEverywhere(ctx, r); !s.draining() { // the nodes of a removed shard carry nothing
					return err
				}
				return nil
			})
		}
	}
	everywhere(5*time.Minute, "a write before links are cut")
	links := s.anyLinks(rng)
	for !s.connected(links) {
		links = s.anyLinks(rng)
	}
	s.activity.warmUp(rng)
	s.trace("links are cut: %v", links)
	end := s.cut(links)
	everywhere(progressBound, "a write beside cut links")
	s.activity.stir()
	time.Sleep(between(rng, 100*time.Millisecond, 5*time.Second))
	everywhere(progressBound, "a later write beside cut links")
	s.trace("the links are back")
	s.activity.stir()
	end()
}

// writeEverywhere inserts so many rows through a router that each shard gets some: at once, or in pairs if the
// nodes lack the memory for more.
func (w *workload) writeEverywhere(ctx context.Context, r *router) error {
	tables, each := slices.Repeat([]string{"keyed"}, 2*slots), 2*slots
	if w.sim.lacksMemory() {
		each = 2
	}
	return w.do(ctx, r.addr, func(conn *pgconn.PgConn) error {
		for some := range slices.Chunk(tables, each) {
			x := w.begin("probe", some...)
			if w.insert(ctx, conn, x); x.outcome != acked {
				return errors.New(x.note)
			}
		}
		return nil
	})
}
