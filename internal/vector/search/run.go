package search

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// search is the state that the attempts of one search share.
type search struct {
	*Request
	spec
	index     *vecindex.View // nil without a vector index, until an order stands in for one
	matches   counter
	memory    memory
	reader    *reader                 // nil until a method needs it
	watch     *Watch                  // nil unless orders may serve
	unordered []vecstore.PreparedRows // the rows of prepared transactions, which orders lack
}

// Run answers a scan whose plan has ir.Scan.Nearest or ir.Scan.Reach.
func Run(ctx context.Context, r *Request) (res Result, err error) {
	p, ok, err := evalSpec(ctx, r)
	if !ok || err != nil {
		return res, err
	}
	s := &search{Request: r, spec: p, memory: memory{env: r.Env}}
	s.matches, s.watch = counter{s: s, paths: matchPaths(r.Scan, p.by), remembered: true}, newWatch(ctx, s)
	f, err := gatherFacts(ctx, s)
	if err == nil {
		res, err = s.run(ctx, choose(f))
	}
	if res.Watch = s.watch; res.Rows == nil {
		s.memory.release()
	}
	s.matches.close()
	s.reader.close()
	s.reader = nil
	return res, err
}

// run makes the attempts in turn, until one has rows or only the scan is left.
func (s *search) run(ctx context.Context, attempts []attempt) (Result, error) {
	s.matches.collects = slices.ContainsFunc(attempts, func(a attempt) bool { return a.order != nil && a.order.exists && a.order.byKeys })
	last, why := len(attempts)-1, noReason
	for _, a := range attempts[:last] {
		if why.rulesOut(a.method) {
			continue
		}
		res, gaveUp, err := s.try(ctx, a)
		switch {
		case errors.Is(err, errMemory):
			gaveUp = lacksMemory
		case errors.Is(err, errInconsistent):
			gaveUp = inconsistent
			s.Logger.Error("vector index is inconsistent with its table", "index", s.x.Name, "err", err)
			s.Vectors.Evict(s.x.StorageID())
		case errors.Is(err, vecindex.ErrMany) && a.trialLookups > 0:
			gaveUp = orderUnfit
		case errors.Is(err, vecindex.ErrMany):
			gaveUp = manyCandidates
		case res.Rows != nil || err != nil:
			return res, err
		}
		why = max(why, gaveUp)
	}
	if why = max(why, attempts[last].reason); why > orderUnfit && !s.x.IsUnindexed() {
		s.note(fmt.Sprintf("Index %s not used, exact scan of the matching rows: %s", s.x.Name, why))
	}
	return Result{}, nil
}

// try makes one attempt. If it gives up, it returns a reason, or an error that stands for one.
func (s *search) try(ctx context.Context, a attempt) (Result, reason, error) {
	if enough, err := s.matches.reaches(ctx, a.matchesMin); !enough || err != nil {
		return Result{}, fewMatches, err
	}
	if a.method == bySketches {
		res, err := searchSketches(ctx, s)
		return res, noReason, err
	}
	if a.method == byOrder {
		if selected, err := selectOrder(ctx, s, a); !selected || err != nil {
			return Result{}, orderUnfit, err
		}
	}
	res, err := searchCodes(ctx, s, a)
	return res, noReason, err
}

// note adds a line for EXPLAIN ANALYZE.
func (s *search) note(line string) {
	if s.Notes != nil {
		*s.Notes = append(*s.Notes, line)
	}
}

// ownsKey reports whether the statement reads the unit of a row key that lacks the table's prefix.
func (s *search) ownsKey(key string) bool { return s.Source.Owns(unitOfKey(key)) }

// test evaluates the filter.
func (s *search) test(row types.Row) (bool, error) {
	if s.watch != nil {
		return s.watch.Test(row)
	}
	return s.Filter(row)
}
