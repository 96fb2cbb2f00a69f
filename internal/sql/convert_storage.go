package sql

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/heliosdb/helios/types"
)

// Clauses about PostgreSQL's physical storage are checked here and left out of the tree. Helios
// accepts the defaults, which pgAdmin and pg_dump spell out.

// checkStorage refuses any tablespace but pg_default and any table access method but heap.
func checkStorage(tablespace, method string) {
	switch tablespace {
	case "", "pg_default":
	case "pg_global":
		panic(failure{err: types.Errorf("22023", "only shared relations can be placed in pg_global tablespace")})
	default:
		panic(failure{err: types.Errorf("42704", "tablespace %q does not exist", tablespace).
			WithHint("The only tablespace is pg_default. Restore dumps with --no-tablespaces.")})
	}
	if method != "" && method != "heap" {
		unsupported("table access method " + QuoteIdent(method))
	}
}

// checkColumnStorage accepts PostgreSQL's compression methods, which change no result.
func checkColumnStorage(x *pg.ColumnDef) {
	if x.StorageName != "" {
		unsupported("STORAGE of a column")
	}
	switch x.Compression {
	case "", "default", "pglz", "lz4":
	default:
		panic(failure{err: types.Errorf("22023", "invalid compression method %q", x.Compression)})
	}
}

// storageCommand names a command of ALTER TABLE that has no tree.
func storageCommand(x *pg.AlterTableCmd) string {
	switch x.Subtype {
	case pg.AlterTableType_AT_SetTableSpace:
		checkStorage(x.Name, "")
		return "SET TABLESPACE"
	case pg.AlterTableType_AT_SetAccessMethod:
		checkStorage("", x.Name)
		return "SET ACCESS METHOD"
	case pg.AlterTableType_AT_DropOids:
		return "SET WITHOUT OIDS"
	}
	return alterWhat(x.Subtype)
}
