package node

import (
	"fmt"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// connectorQueries use the catalogs, functions and constructs of the queries with which Debezium
// 3's PostgreSQL connector starts, narrowed to answers that two servers share.
var connectorQueries = []string{
	"SELECT current_setting('wal_level')",
	`SELECT (rolcanlogin, rolreplication, array_position(ARRAY(SELECT g.rolname FROM pg_auth_members JOIN pg_roles g ON g.oid = roleid
		WHERE member = me.oid), 'absent')::bool IS TRUE) FROM pg_roles me WHERE rolname = current_user AND pg_has_role(current_user, oid, 'member')`,
	"SELECT (plugin, active, confirmed_flush_lsn >= restart_lsn) FROM pg_replication_slots WHERE slot_name = 'cdc' AND database = current_database()",
	"SELECT CASE pg_is_in_recovery() WHEN 't' THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END > '0/0'",
	"SELECT CASE pg_is_in_recovery() WHEN 't' THEN '0'::xid8 ELSE pg_current_xact_id() END > '0'",
	"SELECT (count(1), bool_and(puballtables)) FROM pg_publication JOIN pg_publication_tables USING (pubname)",
	"SELECT relreplident FROM pg_class c LEFT JOIN pg_namespace n ON relnamespace = n.oid WHERE nspname = 'public' AND relname = 'watched'",
	"SELECT count(split_part(indexrelid::regclass::text, '.', 2)) FROM pg_index WHERE indisreplident",
	"SELECT array_agg((attname, atttypmod)) FROM pg_attribute WHERE attrelid = 'watched'::regclass AND attnum > 0 AND attstorage IN ('x', 'e', 'm')",
	`SELECT (typelem, typbasetype, typtypmod, typcategory, e.values) FROM pg_type t LEFT JOIN
		(SELECT enumtypid AS id, array_agg(enumlabel ORDER BY enumsortorder) AS values FROM pg_enum GROUP BY id) e ON t.oid = e.id WHERE typname = 'mood'`,
	`SELECT DISTINCT ON (typname) (typinput = 'array_in'::regproc, typtype, place) FROM pg_type JOIN pg_namespace n ON n.oid = typnamespace
		LEFT JOIN generate_series(1, array_upper(current_schemas(false), 1)) place ON nspname = (current_schemas(false))[place]
		WHERE typname = '_mood' ORDER BY typname, place`,
	"SELECT count(*) FROM watched",
}

// startConnector takes Debezium's steps from its publication over the slot's snapshot to the first
// streamed commit, and returns what it learns.
func startConnector(t *testing.T, conn *pgx.Conn) (answers []string) {
	config := conn.Config()
	config.RuntimeParams["replication"], config.DefaultQueryExecMode = "database", pgx.QueryExecModeSimpleProtocol
	sender, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close(t.Context())
	mustExec(t, conn, "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE watched (id int PRIMARY KEY, x varchar(9), m mood); INSERT INTO watched VALUES (1)")
	mustExec(t, sender, "BEGIN; SET statement_timeout = 90000; CREATE PUBLICATION cdc FOR ALL TABLES; SET statement_timeout = '0'; COMMIT")
	var lsn pglogrepl.LSN
	var snapshot string
	if err := sender.QueryRow(t.Context(), `CREATE_REPLICATION_SLOT "cdc"  LOGICAL pgoutput `).Scan(nil, &lsn, &snapshot, nil); err != nil {
		t.Fatal(err)
	}
	mustExec(t, conn, "INSERT INTO watched VALUES (2), (3)")
	mustExec(t, conn, "BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '"+snapshot+"'; LOCK watched IN ACCESS SHARE MODE")
	for _, query := range connectorQueries {
		answers = append(answers, textOf(t, conn, query))
	}
	mustExec(t, conn, "COMMIT")
	mustExec(t, sender, "IDENTIFY_SYSTEM")
	mustExec(t, sender, fmt.Sprintf("SELECT pg_replication_slot_advance('cdc', '%s')", lsn))
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{`"proto_version" '1'`, `"publication_names" 'cdc'`, `"messages" 'true'`}}
	if err := pglogrepl.StartReplication(t.Context(), sender.PgConn(), `"cdc"`, lsn, options); err != nil {
		t.Fatal(err)
	}
	const headerBytes = 25
	for kind := ""; kind != "C"; {
		message, err := sender.PgConn().ReceiveMessage(t.Context())
		if data, ok := message.(*pgproto3.CopyData); !ok {
			t.Fatalf("received %v, %v", message, err)
		} else if data.Data[0] == pglogrepl.XLogDataByteID {
			kind = string(data.Data[headerBytes])
			answers = append(answers, kind)
		}
	}
	return answers
}

// TestConnectorGetsNoRewrite: the option "messages", which Debezium always passes, brings neither Helios's own
// messages nor the old rows of a table whose column has changed its type.
func TestConnectorGetsNoRewrite(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, "CREATE TABLE payment (id serial PRIMARY KEY, cents int); INSERT INTO payment (cents) VALUES (1), (2); CREATE PUBLICATION cdc FOR TABLE payment")
	mustExec(t, conn, "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')")
	mustExec(t, conn, "ALTER TABLE payment ALTER cents TYPE bigint")
	mustExec(t, conn, "INSERT INTO payment VALUES (3, 3)")
	const kinds = `SELECT string_agg(kind, '') FILTER (WHERE kind <> 'M') || bool_or(kind = 'M') FROM (SELECT chr(get_byte(data, 0)) AS kind
		FROM pg_logical_slot_peek_binary_changes('cdc', NULL, NULL, 'proto_version', '1', 'publication_names', 'cdc', '%s', 'true')) m
		WHERE kind IN ('I', 'T', 'M')`
	wantText(t, conn, fmt.Sprintf(kinds, "messages"), "Ifalse")
	wantText(t, conn, fmt.Sprintf(kinds, "helios_definitions"), "TIIItrue")
	mustExec(t, conn, "SET search_path = pg_catalog; SET row_security = off; SET check_function_bodies = off")
	mustExec(t, conn, "SELECT pg_logical_emit_message(true, 'outbox', '')")
	wantText(t, conn, fmt.Sprintf(kinds, "messages"), "Itrue")
}
