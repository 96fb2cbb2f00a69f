-- Stored expressions keep the functions that they were made with when a closer overload appears.
CREATE FUNCTION tag(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN lower($1); END$$;
CREATE FUNCTION poly(anyelement) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'any'; END$$;
CREATE FUNCTION many(VARIADIC int[]) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'many'; END$$;
CREATE FUNCTION opt(a int, b int DEFAULT 7) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN a + b; END$$;
CREATE FUNCTION wide(a bigint) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT 'wide'$$;
CREATE FUNCTION other(varchar) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'other'; END$$;
CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.fired := true; RETURN NEW; END$$;
CREATE DOMAIN checked AS varchar DEFAULT wide(1) CHECK (tag(VALUE) = lower(VALUE::text));
CREATE TABLE t (
  id int PRIMARY KEY, handle varchar(20), d text DEFAULT wide(1), c checked, fired boolean,
  g text GENERATED ALWAYS AS (tag(handle) || poly(id) || many(id, id) || opt(id)) STORED,
  CHECK (tag(handle) = lower(handle::text)));
CREATE UNIQUE INDEX t_handle ON t (tag(handle));
CREATE UNIQUE INDEX t_partial ON t (d) WHERE wide(id) <> 'wide';
CREATE TRIGGER marked BEFORE INSERT ON t FOR EACH ROW WHEN (wide(NEW.id) = 'wide') EXECUTE FUNCTION mark();
CREATE VIEW v AS SELECT id, tag(tag(handle)::varchar) AS tag, poly(id), many(id, 2), opt(id), opt(a => id) AS named, wide(a => id), other(handle), lower(handle) FROM t;
CREATE VIEW outer_v AS SELECT wide(opt) FROM v;
CREATE MATERIALIZED VIEW m AS SELECT wide(id) FROM t;
CREATE TEMP VIEW temp_v AS SELECT tag(handle), poly(id), many(id, 2), opt(id) FROM t;
CREATE FUNCTION standard(h varchar) RETURNS text RETURN tag(h) || lower(h);
CREATE FUNCTION atomic(h varchar) RETURNS text STRICT SECURITY DEFINER BEGIN ATOMIC SELECT 1; SELECT tag(h) || lower(h); END;
CREATE FUNCTION quoted(h varchar) RETURNS text LANGUAGE sql AS 'SELECT tag(h)';
CREATE FUNCTION defaulted(x text DEFAULT wide(1)) RETURNS text LANGUAGE sql AS 'SELECT x';
INSERT INTO t (id, handle) VALUES (1, 'Otter');

CREATE FUNCTION tag(varchar) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN upper($1); END$$;
CREATE FUNCTION poly(int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'int'; END$$;
CREATE FUNCTION many(int, int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'two'; END$$;
CREATE FUNCTION opt(a int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN -1; END$$;
CREATE FUNCTION lower(varchar) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN 'mine'; END$$;
CREATE FUNCTION narrow(a int) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT 'narrow'$$;
ALTER FUNCTION narrow RENAME TO wide;

INSERT INTO t (id, handle) VALUES (2, 'OTTER');
INSERT INTO t (id, handle) VALUES (3, 'Seal');
SELECT * FROM t;
SELECT * FROM v;
SELECT id FROM v WHERE poly = 'any' AND many = 'many' AND opt = 10;
SELECT * FROM outer_v;
SELECT * FROM temp_v;
REFRESH MATERIALIZED VIEW m;
SELECT * FROM m;
SELECT standard('Ab'), atomic('Ab'), quoted('Ab'), defaulted();
SELECT id, poly(id), many(id, id), wide(id) FROM t WHERE tag(handle) = 'OTTER';
SELECT id FROM t WHERE tag(handle::text) = 'otter';

-- A function that takes the name of a closer one keeps its callers too.
CREATE FUNCTION loose(text) RETURNS text LANGUAGE sql AS $$SELECT 'loose'$$;
CREATE VIEW renamed AS SELECT loose(handle) FROM t;
ALTER FUNCTION loose RENAME TO other;
SELECT * FROM renamed;
SELECT other FROM v;

-- The stored expressions depend on the old functions alone.
DROP FUNCTION tag(varchar), poly(int), many(int, int), opt(int), wide(int), lower(varchar);
DROP FUNCTION tag(text);
DROP FUNCTION poly(anyelement);
SELECT * FROM v;

-- A body in the standard's form follows the function that it calls, and depends on it.
CREATE FUNCTION callee(bigint) RETURNS text RETURN 'wide';
CREATE FUNCTION callee(int) RETURNS text RETURN 'narrow';
CREATE FUNCTION caller(n int) RETURNS text RETURN callee(n);
CREATE FUNCTION top(n int) RETURNS text RETURN caller(n);
DROP FUNCTION callee(int);
ALTER FUNCTION callee(int) RENAME TO moved;
SELECT top(1);
SELECT refobjid::regproc::text FROM pg_depend WHERE objid = 'caller'::regproc AND refclassid = 'pg_proc'::regclass;
DROP FUNCTION callee(bigint);
DROP FUNCTION caller, top;
CREATE FUNCTION caller(n int) RETURNS text RETURN moved(n);
DROP FUNCTION moved CASCADE;
SELECT caller(1);

-- A column's new type selects the overload anew, and its index is rebuilt.
CREATE FUNCTION pick(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN lower($1); END$$;
CREATE FUNCTION pick(varchar) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN upper($1); END$$;
CREATE TABLE retyped (id int PRIMARY KEY, s varchar);
CREATE UNIQUE INDEX ON retyped (pick(s));
INSERT INTO retyped VALUES (1, 'Otter');
ALTER TABLE retyped ALTER s TYPE text;
INSERT INTO retyped VALUES (2, 'Otter');
SELECT id FROM retyped WHERE pick(s) = 'otter';
DROP VIEW temp_v;
