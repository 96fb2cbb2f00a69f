package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
)

// Difference is a row in which Helios differs from the source.
type Difference struct {
	Table pgclient.Name
	tablediff.Difference
}

const (
	// DifferencesMax bounds the differences that Verify reports for one table.
	DifferencesMax = 100
	// holdTime is how long the applier stays stopped if Verify crashes.
	holdTime = time.Minute
)

// streaming returns the state of a migration that follows all tables and columns of the source.
func (m *Migration) streaming(ctx context.Context) (*applier.State, error) {
	if s, err := m.Status(ctx); err != nil || s.Phase != applier.Streaming {
		return nil, cmp.Or(err, fmt.Errorf("the migration is %s, not streaming: see helios migrate status", s.Phase))
	}
	state, err := m.state(ctx)
	if err != nil {
		return nil, err
	}
	tables, err := m.from.Tables(ctx)
	published, publishedErr := m.from.Published(ctx, []string{state.Slot})
	if err = cmp.Or(err, publishedErr); err != nil {
		return nil, err
	}
	for _, name := range tables {
		if !slices.ContainsFunc(state.Tables, func(t applier.TableState) bool { return t.Name == name }) ||
			!slices.ContainsFunc(published, func(t pgclient.Published) bool { return t.Name == name }) {
			return nil, fmt.Errorf("table %s is newer than the migration: create it in Helios, run ALTER PUBLICATION %s ADD TABLE %[1]s in PostgreSQL, "+
				"and then ALTER SUBSCRIPTION %[3]s REFRESH PUBLICATION in Helios", name, state.Slot, forward)
		}
		if err := checkColumns(ctx, m.from, m.to, name); err != nil {
			return nil, err
		}
	}
	return state, nil
}

// Verify compares all tables at one position of the source, while its clients go on writing.
func (m *Migration) Verify(ctx context.Context, progress func(done, total int)) (tables int, found []Difference, err error) {
	if err := m.lock(ctx); err != nil {
		return 0, nil, err
	}
	state, err := m.streaming(ctx)
	if err != nil {
		return 0, nil, err
	}
	to, err := m.target.Connect(ctx)
	if err != nil {
		return 0, nil, err
	}
	defer to.Close()
	from, err := m.align(ctx, to)
	if err != nil {
		return 0, nil, err
	}
	defer from.Close()
	names, err := from.Tables(ctx)
	for i, name := range names {
		progress(i, len(names))
		source, target, err := applier.TableCopy{From: from, To: to, Table: name, Rules: &state.Rules}.Sides(ctx)
		if err != nil {
			return 0, nil, err
		}
		most := len(found) + DifferencesMax
		for d, err := range tablediff.Compare(ctx, source, target) {
			if err != nil {
				return 0, nil, err
			}
			if found = append(found, Difference{name, d}); len(found) == most {
				break
			}
		}
	}
	return len(names), found, err
}

// align returns a session of the source, and begins a transaction on to, whose snapshots hold the
// same commits. The applier stands still only until both snapshots exist.
func (m *Migration) align(ctx context.Context, to *pgclient.Conn) (*pgclient.Conn, error) {
	if err := m.store.Hold(ctx, 0, holdTime); err != nil {
		return nil, err
	}
	defer m.store.Hold(context.WithoutCancel(ctx), 0, 0) //nolint:errcheck // the hold also expires
	snapshot, err := m.source.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	defer snapshot.Close()
	if _, err := m.await(ctx, snapshot.LSN, func() error { return m.store.Hold(ctx, snapshot.LSN, holdTime) }); err != nil {
		return nil, err
	}
	if err := to.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return nil, err
	}
	if seen, err := (applier.Store{Conn: to, Name: forward}).Load(ctx); err != nil || seen.LSN != snapshot.LSN {
		return nil, cmp.Or(err, fmt.Errorf("a transaction of the source delayed its snapshot for over %v: verify again", holdTime))
	}
	return m.source.ConnectAt(ctx, snapshot.Name)
}

// await waits until the applier has reached a position. It calls each before every look.
func (m *Migration) await(ctx context.Context, lsn pgclient.LSN, each func() error) (state *applier.State, err error) {
	var stalled stall
	err = pgclient.Poll(ctx, func() (bool, error) {
		if err = each(); err == nil {
			state, err = m.store.Load(ctx)
		}
		if err != nil {
			return false, err
		}
		return state.LSN >= lsn, stalled.check(state)
	})
	return state, err
}
