package node

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
)

// readEvents takes the changes of the slot s, as a line for each message of pgoutput. It smooths the two differences
// that the manual names: an update of the first column, which is the key, is a delete and an insert, and the lines
// between the messages "{" and "}" have no order.
func readEvents(t *testing.T, conn *pgx.Conn, options string) (lines []string) {
	t.Helper()
	rows, _ := conn.Query(t.Context(), "SELECT data FROM pg_logical_slot_get_binary_changes('s', NULL, NULL, "+
		"'proto_version', '1', 'publication_names', 'p', 'messages', 'true'"+options+")")
	messages, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
	if err != nil {
		t.Fatal(err)
	}
	names, unordered := map[uint32]string{}, 0
	add := func(op string, table uint32, tuples ...*pglogrepl.TupleData) {
		line := op + " " + names[table]
		for _, tuple := range slices.DeleteFunc(tuples, func(x *pglogrepl.TupleData) bool { return x == nil }) {
			for i, c := range tuple.Columns {
				line += string(" ,"[min(i, 1)]) + string(c.Data)
			}
		}
		lines = append(lines, line)
	}
	for _, data := range messages {
		parsed, err := pglogrepl.Parse(data)
		if err != nil {
			t.Fatal(err)
		}
		switch m := parsed.(type) {
		case *pglogrepl.RelationMessage:
			names[m.RelationID] = m.RelationName
		case *pglogrepl.InsertMessage:
			add("I", m.RelationID, m.Tuple)
		case *pglogrepl.DeleteMessage:
			add("D", m.RelationID, m.OldTuple)
		case *pglogrepl.UpdateMessage:
			if m.OldTuple == nil || slices.Equal(m.OldTuple.Columns[0].Data, m.NewTuple.Columns[0].Data) {
				add("U", m.RelationID, m.OldTuple, m.NewTuple)
			} else {
				add("D", m.RelationID, m.OldTuple)
				add("I", m.RelationID, m.NewTuple)
			}
		case *pglogrepl.TruncateMessage:
			add("T", m.RelationIDs[0])
		case *pglogrepl.LogicalDecodingMessage:
			if m.Prefix == "{" {
				unordered = len(lines)
			} else if m.Prefix == "}" {
				slices.Sort(lines[unordered:])
			} else {
				lines = append(lines, fmt.Sprintf("M %t %s %q", m.Transactional, m.Prefix, m.Content))
			}
		case *pglogrepl.CommitMessage:
			lines = append(lines, "C")
		}
	}
	return lines
}

func wantEvents(t *testing.T, conn *pgx.Conn, want string) {
	t.Helper()
	if got := strings.Join(readEvents(t, conn, ""), "; "); got != want {
		t.Errorf("the slot has\n%s\nwant\n%s", got, want)
	}
}

// eventTables has Helios's options between angle brackets.
const eventTables = `CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, n int); ALTER TABLE t REPLICA IDENTITY FULL;
	CREATE TABLE child (id int PRIMARY KEY, t int REFERENCES t ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE outbox (id text PRIMARY KEY, event text);
	CREATE TABLE mover (id int PRIMARY KEY, home int NOT NULL) <WITH (helios.shard_key = 'home')>;
	CREATE TABLE ranged (id int PRIMARY KEY, n int) <WITH (helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '4, 8')>;
	CREATE TABLE common (id int PRIMARY KEY, n int) <WITH (helios.strategy = 'reference')>;
	CREATE TABLE keyless (kind text, n int); ALTER TABLE keyless REPLICA IDENTITY FULL;
	CREATE TABLE watched (id int PRIMARY KEY, n int); CREATE TABLE private (id int PRIMARY KEY);
	CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO keyless VALUES (TG_WHEN || TG_OP, NEW.n); RETURN NEW; END $$;
	CREATE TRIGGER early BEFORE INSERT OR UPDATE ON watched FOR EACH ROW EXECUTE FUNCTION note();
	CREATE TRIGGER late AFTER INSERT OR UPDATE ON watched FOR EACH ROW EXECUTE FUNCTION note();
	CREATE FUNCTION send(key text, what text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO outbox VALUES (key, what); UPDATE outbox SET event = event || '!' WHERE id = key;
		DELETE FROM outbox WHERE id = key; END $$;
	CREATE PUBLICATION p FOR TABLE t, child, outbox, mover, ranged, common, keyless, watched`

// eventStatements are drawn with two small numbers :a and :b, and with :n, which is never the same. Those in braces
// change several rows in no particular order.
var eventStatements = []string{
	"INSERT INTO outbox VALUES (md5(':n'), 'placed'), (md5(':n.'), 'paid'), (md5(':n..'), 'shipped')",
	"INSERT INTO outbox SELECT md5(:n || '-' || g), g FROM generate_series(1, 1 + :a * :b) g",
	"INSERT INTO outbox VALUES (':n', 'gone'); DELETE FROM outbox WHERE id = ':n'",
	"{DELETE FROM outbox}",
	"SELECT send(':n', 'sent')",
	"INSERT INTO t VALUES (:a, :n, 0) ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
	"INSERT INTO t SELECT g, -:n * 100 - g, 0 FROM generate_series(:a + 3, :a, -1) g ON CONFLICT DO NOTHING",
	"{INSERT INTO t SELECT g, -:n * 100 - g, 0 FROM generate_series(:a, :a + 2) g ON CONFLICT (id) DO UPDATE SET u = excluded.u}",
	"UPDATE t SET n = n WHERE id = :a",
	"UPDATE t SET u = :n WHERE id = :a",
	"{UPDATE t SET n = n + 1 WHERE id % 3 = :b % 3}",
	"{DELETE FROM t WHERE id = :a; UPDATE t SET id = :a WHERE id = :b}",
	"INSERT INTO child SELECT :n, id FROM t WHERE id = :a",
	"{DELETE FROM t WHERE id IN (:a, :b)}",
	"INSERT INTO mover VALUES (:a, :b) ON CONFLICT DO NOTHING",
	"UPDATE mover SET home = :n WHERE id = :a",
	"{UPDATE mover SET home = home + 1}",
	"DELETE FROM mover WHERE id = :a",
	"INSERT INTO ranged VALUES (:a + 1, 0), (:a + 5, 0), (:a, 0) ON CONFLICT (id) DO UPDATE SET n = ranged.n + 1",
	"DELETE FROM ranged WHERE id = :a; UPDATE ranged SET id = :a WHERE id = :b",
	"INSERT INTO common VALUES (:a, 0) ON CONFLICT (id) DO UPDATE SET n = common.n + 1",
	"DELETE FROM common WHERE id = :a",
	"INSERT INTO watched VALUES (:n, :a), (-:n, :b); UPDATE watched SET n = :n WHERE id = :n",
	"{DELETE FROM keyless WHERE n = :a}",
	"INSERT INTO private VALUES (:n)",
	"SELECT pg_logical_emit_message(true, 'text', 'é :n')",
	`SELECT pg_logical_emit_message(true, '', bytea '\x00ff'), pg_logical_emit_message(true, 'empty', '')`,
	"SAVEPOINT s; SELECT pg_logical_emit_message(true, 'undone', ''); DELETE FROM t; SELECT send(':n', 'undone'); ROLLBACK TO s",
	"DO $$ BEGIN PERFORM send(':n', 'undone'); RAISE 'no'; EXCEPTION WHEN OTHERS THEN PERFORM send(':n', 'caught'); END $$",
}

// drawTransactions returns transactions of eventStatements. Some are rolled back, and some are one statement.
func drawTransactions(seed uint64, count int) (transactions []string) {
	rng, n := rand.New(rand.NewPCG(seed, 1)), 1000
	for range count {
		var statements []string
		for range 1 + rng.IntN(6) {
			n++
			statements = append(statements, strings.NewReplacer(":a", fmt.Sprint(rng.IntN(10)), ":b", fmt.Sprint(rng.IntN(10)), ":n", fmt.Sprint(n),
				"{", "SELECT pg_logical_emit_message(true, '{', ''); ", "}", "; SELECT pg_logical_emit_message(true, '}', '')",
			).Replace(eventStatements[rng.IntN(len(eventStatements))]))
		}
		text := strings.Join(statements, "; ")
		if len(statements) > 1 || strings.HasPrefix(text, "SAVEPOINT") {
			text = "BEGIN; " + text + []string{"; ROLLBACK", "; COMMIT"}[min(1, rng.IntN(8))]
		}
		transactions = append(transactions, text)
	}
	return transactions
}

// TestEventsMatchPostgres runs generated transactions on PostgreSQL and on Helios, and compares pgoutput's messages.
func TestEventsMatchPostgres(t *testing.T) {
	t.Parallel()
	transactions := drawTransactions(1, 150)
	stream := func(t *testing.T, conn *pgx.Conn, tables string) (each [][]string) {
		mustExec(t, conn, tables)
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
		for _, text := range transactions {
			mustExec(t, conn, text)
			each = append(each, readEvents(t, conn, ""))
		}
		return each
	}
	placed := strings.NewReplacer("<", "", ">", "").Replace(eventTables)
	plain := placementOptions.ReplaceAllString(eventTables, "")
	want := stream(t, startPostgres(t), plain)
	for name, tables := range map[string]string{"standalone": placed, "hash": placed, "auto": "SET helios.default_strategy = auto; " + plain} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPair(t)
			var conn *pgx.Conn
			if name == "standalone" {
				conn, tables = p.connect(p.alone()), plain
			} else {
				conn = p.sharded(3)
			}
			for i, got := range stream(t, conn, tables) {
				if !slices.Equal(got, want[i]) {
					t.Fatalf("%s\ngot  %q\nwant %q", transactions[i], got, want[i])
				}
			}
		})
	}
}

var placementOptions = regexp.MustCompile(`<WITH .*?>`)

func TestEventsAndMessages(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE private (id int PRIMARY KEY);
			CREATE PUBLICATION p FOR TABLE t; CREATE ROLE plain; GRANT ALL ON t TO plain`)
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput'), pg_create_logical_replication_slot('all', 'test_decoding')")
		mustExec(t, conn, "BEGIN; INSERT INTO private VALUES (2), (1), (3); DELETE FROM private WHERE id = 3; "+
			"SELECT pg_logical_emit_message(true, 'a', 'b'); COMMIT")
		wantText(t, conn, "SELECT string_agg(data, '; ') FROM pg_logical_slot_get_changes('all', NULL, NULL, 'include-xids', '0')",
			"BEGIN; table public.private: INSERT: id[integer]:1; table public.private: INSERT: id[integer]:2; "+
				"message: transactional: 1 prefix: a, sz: 1 content:b; COMMIT")
		wantText(t, conn, "SELECT count(*) FROM pg_logical_slot_get_binary_changes('s', NULL, NULL, 'proto_version', '1', 'publication_names', 'p')", "0")

		mustExec(t, conn, "BEGIN; INSERT INTO t VALUES (2, 0), (1, 0); SELECT pg_logical_emit_message(true, 'm', ''); PREPARE TRANSACTION 'x'")
		mustExec(t, conn, "COMMIT PREPARED 'x'")
		wantEvents(t, conn, `I t 2,0; I t 1,0; M true m ""; C`)
		for _, c := range [][2]string{
			{
				"INSERT INTO t VALUES (3, 0); UPDATE t SET n = 1 WHERE id = 3; TRUNCATE t; INSERT INTO t VALUES (5, 0), (4, 0); DELETE FROM t WHERE id = 5",
				"T t; I t 5,0; I t 4,0; D t 5,; C",
			},
			{"UPDATE t SET n = 1; UPDATE t SET n = 2; ALTER TABLE t ALTER n TYPE text", "U t 4,2; C"},
			{"SET LOCAL ROLE plain; SET TRANSACTION READ ONLY; SELECT pg_logical_emit_message(true, 'm', id::text) FROM t", `M true m "4"; C`},
			{"SELECT pg_logical_emit_message(true, NULL, '')", ""},
		} {
			mustExec(t, conn, "BEGIN; "+c[0]+"; COMMIT")
			wantEvents(t, conn, c[1])
		}
		wantCode(t, conn, "SELECT pg_logical_emit_message(false, 'm', '')", "0A000")
		wantCode(t, conn, "SELECT pg_logical_emit_message(true, 'm', repeat('x', 17000000))", "54000")

		mustExec(t, conn, "SELECT pg_logical_emit_message(true, 'helios.ddl', '{}'), pg_logical_emit_message(true, 'own', '')")
		if got := readEvents(t, conn, ", 'helios_definitions', 'true'"); !slices.Equal(got, []string{`M true own ""`, "C"}) {
			t.Errorf("a client that replays definitions gets %q", got)
		}
	})
}

// TestEventsOfLargeTransaction copies more rows than a statement's memory holds, and deletes them again.
func TestEventsOfLargeTransaction(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		const count = 5000
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t WITH (publish = 'insert'); SET work_mem = '64kB'")
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
		var data strings.Builder
		var want []string
		for _, id := range rand.New(rand.NewPCG(1, 2)).Perm(count) {
			fmt.Fprintln(&data, id)
			want = append(want, fmt.Sprint("I t ", id))
		}
		mustExec(t, conn, "BEGIN")
		if _, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()), "COPY t FROM STDIN"); err != nil {
			t.Fatal(err)
		}
		mustExec(t, conn, "DELETE FROM t; COMMIT")
		if got := readEvents(t, conn, ""); !slices.Equal(got, append(want, "C")) {
			t.Errorf("got %d lines, which begin %q, want %q", len(got), got[:min(5, len(got))], want[:5])
		}
	})
}
