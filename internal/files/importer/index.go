package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// indexKey returns a vector column with its operator class, as pg_get_indexdef prints them.
func (t *table) indexKey(name, metric string) (string, error) {
	c, vectors := t.find(name), t.vectors()
	if name == "" && len(vectors) == 1 {
		c = vectors[0]
	}
	switch {
	case len(vectors) == 0:
		return "", fmt.Errorf("--index: table %s has no vector column; for a new table, name one by --vector-column or --type", t.name)
	case c == nil || !types.IsVector(c.typ.OID):
		return "", fmt.Errorf("--index: pass --vector-column with one of the vector columns of table %s, such as %s", t.name, vectors[0].name)
	case c.typ.Mod < 0:
		return "", fmt.Errorf("--index: column %s has no fixed number of dimensions", c.name)
	}
	return fmt.Sprintf("(%s %s_%s_ops)", sql.QuoteIdent(c.name), types.Lookup(c.typ.OID).Name, metric), nil
}

func (t *table) indexStatement(name, metric string) (string, error) {
	key, err := t.indexKey(name, metric)
	return fmt.Sprintf("CREATE INDEX ON %s USING hnsw %s", t.name, key), err
}

type index struct {
	OID         int64
	Name        string
	Partitioned bool
}

var errNoIndex = errors.New("the index was dropped while it was being built")

// existingIndex finds an index like the wanted one, which an interrupted run may have created.
func (im *Import) existingIndex(ctx context.Context, c *pgclient.Conn) (index, error) {
	key, err := im.table.indexKey(im.options.Read.Vector, im.options.Index)
	if err != nil {
		return index{}, err
	}
	found, err := pgclient.Rows[index](ctx, c, `SELECT c.oid::int8, relname::text, relkind::text = 'I'
		FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid
		WHERE indrelid = $1::int8::oid AND indpred IS NULL AND pg_catalog.strpos(pg_catalog.pg_get_indexdef(indexrelid), $2::text) > 0`, im.table.oid, key)
	if err != nil || len(found) == 0 {
		return index{}, cmp.Or(err, errNoIndex)
	}
	return found[0], nil
}

// indexListedWithin bounds the wait for an index to appear beside those of the same name in other databases.
const indexListedWithin = 5 * time.Second

// startIndex creates the index, or has a branch build the one that it has inherited. If it does either,
// it returns how many rows helios.vector_indexes had for each name before: the view lists the indexes
// of all databases, and does not tell them apart.
func (im *Import) startIndex(ctx context.Context, c *pgclient.Conn) (others map[string]int64, err error) {
	statement := im.CreateIndex
	if x, err := im.existingIndex(ctx, c); err == nil {
		branch, err := pgclient.Value[bool](ctx, c, "SELECT EXISTS (SELECT FROM helios.branches WHERE branch = current_database()::text)")
		if err != nil || !branch {
			return nil, err
		}
		statement = fmt.Sprint("REINDEX INDEX ", tableName{im.table.name.schema, x.Name}) // which leaves a built index as it is
	} else if !errors.Is(err, errNoIndex) {
		return nil, err
	}
	names, err := pgclient.Values[string](ctx, c, "SELECT index_name FROM helios.vector_indexes")
	if err != nil {
		return nil, err
	}
	others = map[string]int64{}
	for _, name := range names {
		others[name]++
	}
	return others, c.Run(ctx, statement)
}

// buildIndex returns when the index is ready on every shard. The index of a partitioned table is ready
// when those of all its partitions are.
func (im *Import) buildIndex(ctx context.Context, result Result) error {
	c, err := im.options.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	others, err := im.startIndex(ctx, c)
	if err != nil {
		return err
	}
	for start := time.Now(); ; {
		if time.Since(start) > indexListedWithin {
			others = nil
		}
		root, err := im.existingIndex(ctx, c)
		if err != nil {
			return err
		}
		at := Progress{Result: result, Indexing: true}
		ready, err := indexReady(ctx, c, root, others, &at)
		if err != nil || ready {
			return err
		}
		im.options.Progress(at)
		if err := retry.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// indexReady also sets the rows of the running backfills in at. A shard lists an index only once it
// has begun to build it, and a standalone server lists no shard with slots.
func indexReady(ctx context.Context, c *pgclient.Conn, x index, others map[string]int64, at *Progress) (ready bool, err error) {
	if x.Partitioned {
		parts, err := pgclient.Rows[index](ctx, c, `SELECT c.oid::int8, relname::text, relkind::text = 'I'
			FROM pg_catalog.pg_inherits JOIN pg_catalog.pg_class c ON c.oid = inhrelid WHERE inhparent = $1::int8::oid`, x.OID)
		for _, part := range parts {
			if ready, err := indexReady(ctx, c, part, others, at); !ready {
				return false, err
			}
		}
		return err == nil, err
	}
	var backfills int64
	err = c.QueryRow(ctx, `SELECT count(*), coalesce(sum(tuples_done), 0)::int8, coalesce(sum(tuples_total), 0)::int8
		FROM pg_catalog.pg_stat_progress_create_index WHERE index_relid = $1::int8::oid`, x.OID).Scan(&backfills, &at.Done, &at.Total)
	if err != nil || backfills > 0 {
		return false, err
	}
	return pgclient.Value[bool](ctx, c, `SELECT coalesce(bool_and(state = 'ready')
			AND least(count(DISTINCT shard), count(*) - $2::int8) >= (SELECT greatest(1, count(*)) FROM helios.shards WHERE slots > 0 OR cells > 0), false)
		FROM helios.vector_indexes WHERE index_name = $1::text`, x.Name, others[x.Name])
}
