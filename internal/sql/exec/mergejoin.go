package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/types"
)

// A merge join changes to lookups once it has passed over more right rows than these would have cost.
const (
	skipsFirst  = 128
	skipsPerRow = 8 // for each left row
)

// mergeJoin reads two inputs that are sorted by a join key side by side. It holds only the right rows of
// one key, and keeps the order of the left rows.
type mergeJoin struct {
	*joiner
	outer, inner cursor

	key   types.Value // of peers; NULL before the first
	peers *Spool
	spare int // right rows that may still be passed over
	ended bool
	rest  Rows // the lookups that have taken over; nil while it merges
	out   []types.Row
}

func (j *joiner) merge(left Rows) (Rows, error) {
	right, err := j.env.open(j.n.Right)
	if err != nil {
		return nil, closing(err, left)
	}
	return &mergeJoin{joiner: j, outer: cursor{rows: left}, inner: cursor{rows: right}, peers: j.env.run.ledger.newSpool(), spare: skipsFirst}, nil
}

// Next joins at most one batch of left rows, since the consumer may need no more.
func (m *mergeJoin) Next(ctx context.Context) ([]types.Row, error) {
	m.out = m.out[:0]
	for m.rest == nil && len(m.out) < batchSize && (len(m.out) == 0 || len(m.outer.batch) > 0) {
		if err := interrupted(ctx); err != nil {
			return nil, err
		}
		l, ok, err := m.outer.peek(ctx)
		if err != nil {
			return nil, err
		}
		if !ok || m.ended && m.peers.Len() == 0 && !m.keepsUnmatched() {
			break
		}
		if err := m.step(ctx, l); err != nil {
			return nil, err
		}
	}
	switch {
	case len(m.out) > 0:
		return m.out, nil
	case m.rest != nil:
		return m.rest.Next(ctx)
	}
	return nil, eof
}

// step joins the next left row, or hands it and all later ones to lookups.
func (m *mergeJoin) step(ctx context.Context, l types.Row) error {
	key, err := m.left[m.n.Merge.Key](m.env, l)
	if err != nil {
		return err
	}
	if !key.IsNull() && (m.key.IsNull() || types.Compare(key, m.key) != 0) {
		if err := m.advance(ctx, key); err != nil {
			return err
		}
	}
	if m.spare < 0 && m.n.Probe != nil {
		m.rest = &seeker{joiner: m.joiner, from: Chain(sliceRows(m.outer.batch), m.outer.rows)}
		return m.inner.rows.Close()
	}
	m.outer.batch, m.spare = m.outer.batch[1:], m.spare+skipsPerRow
	found := false
	for i := 0; !key.IsNull() && i < m.peers.Len() && !(found && m.decidedByOne()); i++ {
		r, err := m.peers.Row(i)
		if err != nil {
			return err
		}
		ok, err := m.agree(l, r)
		if err != nil {
			return err
		}
		if found = found || ok; ok && !m.decidedByOne() {
			m.out = append(m.out, m.pair(l, r))
		}
	}
	m.finish(l, found, func(row types.Row) { m.out = append(m.out, row) })
	return nil
}

// advance makes peers the right rows with a key.
func (m *mergeJoin) advance(ctx context.Context, key types.Value) error {
	if err := m.peers.reset(); err != nil {
		return err
	}
	for m.key = key; !m.ended && (m.spare >= 0 || m.n.Probe == nil); m.inner.batch = m.inner.batch[1:] {
		r, ok, err := m.inner.peek(ctx)
		if m.ended = !ok; err != nil || !ok {
			return err
		}
		own, err := m.right[m.n.Merge.Key](m.env, r)
		if err != nil {
			return err
		}
		order := 0
		if !own.IsNull() {
			order = types.Compare(own, key)
		}
		switch {
		case own.IsNull() && m.n.Merge.NullsFirst, order != 0 && order < 0 != m.n.Merge.Desc:
			m.spare--
		case own.IsNull() || order != 0:
			return nil
		default:
			if err := m.peers.Add(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// agree tests the other keys and the condition for a pair.
func (m *mergeJoin) agree(l, r types.Row) (bool, error) {
	for i := range m.left {
		if i == m.n.Merge.Key {
			continue
		}
		a, err := m.left[i](m.env, l)
		if err != nil {
			return false, err
		}
		b, err := m.right[i](m.env, r)
		if err != nil || a.IsNull() || b.IsNull() || types.Compare(a, b) != 0 {
			return false, err
		}
	}
	return m.matches(l, r)
}

func (m *mergeJoin) Close() error {
	if m.rest != nil {
		return errors.Join(m.rest.Close(), m.peers.Close())
	}
	return errors.Join(m.outer.rows.Close(), m.inner.rows.Close(), m.peers.Close())
}
