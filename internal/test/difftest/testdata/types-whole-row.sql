-- pg_typeof names the relation of a whole row.
CREATE TABLE t (id int PRIMARY KEY, v text);
CREATE VIEW shown AS SELECT id FROM t;
CREATE MATERIALIZED VIEW m AS SELECT id FROM t;
INSERT INTO t VALUES (1, 'a');
REFRESH MATERIALIZED VIEW m;
CREATE FUNCTION rows_of() RETURNS SETOF t LANGUAGE sql AS $$ SELECT * FROM t $$;
CREATE FUNCTION same(x anyelement) RETURNS anyelement LANGUAGE sql AS $$ SELECT x $$;
CREATE FUNCTION kind(x anyelement) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN pg_typeof(x); END $$;
CREATE FUNCTION kind_sql(x anyelement) RETURNS text LANGUAGE sql AS $$ SELECT pg_typeof(x)::text $$;
CREATE FUNCTION kind_row(x t, y t[]) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN pg_typeof(x) || ' ' || pg_typeof(y); END $$;
SELECT pg_typeof(t), pg_typeof(t.*), pg_typeof(NULL::t), pg_typeof(ROW(t.*)), pg_typeof('(1,a)'::t) FROM t;
SELECT pg_typeof(x), pg_typeof(shown), pg_typeof(m) FROM t x, shown, m;
--@ differs: system catalogs have no row types
SELECT pg_typeof(c) FROM pg_class c LIMIT 1;
SELECT pg_typeof(s), pg_typeof(r), pg_typeof(s.r) FROM (SELECT t AS r FROM t) s;
WITH w AS (SELECT t AS r FROM t) SELECT pg_typeof(w), pg_typeof(r) FROM w;
SELECT (SELECT pg_typeof(t)), (SELECT pg_typeof(t.*)), pg_typeof((SELECT x FROM t x)), pg_typeof(ARRAY(SELECT x FROM t x)) FROM t;
SELECT pg_typeof(coalesce(t, t)), pg_typeof(coalesce(t, NULL)), pg_typeof(CASE WHEN id > 0 THEN t END), pg_typeof(nullif(t, t)), pg_typeof(lag(t) OVER ()) FROM t;
SELECT pg_typeof(ARRAY[t]), pg_typeof((ARRAY[t])[1]), pg_typeof(NULL::t[]), pg_typeof(unnest(ARRAY[t])), pg_typeof(ARRAY[t] || t) FROM t;
SELECT pg_typeof(array_agg(t)), pg_typeof((array_agg(t))[1]), pg_typeof(array_agg(t)) = 't[]'::regtype FROM t;
SELECT pg_typeof(r) FROM (SELECT t AS r FROM t UNION ALL SELECT t FROM t) s;
SELECT pg_typeof(r), pg_typeof(rows_of()) FROM rows_of() r;
SELECT pg_typeof(r) FROM rows_of() WITH ORDINALITY r;
SELECT pg_typeof(u) FROM t, unnest(ARRAY[t]) u;
SELECT pg_typeof(p), pg_typeof(jsonb_populate_record(NULL::t, '{}')) FROM jsonb_populate_record(NULL::t, '{}') p;
SELECT pg_typeof(same(t)), kind(t), kind_sql(t), kind(ARRAY[t]), kind(ROW(1, 2)), kind_row(t, ARRAY[t]) FROM t;
SELECT pg_typeof(j) FROM (t JOIN shown USING (id)) j;
UPDATE t SET v = pg_typeof(t) RETURNING v, pg_typeof(t);
INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET v = pg_typeof(excluded) || '!' RETURNING v;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.v := pg_typeof(NEW) || ' ' || kind(NEW); RETURN NEW; END $$;
CREATE TRIGGER note BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO t VALUES (2) RETURNING v;
CREATE TABLE twin (LIKE t);
CREATE TRIGGER note BEFORE INSERT ON twin FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO twin VALUES (2) RETURNING v;
CREATE FUNCTION variables() RETURNS text LANGUAGE plpgsql AS $$
DECLARE a t; b t%ROWTYPE; c record; d record; BEGIN c := a; SELECT * INTO d FROM t; RETURN concat_ws(' ', pg_typeof(a), pg_typeof(b), pg_typeof(d)); END $$;
SELECT variables();
