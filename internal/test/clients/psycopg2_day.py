"""One day with psycopg2: simple queries with the values in the text."""

import datetime
import decimal
import io
import sys
import threading
import uuid

import psycopg2
import psycopg2.errors
import psycopg2.extensions
import psycopg2.extras

from day import FOREIGN_KEYS, UNIQUE_KEYS, say, show

DSN = sys.argv[1]


def tell(error):
    d = error.diag
    say("error", error.pgcode, type(error).__name__, d.severity, d.table_name, d.column_name, d.constraint_name)
    say("  ", d.message_primary, d.message_detail)


def refused(conn, kind, sql, args=None):
    """Runs a statement that must fail, under a savepoint."""
    with conn.cursor() as cur:
        cur.execute("SAVEPOINT trial")
        try:
            cur.execute(sql, args)
            say("no error:", sql)
        except kind as error:
            tell(error)
        cur.execute("ROLLBACK TO SAVEPOINT trial")


def schema(conn):
    say("connected", conn.encoding, conn.server_version >= 150000, conn.get_parameter_status("DateStyle"), conn.get_parameter_status("integer_datetimes"))
    with conn, conn.cursor() as cur:
        cur.execute(f"""
            CREATE TABLE customer (
                id bigserial PRIMARY KEY, name varchar(40) NOT NULL, email text {UNIQUE_KEYS and 'UNIQUE'}, born date,
                credit numeric(12,2) NOT NULL DEFAULT 0 CONSTRAINT credit_not_negative CHECK (credit >= 0),
                tags text[], extra jsonb, key uuid, photo bytea, seen timestamptz, wait interval, score float8, ok boolean)""")
        cur.execute(f"""
            CREATE TABLE purchase (
                customer bigint {FOREIGN_KEYS and 'REFERENCES customer ON DELETE CASCADE'}, line int, what text NOT NULL, amount numeric(10,2),
                PRIMARY KEY (customer, line))""")
        cur.execute("CREATE INDEX ON purchase (what)")
        say("status", cur.statusmessage)


def crud(conn):
    psycopg2.extras.register_uuid()
    row = {
        "name": "O'Hara\\%s", "email": "ann@example.com", "born": datetime.date(1990, 2, 3), "credit": decimal.Decimal("12.50"),
        "tags": ["a", 'b"c', None], "extra": psycopg2.extras.Json({"k": [1, None, "x"]}), "key": uuid.UUID(int=7),
        "photo": psycopg2.Binary(b"\x00\xff'\\"),
        "seen": datetime.datetime(2026, 1, 2, 3, 4, 5, 600, tzinfo=datetime.timezone.utc), "wait": datetime.timedelta(days=2, seconds=3),
        "score": 0.1, "ok": True,
    }
    with conn, conn.cursor() as cur:
        cur.execute(
            "INSERT INTO customer (name, email, born, credit, tags, extra, key, photo, seen, wait, score, ok) VALUES (%(name)s, %(email)s, %(born)s,"
            " %(credit)s, %(tags)s, %(extra)s, %(key)s, %(photo)s, %(seen)s, %(wait)s, %(score)s, %(ok)s) RETURNING id", row)
        say("inserted", cur.fetchone(), cur.rowcount, cur.statusmessage)
        cur.execute("SELECT * FROM customer")
        for column in cur.description:
            say("column", column.name, column.type_code, column.internal_size, column.precision, column.scale)
        for value in cur.fetchone():
            say("value", bytes(value) if isinstance(value, memoryview) else value)
        cur.executemany("INSERT INTO customer (name) VALUES (%s)", [("bob",), ("cy",)])
        psycopg2.extras.execute_batch(cur, "UPDATE customer SET credit = credit + %s WHERE name = %s", [(1, "bob"), (2, "cy")])
        ids = psycopg2.extras.execute_values(
            cur, "INSERT INTO purchase (customer, line, what, amount) VALUES %s RETURNING customer, line",
            [(c, line, f"thing {line}", decimal.Decimal(line) / 4) for c in (1, 2) for line in range(3)], fetch=True)
        say("values", sorted(ids))
        cur.execute("UPDATE purchase SET amount = amount * 2 WHERE customer = %s AND line = ANY(%s)", (1, [1, 2]))
        say("updated", cur.rowcount, cur.statusmessage)
        cur.execute("DELETE FROM purchase WHERE line IN %s", ((0, 99),))
        say("deleted", cur.rowcount, cur.statusmessage)
        cur.execute("INSERT INTO customer (id, name) VALUES (2, 'rob') ON CONFLICT (id) DO UPDATE SET name = excluded.name RETURNING name")
        say("upsert", cur.fetchone())
    with conn, conn.cursor(cursor_factory=psycopg2.extras.RealDictCursor) as cur:
        cur.execute("""
            SELECT c.name, count(p.what) AS things, sum(p.amount) AS total FROM customer c LEFT JOIN purchase p ON p.customer = c.id
            WHERE c.name LIKE '%%' GROUP BY c.id, c.name ORDER BY c.name""")
        for r in cur:
            say("joined", dict(r))


def transactions(conn):
    with conn.cursor() as cur:
        cur.execute("UPDATE customer SET credit = 99")
        say("in transaction", conn.info.transaction_status == psycopg2.extensions.TRANSACTION_STATUS_INTRANS)
        conn.rollback()
        cur.execute("SELECT sum(credit) FROM customer")
        say("after rollback", cur.fetchone())
        cur.execute("SAVEPOINT one")
        cur.execute("DELETE FROM purchase")
        cur.execute("ROLLBACK TO SAVEPOINT one")
        cur.execute("RELEASE SAVEPOINT one")
        cur.execute("SELECT count(*) FROM purchase")
        say("after savepoint", cur.fetchone())
        conn.commit()
        try:
            cur.execute("SELECT 1/0")
        except psycopg2.errors.DivisionByZero as error:
            tell(error)
        try:
            cur.execute("SELECT 1")
        except psycopg2.errors.InFailedSqlTransaction as error:
            tell(error)
        conn.rollback()
    conn.set_session(isolation_level="REPEATABLE READ", readonly=True)
    with conn.cursor() as cur:
        cur.execute("SHOW transaction_isolation")
        say("isolation", cur.fetchone())
        refused(conn, psycopg2.errors.ReadOnlySqlTransaction, "DELETE FROM purchase")
    conn.rollback()
    conn.set_session(isolation_level="DEFAULT", readonly=False)


def errors(conn):
    refused(conn, psycopg2.errors.UniqueViolation, "INSERT INTO customer (id, name) VALUES (1, 'again')")
    if UNIQUE_KEYS:
        refused(conn, psycopg2.errors.UniqueViolation, "INSERT INTO customer (name, email) VALUES ('again', 'ann@example.com')")
    if FOREIGN_KEYS:
        refused(conn, psycopg2.errors.ForeignKeyViolation, "INSERT INTO purchase VALUES (99, 1, 'x')")
    refused(conn, psycopg2.errors.NotNullViolation, "INSERT INTO customer (credit) VALUES (1)")
    refused(conn, psycopg2.errors.CheckViolation, "UPDATE customer SET credit = -1 WHERE id = 1")
    refused(conn, psycopg2.errors.StringDataRightTruncation, "UPDATE customer SET name = %s WHERE id = 1", ("x" * 41,))
    refused(conn, psycopg2.errors.NumericValueOutOfRange, "UPDATE customer SET credit = 1e11 WHERE id = 1")
    refused(conn, psycopg2.errors.InvalidTextRepresentation, "SELECT 'x'::int")
    refused(conn, psycopg2.errors.UndefinedTable, "SELECT * FROM nowhere")
    refused(conn, psycopg2.errors.UndefinedColumn, "SELECT nothing FROM customer")
    refused(conn, psycopg2.errors.SyntaxError, "SELEC 1")
    refused(conn, psycopg2.errors.UndefinedFunction, "SELECT nothing(1)")
    conn.rollback()


def cursors(conn):
    with conn:
        with conn.cursor("many") as cur:
            cur.itersize = 7
            cur.execute("SELECT i, i * i FROM generate_series(1, 50) i")
            say("server side", sum(b for _, b in cur))
        with conn.cursor("forth_and_back", scrollable=True) as cur:
            cur.execute("SELECT line FROM purchase WHERE customer = 1 ORDER BY line")
            say("fetch", cur.fetchmany(1), cur.fetchone(), cur.fetchone())
            cur.scroll(0, mode="absolute")
            say("scrolled", cur.fetchone())
    held = conn.cursor("held", withhold=True)
    held.execute("SELECT name FROM customer ORDER BY id")
    conn.commit()
    say("held", held.fetchmany(2))
    held.close()
    conn.commit()


def copies(conn):
    with conn, conn.cursor() as cur:
        cur.copy_from(io.StringIO("3\t1\ta\\tb\t1.5\n3\t2\t\\\\N\t\\N\n"), "purchase")
        say("copied in", cur.rowcount)
        cur.copy_expert("COPY purchase (customer, line, what) FROM STDIN WITH (FORMAT csv, HEADER)", io.StringIO('customer,line,what\n3,8,"x, ""y"""\n'))
        out = io.StringIO()
        cur.copy_expert("COPY (SELECT line, what, amount FROM purchase WHERE customer >= 3 ORDER BY line) TO STDOUT WITH CSV HEADER", out)
        say("copied out", out.getvalue())
        out = io.BytesIO()
        cur.copy_expert("COPY (SELECT 1::int, 'x'::text, NULL) TO STDOUT (FORMAT binary)", out)
        say("binary", out.getvalue())
    try:
        with conn, conn.cursor() as cur:
            cur.copy_expert("COPY purchase FROM STDIN", io.StringIO("8\t1\n"))
    except psycopg2.Error as error:
        tell(error)


def cancelled(conn):
    done = threading.Event()

    def cancel():
        while not done.wait(0.05):
            conn.cancel()

    with conn.cursor() as cur:
        thread = threading.Thread(target=cancel)
        thread.start()
        try:
            cur.execute("SELECT pg_sleep(60)")
        except psycopg2.errors.QueryCanceled as error:
            tell(error)
        finally:
            done.set()
            thread.join()
    conn.rollback()


def session(conn):
    conn.autocommit = True
    with conn.cursor() as cur:
        cur.execute("SET TIME ZONE 'Europe/Paris'; SET application_name TO day")
        say("settings", conn.get_parameter_status("TimeZone"), conn.get_parameter_status("application_name"))
        cur.execute("SELECT '2026-07-01 00:00+00'::timestamptz, '2026-07-01'::date, '10:00'::time")
        say("times", *cur.fetchone())
        cur.execute("SELECT ARRAY[1,2]::int8[], ARRAY[[1,2],[3,4]], ARRAY['2026-01-01'::date], ARRAY[true,NULL], '{\"a\":1}'::json, 'NaN'::numeric, '-infinity'::float8")
        say("adapted", *cur.fetchone())
        cur.execute("SELECT 1; SELECT 2")
        say("last result", cur.fetchone())
        del conn.notices[:]
        cur.execute("DROP TABLE IF EXISTS nothing_here")
        say("notices", conn.notices)
        cur.execute("SELECT %s, %s, %s", ([], None, ("%", "\\")))
        say("adapted", *cur.fetchone())
        cur.callproc("lower", ["ABC"])
        say("function", cur.fetchone())
        say("mogrified", cur.mogrify("%s %s", (decimal.Decimal("1.50"), datetime.date(2026, 1, 2))))


def vectors(conn):
    with conn, conn.cursor() as cur:
        cur.execute("CREATE TABLE item (id bigint PRIMARY KEY, place vector(3))")
        psycopg2.extras.execute_values(cur, "INSERT INTO item VALUES %s", [(i, str([i, i % 5, 1])) for i in range(1, 41)])
        cur.execute("SELECT id, place, place <-> %s AS distance FROM item ORDER BY place <-> %s, id LIMIT 3", ("[7,2,1]",) * 2)
        show(cur.fetchall())
        refused(conn, psycopg2.Error, "INSERT INTO item VALUES (99, '[1,2]')")
        refused(conn, psycopg2.errors.InvalidTextRepresentation, "SELECT '[1,x]'::vector")


def main():
    conn = psycopg2.connect(DSN)
    if sys.argv[2] == "vector":
        return vectors(conn)
    for part in (schema, crud, transactions, errors, cursors, copies, cancelled, session):
        say("#", part.__name__)
        part(conn)
    conn.close()


main()
