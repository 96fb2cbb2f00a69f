package backup

import (
	"bytes"
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// piece is the unit in which a restore loads a table, and records its progress: some chunks of the snapshot, or
// a span of the overlay. States with the same plan divide a table into the same pieces.
type piece struct {
	number int64 // from 0, in its table
	chunks []chunkRef
	lo, hi []byte // nil in a piece of the snapshot
}

// A table has about piecesPerTable pieces, so that those under way are a small part of it, unless they would then
// exceed pieceBytesMax or fall below an eighth of that.
const piecesPerTable = 32 * workers

var pieceBytesMax = threshold.Of[int64]("backup.pieceBytesMax", 2<<20, 1<<10, 64<<10)

// plan identifies the rows of a state, and their division into pieces.
func (s *state) plan() string { return fmt.Sprint(s.snapshot, " ", uint64(s.at), " ", pieceBytesMax) }

// eachPiece calls f with the pieces of a table in order. It reads no chunk of rows.
func (s *state) eachPiece(ctx context.Context, t *tableState, f func(piece) error) error {
	size := min(max((t.base.Bytes+t.changedBytes)/piecesPerTable, pieceBytesMax/8), pieceBytesMax)
	var p piece
	var filled int64
	emit := func() error {
		full := p
		p, filled = piece{number: p.number + 1, lo: p.hi}, 0
		return f(full)
	}
	average := t.base.Bytes / max(1, t.base.Count+int64(len(t.base.Chunks)))
	err := s.r.eachChunk(ctx, s.index, t.base, func(ref chunkRef) error {
		if p.chunks, filled = append(p.chunks, ref), filled+average; filled+average/2 < size {
			return nil
		}
		return emit()
	})
	if err == nil && len(p.chunks) > 0 {
		err = emit()
	}
	if err != nil || t.prefix == nil {
		return err
	}
	p.lo = t.prefix
	err = s.overlay.each(t.prefix, prefixEnd(t.prefix), func(key, row []byte) error {
		if filled += int64(len(row)); filled < size {
			return nil
		}
		p.hi = append(bytes.Clone(key), 0)
		return emit()
	})
	if err != nil || filled == 0 {
		return err
	}
	p.hi = prefixEnd(t.prefix)
	return emit()
}

// eachRow calls f with the stored rows of a piece: those of its chunks that have not changed since the snapshot,
// or those that were written after it.
func (s *state) eachRow(ctx context.Context, t *tableState, p piece, f func(row []byte) error) error {
	if p.lo != nil {
		return s.overlay.each(p.lo, p.hi, func(_, row []byte) error {
			if len(row) == 0 { // deleted
				return nil
			}
			return f(row)
		})
	}
	id := bytes.Clone(t.prefix)
	unchanged := func(key, row []byte) (err error) {
		if t.prefix == nil {
			return f(row)
		}
		if id, err = t.appendIdentity(id[:len(t.prefix)], t.baseRel, key); err != nil {
			return err
		}
		if _, changed, err := s.overlay.get(id); changed || err != nil {
			return err
		}
		return f(row)
	}
	for _, ref := range p.chunks {
		if err := s.r.eachRecord(ctx, s.index, ref.id, unchanged); err != nil {
			return err
		}
	}
	return nil
}
