package shard

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/shard/postings"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// matchCursor passes over the rows that access paths find, without reading them. It implements search.Matches.
type matchCursor struct {
	c        *scan
	env      *exec.Env
	paths    []*ir.Access // not opened yet
	unusable bool

	terms  *postings.Reader  // of the current path, if that is by inverted indexes
	by     *tablecodec.Index // else its B-tree; nil for the row keys
	ranges []keyRange        // not opened yet
	iter   *txn.Iterator
	key    []byte // buffer
}

func (m *matchCursor) Advance(ctx context.Context, limit int, visit func(key []byte)) (n int, err error) {
	for n < limit && err == nil && !m.unusable {
		var key []byte
		switch {
		case m.terms != nil:
			key, err = m.nextCandidate(ctx)
		case m.iter != nil:
			key, err = m.nextEntry(visit != nil)
		case len(m.ranges) > 0:
			m.iter = m.c.s.view().Summaries(storage.AnyLayout).Scan(m.ranges[0].lo, m.ranges[0].hi, false)
			m.ranges = m.ranges[1:]
		case len(m.paths) > 0:
			err = m.open(ctx, m.paths[0])
			m.paths = m.paths[1:]
		default:
			return n, nil
		}
		if key == nil || err != nil {
			continue
		}
		if n++; n%1024 == 0 {
			err = context.Cause(ctx)
		}
		if visit != nil {
			visit(key[tablecodec.IndexPrefixBytes:])
		}
	}
	if m.unusable {
		n = limit
	}
	return n, sqlError(err)
}

func (m *matchCursor) open(ctx context.Context, a *ir.Access) (err error) {
	c := m.c
	if m.unusable = requireEntries(c.s, c.t, a.Index, c.units) != nil; m.unusable {
		return nil
	}
	if a.Inverted() {
		one := *c.n
		one.Access = a
		m.terms, err = postings.Open(ctx, m.env, c.s.view(), &one, c.units.has, nil)
		m.unusable = m.terms == nil
		return err
	}
	narrows, err := exec.Narrows(ctx, m.env, a)
	if m.unusable = !narrows; m.unusable || err != nil {
		return err
	}
	m.ranges, m.by, err = c.accessRanges(ctx, m.env, a)
	return err
}

// nextCandidate returns the key of the inverted indexes' next row. At their end it closes them, and returns nil.
func (m *matchCursor) nextCandidate(ctx context.Context) ([]byte, error) {
	key, err := m.terms.Next(ctx)
	if key == nil {
		err = cmp.Or(err, m.Close())
	}
	return key, err
}

// nextEntry returns the next key of the current range, or that of its row if asRow is set. At the range's end it closes
// the iterator, and returns nil.
func (m *matchCursor) nextEntry(asRow bool) (key []byte, err error) {
	if !m.iter.Next() {
		return nil, cmp.Or(m.iter.Err(), m.Close())
	}
	if key = m.iter.Row().Key; m.by == nil || !asRow {
		return key, nil
	}
	m.key, _, err = m.by.AppendRowKeyOf(m.key[:0], m.c.t.Rel.StorageID(), key)
	return m.key, err
}

func (m *matchCursor) Close() (err error) {
	if m.terms != nil {
		err = m.terms.Close()
	} else if m.iter != nil {
		err = m.iter.Close()
	}
	m.terms, m.iter = nil, nil
	return err
}
