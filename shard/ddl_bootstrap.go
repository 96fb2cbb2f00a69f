package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/pgcatalog"
	"github.com/heliosdb/helios/wal"
)

// routerRoleOID is the OID of RouterRole in every catalog.
const routerRoleOID = 16390

// bootTime is the version of every initial catalog, so that shards that are bootstrapped separately agree.
const bootTime = hlc.Timestamp(1)

// withVirtual returns the catalog with the virtual relations added: pg_catalog, the shard's and the node's.
func (s *Shard) withVirtual(c *catalog.Catalog) *catalog.Catalog {
	return c.WithVirtual(slices.Concat(pgcatalog.Relations(), ownRelations(), s.opts.Relations))
}

// Bootstrap logs the initial catalog on a primary that has none: the database, one superuser and the routers'
// role. The same arguments yield the same catalog on every shard. verifier is the superuser's SCRAM-SHA-256
// verifier, and oneShard says that the cluster starts with one shard.
func (s *Shard) Bootstrap(ctx context.Context, database, superuser, verifier string, oneShard bool) error {
	if s.Catalog() != nil {
		return nil
	}
	first, _, err := catalog.Bootstrap(database, superuser, verifier)
	if err != nil {
		return err
	}
	edit := catalog.NewEdit(first)
	edit.SetOneShard(oneShard)
	edit.PutRole(&catalog.Role{OID: routerRoleOID, Name: RouterRole, Superuser: true, Login: true, ConnLimit: -1})
	rows, err := edit.Catalog().Rows()
	if err != nil {
		return err
	}
	var b storage.Batch
	for _, c := range rows {
		b.PutVersion(storage.Version{Key: append([]byte{tablecodec.CatalogTag}, c.Key...), Value: c.Value, Time: bootTime, WriteTime: bootTime})
	}
	b.PutVersion(storage.Version{Key: catalogcache.MarkKey, Time: bootTime, WriteTime: bootTime})
	_, err = s.pipeline.Log(ctx, wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}
