"""One day with asyncpg: everything prepared and binary."""

import asyncio
import datetime
import decimal
import io
import sys
import uuid

import asyncpg

from day import ADVISORY_LOCKS, FOREIGN_KEYS, UNIQUE_KEYS, say, show

DSN = sys.argv[1]


def tell(error):
    say("error", error.sqlstate, type(error).__name__, error.severity, getattr(error, "table_name", None), getattr(error, "column_name", None),
        getattr(error, "constraint_name", None))
    say("  ", error.message, getattr(error, "detail", None), getattr(error, "position", None))


async def refused(conn, query, *args):
    """Runs a statement that must fail."""
    try:
        await conn.fetch(query, *args)
        say("no error:", query)
    except asyncpg.PostgresError as error:
        tell(error)


async def schema(conn):
    s = conn.get_settings()
    say("connected", s.client_encoding, s.TimeZone, s.standard_conforming_strings, conn.get_server_version().major)
    await conn.execute(f"""
        CREATE TABLE customer (
            id serial PRIMARY KEY, name text NOT NULL, email text {UNIQUE_KEYS and 'UNIQUE'}, born date, credit numeric(12,2) DEFAULT 0 CHECK (credit >= 0),
            tags text[], extra jsonb, raw json, key uuid, photo bytea, seen timestamptz, at timestamp, hour time, late timetz, wait interval,
            score float8, half float4, small int2, big int8, ok boolean, code char(4), flags bit(4), who name, sort "char", refs oid);
        CREATE TABLE purchase (
            customer int NOT NULL {FOREIGN_KEYS and 'REFERENCES customer ON DELETE CASCADE'}, line int, what text, PRIMARY KEY (customer, line));
        CREATE VIEW totals AS SELECT customer, count(*) AS n FROM purchase GROUP BY customer;
    """)


ROW = {
    "name": "Ann", "email": "ann@example.com", "born": datetime.date(1990, 2, 3), "credit": decimal.Decimal("12.5"),
    "tags": ["a", 'b"c', None], "extra": '{"k": [1, null]}', "raw": '{"k" : 1}', "key": uuid.UUID(int=7), "photo": b"\x00\xff'\\",
    "seen": datetime.datetime(2026, 1, 2, 3, 4, 5, 600, tzinfo=datetime.timezone.utc), "at": datetime.datetime(2026, 1, 2, 3, 4),
    "hour": datetime.time(23, 59, 59, 5), "late": datetime.time(1, 2, tzinfo=datetime.timezone(datetime.timedelta(hours=2))),
    "wait": datetime.timedelta(days=-2, seconds=3), "score": 1e-7, "half": 0.5, "small": -3, "big": 2**62, "ok": True, "code": "ab",
    "flags": asyncpg.BitString("0101"), "who": "me", "sort": b"x", "refs": 4_000_000_000,
}


async def crud(conn):
    names = list(ROW)
    insert = f"INSERT INTO customer ({','.join(names)}) VALUES ({','.join(f'${i + 1}' for i in range(len(names)))}) RETURNING id"
    stmt = await conn.prepare(insert)
    say("parameters", [p.name for p in stmt.get_parameters()])
    say("inserted", await stmt.fetchval(*ROW.values()), stmt.get_statusmsg())
    stmt = await conn.prepare("SELECT * FROM customer WHERE id = $1")
    row = await stmt.fetchrow(1)
    for attribute, value in zip(stmt.get_attributes(), row):
        say("column", attribute.name, attribute.type.name, attribute.type.oid, attribute.type.kind, value)
    await conn.executemany("INSERT INTO customer (name) VALUES ($1)", [("bob",), ("cy",)])
    await conn.executemany("INSERT INTO purchase VALUES ($1, $2, $3)", [(c, n, f"thing {n}") for c in (1, 2) for n in range(4)])
    say("status", await conn.execute("UPDATE purchase SET what = $1 WHERE line = ANY($2::int[])", "new", [1, 2]))
    say("status", await conn.execute("DELETE FROM purchase WHERE (customer, line) = ($1, $2)", 2, 3))
    show(tuple(r) for r in await conn.fetch("SELECT c.name, t.n FROM customer c JOIN totals t ON t.customer = c.id ORDER BY 1"))
    say("upsert", await conn.fetchrow("INSERT INTO purchase VALUES ($1, $2, 'x') ON CONFLICT (customer, line) DO UPDATE SET what = excluded.what RETURNING *", 1, 0))
    say("none", await conn.fetchrow("SELECT 1 WHERE false"), await conn.fetchval("SELECT NULL::int"))
    stmt = await conn.prepare("SELECT $1::int + 1 AS a, $2 || 'x' AS b, $3::timestamptz, $4 = ANY($5::text[]), coalesce($6, 1.5)")
    say("typed", [p.name for p in stmt.get_parameters()], [(a.name, a.type.name) for a in stmt.get_attributes()])
    say("no columns", (await conn.prepare("DELETE FROM purchase WHERE line > 100")).get_attributes())
    say("record", await conn.fetchval("SELECT ROW(1, 'x'::text, 1.5)"), await conn.fetchval("SELECT ARRAY[ROW(1), ROW(2)]"))


async def transactions(conn):
    try:
        async with conn.transaction():
            await conn.execute("UPDATE customer SET credit = 99")
            try:
                async with conn.transaction():
                    await conn.execute("DELETE FROM purchase")
                    raise KeyError
            except KeyError:
                say("inside", await conn.fetchrow("SELECT sum(credit), (SELECT count(*) FROM purchase) FROM customer"), conn.is_in_transaction())
            await refused(conn, "SELECT 1/0")
            await refused(conn, "SELECT 1")
            raise KeyError
    except KeyError:
        say("after", await conn.fetchval("SELECT sum(credit) FROM customer"), conn.is_in_transaction())
    async with conn.transaction(isolation="repeatable_read", readonly=True):
        say("isolation", await conn.fetchval("SHOW transaction_isolation"))
        await refused(conn, "DELETE FROM purchase")
        await conn.execute("ROLLBACK; BEGIN")


async def errors(conn):
    await refused(conn, "INSERT INTO purchase VALUES ($1, $2)", 1, 1)
    if UNIQUE_KEYS:
        await refused(conn, "INSERT INTO customer (name, email) VALUES ('x', $1)", "ann@example.com")
    if FOREIGN_KEYS:
        await refused(conn, "INSERT INTO purchase VALUES ($1, $2)", 99, 1)
    await refused(conn, "INSERT INTO customer (name) VALUES ($1)", None)
    await refused(conn, "UPDATE customer SET credit = $1 WHERE id = 1", -1)
    await refused(conn, "UPDATE customer SET credit = $1 WHERE id = 1", decimal.Decimal("1e10"))
    await refused(conn, "UPDATE customer SET code = $1", "abcde")
    await refused(conn, "SELECT $1::text::int", "x")
    await refused(conn, "SELECT * FROM nowhere")
    await refused(conn, "SELECT nothing FROM customer")
    await refused(conn, "SELECT 1 +")
    await refused(conn, "SELECT $1 IS NULL")
    await refused(conn, "SELECT 1; SELECT 2")
    try:
        await conn.fetch("SELECT $1::int", "x")
    except asyncpg.DataError as error:
        say("client", error)


async def plans(conn):
    stmt = await conn.prepare("SELECT * FROM purchase WHERE customer = $1 ORDER BY line")
    say("before", len(await stmt.fetchrow(1)))
    await conn.execute("ALTER TABLE purchase ADD COLUMN more int DEFAULT 5")
    try:
        await stmt.fetchrow(1)
    except asyncpg.PostgresError as error:
        tell(error)
    say("after", await conn.fetchrow("SELECT * FROM purchase WHERE customer = $1 ORDER BY line", 1))
    await conn.execute("DROP VIEW totals; ALTER TABLE purchase DROP COLUMN more")


async def cursors(conn):
    async with conn.transaction():
        say("sum", sum([r[0] async for r in conn.cursor("SELECT i FROM generate_series(1, $1::int) i", 120, prefetch=50)]))
        cur = await conn.cursor("SELECT line FROM purchase WHERE customer = $1 ORDER BY line", 1)
        say("fetch", await cur.fetchrow(), await cur.forward(1), await cur.fetch(5), await cur.fetchrow())
    try:
        await conn.cursor("SELECT 1")
    except asyncpg.NoActiveSQLTransactionError as error:
        say("client", type(error).__name__)


async def copies(conn):
    columns = ["name", "credit", "key", "seen", "tags", "ok", "photo"]
    records = [("copied", decimal.Decimal("1.25"), uuid.UUID(int=9), datetime.datetime(2026, 5, 6, tzinfo=datetime.timezone.utc), ["x"], False, b"\x01"),
               ("too", None, None, None, None, None, None)]
    say("status", await conn.copy_records_to_table("customer", records=records, columns=columns))
    show(tuple(r) for r in await conn.fetch(f"SELECT {','.join(columns)} FROM customer WHERE name IN ('copied', 'too') ORDER BY name"))
    say("status", await conn.copy_to_table("purchase", source=io.BytesIO(b'3,1,"a, b"\n3,2,\n'), format="csv"))
    for options in ({}, {"format": "csv", "header": True, "null": "-"}, {"format": "binary"}):
        out = io.BytesIO()
        say("status", await conn.copy_from_query("SELECT * FROM purchase WHERE customer = $1 ORDER BY line", 3, output=out, **options), out.getvalue())
    out = io.BytesIO()
    say("status", await conn.copy_from_table("purchase", columns=["line"], output=out), len(out.getvalue()))
    try:
        await conn.copy_to_table("purchase", source=io.BytesIO(b"4\tx\ty\n"))
    except asyncpg.PostgresError as error:
        tell(error)


async def cancelled(conn):
    try:
        await asyncio.wait_for(conn.execute("SELECT pg_sleep(60)"), 0.3)
    except asyncio.TimeoutError:
        say("timeout", await conn.fetchval("SELECT 1"))
    try:
        await conn.fetch("SELECT pg_sleep(60)", timeout=0.3)
    except asyncio.TimeoutError:
        say("timeout", await conn.fetchval("SELECT 2"))


async def session(conn):
    notices = []
    conn.add_log_listener(lambda _, message: notices.append((message.severity, message.sqlstate, message.message)))
    await conn.execute("DROP TABLE IF EXISTS nothing_here")
    await asyncio.sleep(0)
    say("notices", notices)
    await conn.execute("SET TIME ZONE 'Asia/Tokyo'")
    say("setting", conn.get_settings().TimeZone)
    await conn.set_type_codec("json", encoder=str, decoder=lambda s: s.upper(), schema="pg_catalog")
    say("codec", await conn.fetchval("SELECT $1::json", '{"a": 1}'))
    await conn.reload_schema_state()


async def pool(conn):
    await conn.execute("UNLISTEN *")
    if not ADVISORY_LOCKS:
        return
    await conn.reset()
    say("reset", await conn.fetchval("SHOW TimeZone"))
    async with asyncpg.create_pool(DSN, min_size=2, max_size=2) as p:
        say("pool", sorted(await asyncio.gather(*(p.fetchval("SELECT $1::int", i) for i in range(6)))))


async def vectors(conn):
    await conn.execute("CREATE TABLE item (id bigint PRIMARY KEY, place vector(3))")
    await conn.set_type_codec("vector", encoder=str, decoder=lambda s: s, schema="public", format="text")
    await conn.executemany("INSERT INTO item VALUES ($1, $2)", [(i, [i, i % 5, 1]) for i in range(1, 41)])
    stmt = await conn.prepare("SELECT id, place, place <-> $1 AS distance FROM item ORDER BY place <-> $1, id LIMIT $2")
    say("parameters", [p.name for p in stmt.get_parameters()], [(a.name, a.type.name, a.type.schema) for a in stmt.get_attributes()])
    show(tuple(r) for r in await stmt.fetch([7, 2, 1], 3))
    await refused(conn, "INSERT INTO item VALUES ($1, $2)", 99, [1, 2])


async def main():
    conn = await asyncpg.connect(DSN)
    if sys.argv[2] == "vector":
        return await vectors(conn)
    for part in (schema, crud, transactions, errors, plans, cursors, copies, cancelled, session, pool):
        say("#", part.__name__)
        await part(conn)
    await conn.close()


asyncio.run(main())
