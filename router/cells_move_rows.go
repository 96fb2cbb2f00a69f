package router

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
)

// relocate deletes locked rows and inserts them in the cells where they belong, for a cluster whose protocol
// version has no sorted runs. They keep their write times, also in the table's shadow.
func relocate(ctx context.Context, s *statement, rel *catalog.Relation, changes []exec.Change, written []hlc.Timestamp) error {
	c, err := newChangeBatch(ctx, s, rel, changes, nil)
	if err != nil {
		return err
	}
	if _, err := c.apply(ctx); err != nil {
		return err
	}
	w := s.newBatch()
	addWriteTimes(w, rel, c.fresh, written)
	if err := w.run(ctx, false); err != nil || rel.Placement.Shadow == 0 {
		return err
	}
	return s.writeShadow(ctx, rel, nil, placedRows(c.fresh), written...)
}
