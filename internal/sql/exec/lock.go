package exec

import (
	"context"
	"io"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lockBatchMax bounds the rows that a Lock under a LIMIT requests at once.
const lockBatchMax = 1024

// ClaimSource is a Source that knows without a round trip of some rows that SKIP LOCKED will skip.
type ClaimSource interface {
	// IsClaimed reports whether Lock would skip a row because another session has claimed it.
	IsClaimed(n *ir.Lock, row types.Row) bool
}

// firstLocked locks the first rows of a Lock with refills. It requests as many at once as are still
// wanted, so that it needs few round trips and locks no row beyond the limit.
type firstLocked struct {
	env     *Env
	n       *ir.Lock
	wanted  int64 // rows still to return; negative for all
	in      cursor
	read    int64 // rows of in
	refills []ir.Refill
	seen    map[string]struct{} // keys of the candidates of all inputs but the last
	last    types.Row           // candidate
	key     []byte
}

func (env *Env) openFirstLocked(n *ir.Lock, wanted int64) (Rows, error) {
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	return &firstLocked{env: env, n: n, wanted: wanted, in: cursor{rows: in}, refills: n.Refills, seen: map[string]struct{}{}}, nil
}

func (l *firstLocked) Next(ctx context.Context) ([]types.Row, error) {
	claims, _ := l.env.Source.(ClaimSource)
	for l.wanted != 0 {
		var batch []types.Row
		for len(batch) < lockBatchMax && int64(len(batch)) != l.wanted {
			row, ok, err := l.candidate(ctx)
			if err != nil {
				return nil, err
			}
			if !ok {
				break
			}
			if claims != nil && claims.IsClaimed(l.n, row) { // it would leave the batch short, and so cost another
				continue
			}
			if batch = append(batch, row); l.n.OnDemand {
				break
			}
		}
		if len(batch) == 0 {
			break
		}
		locked, err := l.env.lock(ctx, l.n, batch)
		if l.wanted -= int64(len(locked)); err != nil || len(locked) > 0 {
			return locked, err
		}
	}
	return nil, io.EOF
}

// candidate returns the next row that has not been tried.
func (l *firstLocked) candidate(ctx context.Context) (types.Row, bool, error) {
	for {
		row, ok, err := l.in.next(ctx)
		if err != nil {
			return nil, false, err
		}
		if !ok {
			if more, err := l.refill(); !more {
				return nil, false, err
			}
			continue
		}
		l.read++
		l.key = l.key[:0]
		for _, at := range l.n.Targets[0].Key {
			l.key = types.AppendKey(l.key, row[at], false, false)
		}
		// A refill can bring a row that was locked when its turn came. Its place in the order has passed.
		if _, seen := l.seen[string(l.key)]; seen || l.last != nil && CompareRows(l.n.Order, row, l.last) < 0 {
			continue
		}
		if l.last = row; len(l.refills) > 0 {
			l.seen[string(l.key)] = struct{}{}
		}
		return row, true, nil
	}
}

// refill opens the next input, unless the one that has ended was complete.
func (l *firstLocked) refill() (bool, error) {
	if len(l.refills) == 0 {
		return false, nil
	}
	next := l.refills[0]
	bound, err := l.env.rowCount(next.After, "LIMIT", "2201W", -1)
	if err != nil || bound < 0 || l.read < bound {
		return false, err
	}
	in, err := l.env.open(next.Next)
	if err != nil {
		return false, err
	}
	err = l.in.rows.Close()
	l.in, l.read, l.refills = cursor{rows: in}, 0, l.refills[1:]
	return err == nil, err
}

func (l *firstLocked) Close() error { return l.in.rows.Close() }
