package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// pagedRows runs the pages of a ir.Pages in turn. Each page starts again from the first row. Rows
// before the last key that was returned are skipped, and so are those of its peers that were returned.
type pagedRows struct {
	env   *Env
	n     *ir.Pages
	typs  []types.Type
	page  int
	in    cursor // its rows are nil between two pages
	read  int64  // rows of the page so far
	ended bool
	// committed reports that a tentative page has returned too many rows to remember, and has to go on.
	committed bool

	peers   []types.Row    // returned rows with the last key; all returned rows if pages are approximate
	resumed types.Row      // the last row that earlier pages returned
	skip    map[string]int // how often each of its peers is still to be skipped
	mem     account
	key     []byte
	out     []types.Row
}

// errOverQuota passes from a join that has read its ir.Join.Quota to the Pages above it.
var errOverQuota = errors.New("a join has exceeded its quota")

func (env *Env) openPages(n *ir.Pages) Rows {
	p := &pagedRows{env: env, n: n, mem: account{l: env.run.ledger}}
	for _, c := range n.Cols() {
		p.typs = append(p.typs, c.Type)
	}
	return p
}

// Next never combines rows of two pages, so a page runs only if the consumer asks for more. The same holds
// for the batches of a tentative page.
func (p *pagedRows) Next(ctx context.Context) ([]types.Row, error) {
	p.out = p.out[:0]
	most := batchSize
	if p.n.Approximate && len(p.n.Sizes) > 0 { // the consumer may call a costly function for each row
		most = min(most, int(p.n.Sizes[0]))
	}
	for size := int64(0); !p.ended && len(p.out) < most && size < batchBytes; {
		if len(p.out) > 0 && (p.in.rows == nil || p.n.Tentative && len(p.in.batch) == 0) {
			break
		}
		if p.in.rows == nil {
			if err := p.open(); err != nil {
				return nil, err
			}
		}
		row, ok, err := p.in.next(ctx)
		givenUp := p.n.Tentative && errors.Is(err, errOverQuota)
		if err != nil && !givenUp {
			return nil, err
		}
		if !ok || givenUp {
			p.ended = !givenUp && (p.last() || p.n.Tentative || p.read < p.n.Sizes[p.page])
			p.page++
			if err := p.closePage(); err != nil {
				return nil, err
			}
			continue
		}
		if p.read++; p.returned(row) {
			continue
		}
		p.out, size = append(p.out, row), size+rowSize(row)
		if err := p.remember(row); err != nil {
			return nil, err
		}
	}
	if len(p.out) == 0 {
		return nil, eof
	}
	return p.out, nil
}

func (p *pagedRows) last() bool { return p.page == len(p.n.Pages) }

func (p *pagedRows) open() (err error) {
	p.read, p.skip = 0, make(map[string]int, len(p.peers))
	for _, row := range p.peers {
		p.resumed = row
		p.skip[string(types.AppendRow(nil, p.typs, row))]++
	}
	env := p.env
	if p.n.Tentative {
		env = new(*env)
		env.tentative = p
	}
	p.in.rows, err = env.open(p.n.Inputs()[p.page])
	return err
}

// returned reports whether an earlier page returned a row. Equal rows are interchangeable.
func (p *pagedRows) returned(row types.Row) bool {
	if p.resumed == nil && len(p.skip) == 0 {
		return false
	}
	if !p.n.Approximate {
		if order := CompareRows(p.n.Keys, row, p.resumed); order != 0 {
			return order < 0
		}
	}
	p.key = types.AppendRow(p.key[:0], p.typs, row)
	if p.skip[string(p.key)] == 0 {
		return false
	}
	p.skip[string(p.key)]--
	return true
}

func (p *pagedRows) remember(row types.Row) error {
	if p.committed = p.committed || p.n.Tentative && p.mem.l.tight(p.mem.held); p.last() || p.committed {
		return nil
	}
	if len(p.peers) > 0 && !p.n.Approximate && CompareRows(p.n.Keys, row, p.peers[0]) != 0 {
		p.peers = p.peers[:0]
		p.mem.free(p.mem.held)
	}
	p.peers = append(p.peers, row)
	return p.mem.grow(rowSize(row))
}

func (p *pagedRows) closePage() error {
	rows := p.in.rows
	if p.in = (cursor{}); rows == nil {
		return nil
	}
	return rows.Close()
}

func (p *pagedRows) Close() error {
	p.ended, p.peers, p.skip = true, nil, nil
	p.mem.close()
	return p.closePage()
}

// openMergeAppend merges the sorted inputs of a UNION ALL. A chain of unions shares one heap.
func (env *Env) openMergeAppend(n *ir.SetOp) (Rows, error) {
	by, err := env.sorter(n.Order)
	if err != nil {
		return nil, err
	}
	m := &mergedRows{merging: merging{compare: func(a, b keyed) int { return by.compare(a.keys, b.keys) }}}
	for _, input := range env.mergeInputs(n, len(n.Order), nil) {
		rows, err := env.open(input)
		if err != nil {
			return nil, closing(err, m)
		}
		m.inputs = append(m.inputs, &restoring{in: cursor{rows: rows}, restore: func(row types.Row) (keyed, error) {
			keys, err := by.keys(env, row)
			return keyed{keys: keys, row: row}, err
		}})
	}
	return m, nil
}

func (env *Env) mergeInputs(n *ir.SetOp, keys int, out []ir.Node) []ir.Node {
	if left, ok := n.Left.(*ir.SetOp); ok && len(left.Order) >= keys && env.Actuals == nil {
		return append(env.mergeInputs(left, keys, out), n.Right)
	}
	return append(out, n.Left, n.Right)
}

// mergedRows returns a batch as soon as an input has to be asked for more, which may be costly.
type mergedRows struct {
	merging
	inputs  []*restoring
	begun   bool
	pending bool // the first row of the heap's top was returned
	out     []types.Row
}

func (m *mergedRows) Next(ctx context.Context) ([]types.Row, error) {
	if err := m.begin(ctx); err != nil {
		return nil, err
	}
	for m.out = m.out[:0]; len(m.out) < batchSize; m.pending = true {
		if m.pending {
			if len(m.out) > 0 && len(m.inputs[m.heap[0].at].in.batch) == 0 {
				break
			}
			if _, _, err := m.next(ctx); err != nil {
				return nil, err
			}
		}
		if m.pending = false; len(m.heap) == 0 {
			break
		}
		m.out = append(m.out, m.heap[0].first.row)
	}
	if len(m.out) == 0 {
		return nil, eof
	}
	return m.out, nil
}

func (m *mergedRows) begin(ctx context.Context) error {
	if m.begun {
		return nil
	}
	m.begun = true
	for i, in := range m.inputs {
		src := &mergeSource{rows: in, at: i}
		if ok, err := src.advance(ctx); err != nil {
			return err
		} else if ok {
			m.heap = append(m.heap, src)
		}
	}
	for i := len(m.heap)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	return nil
}

func (m *mergedRows) Close() (err error) {
	for _, in := range m.inputs {
		err = errors.Join(err, in.in.rows.Close())
	}
	m.inputs, m.heap, m.pending = nil, nil, false
	return err
}
