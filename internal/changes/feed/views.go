package feed

import (
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// CommitLSN returns the position that PostgreSQL's clients see for the commit at a timestamp.
func CommitLSN(ts hlc.Timestamp) uint64 { return history.CommitLSN(ts) }

// EndLSN returns the position behind the commit at a timestamp, and before the next one.
func EndLSN(ts hlc.Timestamp) uint64 { return CommitLSN(ts) + 2 }

// Before returns the greatest timestamp whose commit lies before a position.
func Before(lsn uint64) hlc.Timestamp { return hlc.Timestamp((max(lsn, 1) - 1) / 4) }

// Views returns the rows of virtual relations; ok is false for those that it does not provide.
type Views func(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error)

// viewTimeout bounds how long pg_replication_slots waits for pins. It also lists standbys, which
// operators look at while a shard has no primary.
const viewTimeout = 5 * time.Second

// WithViews adds pins to other views: all of them to helios.replication_slots, and logical slots to
// pg_replication_slots.
func (p *Pins) WithViews(others Views) Views {
	return func(ctx context.Context, info *session.Info, rel *catalog.Relation) ([]types.Row, bool, error) {
		switch rel.Schema + "." + rel.Name {
		case "helios.replication_slots", "pg_catalog.helios_replication_slots":
			rows, err := p.rows(ctx, p.pinRow)
			return rows, true, err
		case "pg_catalog.pg_replication_slots":
			physical, ok, err := others(ctx, info, rel)
			if err != nil || info.Login == session.RouterRole {
				return physical, ok, err
			}
			limited, cancel := context.WithTimeout(ctx, viewTimeout)
			defer cancel()
			logical, err := p.rows(limited, p.slotRow)
			if err != nil && limited.Err() != nil {
				info.Notice(&types.Error{Code: "01000", Severity: "WARNING", Message: "logical slots are not shown, because a shard does not respond"})
			}
			return append(physical, logical...), true, nil // a standby, or one shard of several, has only physical slots
		}
		return others(ctx, info, rel)
	}
}

func (p *Pins) rows(ctx context.Context, rowOf func(history.State, *history.Pin) types.Row) (rows []types.Row, err error) {
	state, err := p.o.Source.Pins(ctx)
	if err != nil {
		return nil, err
	}
	for _, pin := range state.Pins {
		if row := rowOf(state, &pin); row != nil && !p.orphaned(&pin, state.Now) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// pinRow returns a row of helios.replication_slots. An exported snapshot's name is left out,
// because it lets any role read at that snapshot.
func (p *Pins) pinRow(state history.State, pin *history.Pin) types.Row {
	name, plugin := types.Text(pin.Name), types.Null
	if pin.Kind == history.Snapshot {
		name = types.Null
	}
	if pin.Plugin != "" {
		plugin = types.Text(pin.Plugin)
	}
	return types.Row{
		name, types.Text(string(pin.Kind)), plugin, p.databaseName(pin), types.Bool(pin.Temporary), types.Bool(p.Active(pin, state.Now)),
		status(state, pin), types.Int(int64(pin.At)), types.Int(int64(EndLSN(pin.At))), types.Int(int64(pin.Age(state.Now).Seconds())),
		types.Int(pin.MaxAgeMs / 1000),
	}
}

// slotRow returns a row of pg_replication_slots, or nil for a pin that is not a slot.
func (p *Pins) slotRow(state history.State, pin *history.Pin) types.Row {
	if pin.Plugin == "" {
		return nil
	}
	confirmed, pid := types.Int(int64(EndLSN(pin.At))), types.Null
	restart := confirmed
	if !state.Readable(pin) {
		restart = types.Null
	}
	if p.Active(pin, state.Now) {
		pid = types.Int(int64(pin.Lease.Session))
	}
	return types.Row{
		types.Text(pin.Name), types.Text(pin.Plugin), types.Text("logical"), types.Int(int64(pin.Database)), p.databaseName(pin),
		types.Bool(pin.Temporary), types.Bool(!pid.IsNull()), pid, types.Null, types.Null, restart, confirmed, status(state, pin),
		types.Null, types.Bool(false),
	}
}

func status(state history.State, pin *history.Pin) types.Value {
	if state.Readable(pin) {
		return types.Text("reserved")
	}
	return types.Text("lost")
}

func (p *Pins) databaseName(pin *history.Pin) types.Value {
	if db, ok := p.o.Catalog().DatabaseByOID(pin.Database); ok {
		return types.Text(db.Name)
	}
	return types.Null
}
