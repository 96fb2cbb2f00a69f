package shard

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Standing is what the source of a move has of its units, for the target to have, too.
type Standing struct {
	Settled hlc.Timestamp // nothing of the units commits there or below any more
	End     wal.LSN       // of the log that has all up to Settled
	Marks   string        // of the sequences, see SequenceMarks
}

// String is the form in which it travels; ParseStanding reads it.
func (x Standing) String() string { return fmt.Sprintf("%d %d %s", x.Settled, x.End, x.Marks) }

// ParseStanding reads a Standing.
func ParseStanding(text string) (x Standing, err error) {
	numbers, marks, _ := strings.Cut(text, " ")
	end, marks, _ := strings.Cut(marks, " ")
	if _, err := fmt.Sscan(numbers+" "+end, &x.Settled, &x.End); err != nil {
		return x, types.Errorf("22023", "cannot read the standing %q: %w", text, err)
	}
	x.Marks = marks
	return x, nil
}

// Standing tells how far units have come here. Under a seal it is all that they will come to.
func (s *Shard) Standing(units []placement.Unit, slots int) (Standing, error) {
	settled, err := s.Settled(units)
	return Standing{Settled: settled, Marks: s.SequenceMarks(units, slots), End: s.log.End()}, err
}

// awaitDrained waits until sealed units are drained, or no longer sealed.
func (s *Shard) awaitDrained(ctx context.Context, units []placement.Unit) error {
	for {
		if drained, err := s.Drained(units); drained || err != nil {
			return err
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.ctx.Done():
			return commit.NotPrimary()
		}
	}
}

// UnitBytes estimates what the rows of each unit that the shard owns take on its disk, a line each:
// space, number, bytes.
func (s *Shard) UnitBytes() (string, error) {
	s.mu.Lock()
	var owned []placement.Unit
	for u, x := range s.mu.units.state {
		if x.State == record.UnitOwned {
			owned = append(owned, u)
		}
	}
	s.mu.Unlock()
	var b strings.Builder
	for _, u := range owned {
		var sum uint64
		for _, r := range s.Ranges([]placement.Unit{u}) {
			n, err := s.store().Size(r[0], r[1])
			if err != nil {
				return "", err
			}
			sum += n
		}
		fmt.Fprintln(&b, u.Space, u.N, sum)
	}
	return b.String(), nil
}

// progressFunctions tell the driver of a move all that it needs of the source in one answer: writers
// wait while it asks.
func (e *Engine) progressFunctions() []*builtin.Func {
	progress := func(units []placement.Unit, slots int64) (types.Value, error) {
		x, err := e.Standing(units, int(slots))
		return types.Text(x.String()), err
	}
	args := []types.OID{types.TextOID, types.Int4OID}
	return []*builtin.Func{
		primaryQuery("unit_bytes", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			text, err := e.UnitBytes()
			return types.Text(text), err
		}),
		primaryQuery("standing", types.TextOID, args, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			if err != nil {
				return types.Null, err
			}
			return progress(units, a[1].AsInt())
		}),
		primaryQuery("drain", types.TextOID, args, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			units, err := ParseUnits(a[0].AsText())
			if err == nil {
				err = e.awaitDrained(ctx, units)
			}
			if err != nil {
				return types.Null, err
			}
			return progress(units, a[1].AsInt())
		}),
	}
}
