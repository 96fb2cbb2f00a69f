"""One day with psycopg 3: extended queries, binary values, pipelines."""

import datetime
import decimal
import struct
import sys
import threading
import uuid

import psycopg
from psycopg import errors, sql
from psycopg.adapt import Dumper, Loader
from psycopg.pq import Format
from psycopg.rows import class_row, dict_row, namedtuple_row
from psycopg.types import TypeInfo
from psycopg.types.json import Jsonb

from day import FOREIGN_KEYS, UNIQUE_KEYS, say, show

DSN = sys.argv[1]


def tell(error):
    d = error.diag
    say("error", error.sqlstate, type(error).__name__, d.severity_nonlocalized, d.schema_name and True, d.table_name, d.column_name, d.constraint_name)
    say("  ", d.message_primary, d.message_detail, d.statement_position)


def refused(conn, kind, query, args=None):
    """Runs a statement that must fail, in a transaction of its own."""
    try:
        with conn.transaction():
            conn.execute(query, args)
        say("no error:", query)
    except kind as error:
        tell(error)


def schema(conn):
    say("connected", conn.info.encoding, str(conn.info.timezone), conn.info.server_version >= 150000, conn.info.transaction_status.name)
    with conn.transaction():
        conn.execute(f"""
            CREATE TABLE customer (
                id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL, email text {UNIQUE_KEYS and 'CONSTRAINT one_mail UNIQUE'},
                born date, credit numeric NOT NULL DEFAULT 0, tags text[], extra jsonb, key uuid, photo bytea, seen timestamptz, at timestamp,
                hour time, wait interval, score float8, small int2, ok boolean, parts int[], CONSTRAINT known CHECK (name <> ''))""")
        conn.execute(f"""
            CREATE TABLE purchase (
                customer int NOT NULL {FOREIGN_KEYS and 'CONSTRAINT buyer REFERENCES customer ON UPDATE CASCADE'}, line int, what text,
                amount numeric(10,2) GENERATED ALWAYS AS (line * 1.5) STORED, PRIMARY KEY (customer, line))""")


ROW = {
    "name": "Ann", "email": "ann@example.com", "born": datetime.date(1990, 2, 3), "credit": decimal.Decimal("12.50"),
    "tags": ["a", 'b"c', None], "extra": Jsonb({"k": [1, None, "x"]}), "key": uuid.UUID(int=7), "photo": b"\x00\xff'\\",
    "seen": datetime.datetime(2026, 1, 2, 3, 4, 5, 600, tzinfo=datetime.timezone.utc), "at": datetime.datetime(2026, 1, 2, 3, 4),
    "hour": datetime.time(23, 59, 59, 5), "wait": datetime.timedelta(days=-2, seconds=3), "score": 1e-7, "small": -3, "ok": True, "parts": [1, -2],
}


def crud(conn):
    names = list(ROW)
    insert = sql.SQL("INSERT INTO customer ({}) VALUES ({}) RETURNING id").format(
        sql.SQL(",").join(map(sql.Identifier, names)), sql.SQL(",").join(map(sql.Placeholder, names)))
    cur = conn.execute(insert, ROW)
    say("inserted", cur.fetchone(), cur.rowcount, cur.statusmessage)
    for binary in (False, True):
        cur = conn.cursor(binary=binary)
        cur.execute("SELECT * FROM customer")
        row = cur.fetchone()
        for column, value in zip(cur.description, row):
            say("column", binary, column.name, column.type_code, column.internal_size, column.precision, column.scale, value)
    cur = conn.cursor()
    cur.executemany("INSERT INTO customer (name) VALUES (%s) RETURNING id, name", [("bob",), ("cy",)], returning=True)
    while True:
        say("many", cur.fetchall())
        if not cur.nextset():
            break
    cur.executemany("INSERT INTO purchase (customer, line, what) VALUES (%s, %s, %s)", [(c, n, f"thing {n}") for c in (1, 2) for n in range(4)])
    say("inserted", cur.rowcount)
    for n in range(8):  # prepared from the sixth time on
        cur.execute("SELECT what, amount FROM purchase WHERE customer = %s AND line = %s", (1, n % 4))
        say("prepared", cur.fetchone())
    for n in (1, 70_000, 5_000_000_000):  # int2, int4, int8
        cur.execute("SELECT count(*) FROM purchase WHERE line < %s", (n,))
        say("width", n, cur.fetchone())
    cur.execute("UPDATE purchase SET what = %s WHERE line = ANY(%s)", ("new", [1, 2]), prepare=True)
    say("updated", cur.rowcount, cur.statusmessage)
    cur.execute("DELETE FROM purchase WHERE customer = %(c)s AND line = %(n)s RETURNING what", {"c": 2, "n": 3})
    say("deleted", cur.fetchone(), cur.statusmessage)
    conn.commit()


def rows(conn):
    class Person:
        def __init__(self, id, name):
            self.id, self.name = id, name

    query = "SELECT id, name FROM customer WHERE id = 1"
    say("dict", conn.cursor(row_factory=dict_row).execute(query).fetchone())
    say("tuple", conn.cursor(row_factory=namedtuple_row).execute(query).fetchone().name)
    say("class", vars(conn.cursor(row_factory=class_row(Person)).execute(query).fetchone()))
    say("stream", sum(i for i, in conn.cursor().stream("SELECT i FROM generate_series(1, %s::int) i", (500,))))
    cur = conn.execute(
        "SELECT %s, %s, %s, %s::text, %s::int[], %s::numeric", (1, "x", True, None, [], decimal.Decimal("1e-5")))
    say("untyped", cur.fetchone(), [c.type_code for c in cur.description])
    cur = conn.execute(
        "SELECT %b, %b, %b, %b, %b", (1.5, "x", [datetime.date(2026, 1, 1)], decimal.Decimal("NaN"), datetime.timedelta(hours=30)))
    say("binary", cur.fetchone(), [c.type_code for c in cur.description])
    try:
        conn.execute("SELECT %s || %s", (1, 2))
    except psycopg.Error as error:
        tell(error)
    conn.rollback()


def transactions(conn):
    try:
        with conn.transaction():
            conn.execute("UPDATE customer SET credit = 99")
            with conn.transaction(force_rollback=True):
                conn.execute("DELETE FROM purchase")
            say("inside", conn.execute("SELECT sum(credit), (SELECT count(*) FROM purchase) FROM customer").fetchone())
            try:
                with conn.transaction("inner"):
                    conn.execute("SELECT 1/0")
            except errors.DivisionByZero as error:
                tell(error)
            say("status", conn.info.transaction_status.name)
            raise psycopg.Rollback
    finally:
        say("after", conn.execute("SELECT sum(credit) FROM customer").fetchone())
    try:
        conn.execute("nonsense")
    except errors.SyntaxError as error:
        tell(error)
    say("status", conn.info.transaction_status.name)
    try:
        conn.execute("SELECT 1")
    except errors.InFailedSqlTransaction as error:
        tell(error)
    conn.rollback()
    conn.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
    conn.read_only = True
    say("isolation", conn.execute("SHOW transaction_isolation").fetchone(), conn.execute("SHOW transaction_read_only").fetchone())
    try:
        conn.execute("DELETE FROM purchase")
    except errors.ReadOnlySqlTransaction as error:
        tell(error)
    conn.rollback()
    conn.isolation_level = conn.read_only = None


def failures(conn):
    refused(conn, errors.UniqueViolation, "INSERT INTO purchase (customer, line) VALUES (1, 1)")
    if UNIQUE_KEYS:
        refused(conn, errors.UniqueViolation, "INSERT INTO customer (name, email) VALUES (%s, %s)", ("x", "ann@example.com"))
    if FOREIGN_KEYS:
        refused(conn, errors.ForeignKeyViolation, "INSERT INTO purchase (customer, line) VALUES (99, 1)")
        refused(conn, errors.ForeignKeyViolation, "DELETE FROM customer WHERE id = 1")
    refused(conn, errors.NotNullViolation, "INSERT INTO customer (name) VALUES (%s)", (None,))
    refused(conn, errors.CheckViolation, "INSERT INTO customer (name) VALUES (%s)", ("",))
    refused(conn, errors.GeneratedAlways, "INSERT INTO customer (id, name) VALUES (9, 'x')")
    refused(conn, errors.GeneratedAlways, "INSERT INTO purchase VALUES (1, 9, 'x', 1)")
    refused(conn, errors.UndefinedTable, "SELECT * FROM nowhere WHERE a = %s", (1,))
    refused(conn, errors.UndefinedColumn, "SELECT a FROM customer WHERE nothing = %s", (1,))
    refused(conn, errors.InvalidTextRepresentation, "SELECT * FROM customer WHERE id = %s", ("x",))
    refused(conn, errors.IndeterminateDatatype, "SELECT count(*) FROM customer WHERE %s IS NULL AND %s IS NOT NULL", ("x", None))
    refused(conn, errors.SyntaxError, "SELECT 1; SELECT %s", (1,))
    refused(conn, errors.NumericValueOutOfRange, "SELECT %s::int4", (5_000_000_000,))
    conn.commit()


def pipelines(conn):
    with conn.pipeline() as p:
        cur = conn.cursor()
        for n in range(3):
            cur.execute("INSERT INTO purchase (customer, line, what) VALUES (%s, %s, 'piped')", (3, n))
        one = conn.execute("SELECT count(*) FROM purchase WHERE what = 'piped'")
        p.sync()
        say("piped", one.fetchone())
        two = conn.execute("SELECT %s::int", (2,))
        three = conn.execute("SELECT %s::text", ("three",))
        say("piped", two.fetchone(), three.fetchone())
    conn.commit()
    try:
        with conn.pipeline():  # where the error comes up depends on what has arrived
            conn.execute("DELETE FROM purchase WHERE customer = 3")
            conn.execute("SELECT 1/%s", (0,))
            conn.execute("DELETE FROM purchase")
    except errors.DivisionByZero as error:
        tell(error)
    say("status", conn.info.transaction_status.name)
    conn.rollback()
    say("kept", conn.execute("SELECT count(*) FROM purchase WHERE customer = 3").fetchone())
    conn.rollback()


def cursors(conn):
    with conn.cursor("many") as cur:
        cur.itersize = 7
        cur.execute("SELECT i, i * i FROM generate_series(1, %s) i", (50,))
        say("server side", sum(b for _, b in cur), [c.type_code for c in cur.description])
    with conn.cursor("forth_and_back", scrollable=True, binary=True) as cur:
        cur.execute("SELECT line FROM purchase WHERE customer = 1 ORDER BY line")
        say("fetch", cur.fetchmany(2), cur.fetchone(), cur.fetchall())
        cur.scroll(1, mode="absolute")
        say("scrolled", cur.fetchone())
    held = conn.cursor("held", withhold=True)
    held.execute("SELECT name FROM customer ORDER BY id")
    conn.commit()
    say("held", held.fetchmany(2))
    held.close()
    conn.commit()


def copies(conn):
    cur = conn.cursor()
    with cur.copy("COPY purchase (customer, line, what) FROM STDIN") as copy:
        copy.write_row((3, 10, "a\tb\\N"))
        copy.write_row((3, 11, None))
    say("copied in", cur.rowcount, cur.statusmessage)
    with cur.copy("COPY customer (name, credit, key, seen, parts) FROM STDIN (FORMAT BINARY)") as copy:
        copy.set_types(["text", "numeric", "uuid", "timestamptz", "int4[]"])
        copy.write_row(("copied", decimal.Decimal("-1.25"), uuid.UUID(int=9), datetime.datetime(2026, 5, 6, tzinfo=datetime.timezone.utc), [[1, 2], [3, 4]]))
        copy.write_row(("too", 0, None, None, None))
    say("copied in", cur.rowcount)
    with cur.copy("COPY (SELECT customer, line, what FROM purchase WHERE line >= %s ORDER BY line) TO STDOUT", (10,)) as copy:
        copy.set_types(["int4", "int4", "text"])
        show(copy.rows())
    with cur.copy("COPY (SELECT name, credit, key, seen, parts FROM customer WHERE key = %s) TO STDOUT (FORMAT BINARY)", (uuid.UUID(int=9),)) as copy:
        copy.set_types(["text", "numeric", "uuid", "timestamptz", "int4[]"])
        show(copy.rows())
    conn.commit()
    try:
        with cur.copy("COPY purchase (customer, line) FROM STDIN") as copy:
            copy.write("3\t12\n3\tx\n")
    except errors.InvalidTextRepresentation as error:
        tell(error)
    conn.rollback()
    try:
        with cur.copy("COPY purchase (customer, line) FROM STDIN") as copy:
            copy.write("3\t13\n")
            raise KeyError("enough")
    except KeyError:  # the driver drops the server's error only if its code is 57014
        say("refused", conn.pgconn.error_message.decode().splitlines()[0])
    say("status", conn.info.transaction_status.name)
    conn.rollback()


def cancelled(conn):
    done = threading.Event()

    def cancel():
        while not done.wait(0.05):
            conn.cancel()

    thread = threading.Thread(target=cancel)
    thread.start()
    try:
        conn.execute("SELECT pg_sleep(%s)", (60,))
    except errors.QueryCanceled as error:
        tell(error)
    finally:
        done.set()
        thread.join()
    conn.rollback()


def session(conn):
    conn.autocommit = True
    notices = []
    conn.add_notice_handler(lambda d: notices.append((d.severity, d.sqlstate, d.message_primary)))
    conn.execute("DROP TABLE IF EXISTS nothing_here")
    say("notices", notices)
    conn.execute("SELECT set_config('TimeZone', %s, false)", ("Asia/Tokyo",))
    say("zone", str(conn.info.timezone), conn.execute("SELECT '2026-01-01 00:00Z'::timestamptz").fetchone())
    info = TypeInfo.fetch(conn, "int4")
    say("type", info.name, info.oid, info.array_oid)
    say("no type", TypeInfo.fetch(conn, "nothing"))
    conn.execute("DEALLOCATE ALL")
    cur = psycopg.ClientCursor(conn)
    cur.execute("SELECT %s, %s; SELECT %s", (1, "x'y", [1, 2]))
    say("client side", cur.fetchall(), cur.nextset(), cur.fetchall())


class Dense:
    """A vector: as pgvector's own package for Python has it, with a text and a binary form."""

    name, letter = "vector", "f"  # struct's, of an element

    def __init__(self, values):
        self.values = list(values)

    def __str__(self):
        return "[" + ",".join(map(str, self.values)) + "]"

    def pack(self):
        return struct.pack(f">HH{len(self.values)}{self.letter}", len(self.values), 0, *self.values)

    @classmethod
    def parse(cls, text):
        return cls(map(float, text[1:-1].split(",")))

    @classmethod
    def unpack(cls, data):
        dims, _ = struct.unpack_from(">HH", data)
        return cls(struct.unpack_from(f">{dims}{cls.letter}", data, 4))


class Half(Dense):
    name, letter = "halfvec", "e"


class Sparse:
    name = "sparsevec"

    def __init__(self, dims, elements):
        self.dims, self.elements = dims, elements

    def __str__(self):
        return "{" + ",".join(f"{i + 1}:{x}" for i, x in self.elements.items()) + "}/" + str(self.dims)

    def pack(self):
        n = len(self.elements)
        return struct.pack(f">iii{n}i{n}f", self.dims, n, 0, *self.elements.keys(), *self.elements.values())

    @classmethod
    def parse(cls, text):
        body, dims = text[1:].split("}/")
        pairs = (pair.split(":") for pair in body.split(",") if pair)
        return cls(int(dims), {int(i) - 1: float(x) for i, x in pairs})

    @classmethod
    def unpack(cls, data):
        dims, n, _ = struct.unpack_from(">iii", data)
        return cls(dims, dict(zip(struct.unpack_from(f">{n}i", data, 12), struct.unpack_from(f">{n}f", data, 12 + 4 * n))))


def register(conn, kind):
    """Teaches a connection a type that it finds by name."""
    info = TypeInfo.fetch(conn, kind.name)
    info.register(conn)
    say("type", info.name, info.oid > 16383, info.array_oid > 16383)
    for form, dump, load in (
        (Format.TEXT, lambda self, x: str(x).encode(), lambda self, data: kind.parse(bytes(data).decode())),
        (Format.BINARY, lambda self, x: x.pack(), lambda self, data: kind.unpack(bytes(data))),
    ):
        conn.adapters.register_dumper(kind, type("Dump", (Dumper,), {"oid": info.oid, "format": form, "dump": dump}))
        conn.adapters.register_loader(info.oid, type("Load", (Loader,), {"format": form, "load": load}))


def vectors(conn):
    for kind in (Dense, Half, Sparse):
        register(conn, kind)
    conn.execute("CREATE TABLE item (id bigint PRIMARY KEY, place vector(3), half halfvec(3), thin sparsevec(5))")
    conn.execute("CREATE INDEX ON item USING hnsw (place vector_l2_ops)")
    cur = conn.cursor()
    for form in ("t", "b"):
        first = 1 if form == "t" else 21
        cur.executemany(
            f"INSERT INTO item VALUES (%s, %{form}, %{form}, %{form})",
            [(i, Dense([i, i % 5, 1]), Half([i, 0.5, 1]), Sparse(5, {i % 5: i})) for i in range(first, first + 20)],
        )
    for binary in (False, True):
        cur = conn.cursor(binary=binary)
        cur.execute("SELECT id, place, place <-> %s AS distance FROM item ORDER BY place <-> %s LIMIT 3", ("[7.25,2,1]",) * 2)
        show([(i, str(place), distance) for i, place, distance in cur.fetchall()])
        cur.execute("SELECT id, half, thin FROM item ORDER BY half <+> %s, id LIMIT 2", (Half([30, 0, 0]),))
        show([tuple(map(str, row)) for row in cur.fetchall()])
        cur.execute("SELECT array_agg(place ORDER BY id) FROM item WHERE id < 3")
        say([str(v) for v in cur.fetchone()[0]])
        cur.execute("SELECT id FROM item WHERE place = ANY(%s)", ([Dense([3, 3, 1]), Dense([9, 9, 9])],))
        say(cur.fetchall())
    with cur.copy("COPY item (id, place) FROM STDIN") as copy:
        copy.write_row((100, "[1,2,3]"))
    with cur.copy("COPY item FROM STDIN WITH (FORMAT BINARY)") as copy:
        copy.set_types(["int8", "vector", "halfvec", "sparsevec"])
        copy.write_row((101, Dense([1, 2, 4]), Half([0.1, 2, 3]), Sparse(5, {4: 1.5})))
    show([tuple(map(str, row)) for row in conn.execute("SELECT * FROM item WHERE id > 99 ORDER BY id")])
    conn.commit()
    refused(conn, psycopg.Error, "INSERT INTO item VALUES (%s, %s)", (99, "[1,2]"))
    refused(conn, psycopg.Error, "INSERT INTO item VALUES (%s, %b)", (99, Dense([1, 2, float("nan")])))


def main():
    with psycopg.connect(DSN) as conn:
        if sys.argv[2] == "vector":
            return vectors(conn)
        for part in (schema, crud, rows, transactions, failures, pipelines, cursors, copies, cancelled, session):
            say("#", part.__name__)
            part(conn)


main()
