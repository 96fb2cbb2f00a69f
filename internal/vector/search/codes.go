package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

var (
	// withinMax bounds the rows that a search within a distance takes from an index, and those that it reads to
	// find them. Beyond that, a full scan is faster.
	withinMax = threshold.Of("search.withinMax", 10_000, 8, 256)
	// loadsMin is the number of rows that a search may read one by one, however small the index is.
	loadsMin = threshold.Of("search.loadsMin", 1000, 16, 256)
)

// searchCodes makes an attempt by the lists or by an order, whose selection is set.
func searchCodes(ctx context.Context, s *search, a attempt) (res Result, err error) {
	if s.reader == nil {
		s.reader = newReader(s)
		recordReads(s)
	}
	o, err := newOverlay(ctx, s, a.order)
	if err != nil {
		return res, err
	}
	q := indexQuery(ctx, s, o)
	var found vecindex.Found
	if a.method == byOrder {
		found, err = searchOrder(s, a, q, o)
	} else {
		found, err = searchLists(ctx, s, q)
	}
	s.Source.View().Snapshot.Met(hlc.Timestamp(found.Newer))
	s.watch.noteRemembered(found.Stats)
	if err != nil {
		return res, err
	}
	if err := o.continueFrom(q, found); err != nil {
		return res, err
	}
	rows, err := s.reader.rowsOf(ctx, found, o.keys)
	if err != nil {
		return res, err
	}
	res = Result{Rows: &Rows{rows: rows, overlay: o, memory: &s.memory}, Count: len(rows), Deferred: found.Deferred.String()}
	res.Index = cmp.Or(s.x.OID, s.Table.Rel.OID)
	if a.method == byLists && rejectionsWanted(s) > 0 {
		res.Refused = shardproto.RefusedAt(found.Refused)
	}
	if a.method == byOrder {
		s.watch.served = a.order
		creditTree(s, a.order, &res)
	}
	if s.Notes != nil {
		s.note(describe(s, a.order, found))
	}
	return res, nil
}

// recordReads adds all rows that the search chooses from to a serializable transaction's read set. A search
// in memory would otherwise record no reads.
func recordReads(s *search) {
	if reads := s.Source.View().Reads; reads != nil {
		for _, span := range s.Source.Spans() {
			reads.Range(span.Lo, span.Hi)
		}
	}
}

// indexQuery returns the query for the lists or an order. It skips the rows of an overlay.
func indexQuery(ctx context.Context, s *search, o *overlay) vecindex.Query {
	q := vecindex.Query{
		Vector: s.query, K: s.k, Within: s.within, At: uint64(s.Source.View().Snapshot.Time()), Recall: s.recall,
		VoidAlways: s.by.UndefinedFirst, VoidWithin: s.by.UndefinedPass, Most: max(loadsMin, s.index.Rows()/8),
		Rows: &tableRows{reader: s.reader, overlay: o, ctx: ctx},
	}
	if q.Effort, q.Slack = s.index.Plan(s.recall, s.k); s.k == allRows {
		q.Effort, q.Most = vecindex.Exact, min(q.Most, withinMax)
	} else {
		q.Rivals = s.Router.Rivals
	}
	if bound := s.Router.Bound; bound > 0 && s.k != allRows && s.Router.Cells[s.Table.Rel.OID] != nil {
		q.Bound = bound * (1 + 1e-6) // rows at exactly the bound may win a tie by their keys
	}
	if s.k == allRows || s.x.Shape.Order == vecindex.Taxicab { // it needs most rows of its lists
		q.Loads = q.Most
	}
	return q
}

// tableRows implements vecindex.Rows.
type tableRows struct {
	reader  *reader
	overlay *overlay
	ctx     context.Context
}

func (t *tableRows) Skip(key string) bool                   { return t.overlay.skips(key) }
func (t *tableRows) Filters() bool                          { return t.reader.s.Scan.Filter != nil }
func (t *tableRows) Accept(h vecindex.Hit) (bool, error)    { return t.reader.accept(h) }
func (t *tableRows) Load(h vecindex.Hit) ([]float32, error) { return t.reader.load(h) }
func (t *tableRows) Prefetches() bool                       { return true }
func (t *tableRows) Prefetch(h vecindex.Hit)                { t.reader.versions.prefetch(h) }
func (t *tableRows) Check() error                           { return interruption(t.ctx) }

// searchLists runs a query on the lists, with the index's memo of the filter's results.
func searchLists(ctx context.Context, s *search, q vecindex.Query) (vecindex.Found, error) {
	if q.Refusals = rejectionsWanted(s); s.name != "" {
		q.Memo = s.index.Memo(s.name)
		if s.matches.count > 0 {
			s.index.NoteMatches(q.Memo, s.matches.count)
		}
	}
	found, err := s.index.Search(q)
	if err == nil || errors.Is(err, vecindex.ErrMany) {
		err = cmp.Or(sweepFilter(ctx, s, q), err)
	}
	return found, err
}

// rejectionsWanted returns how many rejected rows a search of the lists must report. It is 0 if the search cannot
// see them all, as with a partial index.
func rejectionsWanted(s *search) int {
	if s.x.Where != "" || s.k == allRows {
		return 0
	}
	return s.Router.Refusals
}

// creditTree counts a search in the order of a B-tree as a scan of that, so that nobody drops it as unused.
func creditTree(s *search, c *candidate, res *Result) {
	switch {
	case c.tree == nil:
	case s.x.IsUnindexed():
		res.Index = c.tree.OID
	default:
		res.Tree = c.tree.OID
	}
}

// describe returns the line that EXPLAIN ANALYZE shows for a search of an order, or of the lists if c is nil.
func describe(s *search, c *candidate, found vecindex.Found) string {
	st, read := found.Stats, ""
	work := fmt.Sprintf("codes=%d rows compared=%d rows read=%d", st.Codes, st.Compared, s.reader.versions.fetched)
	if c != nil {
		if st.Read > 0 {
			read = fmt.Sprintf(" blocks read=%d", st.Read)
		}
		subject, sorting := "Vector Index", vecstore.Sorting{Tree: c.tree}
		if s.x.IsUnindexed() {
			subject = "Column"
		}
		if c.paths == nil {
			sorting.Fields = c.order.Fields
		}
		return fmt.Sprintf("%s %s: in the order of %s: %s%s", subject, s.x.Name, sorting.Name(s.Table.Rel), work, read)
	}
	stopped := "the next list is too far away"
	if st.All {
		stopped = "no further list can contribute"
	}
	if st.Read > 0 {
		read = fmt.Sprintf(" lists read=%d", st.Read)
	}
	if deferred := len(found.Deferred.Candidates); deferred > 0 {
		read += fmt.Sprintf(" rows deferred=%d", deferred)
	}
	return fmt.Sprintf("Vector Index %s: lists=%d/%d %s%s, stopped: %s", s.x.Name, st.Lists, s.index.Lists(), work, read, stopped)
}
