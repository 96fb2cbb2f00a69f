// Package difftest runs a corpus of statements against a shard alone, against a router
// over three shards, and against PostgreSQL, and compares what they answer: column names
// and types, rows, command tags, SQLSTATEs.
//
// The corpus is testdata/*.sql, a script for each area. PostgreSQL's answers stand beside
// it in *.out, so that the comparison needs no PostgreSQL:
//
//	go test ./internal/test/difftest                                 compare with the record
//	go test -run TestCorpus/joins -v ./internal/test/difftest        one script, with all differences
//	go test -run TestCorpus ./internal/test/difftest -strategy auto  with the cluster's tables in a group
//	HELIOS_POSTGRES="host=… user=…" go test ./internal/test/difftest      ask PostgreSQL anew, too: a quarter, or all with HELIOS_LONG=1
//	HELIOS_POSTGRES="host=… user=…" go test ./internal/test/difftest -rewrite    and write the record
//	go test ./internal/test/difftest -rewrite                        write Helios' own answers alone
//
// A script is SQL. What stands between two lines that end with a semicolon is sent as one
// simple query. It runs in a schema of its own that is the search path; roles, databases
// and other global things are its own to drop. COPY … FROM STDIN is followed by its data and
// a line "\.". Rows are compared as a set unless the text has an ORDER BY. Errors are
// compared by SQLSTATE; their text is recorded to be read. Lines that begin with "--@" tell
// how the next statement is run:
//
//	--@ session b         from here on in session b (the first is a)
//	--@ session c in shop the same, connected to database shop with its usual search path
//	--@ start             begin it and go on; it will wait for another session
//	--@ finish b          the answer of what was begun in session b
//	--@ binary            by the extended protocol, results in binary (shown in hexadecimal)
//	--@ params 1 | x | \N with these parameters, as text and of no stated type
//	--@ describe          parameter types and columns only, without running it
//	--@ unordered         compare its rows as a set, in spite of an ORDER BY
//	--@ differs: why      Helios answers otherwise than PostgreSQL, for this reason
//	--@ differs shard: …, --@ differs cluster: …    so does one of the two alone
//	--@ extension vector  at the head: the script needs it, and has its schema in the path
//
// PostgreSQL must have lc_collate C and lc_ctype C.UTF-8, as Helios has. One that does not
// have the extension a script needs is not asked; the record is compared. A statement that
// the cluster refuses with 0A000 counts as not answered. The head of the
// record keeps how many were answered; the test fails when there are fewer, and when a
// statement that is marked as different is so no more, or in another way: below PostgreSQL's
// answer to it stands Helios' own.
//
// TestApplicationQueries generates the queries of an application, and compares answers and rows read.
//
// TestWrites generates schemas and writes. After each statement it compares the answer, all tables and the
// log of the triggers between a cluster and PostgreSQL, or a shard without HELIOS_POSTGRES. It shrinks a failure:
//
//	go test -run TestWrites ./internal/test/difftest -first-schema 100 -schemas 30
//
// TestDependents generates each combination of an object, a stored expression that names it, and a DROP or
// RENAME, and compares with testdata/generated, which -rewrite records. It dumps and backs up a sample.
//
// TestDump runs pg_dump and restores into Helios and, with HELIOS_POSTGRES, through PostgreSQL:
// the scripts in testdata/dump, the demo, and a sample of the corpus (all of it with HELIOS_LONG=1).
package difftest
