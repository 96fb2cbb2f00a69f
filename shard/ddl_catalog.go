package shard

import (
	"context"
	"encoding/json"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// loadCatalog loads the catalog as of ts into the cache, after a write to its rows. It registers new branches with
// the store, clears the compiled tables and, where the change requires it, starts a flush of the store and wakes
// the maintenance of vector indexes. mu must be held.
func (s *Shard) loadCatalog(ts hlc.Timestamp, written catalogcache.Write) error {
	return s.catalogs.LoadLocked(ts, written, func(c catalogcache.Change) error {
		if err := openBranches(s, c.Old, c.New, c.Reloaded); err != nil {
			return err
		}
		s.tables.Clear() // drop the compiled forms of replaced relations and of drafts
		if c.Flush {
			s.threads.Go(s.flushCatalog)
		}
		if c.Vectors {
			s.vectors.Wake()
		}
		return nil
	})
}

// Catalog returns the newest applied catalog, or nil before the shard is bootstrapped.
func (s *Shard) Catalog() *catalog.Catalog { return s.catalogs.Newest() }

// WaitCatalog waits until the shard has a catalog, and returns it.
func (s *Shard) WaitCatalog(ctx context.Context) (*catalog.Catalog, error) {
	err := s.pipeline.Wait(ctx, func() (bool, error) { return s.catalogs.NewestLocked() != nil, nil })
	return s.Catalog(), err
}

// catalogChanges implements helios.catalog_changes(revisions). It returns the catalog.Delta from one of the
// caller's known revisions to the newest catalog. Argument and result are JSON.
func (e *Engine) catalogChanges(_ context.Context, _ *conn, args []types.Value) (types.Value, error) {
	var known []catalog.Revision
	if err := json.Unmarshal([]byte(args[0].AsText()), &known); err != nil {
		return types.Null, types.Errorf("22023", "helios.catalog_changes takes a JSON array of revisions: %w", err)
	}
	delta, err := e.Catalog().Changes(known)
	if err != nil {
		return types.Null, err
	}
	text, err := json.Marshal(delta)
	return types.Text(string(text)), err
}
