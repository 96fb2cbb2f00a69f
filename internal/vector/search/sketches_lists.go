package search

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/maxsim"
)

// listedSets yields the candidates of a MaxSim search from its index's lists, merged with the entries that
// the transaction has written. Lists also contain entries that the snapshot does not see, so each is looked
// up.
type listedSets struct {
	s       *setSearch
	lists   *maxsim.Candidates
	own     []maxsim.Candidate // ascending by estimate
	waiting *maxsim.Candidate  // the next candidate from lists, not yet returned
	left    int                // how many more may be returned
	listed  bool               // the last one came from lists
}

// listSets returns up to most candidates from the lists of a MaxSim index, or nil if it has no lists that can
// serve the search.
func listSets(s *setSearch, estimator maxsim.Estimator, most int) (setCandidates, error) {
	view := s.Source.View()
	snap, tx := view.Snapshot, view.Tx
	lists, ok := s.Vectors.Sets.Lists(s.x, snap.Time())
	if !ok || tx.Spilled() {
		return nil, nil
	}
	l, prefix := &listedSets{s: s, left: most}, tablecodec.IndexPrefix(s.x.StorageID())
	if s.by.UndefinedFirst { // empty sketches come first
		it := s.Source.View().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
		defer it.Close()
		if !it.Next() {
			return nil, it.Err()
		}
		if sketch, _, err := s.x.SplitSketch(it.Row().Key); len(sketch) == 0 {
			return nil, err
		}
	}
	for key := range tx.Written(prefix, tablecodec.PrefixEnd(prefix)) {
		d := maxsim.Document{Key: []byte(key)}
		var err error
		if d.Sketch, _, err = s.x.SplitSketch(d.Key); err != nil {
			return nil, err
		}
		if len(d.Sketch) > 0 {
			l.own = append(l.own, maxsim.Candidate{Document: d, Estimate: estimator.Distance(d.Sketch)})
		}
	}
	slices.SortFunc(l.own, func(a, b maxsim.Candidate) int { return cmp.Compare(a.Estimate, b.Estimate) })
	snap.Met(lists.Newest)
	if reads := view.Reads; reads != nil {
		reads.Range(prefix, tablecodec.PrefixEnd(prefix))
	}
	l.lists = lists.Search(estimator, s.k, s.recall)
	return l, nil
}

func (l *listedSets) next() (setCandidate, bool, error) {
	for ; l.left > 0; l.reject() {
		c, ok := l.merged()
		if !ok {
			break
		}
		if l.left--; c.Estimate-c.Estimate != 0 { // the estimate has overflowed
			l.left = 0
			break
		}
		_, key, err := l.s.x.SplitSketch(c.Key)
		if err != nil {
			return setCandidate{}, false, err
		}
		if !l.s.Source.Owns(binary.BigEndian.Uint32(key)) {
			continue
		}
		if _, visible, err := l.s.Source.View().Get(c.Key); visible || err != nil {
			return setCandidate{string(key), c.Estimate}, visible, err
		}
	}
	return setCandidate{}, false, nil
}

// merged returns the remaining entry with the best estimate, from the lists or the transaction's own writes.
func (l *listedSets) merged() (c maxsim.Candidate, ok bool) {
	if l.waiting == nil {
		if c, ok := l.lists.Next(); ok {
			l.waiting = &c
		}
	}
	switch l.listed = l.waiting != nil && (len(l.own) == 0 || l.waiting.Estimate < l.own[0].Estimate); {
	case l.listed:
		c, l.waiting = *l.waiting, nil
	case len(l.own) > 0:
		c, l.own = l.own[0], l.own[1:]
	default:
		return c, false
	}
	return c, true
}

func (l *listedSets) reject() {
	if l.listed {
		l.lists.Reject()
	}
}

func (l *listedSets) complete() bool { return l.left > 0 }

func (l *listedSets) String() string {
	return fmt.Sprintf("lists=%d/%d sketches=%d", l.lists.Lists, l.lists.Centres, l.lists.Sketches)
}
