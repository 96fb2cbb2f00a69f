// Package region manages multi-primary regions over SQL connections. The servers replicate by
// themselves; package conflict has the rules by which they merge.
package region

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// Coordinator changes and inspects the set of regions. It is for one goroutine.
type Coordinator struct {
	Conn *pgx.Conn // a superuser's, to any region; it remains the caller's
}

// Region is a row of helios.regions.
type Region struct {
	Name     string
	Endpoint string // comma-separated if it has several routers
	Trunk    bool
	Local    bool          // the connection is to this region
	State    string        // joining, copying, active or unreachable
	Lag      time.Duration // the age of the oldest local commit that it has not applied
}

// Comparison is one region's table against the trunk's.
type Comparison struct {
	Region, Table string
	Rows          int64
	Result        string // equal, different, or changing if concurrent writes prevent a verdict
}

// List returns the regions in the order of their precedence.
func (c Coordinator) List(ctx context.Context) ([]Region, error) {
	rows, _ := c.Conn.Query(ctx, // CollectRows reports the error
		"SELECT region, endpoint, role = 'trunk', is_local, state, lag_ms * interval '1 millisecond' FROM helios.regions ORDER BY number")
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Region])
}

// Add has the empty region at an endpoint, its --ha-bind address, copy the database and join.
func (c Coordinator) Add(ctx context.Context, name, endpoint string) error {
	_, err := c.Conn.Exec(ctx, "CALL helios.add_region($1, $2)", name, endpoint)
	return err
}

// Remove takes a region out once its writes are merged. With force it gives up those that cannot be.
func (c Coordinator) Remove(ctx context.Context, name string, force bool) error {
	_, err := c.Conn.Exec(ctx, "CALL helios.remove_region($1, $2)", name, force)
	return err
}

// Promote makes the connection's region the trunk.
func (c Coordinator) Promote(ctx context.Context) error {
	_, err := c.Conn.Exec(ctx, "CALL helios.promote_region()")
	return err
}

// Sync waits until every region has applied what any has committed so far. It fails if one is unreachable.
func (c Coordinator) Sync(ctx context.Context) error {
	_, err := c.Conn.Exec(ctx, "CALL helios.sync_regions()")
	return err
}

// Verify compares all tables of all regions.
func (c Coordinator) Verify(ctx context.Context) ([]Comparison, error) {
	rows, _ := c.Conn.Query(ctx, "SELECT region, table_name, rows, result FROM helios.verify_regions()") // CollectRows reports the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[Comparison])
}
