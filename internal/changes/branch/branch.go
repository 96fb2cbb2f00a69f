// Package branch creates, compares and merges branches: databases that begin as copy-on-write clones
// of another. docs/internals/branches.md has the design.
package branch

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Manager serves the branch procedures of one process. It is safe for concurrent use.
type Manager struct {
	Host *session.Host
	Pins *feed.Pins
}

const application = "helios branch"

// find returns a branch of the newest catalog.
func (m *Manager) find(ctx context.Context, name string) (*catalog.Database, error) {
	now, err := m.Pins.Source().Now(ctx)
	if err != nil {
		return nil, err
	}
	cat, err := m.Pins.Source().CatalogAt(ctx, now)
	if err != nil {
		return nil, err
	}
	d, ok := cat.FindDatabase(name)
	if !ok {
		return nil, types.Errorf("3D000", "branch %q does not exist", name)
	}
	if d.Branch == nil {
		return nil, types.Errorf("42809", "database %q is not a branch", name)
	}
	return d, nil
}

// Create makes a branch of the caller's database.
func (m *Manager) Create(ctx context.Context, info *session.Info, name string) error {
	if name == "" || name != types.TruncateName(name) {
		return types.Errorf("42602", "the name of a branch must have 1 to 63 bytes")
	}
	return m.start(ctx, info, info.DatabaseOID, name)
}

// start repeats fork while definitions or moves get in its way.
func (m *Manager) start(ctx context.Context, info *session.Info, parent types.OID, name string) error {
	s, err := m.Host.OpenLocal(ctx, parent, "", application)
	if err != nil {
		return err
	}
	defer s.Close()
	return retry(20, func() error { return m.fork(ctx, info, s, name) })
}

// retry runs a transaction again after a serialization failure, which leaves no effect.
func retry(attempts int, transaction func() error) (err error) {
	for range attempts {
		if err = transaction(); types.CodeOf(err) != "40001" {
			break
		}
	}
	return err
}

// fork holds the branch point by a pin until the branch's catalog row does. Dropping the pin takes
// every shard's catalog lock, so each has applied that row by then.
func (m *Manager) fork(ctx context.Context, info *session.Info, s *session.Local, name string) error {
	pin, err := m.Pins.Create(ctx, info, history.Pin{Name: "branch_" + strings.ToLower(rand.Text()), Kind: history.Point, Temporary: true})
	if err != nil {
		return err
	}
	defer func() {
		if m.Pins.Drop(ctx, info, pin.Name) != nil {
			m.Pins.Release(info, pin.Name)
		}
	}()
	// Reading a window resolves what has committed up to its end. Inherited reads skip intents.
	if _, err := feed.Marks(ctx, m.Pins.Source()); err != nil {
		return err
	}
	return s.Exec(ctx, catalogcopy.Request{Stage: catalogcopy.Fork, Database: name, At: uint64(pin.At), Fingerprints: true}.Statement())
}

// Rows returns the view helios.branches.
func Rows(cat *catalog.Catalog) (rows []types.Row) {
	for _, d := range cat.Databases() {
		if d.Branch == nil {
			continue
		}
		parent, _ := cat.DatabaseByOID(d.Branch.Parent)
		since := types.Null
		if d.Branch.At != 0 {
			since = types.FromTime(time.UnixMilli(hlc.Timestamp(d.Branch.At).Millis()))
		}
		rows = append(rows, types.Row{types.Text(d.Name), types.Text(parent.Name), since, types.Int(int64(len(d.Branch.Definitions)))})
	}
	return rows
}
