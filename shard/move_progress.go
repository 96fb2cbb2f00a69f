package shard

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/unitgrid"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Standing is the progress of a move's source in the moving units, which the target must reach before the
// cutover.
type Standing struct {
	Settled hlc.Timestamp // nothing more can commit in the units at or below it
	End     wal.LSN       // the end of the log that contains all commits up to Settled
	Marks   string        // the positions of sequences; see SequenceMarks
}

// String returns the wire form, which ParseStanding reads.
func (x Standing) String() string { return fmt.Sprintf("%d %d %s", x.Settled, x.End, x.Marks) }

// ParseStanding parses the output of Standing.String.
func ParseStanding(text string) (x Standing, err error) {
	numbers, marks, _ := strings.Cut(text, " ")
	end, marks, _ := strings.Cut(marks, " ")
	if _, err := fmt.Sscan(numbers+" "+end, &x.Settled, &x.End); err != nil {
		return x, types.Errorf("22023", "cannot read the standing %q: %w", text, err)
	}
	x.Marks = marks
	return x, nil
}

// Standing returns this shard's progress as the source of a move of units. Once they are sealed and drained,
// it is final.
func (s *Shard) Standing(units []placement.Unit, slots int) (Standing, error) {
	settled, err := s.Settled(units)
	return Standing{Settled: settled, Marks: s.SequenceMarks(units, slots), End: s.log.End()}, err
}

// awaitDrained polls until the sealed units are drained. It fails if they are unsealed first.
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

// UnitBytes estimates the disk space of the rows of each unit that the shard owns, except units that are sealed or
// have their reads off for a move. It returns one line for each unit: space, number and bytes.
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
	for _, g := range s.spaces.of(s.Catalog()).grids(owned) {
		sizes := map[uint32]uint64{}
		pairs, err := g.Occupied(s.store())
		if err == nil {
			err = unitgrid.Sizes(pairs, s.store().Size, sizes)
		}
		if err != nil {
			return "", err
		}
		for _, unit := range g.Units {
			fmt.Fprintln(&b, g.space, unit, sizes[unit])
		}
	}
	return b.String(), nil
}

// progressFunctions returns the SQL functions from which a move's driver gets the source's progress and
// sizes. The progress comes in one reply, because writers are blocked while the driver asks.
func (e *Engine) progressFunctions() []*builtin.Func {
	progress := func(units []placement.Unit, slots int64) (types.Value, error) {
		x, err := e.Standing(units, int(slots))
		return types.Text(x.String()), err
	}
	args := []types.OID{types.TextOID, types.Int4OID}
	return []*builtin.Func{
		e.latency.function(), awaitTurnFunction(e.opts.Scheduler),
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
