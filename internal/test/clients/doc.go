// Package clients runs real PostgreSQL clients against Helios, each through a day of
// work: a schema, rows, transactions, errors, prepared and binary statements, batches,
// cursors, COPY, cancel, metadata, nearest neighbours. Each client prints what it sees;
// testdata/NAME.out is what it printed when it last ran against PostgreSQL 15, and a router
// over three shards and a standalone server must make it print the same.
//
// The Python clients are NAME_day.py, psql is psql_day.sh, JDBC is JdbcDay.java,
// the Go clients are a module of their own in golang.
//
// The script install puts the drivers that requirements.txt, package.json and pom.xml pin into
// bin/clients. It needs Python 3.15, Node.js 26, Java 25 and Maven 3.10. psql, pgbench and
// sysbench are the system's.
//
// The tests carry the build tag e2e: "make clients" runs the script and them. HELIOS names
// the binary to test (else one is built). A client that is not installed is
// skipped, or fails when HELIOS_CLIENTS=all. With HELIOS_POSTGRES, the connection string of a
// PostgreSQL 15, the same programs run there, too, and -rewrite records anew:
//
//	HELIOS_POSTGRES='host=… user=postgres' go test -tags e2e ./internal/test/clients -rewrite
//
// HELIOS_PGVECTOR_PYTHON names a folder with the source of pgvector-python, whose own tests then
// run too. They need more packages:
//
//	bin/clients/python/bin/pip install pytest pytest-asyncio psycopg-pool numpy scipy
package clients
