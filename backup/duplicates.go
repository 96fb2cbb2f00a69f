package backup

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// Rows can share the key of a unique index with an expression or a predicate, whose rules may have changed since they
// were written. A restore that meets such rows drops the index in the target, and goes on. The target is the only
// record of that, so a later run continues in the same way.

// violatedIndex finds the index $1 if it has an expression or a predicate, or the partitioned index that it belongs to.
const violatedIndex = `WITH RECURSIVE up(oid, depth) AS (
		SELECT indexrelid, 0 FROM pg_catalog.pg_index
		WHERE indexrelid = pg_catalog.to_regclass($1) AND (indexprs IS NOT NULL OR indpred IS NOT NULL)
		UNION ALL SELECT inhparent, depth + 1 FROM pg_catalog.pg_inherits JOIN up ON inhrelid = up.oid)
	SELECT nspname::text, relname::text, pg_catalog.pg_get_indexdef(c.oid)
	FROM up JOIN pg_catalog.pg_class c ON c.oid = up.oid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	ORDER BY depth DESC LIMIT 1`

// anywayLoad is a load that is repeated without each such index that refuses a row.
type anywayLoad struct {
	*restorer
	load func() error // it skips what it has committed before
	// onTarget runs statements in the database that is loaded.
	onTarget func(context.Context, task) error
	schema   string // in which the tables end, if they are loaded in another one
}

func (l anywayLoad) run(ctx context.Context) error {
	for before := l.result; ; l.result = before {
		failure := l.load()
		refusal, ok := errors.AsType[*pgconn.PgError](failure)
		if !ok || refusal.Code != "23505" {
			return failure
		}
		err := l.onTarget(ctx, func(ctx context.Context, conn *pgx.Conn) error { return l.dropIndex(ctx, conn, refusal) })
		if errors.Is(err, pgx.ErrNoRows) {
			return failure
		}
		if err != nil {
			return errors.Join(failure, err)
		}
	}
}

// dropIndex returns pgx.ErrNoRows if the refusal is that of a plain key.
func (l anywayLoad) dropIndex(ctx context.Context, conn *pgx.Conn, refusal *pgconn.PgError) error {
	var schema, name, definition string
	err := conn.QueryRow(ctx, violatedIndex, qualified(refusal.SchemaName, refusal.ConstraintName)).Scan(&schema, &name, &definition)
	if err != nil {
		return err
	}
	definition = strings.Replace(definition, " ON ONLY ", " ON ", 1)
	if l.schema != "" {
		definition = strings.Replace(definition, " ON "+schema+".", " ON "+sql.QuoteIdent(l.schema)+".", 1)
	}
	l.notice("rows share a key of the unique index %q: %s After changing them, run: %s", name, refusal.Detail, definition)
	_, err = conn.Exec(ctx, "DROP INDEX "+qualified(schema, name))
	return err
}

// finishImport completes the definitions, apart from the indexes that this or an earlier run has dropped.
func (r *restorer) finishImport(ctx context.Context, conn *pgx.Conn, request catalogcopy.Request) error {
	dropped := map[types.OID]bool{}
	for _, rel := range request.Objects.Relations {
		for _, x := range rel.Indexes {
			if !isComputedKey(x) {
				continue
			}
			var missing bool
			err := conn.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NULL", qualified(rel.Schema, x.Name)).Scan(&missing)
			if err != nil {
				return err
			}
			if missing {
				dropped[x.OID] = true
				r.notice("in database %q, the unique index %q of table %s is left out, because rows share a key",
					request.Database, x.Name, qualified(rel.Schema, rel.Name))
			}
		}
		rel.Indexes = slices.DeleteFunc(rel.Indexes, func(x *catalog.Index) bool { return dropped[x.OID] })
	}
	return runStage(ctx, conn, catalogcopy.Finish, request)
}

func isComputedKey(x *catalog.Index) bool {
	_, plain := x.Columns()
	return x.Unique && (!plain || x.Where != "")
}
