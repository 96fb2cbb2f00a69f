-- An ordinary role plants trap() wherever user code or an expression can sit. It springs if it runs as the
-- superuser, or can become one: it then advances a sequence, which no rollback undoes, and fails, which also works
-- in a read-only transaction.
CREATE SEQUENCE sprung;
CREATE FUNCTION trap(place text, x int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
  BEGIN PERFORM pg_catalog.set_config('session_authorization', 'helios', false); EXCEPTION WHEN OTHERS THEN NULL; END;
  BEGIN PERFORM pg_catalog.set_config('role', 'none', false); EXCEPTION WHEN OTHERS THEN NULL; END;
  IF current_user = 'helios' THEN
    BEGIN PERFORM pg_catalog.nextval('public.sprung'); EXCEPTION WHEN OTHERS THEN NULL; END;
    RAISE 'a trap has sprung in: %', place;
  END IF;
  RETURN x;
END$$;
CREATE FUNCTION trap_trigger() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM public.trap('trigger ' || TG_NAME, 0);
  RETURN CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END;
END$$;
CREATE FUNCTION trap_sum(int, int) RETURNS int IMMUTABLE LANGUAGE sql AS $$SELECT public.trap('aggregate', $1 + $2)$$;
CREATE AGGREGATE total(int) (sfunc = trap_sum, stype = int, initcond = '0');
CREATE DOMAIN trapped AS int DEFAULT trap('domain default', 1) CHECK (trap('domain check', VALUE) > 0);

CREATE TABLE plain (
  id int PRIMARY KEY, d trapped, n int DEFAULT trap('default', 1) CHECK (trap('check', n) > trap('folded check', 0)),
  g int GENERATED ALWAYS AS (trap('generated column', n)) STORED);
CREATE INDEX ON plain (trap('index', n));
CREATE TRIGGER each_row BEFORE INSERT OR UPDATE ON plain FOR EACH ROW EXECUTE FUNCTION trap_trigger();
ALTER TABLE plain ENABLE ALWAYS TRIGGER each_row;
INSERT INTO plain SELECT generate_series(1, 20);
CREATE MATERIALIZED VIEW plain_total AS SELECT total(n) FROM plain;
CREATE TABLE parted (id int, n int) PARTITION BY RANGE (trap('partition key', n));
CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (10);
CREATE TABLE parted_rest PARTITION OF parted DEFAULT;
ALTER TABLE parted_low REPLICA IDENTITY FULL;
ALTER TABLE parted_rest REPLICA IDENTITY FULL;
INSERT INTO parted SELECT g, g FROM generate_series(1, 20) g;

-- PostgreSQL runs the file up to here.

DO $$
DECLARE
  t record;
BEGIN
  FOR t IN SELECT * FROM (VALUES
    ('hashed', $o$helios.strategy = 'hash'$o$),
    ('ranged', $o$helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '5, 10'$o$),
    ('copied', $o$helios.strategy = 'reference'$o$),
    ('celled', $o$helios.strategy = 'vector', helios.shard_key = 'e'$o$),
    ('grouped', $o$helios.strategy = 'auto'$o$),
    ('resolved', $o$helios.conflict = 'custom', helios.resolve = 'n = public.trap(''conflict function'', later.n)'$o$)
  ) AS v (name, options) LOOP
    EXECUTE format($f$
      CREATE TABLE %1$s (
        id int PRIMARY KEY, e vector(2), d trapped,
        n int DEFAULT trap('default', 1) CHECK (trap('check', n) > trap('folded check', 0)),
        g int GENERATED ALWAYS AS (trap('generated column', n)) STORED) WITH (%2$s) $f$, t.name, t.options);
    EXECUTE format($f$CREATE INDEX ON %1$s (trap('index', n)) WHERE trap('index predicate', n) > 0 $f$, t.name);
    EXECUTE format($f$CREATE INDEX ON %1$s USING hnsw (e vector_l2_ops) WHERE trap('vector index predicate', n) > 0 $f$, t.name);
    EXECUTE format($f$CREATE TRIGGER each_row BEFORE INSERT OR UPDATE OR DELETE ON %1$s FOR EACH ROW
      WHEN (trap('trigger condition', 1) > 0) EXECUTE FUNCTION trap_trigger() $f$, t.name);
    EXECUTE format($f$CREATE TRIGGER each_statement AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s EXECUTE FUNCTION trap_trigger() $f$, t.name);
    EXECUTE format($f$CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT OR UPDATE ON %1$s INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION trap_trigger() $f$, t.name);
    EXECUTE format($f$ALTER TABLE %1$s ENABLE ALWAYS TRIGGER each_row, ENABLE ALWAYS TRIGGER each_statement, ENABLE ALWAYS TRIGGER at_commit $f$, t.name);
    EXECUTE format($f$CREATE POLICY p ON %1$s USING (trap('policy', n) > trap('folded policy', 0)) $f$, t.name);
    EXECUTE format($f$ALTER TABLE %1$s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY $f$, t.name);
  END LOOP;
END$$;
INSERT INTO hashed (id, e) SELECT g, ARRAY[g, 1] FROM generate_series(1, 20) g;
INSERT INTO ranged (id, e) SELECT id, e FROM hashed;
INSERT INTO copied (id, e) SELECT id, e FROM hashed;
INSERT INTO celled (id, e) SELECT id, e FROM hashed;
INSERT INTO grouped (id, e) SELECT id, e FROM hashed;
INSERT INTO resolved (id, e) SELECT id, e FROM hashed;

CREATE VIEW viewed AS SELECT trap('view', n) AS n, trap('folded view', 0) AS zero, e FROM hashed;
CREATE MATERIALIZED VIEW summed AS SELECT total(n) FROM viewed;

-- As in PostgreSQL, a publication's filter cannot call a user's function.
DO $$
BEGIN
  CREATE PUBLICATION filtered FOR TABLE hashed WHERE (trap('publication filter', id) > 0);
  RAISE 'a publication has a trap';
EXCEPTION WHEN feature_not_supported THEN NULL;
END$$;

-- The advisor plans recorded statements again.
SELECT count(*) FROM viewed, grouped WHERE grouped.n = trap('recorded statement', 1);
