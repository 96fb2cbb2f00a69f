package subscription

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// status is a subscription as one session may see it.
type status struct {
	catalog.Subscription
	state *applier.State
	cat   *catalog.Catalog
}

var views = map[string]func(status) []types.Row{
	"pg_catalog.pg_subscription_rel":        status.tableRows,
	"pg_catalog.pg_stat_subscription":       status.workerRows,
	"pg_catalog.pg_stat_subscription_stats": status.errorRows,
	"pg_catalog.helios_subscriptions":       status.summaryRows,
	"helios.subscriptions":                  status.summaryRows,
}

// Rows returns the rows of a view about the subscriptions of the session's database. ok is false
// for other relations.
func (m *Manager) Rows(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error) {
	view := views[rel.Schema+"."+rel.Name]
	if view == nil {
		return nil, false, nil
	}
	cat := m.Catalog().In(info.DatabaseOID)
	for _, s := range cat.Database().Subscriptions {
		var state *applier.State
		err := m.withStore(ctx, subscription{s, info.DatabaseOID}, func(store applier.Store) (err error) {
			state, err = store.Load(ctx)
			return err
		})
		if errors.Is(err, applier.ErrNoStream) {
			state = &applier.State{}
		} else if err != nil {
			return nil, true, clientError(ctx, err)
		}
		if role, ok := cat.Role(info.User()); state.LastError != "" && (!ok || !role.Superuser) {
			state.LastError = "<insufficient privilege>" // it may quote a row
		}
		rows = append(rows, view(status{s, state, cat})...)
	}
	return rows, true, nil
}

func lsnValue(lsn *pgclient.LSN) types.Value {
	if lsn == nil || *lsn == 0 {
		return types.Null
	}
	return types.Int(int64(*lsn))
}

func timeValue(t *time.Time) types.Value {
	if t == nil {
		return types.Null
	}
	return types.FromTime(*t)
}

func (s status) tableRows() (rows []types.Row) {
	for _, t := range s.state.Tables {
		state := "r"
		if t.LSN == nil {
			state = "i"
		} else if *t.LSN > s.state.LSN {
			state = "s"
		}
		if rel, ok := s.cat.Relation(t.Schema, t.Name.Name); ok {
			letter, _ := types.ParseText(types.T(types.CharOID), state, nil) // every letter is valid
			rows = append(rows, types.Row{types.Int(int64(s.OID)), types.Int(int64(rel.OID)), letter, lsnValue(t.LSN)})
		}
	}
	return rows
}

func (s status) workerRows() []types.Row {
	pid, lsn, sent := types.Null, lsnValue(&s.state.LSN), timeValue(s.state.SourceTime)
	if s.Enabled && s.state.LastError == "" && s.state.PID != 0 {
		pid = types.Int(s.state.PID)
	}
	return []types.Row{{types.Int(int64(s.OID)), types.Text(s.Name), pid, types.Null, lsn, sent, timeValue(s.state.AppliedTime), lsn, sent}}
}

func (s status) errorRows() []types.Row {
	return []types.Row{{types.Int(int64(s.OID)), types.Text(s.Name), types.Int(s.state.ApplyErrors), types.Int(s.state.CopyErrors), types.Null}}
}

func (s status) summaryRows() []types.Row {
	phase, lag, failure := s.state.Phase(), types.Null, types.Null
	if s.state.LastError != "" {
		phase, failure = "error", types.Text(s.state.LastError)
	}
	if !s.Enabled {
		phase = "disabled"
	}
	if at := s.state.SourceTime; at != nil {
		lag = types.Int(max(0, time.Since(*at).Milliseconds()))
	}
	tables := int64(len(s.state.Tables))
	return []types.Row{{
		types.Text(s.Name), types.Text(phase), types.Int(tables), types.Int(tables - int64(len(s.state.Uncopied()))),
		types.Int(s.state.Commits), lsnValue(&s.state.LSN), lag, failure,
	}}
}
