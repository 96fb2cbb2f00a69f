"""One day with SQLAlchemy: create_all, the ORM, relationships, reflection."""

import datetime
import decimal
import enum
import re
import sys
import uuid

import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql as pg
from sqlalchemy.schema import CreateTable

from day import FOREIGN_KEYS, UNIQUE_KEYS, say

URL = sys.argv[1].replace("postgres://", "postgresql://", 1)
Base = orm.declarative_base()


def parent(column, name, **options):
    return [sa.ForeignKey(column, name=name, **options)] if FOREIGN_KEYS else []


class Level(enum.Enum):
    low = 1
    high = 2


class Customer(Base):
    __tablename__ = "customer"
    __table_args__ = (sa.CheckConstraint("credit >= 0", name="credit_not_negative"), sa.Index("by_name", sa.text("lower(name)")), {"comment": "who buys"})
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String(40), nullable=False, comment="as on the bill")
    email = sa.Column(sa.Text, unique=bool(UNIQUE_KEYS))
    born = sa.Column(sa.Date)
    credit = sa.Column(sa.Numeric(12, 2), nullable=False, server_default="0")
    tags = sa.Column(pg.ARRAY(sa.Text))
    extra = sa.Column(pg.JSONB)
    key = sa.Column(pg.UUID(as_uuid=True), default=lambda: uuid.UUID(int=7))
    photo = sa.Column(sa.LargeBinary)
    seen = sa.Column(sa.DateTime(timezone=True), server_default=sa.func.now())
    wait = sa.Column(sa.Interval)
    score = sa.Column(sa.Float)
    ok = sa.Column(sa.Boolean, default=True)
    level = sa.Column(sa.Enum(Level, native_enum=False))
    purchases = orm.relationship(
        "Purchase", back_populates="customer", cascade="all, delete-orphan", order_by="Purchase.id",
        primaryjoin="Customer.id == foreign(Purchase.customer_id)")


class Purchase(Base):
    __tablename__ = "purchase"
    id = sa.Column(sa.BigInteger, sa.Identity(start=100), primary_key=True)
    customer_id = sa.Column(sa.Integer, *parent("customer.id", "buyer", ondelete="CASCADE"), nullable=False, index=True)
    what = sa.Column(sa.String, nullable=False)
    amount = sa.Column(sa.Numeric(10, 2))
    customer = orm.relationship("Customer", back_populates="purchases", primaryjoin="Customer.id == foreign(Purchase.customer_id)")
    labels = orm.relationship(
        "Label", secondary="purchase_label", order_by="Label.name", primaryjoin="Purchase.id == foreign(purchase_label.c.purchase)",
        secondaryjoin="Label.id == foreign(purchase_label.c.label)")


class Label(Base):
    __tablename__ = "label"
    id = sa.Column(sa.Integer, sa.Sequence("label_numbers", start=5), primary_key=True)
    name = sa.Column(sa.String, nullable=False)


sa.Table(
    "purchase_label", Base.metadata,
    sa.Column("purchase", sa.BigInteger, *parent("purchase.id", "labelled", ondelete="CASCADE"), primary_key=True),
    sa.Column("label", sa.Integer, *parent("label.id", "with_label"), primary_key=True))


def refused(session, statement, params=None):
    try:
        with session.begin_nested():
            session.execute(statement, params or {})
        say("no error", str(statement))
    except sa.exc.DBAPIError as error:
        say("error", type(error).__name__, error.orig.diag.sqlstate, error.orig.diag.constraint_name)


def schema(engine):
    Base.metadata.create_all(engine)
    Base.metadata.create_all(engine)  # finds all there
    with engine.connect() as conn:
        say("dialect", conn.dialect.server_version_info >= (15,), conn.dialect.default_schema_name, conn.dialect.get_isolation_level(conn.connection.dbapi_connection))
    say("tables", sorted(sa.inspect(engine).get_table_names()))


def day(engine):
    with orm.Session(engine) as session:
        ann = Customer(
            name="Ann", email="ann@example.com", born=datetime.date(1990, 2, 3), credit=decimal.Decimal("12.5"), tags=["a", 'b"c'],
            extra={"k": [1, None]}, photo=b"\x00\xff", wait=datetime.timedelta(days=2, seconds=3), score=0.1, level=Level.high)
        ann.purchases = [Purchase(what=f"thing {n}", amount=decimal.Decimal(n) / 4) for n in range(3)]
        ann.purchases[0].labels = [Label(name="red"), Label(name="blue")]
        session.add_all([ann, Customer(name="Bob"), Customer(name="Cy")])
        session.flush()
        say("ids", ann.id, [p.id for p in ann.purchases], sorted(lb.id for lb in ann.purchases[0].labels), ann.seen is not None)
        session.commit()
        session.expire_all()
        say("read", ann.name, ann.born, ann.credit, ann.tags, ann.extra, ann.key, ann.photo, ann.wait, ann.score, ann.ok, ann.level)
        query = sa.select(Customer).options(orm.joinedload(Customer.purchases)).where(Customer.name.in_(["Ann", "Bob"])).order_by(Customer.name)
        for c in session.execute(query).unique().scalars():
            say("joined", c.name, [p.what for p in c.purchases])
        for c in session.execute(sa.select(Customer).options(orm.selectinload(Customer.purchases).selectinload(Purchase.labels)).order_by(Customer.id)).scalars():
            say("selected", c.name, [[lb.name for lb in p.labels] for p in c.purchases])
        totals = sa.select(Purchase.customer_id, sa.func.sum(Purchase.amount).label("total")).group_by(Purchase.customer_id).cte("totals")
        say("cte", session.execute(sa.select(Customer.name, totals.c.total).join(totals, totals.c.customer_id == Customer.id)).all())
        rank = sa.func.row_number().over(partition_by=Purchase.customer_id, order_by=Purchase.amount.desc())
        say("window", session.execute(sa.select(Purchase.what, rank).order_by(Purchase.id)).all())
        say("exists", session.execute(sa.select(Customer.name).where(Customer.purchases.any(Purchase.what.like("thing%")))).all())
        say("json", session.execute(sa.select(Customer.name).where(Customer.extra["k"][0].astext.cast(sa.Integer) == 1)).all())
        say("array", session.execute(sa.select(Customer.name).where(Customer.tags.contains(["a"]))).all())
        say("updated", session.execute(sa.update(Purchase).where(Purchase.amount > 0).values(amount=Purchase.amount * 2)).rowcount)
        upsert = pg.insert(Label).values([{"id": 5, "name": "pink"}, {"id": 99, "name": "green"}])
        upsert = upsert.on_conflict_do_update(index_elements=[Label.id], set_={"name": upsert.excluded.name}).returning(Label.id, Label.name)
        say("upsert", sorted(session.execute(upsert).all()))
        session.commit()
        ann.purchases.pop()
        ann.credit += 1
        session.delete(session.execute(sa.select(Customer).where(Customer.name == "Cy")).scalar_one())
        session.commit()
        say("left", session.execute(sa.select(sa.func.count()).select_from(Purchase)).scalar(), [c.name for c in session.query(Customer).order_by(Customer.name)])
        say("locked", session.execute(sa.select(Customer.name).where(Customer.id == 1).with_for_update(skip_locked=True)).all())
        ann.name = "Not Ann"
        session.rollback()
        say("rolled back", ann.name)
    with orm.Session(engine) as session:
        stream = session.execute(sa.select(Customer.name).order_by(Customer.name), execution_options={"stream_results": True, "yield_per": 1})
        say("streamed", [name for (name,) in stream])
        session.bulk_insert_mappings(Label, [{"id": n, "name": f"label {n}"} for n in range(200, 400)])
        say("bulk", session.query(Label).filter(Label.id >= 200).count())
        session.rollback()


def errors(engine):
    with orm.Session(engine) as session:
        refused(session, sa.text("INSERT INTO label VALUES (99, 'again')"))
        refused(session, sa.text("INSERT INTO customer (name, credit) VALUES (:n, -1)"), {"n": "x"})
        refused(session, sa.text("INSERT INTO customer (name) VALUES (:n)"), {"n": None})
        refused(session, sa.text("SELECT 1/0"))
        refused(session, sa.text("SELECT * FROM nowhere"))
        refused(session, sa.text("SELECT 'x'::int"))
        if UNIQUE_KEYS:
            refused(session, sa.text("INSERT INTO customer (name, email) VALUES ('x', 'ann@example.com')"))
        if FOREIGN_KEYS:
            refused(session, sa.text("INSERT INTO purchase (customer_id, what) VALUES (99, 'x')"))
    with engine.connect().execution_options(isolation_level="REPEATABLE READ") as conn:
        say("isolation", conn.execute(sa.text("SHOW transaction_isolation")).scalar())
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as conn:
        say("autocommit", conn.execute(sa.text("SELECT 1")).scalar())


def reflection(engine):
    with engine.begin() as conn:
        conn.execute(sa.text("CREATE VIEW totals AS SELECT customer_id, count(*) AS n FROM purchase GROUP BY customer_id"))
        conn.execute(sa.text("CREATE INDEX partly ON purchase (what DESC, amount) INCLUDE (customer_id) WHERE amount > 1"))
    i = sa.inspect(engine)
    say("views", i.get_view_names(), sorted(i.get_sequence_names()), "public" in i.get_schema_names())
    say("has", i.has_table("label"), i.has_table("nothing"), i.has_sequence("label_numbers"))
    for table in sorted(i.get_table_names()):
        say("table", table, i.get_table_comment(table))
        for c in i.get_columns(table):
            (c.get("identity") or {}).pop("cache", None)  # routers take blocks of 32
            say("  column", c["name"], repr(c["type"]), c["nullable"], plain(c["default"]), c.get("autoincrement"), c.get("identity"), c["comment"])
        say("  pk", i.get_pk_constraint(table))
        say("  fks", sorted(i.get_foreign_keys(table), key=str))
        say("  indexes", plain(sorted(map(sorted_items, i.get_indexes(table)), key=str)))
        say("  unique", i.get_unique_constraints(table))
        say("  checks", [(c["name"], plain(c["sqltext"])) for c in i.get_check_constraints(table)])
    for c in i.get_columns("totals"):
        say("  view column", c["name"], repr(c["type"]))
    say("enums", i.get_enums())
    reflected = sa.MetaData()
    reflected.reflect(engine)
    say("reflected", sorted(reflected.tables), str(CreateTable(reflected.tables["label"]).compile(engine)))
    say("joined", str(sa.select(sa.func.count()).select_from(reflected.tables["purchase"]).compile(engine)))
    with engine.begin() as conn:
        conn.execute(sa.text("DROP VIEW totals"))
    Base.metadata.drop_all(engine)
    say("dropped", sa.inspect(engine).get_table_names())


def plain(sql):
    """An expression without the casts that PostgreSQL adds and Helios does not show."""
    return sql and re.sub(r"[()]|::\w+", "", str(sql))


def sorted_items(d):
    return sorted((k, v) for k, v in d.items() if k != "duplicates_constraint")


def vectors(engine):
    class Vector(sa.types.UserDefinedType):
        def get_col_spec(self):
            return "vector(3)"

        class comparator_factory(sa.types.UserDefinedType.Comparator):
            def distance(self, other):
                return self.op("<->", return_type=sa.Float)(other)

    items = sa.Table("item", sa.MetaData(), sa.Column("id", sa.BigInteger, primary_key=True, autoincrement=False), sa.Column("place", Vector))
    items.create(engine)
    with engine.begin() as conn:
        conn.execute(items.insert(), [{"id": n, "place": str([n, n % 5, 1])} for n in range(1, 41)])
        distance = items.c.place.distance("[7,2,1]")
        say("near", conn.execute(sa.select(items, distance.label("distance")).order_by(distance).limit(3)).all())
    say("column", [c["name"] for c in sa.inspect(engine).get_columns("item")])


def main():
    engine = sa.create_engine(URL)
    if sys.argv[2] == "vector":
        return vectors(engine)
    for part in (schema, day, errors, reflection):
        say("#", part.__name__)
        part(engine)


main()
