-- Arrays and polymorphic functions keep the domain of their arguments.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE DOMAIN label AS text NOT NULL;
CREATE TABLE stock (id int PRIMARY KEY, amount positive, name label);
INSERT INTO stock VALUES (1, 1, 'a'), (2, 20, 'b'), (3, 30, 'c');
SELECT pg_typeof(ARRAY[amount]), pg_typeof(ARRAY[amount, 1]), pg_typeof(ARRAY[[name], [name]]), pg_typeof((ARRAY[amount])[1]), pg_typeof((ARRAY[amount])[1:1]),
  pg_typeof(ARRAY[amount] || amount), pg_typeof(ARRAY[amount] || 1), pg_typeof(ARRAY[name] || '{x}'), pg_typeof(name || name), pg_typeof(ARRAY[amount]::int[]) FROM stock;
SELECT pg_typeof(array_agg(amount)), pg_typeof(max(amount)), pg_typeof(max(ARRAY[amount])), pg_typeof(mode() WITHIN GROUP (ORDER BY name)),
  pg_typeof(ARRAY(SELECT name FROM stock)), pg_typeof(array_agg(name)) = 'label[]'::regtype, format_type(pg_typeof(array_agg(name)), NULL) FROM stock;
SELECT pg_typeof(a), pg_typeof(a[1]), pg_typeof(u), pg_typeof(array_append(a, u)), pg_typeof(array_append(a, 1)), pg_typeof(array_fill(u, '{2}')), pg_typeof(array_length(a, 1))
  FROM (SELECT array_agg(amount) a FROM stock) s, unnest(a) u;
SELECT (SELECT pg_typeof(amount)), pg_typeof((SELECT name)), pg_typeof(unnest(ARRAY[name])) FROM stock;
CREATE FUNCTION same(x anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE AS $$ SELECT x $$;
CREATE FUNCTION kind(x anyelement) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT pg_typeof(x)::text $$;
CREATE FUNCTION kinds(x anyelement, n int DEFAULT 0) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$ DECLARE y x%TYPE := x; BEGIN RETURN pg_typeof(x) || ' ' || pg_typeof(y); END $$;
CREATE FUNCTION less(x anyelement) RETURNS anyelement LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN x - 10; END $$;
CREATE FUNCTION less_in_sql(x anyelement) RETURNS anyelement LANGUAGE sql IMMUTABLE AS $$ SELECT x - 10 $$;
CREATE FUNCTION pair(x anycompatible, y anycompatible) RETURNS anycompatiblearray LANGUAGE sql AS $$ SELECT ARRAY[x, y] $$;
CREATE FUNCTION head(VARIADIC x anyarray) RETURNS anyelement LANGUAGE plpgsql AS $$ BEGIN RETURN x[1]; END $$;
SELECT pg_typeof(same(amount)), kind(amount), kind(id), kind(ARRAY[name]), kinds(amount), kinds(id), kinds(n => 1, x => name), pg_typeof(pair(amount, amount)),
  pg_typeof(pair(amount, id)), pg_typeof(pair(name, 'x')), pg_typeof(head(amount, amount)), pg_typeof(head(VARIADIC ARRAY[name])), pair(amount, amount)::text FROM stock;
SELECT id FROM stock WHERE kind(amount) = 'positive' AND kinds(name) = 'label label' AND same(amount) > 1;
SELECT less(amount), less_in_sql(amount), less(id) FROM stock WHERE id > 1;
SELECT id FROM stock WHERE less(amount::int) < 0;
SELECT less(amount) FROM stock;
SELECT less_in_sql(amount) FROM stock;
SELECT same(b.name), kind(b.name), head(b.name) FROM stock a LEFT JOIN stock b ON b.id = a.id + 1;
CREATE INDEX ON stock (same(amount));
INSERT INTO stock VALUES (4, 40, 'd');
SELECT id FROM stock WHERE same(amount) = 40;
CREATE VIEW described AS SELECT kind(amount), ARRAY[amount] AS amounts FROM stock;
SELECT DISTINCT kind, pg_typeof(amounts) FROM described;
CREATE TABLE copied AS SELECT same(amount) AS a, (ARRAY[amount])[1] AS b, u FROM stock, unnest(ARRAY[amount]) u;
SELECT DISTINCT pg_typeof(a), pg_typeof(b), pg_typeof(u) FROM copied;
INSERT INTO copied (a) VALUES (0);
CREATE TABLE gathered AS SELECT array_agg(amount ORDER BY id)::int[] AS amounts FROM stock;
SELECT amounts::text FROM gathered;
SELECT pg_typeof(amounts) FROM gathered;
CREATE INDEX stock_kinds ON stock (kinds(amount));
SET enable_seqscan = off;
SELECT id FROM stock WHERE kinds(amount) = 'positive positive';
RESET enable_seqscan;
SELECT max(kinds(amount)), max(kinds(amount::int)) FROM stock;
CREATE FUNCTION looked_up(x anyelement) RETURNS text LANGUAGE sql STABLE AS $$ SELECT typname::text FROM pg_type WHERE oid = pg_typeof(x) $$;
SELECT DISTINCT looked_up(amount), looked_up(name), looked_up(id) FROM stock;
CREATE UNIQUE INDEX stock_same ON stock (same(amount));
SELECT id, pg_typeof(same(amount)) FROM stock WHERE same(amount) = 20;
