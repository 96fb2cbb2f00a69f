package region

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/conflict"
)

// SyncManager describes a group of regions, and makes running servers form it. The zero value has no regions.
type SyncManager struct {
	regions  []Region
	strategy conflict.Strategy
}

// AddRegion returns a manager with one more region. endpoint is its --ha-bind address.
func (m SyncManager) AddRegion(name, endpoint string) SyncManager {
	m.regions = append(slices.Clip(m.regions), Region{Name: name, Endpoint: endpoint})
	return m
}

// ConflictResolution returns a manager with a strategy for the tables that name none.
func (m SyncManager) ConflictResolution(s conflict.Strategy) SyncManager {
	m.strategy = s
	return m
}

// Start adds the regions to the group of a superuser's connection, and returns once all have the same
// rows. Regions that are not members yet must be empty. It may be repeated.
func (m SyncManager) Start(ctx context.Context, conn *pgx.Conn) error {
	c := Coordinator{conn}
	if m.strategy != "" {
		if _, err := conn.Exec(ctx, "CALL helios.set_conflict_strategy($1)", string(m.strategy)); err != nil {
			return err
		}
	}
	for _, r := range m.regions {
		if err := c.Add(ctx, r.Name, r.Endpoint); err != nil {
			return fmt.Errorf("add region %q: %w", r.Name, err)
		}
	}
	return c.Sync(ctx)
}
