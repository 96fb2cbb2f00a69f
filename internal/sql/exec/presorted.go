package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A sort, an aggregate, DISTINCT and a window read all their input before they return a row. If the
// input is presorted, they run on one segment of it at a time instead: some whole groups of peers.

// segmentMax bounds the rows after which a segment ends with its current group of peers. Segments start
// with one group and grow with the rows that have been read.
const segmentMax = 1024

// presortedInput returns the input of a blocking operator if its order can be used, or nil.
func presortedInput(n ir.Node) *ir.Presorted {
	var in ir.Node
	switch n := n.(type) {
	case *ir.Sort:
		in = n.Input
	case *ir.Aggregate:
		in = n.Input
	case *ir.Distinct:
		in = n.Input
	case *ir.WindowAgg:
		in = n.Input
	}
	if p, ok := in.(*ir.Presorted); ok && len(p.Keys) > 0 {
		return p
	}
	return nil
}

// substitution stands in for the rows of a Presorted while its consumer is opened for a segment.
type substitution struct {
	node *ir.Presorted
	rows Rows
}

func (env *Env) openPresorted(n *ir.Presorted) (Rows, error) {
	if s := env.segment; s != nil && s.node == n {
		return s.rows, nil
	}
	return env.open(n.Input)
}

// segmented runs an operator on each segment of its input.
type segmented struct {
	env   *Env
	n     ir.Node
	input *ir.Presorted
	in    segments
	rows  Rows // of the operator over the current segment

	// A window whose partitions span segments runs on all rows so far, and returns the new ones.
	// Segments then grow without bound, so each row is computed a constant number of times.
	seen  *Spool
	ahead int // how many rows after its own a result depends on; the last so many wait for the next run
	at    int // the next row of the current run
	given int // rows that have been returned
}

func (env *Env) openSegmented(n ir.Node, input *ir.Presorted) (Rows, error) {
	if sort, ok := n.(*ir.Sort); ok && len(sort.Keys) == len(input.Keys) {
		return env.open(input)
	}
	by, err := env.sorter(input.Keys)
	if err != nil {
		return nil, err
	}
	rows, err := env.open(input.Input)
	if err != nil {
		return nil, err
	}
	s := &segmented{env: env, n: n, input: input}
	s.in = segments{env: env, by: by, in: cursor{rows: rows}, least: 1}
	if w, ok := n.(*ir.WindowAgg); ok && len(input.Keys) > len(w.Partition) {
		s.ahead, _ = w.LooksAhead()
		s.seen, s.in.least, s.in.fixed = env.run.ledger.newSpool(), max(input.First, 1), true
	}
	return s, nil
}

func (s *segmented) Next(ctx context.Context) ([]types.Row, error) {
	for {
		if s.rows == nil {
			if s.in.exhausted {
				return nil, eof
			}
			if err := s.begin(ctx); err != nil {
				return nil, err
			}
		}
		batch, err := s.rows.Next(ctx)
		if isEOF(err) {
			err, s.rows = s.rows.Close(), nil
		}
		if err != nil {
			return nil, err
		}
		if batch = s.fresh(batch); len(batch) > 0 {
			return batch, nil
		}
	}
}

// fresh returns the rows of a batch that are final and that no earlier run has returned.
func (s *segmented) fresh(batch []types.Row) []types.Row {
	if s.seen == nil {
		return batch
	}
	from, to := s.at, s.at+len(batch)
	if s.at = to; !s.in.exhausted {
		to = min(to, s.seen.Len()-s.ahead)
	}
	if to <= s.given {
		return nil
	}
	batch, s.given = batch[s.given-from:to-from], to
	return batch
}

// begin opens the operator over the next segment.
func (s *segmented) begin(ctx context.Context) (err error) {
	s.in.read, s.in.ended = 0, false
	var rows Rows = &s.in
	if s.seen != nil {
		s.at, s.in.least = 0, max(s.in.least, 3*s.seen.Len())
		if err := s.seen.fill(ctx, rows); err != nil {
			return err
		}
		rows = s.seen.Read()
	} else {
		s.in.least = min(max(s.in.least, s.in.total/4), segmentMax)
	}
	env := *s.env
	env.segment = &substitution{s.input, rows}
	if s.rows, err = env.openOperator(s.n); err != nil || len(s.input.Output) == 0 {
		return err
	}
	s.rows, err = s.env.sorted(s.rows, s.input.Output[:len(s.input.Keys)]) // groups that spill come last
	return err
}

func (s *segmented) Close() error {
	var err error
	if s.rows != nil {
		err, s.rows = s.rows.Close(), nil
	}
	if s.seen != nil {
		err = errors.Join(err, s.seen.Close())
	}
	s.in.exhausted = true
	return closing(err, s.in.in.rows)
}

// segments returns the rows of one segment of a sorted stream.
type segments struct {
	env   *Env
	by    *sorter
	in    cursor
	least int       // the segment ends at the first new key after so many rows
	read  int       // rows of the segment
	total int       // of all segments
	last  types.Row // keys of row number least

	fixed            bool // no segment is shorter than least: its consumer runs on all rows so far each time
	ended, exhausted bool
}

func (s *segments) Next(ctx context.Context) ([]types.Row, error) {
	for !s.ended && len(s.in.batch) == 0 {
		var err error
		if s.in.batch, err = s.in.rows.Next(ctx); isEOF(err) {
			s.ended, s.exhausted = true, true
		} else if err != nil {
			return nil, err
		}
	}
	if err := s.endAtHand(); err != nil {
		return nil, err
	}
	n := 0
	for ; !s.ended && n < len(s.in.batch); n++ {
		if s.read+n+1 < s.least {
			continue
		}
		keys, err := s.by.keys(s.env, s.in.batch[n])
		if err != nil {
			return nil, err
		}
		if s.read+n+1 == s.least {
			s.last = keys
		} else if s.ended = s.by.compare(s.last, keys) != 0; s.ended {
			break
		}
	}
	if n == 0 {
		return nil, eof
	}
	out := s.in.batch[:n:n]
	s.in.batch, s.read, s.total = s.in.batch[n:], s.read+n, s.total+n
	return out, nil
}

// endAtHand shortens a segment that would need another batch, if the current one ends a group of peers.
// The consumer may want no more.
func (s *segments) endAtHand() error {
	batch := s.in.batch
	if s.ended || s.fixed || len(batch) == 0 || s.read+len(batch) > s.least {
		return nil
	}
	last, err := s.by.keys(s.env, batch[len(batch)-1])
	for n := len(batch) - 1; n > 0 && err == nil; n-- {
		var keys types.Row
		if keys, err = s.by.keys(s.env, batch[n-1]); err == nil && s.by.compare(keys, last) != 0 {
			s.least = s.read + n
			break
		}
	}
	return err
}

// Close leaves the stream open for the next segment.
func (s *segments) Close() error { return nil }

// sorted returns the rows of a stream in the order of keys.
func (env *Env) sorted(in Rows, keys []ir.SortKey) (Rows, error) {
	by, err := env.sorter(keys)
	if err != nil {
		return nil, closing(err, in)
	}
	all := env.newSorting(by)
	return &deferred{inputs: []Rows{in}, also: all.close, start: func(ctx context.Context) (Rows, error) {
		if err := all.fill(ctx, &cursor{rows: in}); err != nil {
			return nil, err
		}
		rows, err := all.finish(ctx)
		return &plainRows{in: rows}, err
	}}, nil
}

// paced returns a stream in batches that start at a given size and grow. A join reads its left side so
// when its consumer is likely to stop early.
type paced struct {
	cursor
	size    int
	growth  int
	inSteps bool       // the next batch of the stream may take a round trip, so it is read only when needed
	quota   int        // rows after which it fails with errOverQuota; 0 for no limit
	pages   *pagedRows // it catches that error
	read    int
	begun   bool
	ended   bool
	out     []types.Row
}

// inSteps reports whether a plan returns its rows page by page, or as a paced join does.
func inSteps(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Project, *ir.Filter:
		return inSteps(n.Inputs()[0])
	case *ir.Join:
		return n.First > 0
	}
	_, paged := n.(*ir.Pages)
	return paged
}

// pacedMax bounds the batches of a paced stream.
const pacedMax = 4096

func (p *paced) Next(ctx context.Context) ([]types.Row, error) {
	if p.read += len(p.out); p.quota > 0 && !p.ended && p.pages != nil && !p.pages.committed {
		if p.read >= p.quota {
			return nil, errOverQuota
		}
		p.size = min(p.size, p.quota-p.read)
	}
	p.out = p.out[:0]
	for size := int64(0); !p.ended && len(p.out) < p.size && size < batchBytes; {
		if (!p.begun || p.inSteps) && len(p.out) > 0 && len(p.batch) == 0 { // the rows at hand may be enough
			break
		}
		row, ok, err := p.next(ctx)
		if err != nil {
			return nil, err
		}
		if p.ended = !ok; ok {
			p.out, size = append(p.out, row), size+rowSize(row)
		}
	}
	if len(p.out) == 0 {
		return nil, eof
	}
	if p.begun = true; len(p.out) == p.size || p.inSteps && len(p.out) > p.size/2 {
		p.size = max(p.size, min(p.size*p.growth, pacedMax))
	}
	return p.out, nil
}

func (p *paced) Close() error { return p.rows.Close() }
