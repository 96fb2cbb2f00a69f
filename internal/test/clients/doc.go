// Package clients runs real PostgreSQL clients against Helios, each through a day of
// work: a schema, rows, transactions, errors, prepared and binary statements, batches,
// cursors, COPY, cancel, metadata, nearest neighbours. Each client prints what it sees;
// testdata/NAME.out is what it printed when it last ran against PostgreSQL 15, and a router
// over three shards and a standalone server must make it print the same.
//
// The Python clients are NAME_day.py, psql is psql_day.sh, JDBC is JdbcDay.java,
// the Go clients are a module of their own in golang.
//
// The tests carry the build tag e2e: "make e2e" runs them. HELIOS names
// the binary to test (else one is built). A client whose package is not installed is
// skipped, or fails when HELIOS_CLIENTS=all. With HELIOS_POSTGRES, the connection string of a
// PostgreSQL 15, the same programs run there, too, and -rewrite records anew:
//
//	HELIOS_POSTGRES='host=… user=postgres' go test -tags e2e ./internal/test/clients -rewrite
//
// HELIOS_PGVECTOR_PYTHON names a folder with the source of pgvector-python, whose own tests then
// run too. They need python3-pytest, python3-pytest-asyncio and python3-psycopg-pool.
package clients
