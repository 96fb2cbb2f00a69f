package router

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// catalogReader reads the catalog from nodes incrementally. It remembers the last catalog of each of a few
// nodes, and fetches only the rows that have changed since. The caller must hold catalogs.loading.
type catalogReader struct {
	known []knownCatalog // the most recent last
}

// knownCatalog is a cached catalog that is at least as new as what a node had at the given revision.
type knownCatalog struct {
	revision catalog.Revision
	cat      *catalog.Catalog
}

// nodesKnown bounds catalogReader.known. A router reads from one primary, a proxy from each node
// of its shard in turn.
var nodesKnown = threshold.Of("router.nodesKnown", 4, 1, 2)

// read returns the catalog of the node at the other end of c.
func (r *catalogReader) read(ctx context.Context, c *remote.Conn) (cat *catalog.Catalog, err error) {
	delta, err := r.changes(ctx, c)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(r.known, func(k knownCatalog) bool { return k.revision == delta.From }); i >= 0 {
		if cat = r.known[i].cat; delta.From != delta.To || cat.Version() != delta.Version {
			cat, _ = cat.Apply(delta.Version, delta.Rows) // nil after an error, which readWhole meets again if it lasts
		}
		r.known = slices.Delete(r.known, i, i+1)
	}
	if cat == nil {
		// These rows may be newer than delta.To. The next delta then repeats some, which is harmless.
		if cat, err = readWhole(ctx, c); err != nil {
			return nil, err
		}
	}
	if delta.To != 0 {
		r.known = append(slices.Delete(r.known, 0, max(0, len(r.known)+1-nodesKnown)), knownCatalog{delta.To, cat})
	}
	return cat, nil
}

// changes asks a node for the catalog rows that have changed since one of the known revisions.
func (r *catalogReader) changes(ctx context.Context, c *remote.Conn) (delta catalog.Delta, err error) {
	revisions := make([]catalog.Revision, len(r.known))
	for i, k := range r.known {
		revisions[i] = k.revision
	}
	list, err := json.Marshal(revisions)
	if err != nil {
		return delta, err
	}
	rows, err := queryOn(ctx, c, remote.Statement{SQL: shardproto.CatalogChanges, Params: []remote.Param{textParam(string(list))}})
	if err != nil || len(rows) == 0 {
		return delta, err
	}
	err = json.Unmarshal(rows[len(rows)-1][0], &delta)
	return delta, err
}

// readWhole loads a node's complete catalog, and retries if it changes during the read.
func readWhole(ctx context.Context, c *remote.Conn) (*catalog.Catalog, error) {
	for range 10 {
		version, rows, err := readCatalog(ctx, c)
		if errors.Is(err, errChanged) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return catalog.Stored{Version: version, Rows: rows}.Load()
	}
	return nil, types.Errorf("57P03", "the catalog changes too often to be read")
}
